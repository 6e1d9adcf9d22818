"""The store `file`."""
