"""Run the tests with a cluster in few sessions of pytest, each of which keeps its clusters and its Spark.

`times` has what each test has cost, `schedule` divides the tests by that, and `sessions` runs them.
"""
