"""All that went wrong in a run, each with a signature that other runs share.

finding     a sample of a finding of the verdict
stall       something has not recovered within its bound after the faults were healed (`run/quiesce.py`)
client      a producer cannot go on, and neither a time-out nor a successor has fenced it
node        a node has exited by itself, or cannot read a request of another one
undecided   onceproof has failed, or could not judge all of the run
"""

import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from math import inf
from typing import Any, Literal

from onceproof.harness.cluster import topology
from onceproof.harness.record import own_errors
from onceproof.harness.record.events import ClientFailed, Died, NodeExited, Stalled
from onceproof.harness.record.results import Finding
from onceproof.report import timeline
from onceproof.suite.hunt.evidence import FENCING_EPOCH, RunEvidence

_OF_PRODUCER = ("init-transactions", "begin", "produce", "flush", "send-offsets", "commit", "abort")
_FENCED = re.compile("FENCED|PRODUCER_EPOCH")
_UNREADABLE = ("UnsupportedVersionException", "InvalidRequestException")
_WAIT = re.compile(r"waited [\d.]+ s for (.*?)(?: \(the last progress.*?\))?(?:;|$)")
_CLOCKS_S, _SHUTDOWN_S = 0.3, 30.0


@dataclass(frozen=True, kw_only=True)
class Symptom:
    """One thing that went wrong.

    `transactions` are those that it concerns, `producers` their producer ids, and `cause` the name of the cause that
    the verdict gives it. Each is empty if it is not known. `expect` has the keys of `[expect]` for its scenario.
    `at` is the time at which a client gave up.
    """

    kind: Literal["finding", "stall", "client", "node", "undecided"]
    signature: str
    says: str
    transactions: tuple[timeline.Transaction, ...] = ()
    producers: Collection[int] = ()
    cause: str = ""
    at: float = inf
    expect: Mapping[str, Any] = field(default_factory=dict)


def of(run: RunEvidence) -> list[Symptom]:
    """Return the symptoms of a run."""
    findings = [_of_sample(run, each, sample) for each in run.results.findings for sample in each.samples or [{}]]
    found = [*findings, *(list(_exits(run)) or _stalls(run))]
    return [*found, *_undecided(run, found), *_unreadable(run), *_client_errors(run)]


def _of_sample(run: RunEvidence, finding: Finding, sample: Mapping[str, Any]) -> Symptom:
    known = timeline.by_name(run.transactions)
    named = tuple(known[name] for name in dict.fromkeys(timeline.named_by(sample)) if name in known)
    producers = {each for one in named for each in run.producers_of(one.source, one)}
    where = f", as at {sample['topic']}/{sample['partition']} offset {sample['offset']}" if "offset" in sample else ""
    return Symptom(
        kind="finding",
        signature=finding.cls,
        says=finding.line + where,
        transactions=named,
        producers=producers if sample.get("producer_id") is None else {sample["producer_id"]},
        cause=finding.cause.name if finding.cause else "",
        expect={"verdict": "invalid"},
    )


def _stalls(run: RunEvidence) -> Iterator[Symptom]:
    """Yield the first stall, from which the others follow."""
    reasons = [each.reason for each in run.events.of(Stalled)]
    reasons += [each.says for each in run.results.reasons if each.kind == "stalled" or "after the heal" in each.says]
    for says in reasons[:1]:
        yield Symptom(
            kind="stall",
            signature=f"stalled: {_general(says)}",
            says="; ".join(dict.fromkeys(reasons)),
            expect={"verdict": "stalled"},
        )


def _exits(run: RunEvidence) -> Iterator[Symptom]:
    for event in (each for each in run.events.of(NodeExited) if each.node in topology.NODES):
        recent = (each for each in reversed(run.errors) if 0 < event.at - run.start - each.at < _SHUTDOWN_S)
        last = next((each for each in recent if each.node == event.node and each.frame), None)
        why = last.exception if last else f"status {event.code}"
        says = f"{event.node} exited with status {event.code}, and no fault caused it" + (f"; {last}" if last else "")
        yield Symptom(kind="node", signature=f"a {event.node[:-1]} exits: {why}", says=says)


def _unreadable(run: RunEvidence) -> Iterator[Symptom]:
    for each in {each.text: each for each in run.errors if each.exception in _UNREADABLE}.values():
        yield Symptom(kind="node", signature=f"a {each.node[:-1]} logs {each.exception}", says=str(each))


def _undecided(run: RunEvidence, found: list[Symptom]) -> Iterator[Symptom]:
    """Yield the first reason for `unknown` that does not follow from what was found."""
    if any(each.kind == "node" for each in found):
        return
    stalls = " ".join(each.says for each in found if each.kind == "stall")
    hung = any(each.signature == "hung-transaction" for each in found)  # what is behind it cannot be read
    follow = ("vacuous", "indeterminate") if hung or stalls else ("vacuous",)
    for reason in [each for each in run.results.reasons if each.kind not in follow and each.says not in stalls][:1]:
        yield Symptom(kind="undecided", signature=f"{reason.kind}: {_general(reason.says)}", says=reason.line)


def _client_errors(run: RunEvidence) -> Iterator[Symptom]:
    for died in run.events.of(Died):
        if died.call not in _OF_PRODUCER and not died.fatal:
            continue
        own = [each for each in run.transactions if (each.source, each.incarnation) == died.process]
        before = run.events.of(ClientFailed, process=died.process, transaction=own[-1].number) if own else []
        errors = [each for each in (*before, died) if each.code != own_errors.ABORTED_ON_PURPOSE]
        fenced = any(_FENCED.search(each.code) or _renewed(run, died, own, each.code) for each in errors)
        if not _has_a_reason(run, died, own, fenced=fenced):
            said = "; then ".join(dict.fromkeys(f"{each}: {each.text[:200]}" for each in errors))
            # The Java client has one class for all answers that it does not expect, and repeats it at the abort.
            what = f": {_general(died.text)}" if died.code == "KafkaException" else f" at {died.call}: {died.code}"
            signature, client = f"a client fails{what}", f"={died.source}-{died.incarnation},"
            if thrown := next((each for each in run.errors if client in each.message and each.frame), None):
                signature, said = (
                    f"a broker fails a request: {thrown.exception} in {thrown.method}",
                    f"{said}; {thrown}",
                )
            yield Symptom(
                kind="client",
                signature=signature,
                says=f"{died.source} cannot go on at {died.at - run.start:.2f} s: {said}",
                at=died.at - run.start,
                transactions=tuple(own[-1:]),
                producers=run.producers_of(died.source, *own[-1:]),
                expect={"client_error": {"call": died.call, "code": died.code, "fatal": died.fatal}},
            )


def _renewed(run: RunEvidence, died: Died, own: list[timeline.Transaction], code: str) -> bool:
    """Return whether an error tells of a fence at the last epoch, which takes the producer id away."""
    if "PRODUCER_ID_MAPPING" not in code or not own:
        return False
    producers = run.producers_of(died.source, own[-1])
    fences = (each for each in run.states if (each.name, each.epoch) == ("PrepareAbort", FENCING_EPOCH))
    return any(each.producer in producers and own[-1].begin < each.at < died.at - run.start for each in fences)


def _has_a_reason(run: RunEvidence, died: Died, own: list[timeline.Transaction], *, fenced: bool) -> bool:
    """Return whether a worker gave up a call under a fault, or was fenced by a time-out or by an InitProducerId."""
    at, work = died.at - run.start, run.plan.scenario.workload
    began = own[-1].begin if own else 0.0
    if died.code == own_errors.NEVER_RETURNED:
        return any(each.begin < at and began < each.end + 1 for each in timeline.faults(run.events))
    expired = bool(own) and at - began > work.transaction_timeout_ms / 1000 - _CLOCKS_S
    late = (each for each in run.late if each.fault.api == "InitProducerId" and each.sender == died.source)
    succeeded = work.name == "copy-per-partition" or any(each.arrived < at for each in late)
    return fenced and (expired or succeeded)


def _general(says: str) -> str:
    """Return what a message is about, without the names and numbers of one run."""
    if wait := _WAIT.search(says):
        return f"waited for {wait[1]}" if wait[1] == "lag 0" else f"waited for {_general(wait[1])}"
    return re.sub(r"\S*\d\S*", "N", says)[:130].rstrip(".")
