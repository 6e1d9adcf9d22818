"""What the results of a run say beside its checks: the reasons in its history, its versions, and its counts."""

from collections.abc import Mapping

from onceproof.harness.artifacts import clients
from onceproof.harness.judge import recorded_failures
from onceproof.harness.record.events import (
    ClientFailed,
    FaultFailed,
    FaultInjected,
    HarnessFailed,
    Interrupted,
    NodeExited,
    Quiesced,
    Ready,
    Stalled,
    Started,
    WorkloadFailed,
)
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import Reason
from onceproof.verifiers.evidence.tables import Tables

_LIBRARY = "workers' client"


def recorded_reasons(events: Events) -> list[Reason]:
    """Return reasons that the run recorded itself: stalls, failures of the harness and failures of faults."""
    reasons = recorded_failures.reasons(events, Stalled, HarnessFailed)
    for each in events.of(NodeExited):
        says = f"{each.node} exited with status {each.code}, and no fault caused it"
        reasons.append(Reason(kind="unplanned-failure", code="node-exit", says=says, first_at=each.at, last_at=each.at))
    reasons += recorded_failures.reasons(events, Interrupted, WorkloadFailed, FaultFailed)
    if events.first(Quiesced) is None:
        says = "the run ended before the pipeline was idle, so its tables do not show its final state"
        reasons.append(Reason(kind="harness-error", code="not-at-rest", says=says))
    return reasons


def libraries(events: Events) -> dict[str, str]:
    """Return the client libraries and versions that the workers reported, for `Results.versions`."""
    told = {each.client for each in events.of(Ready) if each.client}
    return {_LIBRARY: ", ".join(sorted(told))} if told else {}


def other_client(versions: Mapping[str, str]) -> list[Reason]:
    """Return a reason if the workers used another version of the client than the run asked for."""
    asked, told = clients.version(versions.get("client", "")), versions.get(_LIBRARY, "")
    if not asked or not told or asked in told.split():
        return []
    says = f"the workers' client is {told}, but the run asked for version {asked}"
    return [Reason(kind="harness-error", code="other-client", says=says)]


def counts(tables: Tables) -> dict[str, int]:
    """Return the numbers at the top of a report, by name."""
    events = tables.events
    outcomes = events.tally.outcomes
    fenced = {
        each.process
        for each in events.of(ClientFailed)
        if (each.fatal or each.call == "send-offsets") and _fencing(each.code)
    }
    restarts = [
        each for each in events.of(Started) if each.source.startswith("worker-") and (each.incarnation or 1) > 1
    ]
    return {
        "inputs": tables.sizes("inputs")["inputs"],
        "inputs_without_an_offset": tables.unplaced,
        "outputs": tables.snapshot.rows.outputs,
        "transactions": sum(outcomes.values()),
        "committed": outcomes["ok"],
        "aborted": outcomes["fail"],
        "indeterminate": outcomes["info"],
        "fenced_workers": len(fenced),
        "worker_restarts": len(restarts),
        "faults": len(events.of(FaultInjected)),
    }


def _fencing(code: str) -> bool:
    """Return whether a client's error code means that the producer or the group member was fenced."""
    return any(word in code for word in ("FENCED", "PRODUCER_EPOCH", "GENERATION", "MEMBER"))
