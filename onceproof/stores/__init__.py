"""The stores to which a pipeline may write. `harness/context/store.py` has their protocols."""
