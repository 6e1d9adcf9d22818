"""Drawn services that take HTTP requests. They run through `tests.drawn.from_samples`, with seeds of their own."""
