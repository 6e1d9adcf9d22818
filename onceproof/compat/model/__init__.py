"""What programs written against earlier releases use of workloads, pipelines, loads and results."""
