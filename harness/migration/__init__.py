"""Reads the tables and workloads of earlier releases. History, manifest and results are migrated by their readers."""
