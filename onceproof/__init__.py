"""A chaos and correctness harness for Kafka pipelines that claim exactly-once.

    run = onceproof.run_scenario("copy-broker-killed", seed=7)
    assert run.results.verdict == "valid", run.report

The names in `__all__` are the Python API (docs/reference/python-api.md). Each is imported when it is first used.
"""

import importlib

from onceproof.compat import finder as _finder

TYPE_CHECKING = False  # `typing` would delay the moment from which the command handles Ctrl-C
if TYPE_CHECKING:
    from onceproof.api import (
        CompletedRun,
        audit,
        load_scenario,
        read_results,
        reconcile,
        run_campaign,
        run_scenario,
        verify,
    )
    from onceproof.harness.base.errors import (
        BadInput,
        DeadlineError,
        HarnessError,
        Unavailable,
        UnreadableStore,
        WorkloadError,
    )
    from onceproof.harness.context.context import FaultContext
    from onceproof.harness.context.dependencies.protocols import DependencyKind
    from onceproof.harness.context.fault import Drawn, Fault, Prepared, SelfTimed, Undo, Wired, Witness
    from onceproof.harness.context.operations.operation import Operation
    from onceproof.harness.context.store import Disturbance, Place, Store, StoreChanged
    from onceproof.harness.model.applications.server_address import ServerAddress
    from onceproof.harness.model.plans.cases import Case, Observed
    from onceproof.harness.model.plans.plan import PlannedFault
    from onceproof.harness.model.plans.traits import FaultTraits
    from onceproof.harness.model.scenarios.scenario import Scenario
    from onceproof.harness.model.spec import ClusterSpec, FaultSpec
    from onceproof.harness.model.stores.store import FolderSpec, StoreSpec
    from onceproof.harness.model.stores.store_traits import StoreTraits
    from onceproof.harness.model.system import System
    from onceproof.harness.model.workload import Aggregate, Claim, Output, Source, State, Wiring, Workload, one_on_each
    from onceproof.harness.record.campaign import CampaignRecord, Outcome
    from onceproof.harness.record.events import FaultTarget, Noted
    from onceproof.harness.record.history import Events
    from onceproof.harness.record.results import Cause, CheckResult, Finding, Limit, Lint, Reason, Results
    from onceproof.harness.record.rows import Row
    from onceproof.harness.record.written import Written
    from onceproof.suite.campaigns.campaign import Strategy
    from onceproof.verifiers.audit.audit import Audit
    from onceproof.verifiers.causes.mistake import Episode, Mistake
    from onceproof.verifiers.causes.run import Run
    from onceproof.verifiers.causes.symptoms import Gap, Surplus
    from onceproof.verifiers.evidence.check import Check, Judged, Need
    from onceproof.verifiers.evidence.findings import finding
    from onceproof.verifiers.evidence.tables import Tables
    from onceproof.workloads.sample_load import SampleLoad

__all__ = [
    "Aggregate",
    "Audit",
    "BadInput",
    "CampaignRecord",
    "Case",
    "Cause",
    "Check",
    "CheckResult",
    "Claim",
    "ClusterSpec",
    "CompletedRun",
    "DeadlineError",
    "DependencyKind",
    "Disturbance",
    "Drawn",
    "Episode",
    "Events",
    "Fault",
    "FaultContext",
    "FaultSpec",
    "FaultTarget",
    "FaultTraits",
    "Finding",
    "FolderSpec",
    "Gap",
    "HarnessError",
    "Judged",
    "Limit",
    "Lint",
    "Mistake",
    "Need",
    "Noted",
    "Observed",
    "Operation",
    "Outcome",
    "Output",
    "Place",
    "PlannedFault",
    "Prepared",
    "Reason",
    "Results",
    "Row",
    "Run",
    "SampleLoad",
    "Scenario",
    "SelfTimed",
    "ServerAddress",
    "Source",
    "State",
    "Store",
    "StoreChanged",
    "StoreSpec",
    "StoreTraits",
    "Strategy",
    "Surplus",
    "System",
    "Tables",
    "Unavailable",
    "Undo",
    "UnreadableStore",
    "Wired",
    "Wiring",
    "Witness",
    "Workload",
    "WorkloadError",
    "Written",
    "audit",
    "finding",
    "load_scenario",
    "one_on_each",
    "read_results",
    "reconcile",
    "run_campaign",
    "run_scenario",
    "verify",
]
_MODULES = {
    "api": (
        "CompletedRun",
        "audit",
        "load_scenario",
        "read_results",
        "reconcile",
        "run_campaign",
        "run_scenario",
        "verify",
    ),
    "harness.base.errors": (
        "BadInput",
        "DeadlineError",
        "HarnessError",
        "Unavailable",
        "UnreadableStore",
        "WorkloadError",
    ),
    "harness.context.context": ("FaultContext",),
    "harness.context.dependencies.protocols": ("DependencyKind",),
    "harness.context.operations.operation": ("Operation",),
    "harness.context.fault": ("Drawn", "Fault", "Prepared", "SelfTimed", "Undo", "Wired", "Witness"),
    "harness.context.store": ("Disturbance", "Place", "Store", "StoreChanged"),
    "harness.model.applications.server_address": ("ServerAddress",),
    "harness.model.plans.cases": ("Case", "Observed"),
    "harness.model.plans.plan": ("PlannedFault",),
    "harness.model.scenarios.scenario": ("Scenario",),
    "harness.model.spec": ("ClusterSpec", "FaultSpec"),
    "harness.model.stores.store": ("FolderSpec", "StoreSpec"),
    "harness.model.system": ("System",),
    "harness.model.plans.traits": ("FaultTraits",),
    "harness.model.stores.store_traits": ("StoreTraits",),
    "harness.model.workload": ("Aggregate", "Claim", "Output", "Source", "State", "Wiring", "Workload", "one_on_each"),
    "harness.record.campaign": ("CampaignRecord", "Outcome"),
    "harness.record.events": ("FaultTarget", "Noted"),
    "harness.record.history": ("Events",),
    "harness.record.results": ("Cause", "CheckResult", "Finding", "Limit", "Lint", "Reason", "Results"),
    "harness.record.rows": ("Row",),
    "harness.record.written": ("Written",),
    "suite.campaigns.campaign": ("Strategy",),
    "verifiers.audit.audit": ("Audit",),
    "verifiers.causes.mistake": ("Episode", "Mistake"),
    "verifiers.causes.run": ("Run",),
    "verifiers.causes.symptoms": ("Gap", "Surplus"),
    "verifiers.evidence.check": ("Check", "Judged", "Need"),
    "verifiers.evidence.findings": ("finding",),
    "verifiers.evidence.tables": ("Tables",),
    "workloads.sample_load": ("SampleLoad",),
}
_finder.install()


def __getattr__(name: str) -> object:
    if name == "__version__":
        return importlib.import_module("importlib.metadata").version(__name__)
    for module, names in _MODULES.items():
        if name in names:
            return getattr(importlib.import_module(f"{__name__}.{module}"), name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
