"""Workloads as release 1034e51 defined them, for its workload files and its run folders."""
