"""The store `table`."""
