"""The store `service`."""
