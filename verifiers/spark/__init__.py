"""Spark for the verifiers: the session and its settings, executors, storage, time limits, and the data sources."""
