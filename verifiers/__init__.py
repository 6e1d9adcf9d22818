"""The verifiers: the checks of a run, the evidence that they share, the collection of its tables, and Spark."""
