"""Old names of the collector, the checks and the audit."""


def _from(module: str, *names: str) -> dict[str, str]:
    return {name: f"{module}:{name}" for name in names}


MODULES: dict[str, tuple[str, ...]] = {
    "harness.record.collected": ("compat.snapshot", "harness.record.snapshot"),
    "suite.examining": ("verifiers.examining",),
    "verifiers.acknowledged": ("verifiers.checks.acknowledged",),
    "verifiers.aggregate": ("verifiers.checks.aggregate",),
    "verifiers.atomicity": ("verifiers.checks.atomicity", "verifiers.evidence.visibility"),
    "verifiers.audit.lanes": ("verifiers.markers.matching", "verifiers.markers.logs"),
    "verifiers.audit.open_spans": ("compat.markers.audit", "verifiers.markers.open_spans"),
    "verifiers.audit.states": ("compat.markers.states", "verifiers.audit.coordinators"),
    "verifiers.audit.transactions": ("compat.markers.audit",),
    "verifiers.audit.noted": ("verifiers.audit.checkpoints",),
    "verifiers.collect.pinned": ("compat.collector",),
    "verifiers.collect.sources": ("verifiers.spark.sources",),
    "verifiers.collect.standing": ("verifiers.collect.final_offsets",),
    "verifiers.collect.written": ("verifiers.collect.parquet",),
    "verifiers.completeness": ("verifiers.checks.completeness", "verifiers.evidence.incomplete_partitions"),
    "verifiers.coordinator": ("verifiers.checks.coordinator", "verifiers.evidence.sequence_numbers"),
    "verifiers.evidence.alignment": ("compat.markers.alignment",),
    "verifiers.evidence.decisions": ("compat.markers.decisions",),
    "verifiers.evidence.matching": ("compat.markers.matching",),
    "verifiers.evidence.regular_lanes": ("compat.markers.regular_lanes",),
    "verifiers.evidence.rules": ("compat.markers.rules",),
    "verifiers.evidence.spans": ("compat.markers.spans", "verifiers.evidence.transaction_logs"),
    "verifiers.evidence.bare": ("verifiers.evidence.non_transactional",),
    "verifiers.evidence.executors": ("verifiers.spark.executors",),
    "verifiers.evidence.frames": ("verifiers.spark.frames",),
    "verifiers.evidence.master": ("verifiers.spark.master",),
    "verifiers.evidence.model": ("verifiers.evidence.sql_analysis",),
    "verifiers.evidence.model_sql": ("verifiers.evidence.sql_guard",),
    "verifiers.evidence.partly": ("verifiers.evidence.unacknowledged_inputs",),
    "verifiers.evidence.reading": ("verifiers.spark.reading",),
    "verifiers.evidence.spark": ("verifiers.spark.session",),
    "verifiers.evidence.spark_jvm": ("verifiers.spark.jvm",),
    "verifiers.evidence.spark_settings": ("verifiers.spark.settings",),
    "verifiers.evidence.storage": ("verifiers.spark.storage",),
    "verifiers.evidence.time_limit": ("verifiers.spark.time_limit",),
    "verifiers.evidence.views": ("verifiers.spark.views",),
    "verifiers.exactly_once": ("verifiers.checks.exactly_once",),
    "verifiers.hidden": ("verifiers.checks.hidden", "verifiers.evidence.hidden_records"),
    "verifiers.history": ("verifiers.checks.history",),
    "verifiers.inputs": ("verifiers.checks.inputs", "verifiers.evidence.input_ledger"),
    "verifiers.kept": ("verifiers.result_cache",),
    "verifiers.model": ("verifiers.checks.model",),
    "verifiers.offsets": ("verifiers.checks.offsets",),
    "verifiers.order": ("verifiers.checks.order",),
    "verifiers.protection": ("verifiers.checks.protection", "verifiers.evidence.unprotected_writes"),
    "verifiers.readers": ("verifiers.checks.readers", "verifiers.evidence.inconsistent_reads"),
    **{
        f"verifiers.reconcile.{name}": (f"compat.reconcile.{name}",)
        for name in ("counts", "expiry", "outcome", "reconcile")
    },
    "verifiers.replicas": ("verifiers.checks.replicas", "verifiers.evidence.replica_divergence"),
    "verifiers.transactions": ("verifiers.checks.transactions",),
    "verifiers.verify": ("verifiers.judge",),
    "verifiers.witnesses": ("verifiers.checks.witnesses",),
    "verifiers.written": ("verifiers.checks.written",),
    "verifiers.zombies": ("verifiers.checks.zombies", "verifiers.evidence.zombie_writes"),
}
NAMES: dict[str, dict[str, str]] = {
    "suite.auditing": {"save": "compat.markers.audit:save_audit"},
    "suite.examining": {"save": "compat.markers.audit:save_examination"},
    "suite.reconciling": _from("compat.reconcile.reconcile", "execute"),
    "verifiers.reconcile.read.reading": {
        f"Reading.{name}": f"compat.reconcile.reconcile:OfReading.{name}" for name in ("starts", "ends")
    },
    "verifiers.reconcile.read.records": _from("verifiers.reconcile.compare.places", "offset_of"),
    "verifiers.audit.checkpoints": {"Noted": "Checkpoints", "Notes": "DirectoryCheckpoints"},
    "verifiers.audit.copies": {
        **_from("compat.markers.audit", "Copies", "read_states"),
        "LogCopies.states": "compat.markers.audit:OfCopies.states",
    },
    "verifiers.audit.lanes": {"LANE": "PRODUCER", "judge": "compat.markers.audit:judge_lanes"},
    "verifiers.audit.transactions": {"judge": "judge_transactions"},
    "verifiers.collect.collect": _from("compat.collector", "collect", "collect_hidden"),
    "verifiers.collect.copied_logs": _from("compat.collector", "fetch", "copy"),
    "verifiers.collect.database": {
        "read": "compat.collector:read_table",
        "positions": "compat.collector:read_positions",
    },
    "verifiers.collect.final_offsets": _from("compat.collector", "standing"),
    "verifiers.collect.internal": _from("compat.transaction_log", "records"),
    "verifiers.collect.logs": _from("compat.collector", "readable", "steps"),
    "verifiers.collect.owners": _from("compat.collector", "ranges"),
    "verifiers.collect.parquet": _from("harness.record.tables", "write_rows"),
    "verifiers.collect.records": _from("compat.collector", "read_inputs", "read_outputs", "positions", "stored"),
    "verifiers.collect.schemas": {"collect": "compat.collector:collect_schemas"},
    "verifiers.collect.segments": _from("compat.collector", "read_with_ends"),
    "verifiers.collect.states": _from("compat.transaction_log", "TOMBSTONE", "read", "of_run"),
    "verifiers.evidence.contents": _from("verifiers.collect.model_query", "view"),
    "verifiers.evidence.model_rows": _from("verifiers.collect.model_query", "query"),
    "verifiers.evidence.facts": {
        **{
            f"Facts.{name}": f"compat.snapshot:OfTables.{name}"
            for name in ("facts", "pinned", "pinned_inputs", "workload")
        },
    },
    "verifiers.evidence.tables": {
        **{f"Tables.{name}": f"compat.snapshot:OfTables.{name}" for name in ("many_decisions", "of_leaders")},
        "Tables.told": "read_outputs",
        "Tables.few": "hash_join_side",
        "Tables.truth": "expected_inputs",
    },
    "verifiers.result_cache": {"Kept": "ResultCache"},
    "verifiers.verify": {"verify": "judge"},
    "verifiers.inputs": {"strangers": "records_not_in_ledger"},
    "verifiers.protection": {"strays": "in_wrong_transaction"},
}
HOOKS: dict[str, str] = {}
