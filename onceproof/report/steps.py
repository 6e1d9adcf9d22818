"""What happened in a run as steps, in words. Tables, tickets and diagrams all tell these.

A step never stands before its cause. Each function yields a cause before its effect, and `in_order` keeps that where
their times are equal. Times are seconds since the run's start.
"""

import re
import signal
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import groupby

from onceproof.harness.base.text import counted
from onceproof.harness.context.process import EXIT_WORKLOAD
from onceproof.harness.model.plans import fault_words
from onceproof.harness.record import events, own_errors
from onceproof.harness.record.results import Finding
from onceproof.report import commits, disturbed, timeline
from onceproof.report.stored_run import StoredRun

NETWORK, KAFKA, STORE = "network", "Kafka", "store"
# An application has a supervisor, whose status says only whether it was asked to end.
_ENDS = {-signal.SIGKILL: "is killed", 0: "exits", EXIT_WORKLOAD: "exits by itself"}
_PHASES = {"produced": "has written the outputs of", "offsets-sent": "has sent the offsets of"}


@dataclass(frozen=True, kw_only=True)
class Step:
    """What `who` does or meets, or asks of `whom` on `nodes`. A step of nobody is a fault, or a record of a broker.

    `answered` is when the `answer` to its `api` came, if that is known. A `notable` request is kept where others are
    left out.
    """

    at: float
    says: str
    who: str = ""
    whom: str = ""
    nodes: tuple[str, ...] = ()
    api: str = ""
    answer: str = ""
    answered: float | None = None
    failed: bool = False
    notable: bool = False

    @property
    def text(self) -> str:
        """The step in one line."""
        who = f"{'the ' * (self.who == NETWORK)}{self.who} " * bool(self.who)
        return who + self.says + f": {self.answer}" * bool(self.answer)


def in_order(steps: Iterable[Step]) -> list[Step]:
    """Return steps by their times. A refusal or a slow answer stands apart, after what others did before it came."""
    found = sorted(steps, key=lambda each: each.at)
    times, answers = [each.at for each in found], []
    for number, each in enumerate(found):
        if each.answered is None or not (each.failed or each.answered - each.at > disturbed.LAG_S):
            continue
        meanwhile = found[bisect_right(times, each.at) : bisect_left(times, each.answered)]
        if any(other.who != each.who or not other.whom for other in meanwhile):
            found[number], says = replace(each, answer=""), f"{each.api} of {each.who} is answered"
            answers.append(Step(at=each.answered, says=says, answer=each.answer, failed=each.failed))
    return sorted([*found, *answers], key=lambda each: each.at)


def of_fault(run: StoredRun, span: timeline.FaultSpan) -> list[Step]:
    """Return the beginning of a fault, and its end if it was healed."""
    fault = next((each for each in run.plan.faults if each.id == span.id), None)
    says, name = (fault_words.of(fault.spec), fault.name) if fault else (span.id, span.id)
    name = says if sum(each.name == name for each in run.plan.faults) > 1 else name
    on = f" on {span.target}" * bool(re.match(r"(broker|controller)\d", span.target))
    ends = [Step(at=span.end, says=f"the fault {name} ends")] * bool(run.events.of(events.FaultHealed, fault=span.id))
    return [Step(at=span.begin, says=f"the fault {says} begins{on}"), *ends]


def of_transaction(each: timeline.Transaction) -> Iterator[Step]:
    """Yield what a worker has reported of a transaction. It reports an abort before it asks for it."""
    name, who = f"transaction {each.number}", each.source
    yield Step(at=each.begin, says=f"begins {name}", who=who, whom=KAFKA)
    read = ", ".join(f"{first} to {after - 1} of partition {index}" for index, first, after in each.sources[:2])
    inputs = f" (input offsets {read}{', …' * (len(each.sources) > 2)})" * bool(read)
    if each.asked is not None:
        yield Step(at=each.asked, says=f"asks to commit {name}{inputs}", who=who, whom=KAFKA)
    ends = {
        timeline.COMMITTED: f"is told that {name} is committed",
        timeline.ABORTED: f"aborts {name}{inputs * (each.asked is None)}",
        timeline.INDETERMINATE: f"does not learn the outcome of {name}",
    }
    if each.outcome in ends:
        yield Step(at=each.end, says=ends[each.outcome], who=who)


def of_traffic(each: timeline.Transaction) -> Iterator[Step]:
    """Yield what an application's requests show. They do not show which inputs it processed, or what it was told."""
    offsets = ", ".join(f"{after} of partition {index}" for index, _, after in each.sources[:2])
    offsets = f"offset {offsets}{', …' * (len(each.sources) > 2)}" if offsets else "no offsets"
    name, who = f"transaction {each.number}", each.source
    if each.outcome == timeline.COMMITTED and each.asked is None:
        if each.sources:  # or else it only stands for a Fetch or a Produce
            yield Step(at=each.end, says=f"commits {offsets}, without a transaction", who=who, whom=KAFKA)
        return
    yield Step(at=each.begin, says=f"begins {name}", who=who, whom=KAFKA)
    if each.asked is not None:
        yield Step(at=each.asked, says=f"asks to commit {name}, with {offsets}", who=who, whom=KAFKA)
    if each.outcome in (timeline.COMMITTED, timeline.ABORTED):
        yield Step(at=each.end, says=f"{name} of {who} is {each.outcome}")


def of_request(run: StoredRun, each: disturbed.DisturbedRequest) -> Iterator[Step]:
    """Yield the sending of a request that a fault took, and its arrival if it was held."""
    alike = sum(other.fault == each.fault for other in run.disturbed)
    fate = each.fate + f" ({', '.join(each.errors or ())})" * bool(each.errors and not each.held)
    fate += f"; the fault takes {counted(alike, 'request')} in all" * (alike > 1)
    says = f"sends {each.api} to {each.receiver}"
    yield Step(at=each.sent, says=says, who=each.sender, whom=NETWORK, answer=fate, failed=True)
    if each.held:
        says = f"delivers that {each.api}, {each.arrived - each.sent:.1f} s late"
        answer = f"{each.receiver} {each.answer}" + f" in the state {each.state}" * bool(each.state)
        yield Step(at=each.arrived, says=says, who=NETWORK, whom=KAFKA, answer=answer, failed=True)


def of_commits(run: StoredRun, told: Sequence[commits.StoreCommit], findings: Iterable[Finding]) -> Iterator[Step]:
    """Yield the steps of commits to stores, and the requests that have damaged the files of findings."""
    for each in told:
        if not each.sender:
            yield Step(at=each.sent, says=f"in {each.output}, {each.name} ({each.content}) {each.effect}")
            continue
        who, failed = f"worker-{each.worker}", each.outcome != timeline.COMMITTED
        says = f"sends {each.name} to {each.output}, to commit {each.content}"
        sent = Step(at=each.sent, says=says, who=who, whom=STORE, nodes=(each.output,), failed=failed, notable=True)
        if each.delivered is None or not (each.held or each.fault or commits.is_overtaken(each, run.commits)):
            yield replace(sent, answer=f"it {each.fate}")
            continue
        yield replace(sent, answer="it is held on its way" * each.held)
        yield Step(at=each.delivered, says=f"{each.name} reaches {each.output}, and {each.effect}")
        if each.answered is not None:
            yield Step(at=each.answered, says=f"gets {each.answer} to {each.name}", who=who)
    for change, does in commits.file_changes(run.events, findings):
        yield Step(at=change.at - run.start, says=does, who=change.source)


def of_processes(run: StoredRun, met: Iterable[events.ProcessEvent]) -> list[Step]:
    """Return what befell workers. What is repeated is told once."""

    def at(event: events.ProcessEvent) -> float:  # of an application, `t` is when it asked, and not when it was told
        return (event.t if event.t and run.plan.scenario.app is None else event.at) - run.start

    steps = [
        Step(
            at=at(event),
            says=says,
            who=event.source,
            failed=isinstance(event, events.ClientError),
        )
        for event in met
        if (says := _happened(event))
    ]
    return [next(alike) for _, alike in groupby(steps, key=lambda each: each.text)]


def _happened(event: events.Event) -> str:
    match event:
        case events.AtPhase() if event.phase in _PHASES:
            return f"{_PHASES[event.phase]} transaction {event.transaction}, and waits for the harness"
        case events.ClientError() if event.code != own_errors.ABORTED_ON_PURPOSE:
            return f"gives up: {event}" if isinstance(event, events.Died) else f"gets the error {event}"
        case events.PositionReset():
            return f"is reset from offset {event.expected} to {event.found} of partition {event.partition}"
        case events.Assigned():
            return f"is assigned the partitions {', '.join(map(str, event.partitions))}" * bool(event.partitions)
        case events.Exited():
            return _ENDS.get(event.code, f"exits with status {event.code}")
        case events.Started():
            return "is started" + " again" * ((event.incarnation or 1) > 1)
    return ""
