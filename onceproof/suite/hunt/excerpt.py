"""The story of a result of a hunt: what the hunt knows of its symptom beyond the verdict."""

from onceproof.harness.cluster.properties import properties
from onceproof.harness.record.results import Finding, Reason
from onceproof.report.node_errors import NodeError
from onceproof.report.scene import MARKERS_S, Scene
from onceproof.report.steps import Step, of_processes
from onceproof.report.stored_run import StoredRun
from onceproof.report.story import Story
from onceproof.suite.hunt import recogniser
from onceproof.suite.hunt.known import Sighting

_TRANSACTIONS_MAX = 5


def story(run: StoredRun, sighting: Sighting) -> Story:
    """Return the story of the first symptom of a result that has transactions, with its exceptions and errors."""
    symptom = next((each for each in sighting.symptoms.values() if each.transactions), sighting.symptom)
    samples = [*map(dict, symptom.samples)]
    anomalies: list[Finding | Reason] = [Reason(kind="stalled", code=symptom.code, says=symptom.says)] * (
        symptom.kind == "stall"
    )
    anomalies += [Finding(cls=symptom.cls, count=len(samples), says=symptom.says, samples=samples)] * bool(symptom.cls)
    during = (it for it in run.drawn if symptom.first_at - MARKERS_S < it.end and it.begin < symptom.last_at)
    own = [each for each in during if symptom.cls and symptom.concerns(run.producers_of(each.source, each))]
    thrown = [each.thrown for each in sighting.symptoms.values() if each.thrown]
    logged = [Step(at=each.at, says=f"{each.node} throws {each.exception} in {each.method}") for each in thrown]
    near = recogniser.near(run, symptom) if symptom.transactions else []
    return Story(
        Scene(
            run,
            anomalies,
            concerns=symptom.transactions or own[:_TRANSACTIONS_MAX],
            producers=symptom.producers,
            suspects=sighting.requests or [each for each in near if each.producers or not sighting.known],
            logged=[*logged, *of_processes(run, symptom.errors[-1:])],
        )
    )


def refusals(run: StoredRun, sighting: Sighting) -> list[NodeError]:
    """Return the first exception of each kind with which nodes refused a request while a result's client failed."""
    failed = (each for each in sighting.symptoms.values() if each.kind == "client")
    found = [each for symptom in failed for each in recogniser.logged(run, symptom) if each.expected]
    return list({each.exception: each for each in reversed(found)}.values())


def settings(run: StoredRun) -> str:
    """Return the settings that a run's scenario gives its brokers, and whether they have tiered storage."""
    cluster = run.plan.scenario.cluster
    named = properties(cluster.described()["settings"]).splitlines()
    return ", ".join(named + ["tiered storage in LocalTieredStorage"] * ("tiered" in cluster.aged))
