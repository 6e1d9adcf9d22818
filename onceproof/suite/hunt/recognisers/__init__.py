"""The known bugs and documented limits. Each module has `KNOWN`, and none imports another."""
