"""The matcher of markers that runs in Python without Spark, and the frames of the first audits."""
