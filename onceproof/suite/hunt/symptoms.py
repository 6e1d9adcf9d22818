"""All that went wrong in a run, each with a signature that other runs share.

finding     the records of a finding that belong to the same transactions
stall       something has not recovered within its bound after the faults were healed (`run/quiesce.py`)
client      a producer cannot go on, and neither a time-out nor a successor has fenced it
node        a node has exited by itself, or cannot read a request of another one
undecided   onceproof has failed, or could not judge all of the run
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from math import inf
from typing import Any, Literal

from onceproof.harness.cluster import topology
from onceproof.harness.judge import recorded_failures
from onceproof.harness.record import own_errors
from onceproof.harness.record.events import ClientFailed, Died, NodeExited, Stalled
from onceproof.harness.record.results import Finding, Reason
from onceproof.report import timeline
from onceproof.suite.hunt.evidence import FENCING_EPOCH, RunEvidence
from onceproof.suite.hunt.node_errors import NodeError
from onceproof.suite.hunt.records import Owners

_OF_PRODUCER = ("init-transactions", "begin", "produce", "flush", "send-offsets", "commit", "abort")
_FENCED = re.compile("FENCED|PRODUCER_EPOCH")
_UNREADABLE = ("UnsupportedVersionException", "InvalidRequestException")
# What cannot be judged while a transaction is open, or a replica is behind.
_OF_STANDSTILL = ("lso-behind", "inputs-undecided", "replica-out-of-sync")
_CLOCKS_S, _SHUTDOWN_S = 0.3, 30.0
_TEXT_MAX, _SIGNED_MAX = 200, 130


@dataclass(frozen=True, kw_only=True)
class Symptom:
    """One thing that went wrong.

    - `code`: the class of a finding, the code of a reason, `client-error`, `request-failed` (a broker's exception has
      reached a client), `node-exit` or `unreadable-request`.
    - `signature`: its code with what else tells it from others. It is stored, and never taken apart.
    - `partitions`, `transactions`, `producers`, `node`: those that it concerns; empty if they are not known.
    - `first_at`, `last_at`: when it began and was last seen, in seconds since the run's start; infinite if not known.
    - `cause`: the name of the cause that the verdict gives it.
    - `of_harness`: whether onceproof itself has failed.
    - `errors`: what a client has met, up to the error with which it gave up.
    - `thrown`: the broker's exception behind these.
    - `expect`: the keys of `[expect]` for its scenario.
    """

    kind: Literal["finding", "stall", "client", "node", "undecided"]
    code: str
    signature: str
    says: str
    partitions: Collection[tuple[str, int]] = ()
    transactions: tuple[timeline.Transaction, ...] = ()
    producers: Collection[int] = ()
    node: str = ""
    first_at: float = -inf
    last_at: float = inf
    cause: str = ""
    of_harness: bool = False
    errors: Sequence[ClientFailed | Died] = ()
    thrown: NodeError | None = None
    expect: Mapping[str, Any] = field(default_factory=dict)

    @property
    def cls(self) -> str:
        """Its class of anomaly; empty if it is no finding."""
        return self.code if self.kind == "finding" else ""

    def failed(self, call: str, code: str) -> bool:
        """Return whether a client gave up in this call with this error, and no broker threw an exception."""
        return self.code == "client-error" and any((each.call, each.code) == (call, code) for each in self.errors[-1:])

    def met(self, pattern: str) -> bool:
        """Return whether a client has met an error with this pattern, in the words of its library or of Kafka."""
        texts = [text for each in self.errors for text in (each.code, each.text[:_TEXT_MAX])]
        return any(re.search(pattern, text) for text in (*texts, str(self.thrown or "")))


def of(run: RunEvidence) -> list[Symptom]:
    """Return the symptoms of a run."""
    found = [*_findings(run), *(list(_exits(run)) or _stalls(run))]
    return [*found, *_undecided(run, found), *_unreadable(run), *_client_errors(run)]


def _findings(run: RunEvidence) -> Iterator[Symptom]:
    """Yield a symptom for the records of a finding that have one partition, one producer and the same transactions."""
    owners = Owners(run.pipeline, run.transactions()) if run.results.findings else None
    for finding in run.results.findings:
        seen = set()
        for sample in finding.samples or [{}]:
            named = owners.of(sample) if owners else []
            alike = (*map(sample.get, ("topic", "partition", "producer_id", "replica")), *map(id, named))
            if alike not in seen:
                seen.add(alike)
                yield _of_sample(run, finding, sample, named)


def unexamined(finding: Finding) -> Symptom | None:
    """Return the symptom of those records of a finding that its run has not listed; None if it has listed all."""
    if (left := finding.count - len(finding.samples)) <= 0:
        return None
    says = f"{left:,} of {finding.count:,} were not listed, and may have another cause: {finding.line}"
    return Symptom(kind="undecided", code="unexamined", signature=f"unexamined: {finding.cls}", says=says)


def _of_sample(
    run: RunEvidence, finding: Finding, sample: Mapping[str, Any], named: Sequence[timeline.Transaction]
) -> Symptom:
    producers = {each for one in named for each in run.producers_of(one.source, one)}
    where = f", as at {sample['topic']}/{sample['partition']} offset {sample['offset']}" if "offset" in sample else ""
    return Symptom(
        kind="finding",
        code=finding.cls,
        signature=finding.cls,
        says=finding.line + where,
        partitions=[(sample["topic"], sample["partition"])] if where else [],
        transactions=tuple(named),
        producers=producers if sample.get("producer_id") is None else {sample["producer_id"]},
        first_at=min((each.begin for each in named), default=-inf),
        last_at=max((each.end for each in named), default=inf),
        cause=finding.cause.name if finding.cause else "",
        expect={"verdict": "invalid"},
    )


def _of_reason(run: RunEvidence, reason: Reason) -> Symptom:
    return Symptom(
        kind="undecided",
        code=reason.code,
        signature=": ".join(filter(None, (reason.kind, reason.code))),
        says=reason.line,
        partitions=reason.partitions,
        of_harness=reason.kind == "harness-error",
        first_at=-inf if reason.first_at is None else reason.first_at - run.start,
        last_at=inf if reason.last_at is None else reason.last_at - run.start,
    )


def _is_stall(reason: Reason) -> bool:
    return reason.kind == "stalled" or reason.code == "brokers-not-registered"


def _stalls(run: RunEvidence) -> Iterator[Symptom]:
    """Yield the first stall, with the partitions of the others, which follow from it."""
    reasons = [*recorded_failures.reasons(run.events, Stalled), *filter(_is_stall, run.results.reasons)]
    for first in reasons[:1]:
        yield replace(
            _of_reason(run, replace(first, kind="stalled")),
            kind="stall",
            says="; ".join(dict.fromkeys(each.says for each in reasons)),
            partitions=sorted({place for each in reasons for place in each.partitions}),
            expect={"verdict": "stalled"},
        )


def _of_node(code: str, node: str, why: object, *, at: float, says: str) -> Symptom:
    signature = f"{code}: {node[:-1]} {why}"
    return Symptom(kind="node", code=code, signature=signature, says=says, node=node, first_at=at, last_at=at)


def _exits(run: RunEvidence) -> Iterator[Symptom]:
    for event in (each for each in run.events.of(NodeExited) if each.node in topology.NODES):
        at = event.at - run.start
        recent = (each for each in reversed(run.errors) if 0 < at - each.at < _SHUTDOWN_S)
        last = next((each for each in recent if each.node == event.node and each.frame), None)
        says = f"{event.node} exited with status {event.code}, and no fault caused it" + (f"; {last}" if last else "")
        yield _of_node("node-exit", event.node, last.exception if last else event.code, at=at, says=says)


def _unreadable(run: RunEvidence) -> Iterator[Symptom]:
    for each in {each.text: each for each in run.errors if each.exception in _UNREADABLE}.values():
        yield _of_node("unreadable-request", each.node, each.exception, at=each.at, says=str(each))


def _undecided(run: RunEvidence, found: list[Symptom]) -> Iterator[Symptom]:
    """Yield the reasons for `unknown` that do not follow from what was found.

    A stall, a hung transaction or an exit explains what a standstill leaves undecided. An exit also explains itself and
    the failures that the run has recorded since.
    """
    exited = min((each.first_at for each in found if each.kind == "node"), default=inf) + run.start
    stands = exited < inf or any(each.kind == "stall" or each.cls == "hung-transaction" for each in found)
    for reason in run.results.reasons:
        of_exit = exited < inf and (reason.code in ("node-exit", "not-at-rest") or (reason.last_at or 0) > exited)
        if not (reason.kind == "vacuous" or _is_stall(reason) or of_exit or (stands and reason.code in _OF_STANDSTILL)):
            yield _of_reason(run, reason)


def _client_errors(run: RunEvidence) -> Iterator[Symptom]:
    for died in run.events.of(Died):
        if died.call not in _OF_PRODUCER and not died.fatal:
            continue
        last = run.last_transactions.get(died.process)
        before = run.events.of(ClientFailed, process=died.process, transaction=last.number) if last else []
        met: list[ClientFailed | Died] = [*before, died]
        errors = [each for each in met if each.code != own_errors.ABORTED_ON_PURPOSE]
        fenced = any(_FENCED.search(each.code) or _renewed(run, died, last, each.code) for each in errors)
        if not _has_a_reason(run, died, last, fenced=fenced):
            yield _of_client(run, died, errors, (last,) if last else ())


def _of_client(
    run: RunEvidence, died: Died, errors: list[ClientFailed | Died], last: tuple[timeline.Transaction, ...]
) -> Symptom:
    said, at = "; then ".join(dict.fromkeys(f"{each}: {each.text[:_TEXT_MAX]}" for each in errors)), died.at - run.start
    client = f"={died.source}-{died.incarnation},"
    if thrown := next((each for each in run.errors if client in each.message and each.frame), None):
        code, what, said = "request-failed", f"{thrown.exception} {thrown.method}", f"{said}; {thrown}"
    elif died.code == "KafkaException":  # the Java client's one class for all answers that it does not expect
        text = re.sub(r"\S*\d\S*", "N", died.text)[:_SIGNED_MAX].rstrip(".")
        code, what = "client-error", f"{died.code} {text}"
    else:
        code, what = "client-error", f"{died.call} {died.code}"
    return Symptom(
        kind="client",
        code=code,
        signature=f"{code}: {what}",
        says=f"{died.source} cannot go on at {at:.2f} s: {said}",
        transactions=last,
        producers=run.producers_of(died.source, *last),
        first_at=min((each.begin for each in last), default=at),
        last_at=at,
        errors=errors,
        thrown=thrown,
        expect={"client_error": {"call": died.call, "code": died.code, "fatal": died.fatal}},
    )


def _renewed(run: RunEvidence, died: Died, last: timeline.Transaction | None, code: str) -> bool:
    """Return whether an error tells of a fence at the last epoch, which takes the producer id away."""
    if "PRODUCER_ID_MAPPING" not in code or last is None:
        return False
    producers = run.producers_of(died.source, last)
    fences = (each for each in run.states if (each.name, each.epoch) == ("PrepareAbort", FENCING_EPOCH))
    return any(each.producer in producers and last.begin < each.at < died.at - run.start for each in fences)


def _has_a_reason(run: RunEvidence, died: Died, last: timeline.Transaction | None, *, fenced: bool) -> bool:
    """Return whether a worker gave up a call under a fault, or was fenced by a time-out or by an InitProducerId."""
    at, work = died.at - run.start, run.plan.scenario.workload
    began = last.begin if last else 0.0
    if died.code == own_errors.NEVER_RETURNED:
        return any(each.begin < at and began < each.end + 1 for each in timeline.faults(run.events))
    expired = last is not None and at - began > work.transaction_timeout_ms / 1000 - _CLOCKS_S
    late = (each for each in run.late if each.fault.api == "InitProducerId" and each.sender == died.source)
    succeeded = any(each.arrived < at for each in late)
    return fenced and (expired or succeeded or (work.name == "copy-per-partition" and _taken_over(run, last, at)))


def _taken_over(run: RunEvidence, last: timeline.Transaction | None, at: float) -> bool:
    """Return whether the transactional id of a partition was initialised since its process last committed with it.

    A coordinator records that as `Empty`, after it has aborted an open transaction.
    """
    if last is None or not last.sources or not run.states:  # then nothing says which id it was, or what became of it
        return True
    partition, process = last.sources[0][0], (last.source, last.incarnation)
    own = (each for each in run.transactions() if (each.source, each.incarnation) == process)
    commits = (each for each in own if each.outcome == "committed" and each.number != last.number)
    since = max((each.begin for each in commits if any(it[0] == partition for it in each.sources)), default=0.0)
    states = (each for each in run.states if each.transactional_id.endswith(f"-partition-{partition}"))
    return any(each.name in ("Empty", "PrepareAbort") and since < each.at < at + _CLOCKS_S for each in states)
