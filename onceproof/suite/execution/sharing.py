"""What a run needs for itself, and so with which others it can run at the same time.

lanes      its faults hit its own workers, links and topics only: it shares a cluster
cluster    it hits nodes, ages the cluster, needs its database, has fixed names or episodes, or is not to be valid
machine    something of it exists only once: a port, or a database or a cluster of the user's

A shared cluster has room for eight instances. A machine has room for one cluster for each two cores and 6 GB. A run
also needs the machine if it has reference runs, over 500,000 records or a fault of the user's. The first run of an
application is alone, since it shows whether the application uses a fixed port or name.
"""

from typing import Literal

from onceproof.harness.model import registry
from onceproof.harness.model.applications import progress
from onceproof.harness.model.plans import capabilities, plan
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.model.spec import FaultSpec
from onceproof.harness.model.stores.databases import OF_THE_RUN, POSTGRESQL, SQLITE
from onceproof.harness.model.system import OF_LANES
from onceproof.run.run import Run
from onceproof.verifiers.spark import jvm, size

Need = Literal["lanes", "cluster", "machine"]
_JOBS_MAX = 8  # one Python process follows the requests of all
_MB_OF_A_JOB, _MB_OF_A_CLUSTER, _CORES_OF_A_CLUSTER = 3_000, 6_000, 2


def default_jobs() -> int:
    """Return how many runs this machine executes at a time: one more than it has cores, since runs often wait."""
    return max(1, min(size.cores() + 1, size.memory_mb() // _MB_OF_A_JOB - 1, _JOBS_MAX)) if size.cores() > 1 else 1


def clusters_max(jobs: int) -> int:
    """Return how many clusters may be up for so many runs at a time."""
    return max(1, min(jobs, size.cores() // _CORES_OF_A_CLUSTER, size.memory_mb() // _MB_OF_A_CLUSTER))


def need(scenario: Scenario, seed: int) -> Need:
    """Return what the run of a scenario needs, as far as its description tells."""
    faults = [each.spec for each in plan.make(scenario, seed).faults]
    if why_alone(scenario) or not all(map(_is_ours, faults)):
        return "machine"
    plain = scenario.cluster.usual_listeners and not scenario.cluster.aged and scenario.workload.database != POSTGRESQL
    healthy = scenario.bug is None and scenario.expect.expected_verdict == "valid"
    on_lanes = all(capabilities.needed(each) <= OF_LANES for each in faults)
    return "lanes" if plain and healthy and on_lanes and not always_has_cluster(scenario) else "cluster"


def always_has_cluster(scenario: Scenario) -> bool:
    """Return whether no run of a description shares its cluster, as with fixed names or a control run."""
    return scenario.pipeline.expectation.episodes or (scenario.app is not None and scenario.app.names_are == "fixed")


def _is_ours(fault: FaultSpec) -> bool:
    """Return whether the `needs` of a fault are known to name all that it touches."""
    return type(registry.fault(fault.name)).__module__.startswith("onceproof.faults.")


def why_alone(scenario: Scenario) -> str:
    """Return what in its description makes a scenario need the machine; empty if nothing does."""
    app, pipeline = scenario.app, scenario.pipeline
    databases = {scenario.workload.database, *(each.url for each in pipeline.endpoints.values())}
    reasons = {
        "its cluster exists": scenario.cluster.bootstrap,
        "its database exists": databases - {"", SQLITE, POSTGRESQL, OF_THE_RUN},
        "it has dependencies or a setup": scenario.dependencies or scenario.setup,
        "its store exists": any(each.traits.shared for each in pipeline.sinks),
        "it has reference runs": pipeline.expectation.reference,
        "its load is large": 2 * scenario.workload.records > jvm.FEW,
        "it uses an existing Schema Registry": app and app.schema_registry,
        "it is a Compose project": app and app.compose,
        "it has a fixed port": app and (app.port or any(progress.ready(e.ready)[0] == "tcp" for e in app.programs)),
    }
    return next((says for says, applies in reasons.items() if applies), "")


def fixed_in(run: Run) -> str:
    """Return what an application has used in a run that another run of it would use too; empty if nothing was seen."""
    tracker = run.workers.tracker
    if tracker is None:
        return ""
    used = {
        "group": {*run.names.groups, *(each for groups in tracker.profile.groups.values() for each in groups)},
        "transactional id": tracker.all_transactional_ids,
        "topic": run.context.created.seen_topics,
    }
    for kind, names in () if always_has_cluster(run.plan.scenario) else used.items():
        if fixed := sorted(each for each in names if run.names.prefix not in each):
            return f"the {kind} {fixed[0]:.100} does not contain {{prefix}}"
    return f"it listens on port {min(run.new_ports)}" if run.new_ports else ""
