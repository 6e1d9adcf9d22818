"""Keep the import paths of earlier releases working after modules have moved.

    import onceproof.verifiers.evidence.spark    the module onceproof.verifiers.spark.session itself
    import onceproof.verifiers.atomicity         a module that looks each name up in the two that it was split into

`Finder` is the last on `sys.meta_path`, so it is asked only for a module that has no file. Assigning to a name of a
module that was split does not change the new modules. Like `onceproof`, this module does not import `typing`.
"""

import importlib
import sys
from importlib.machinery import ModuleSpec

TYPE_CHECKING = False
if TYPE_CHECKING:
    from types import ModuleType

# Old module → the new modules in which its names are looked up, in this order. All are below `onceproof`.
MODULES: dict[str, tuple[str, ...]] = {
    "harness.record.narrator": ("harness.record.transaction_tracker",),
    "verifiers.acknowledged": ("verifiers.checks.acknowledged",),
    "verifiers.aggregate": ("verifiers.checks.aggregate",),
    "verifiers.atomicity": ("verifiers.checks.atomicity", "verifiers.evidence.visibility"),
    "verifiers.audit.noted": ("verifiers.audit.checkpoints",),
    "verifiers.collect.sources": ("verifiers.spark.sources",),
    "verifiers.collect.standing": ("verifiers.collect.final_offsets",),
    "verifiers.collect.written": ("verifiers.collect.parquet",),
    "verifiers.completeness": ("verifiers.checks.completeness", "verifiers.evidence.incomplete_partitions"),
    "verifiers.coordinator": ("verifiers.checks.coordinator", "verifiers.evidence.sequence_numbers"),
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
    "verifiers.replicas": ("verifiers.checks.replicas", "verifiers.evidence.replica_divergence"),
    "verifiers.transactions": ("verifiers.checks.transactions",),
    "verifiers.witnesses": ("verifiers.checks.witnesses",),
    "verifiers.written": ("verifiers.checks.written",),
    "verifiers.zombies": ("verifiers.checks.zombies", "verifiers.evidence.zombie_writes"),
}
# Old module → old name → new name.
NAMES: dict[str, dict[str, str]] = {
    "harness.record.narrator": {"Narrator": "TransactionTracker"},
    "verifiers.inputs": {"strangers": "records_not_in_ledger"},
    "verifiers.protection": {"strays": "in_wrong_transaction"},
}
_PREFIX = "onceproof."


class Finder:
    """Finds and loads the old modules of `MODULES`."""

    def find_spec(self, name: str, _path: object = None, _target: object = None, /) -> ModuleSpec | None:
        """Return the spec of an old module; None for any other name."""
        if not name.startswith(_PREFIX) or name.removeprefix(_PREFIX) not in MODULES:
            return None
        return ModuleSpec(name, self)  # type: ignore[arg-type]  # importlib.abc, with `Loader`, imports `typing`

    def create_module(self, _spec: ModuleSpec) -> None:
        """Let Python create an empty module."""

    def exec_module(self, module: "ModuleType") -> None:
        """Replace the module with its only successor, or let it look its names up in its successors."""
        old = module.__name__.removeprefix(_PREFIX)
        successors = [importlib.import_module(_PREFIX + each) for each in MODULES[old]]
        renamed = NAMES.get(old, {})
        if len(successors) == 1 and not renamed:
            sys.modules[module.__name__] = successors[0]
            return
        public = sorted({name for each in successors for name in vars(each) if not name.startswith("_")} | set(renamed))

        def look_up(name: str) -> object:
            new = renamed.get(name, name)
            for each in successors:
                if new in vars(each) and not name.startswith("__"):
                    return getattr(each, new)
            raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")

        vars(module).update(__doc__=successors[0].__doc__, __all__=public, __dir__=public.copy, __getattr__=look_up)
