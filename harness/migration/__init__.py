"""Reads the tables of earlier releases. The history, the manifest and the results are migrated by their own readers."""
