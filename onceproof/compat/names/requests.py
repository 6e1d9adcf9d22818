"""Old names of the readers of requests: the tracker, the causes and the lints."""

MODULES: dict[str, tuple[str, ...]] = {
    "harness.record.narrator": ("harness.record.transaction_tracker",),
}
NAMES: dict[str, dict[str, str]] = {
    "harness.record.narrator": {"Narrator": "TransactionTracker"},
}
HOOKS: dict[str, str] = {}
