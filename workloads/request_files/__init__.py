"""Read HTTP requests from `.http` files, HAR archives and JSON lines. `reader.py` is the entry point."""
