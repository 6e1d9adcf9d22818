"""A fault, a check, a workload and a store that are registered from outside onceproof."""
