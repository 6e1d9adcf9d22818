"""The commits of a run's stores, as its chart, its table and its diagrams show them.

A request that passed the store proxy was sent, delivered and answered. Of any other commit, such as a compaction or one
of a table in a folder, only its timestamp is known. Times are seconds since the run's start.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from operator import attrgetter
from pathlib import Path

from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.text import counted
from onceproof.harness.record import history_table, store_commits
from onceproof.harness.record.events import Exited, ObjectChanged
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import SAMPLES_MAX, Finding
from onceproof.harness.record.store_commits import Attempt, Landed
from onceproof.report import timeline
from onceproof.report.disturbed import LAG_S
from onceproof.report.timeline import Json, ms

DRAWN_MAX, LISTED_MAX = 5_000, 40
_NAME_MAX = 26
_CONFLICTS = (409, 412)
_INSTANT_S = 1e-6
_WITHOUT_EFFECT, _ARRIVED = (timeline.ABORTED, timeline.OPEN), attrgetter("arrived")


@dataclass(frozen=True, kw_only=True)
class StoreCommit:
    """A request to commit, or a commit without one, which has no `sender`.

    `outcome` is that of a transaction: `aborted` if the server refused it, `indeterminate` if it took effect and its
    sender was not told so, and `open` if it never reached the server. `status` is the server's answer at the time
    `delivered`, and `told` the one that the sender got at the time `answered`.
    """

    output: str
    id: str
    sender: str = ""
    worker: int = -1
    name: str
    content: str
    outcome: str = timeline.COMMITTED
    sent: float
    delivered: float | None = None
    answered: float | None = None
    status: int | None = None
    told: int | None = None
    fault: str = ""

    @property
    def end(self) -> float:
        """The last time at which something happened to it."""
        return max(self.sent, self.delivered or 0.0, self.answered or 0.0)

    @property
    def arrived(self) -> float:
        """When it reached the store, or else when it was sent."""
        return self.delivered or self.sent

    @property
    def held(self) -> bool:
        """Whether it reached the server when its sender no longer waited for it."""
        return self.delivered is not None and self.answered is not None and self.delivered > self.answered

    @property
    def effect(self) -> str:
        """What the store did with it."""
        if self.outcome == timeline.OPEN:
            return "never reaches the store"
        return (
            f"is refused with {self.status}"
            if self.outcome == timeline.ABORTED
            else f"takes effect as commit {self.id}"
        )

    @property
    def answer(self) -> str:
        """What its sender was told."""
        return "no answer" if self.told is None else f"the answer {self.told}"

    @property
    def fate(self) -> str:
        """Both in a few words, and for how long it was held."""
        held = f"is held for {(self.delivered or 0) - self.sent:.1f} s and " * self.held
        untold = self.sender and (self.told is None or self.told != self.status)
        return held + self.effect + f"; its sender gets {self.answer}" * bool(untold)


def of(folder: Path, events: Events) -> list[StoreCommit]:
    """Return the commits of all outputs, in the order of sending. A run without tables has its requests."""
    start, tried = events[0].at, store_commits.attempts(events)
    refusals = [it for it in tried if it.delivered and it.delivered.status in _CONFLICTS]
    exits = {each.process: each.at for each in events.of(Exited)}
    found = [_requested(_as_it_happened(each, refusals, exits), start) for each in tried]
    with suppress(BadInput):  # the verdict says that the table is damaged
        for output, history in history_table.read(folder).items():
            landed = store_commits.landed(history, [each for each in tried if each.sent.output == output], events)
            found += [_unseen(output, each, start) for each in landed if each.attempt is None]
    return sorted(found, key=lambda each: each.sent)


def _as_it_happened(
    attempt: Attempt, refusals: Iterable[Attempt], exits: Mapping[tuple[str, int | None], float]
) -> Attempt:
    """Return a request with its times mended where the history, which several threads write, has an effect first.

    A commit took effect before the conflicts that it caused, and its sender lost the answer no sooner than it ended.
    """
    sent, delivered, answered = attempt.sent, attempt.delivered, attempt.answered
    if delivered and delivered.applied:
        others = (it.delivered for it in refusals if it.sent.output == sent.output and it.delivered)
        caused = [it.at - _INSTANT_S for it in others if max(sent.at, delivered.at - LAG_S) < it.at <= delivered.at]
        delivered = delivered.model_copy(update={"at": min([delivered.at, *caused])})
    ended = exits.get((sent.source, sent.incarnation), 0.0)
    if answered and answered.status is None and attempt.late and 0 <= ended - answered.at < LAG_S:
        answered = answered.model_copy(update={"at": ended + _INSTANT_S})
    return replace(attempt, delivered=delivered, answered=answered)


def with_causes(told: Iterable[StoreCommit], every: Sequence[StoreCommit]) -> list[StoreCommit]:
    """Return commits, by their arrival, and for each conflict the one that took its id, or else the last before it."""
    found = dict.fromkeys(told)
    for refused in [each for each in found if each.status in _CONFLICTS]:
        applied = (it for it in every if it.output == refused.output and it.outcome not in _WITHOUT_EFFECT)
        before = ((it.id == refused.id, it.arrived, it) for it in applied if it.arrived < refused.arrived)
        found |= dict.fromkeys(each[2] for each in sorted(before, key=lambda each: each[:2])[-1:])
    return sorted(found, key=_ARRIVED)


def between(commits: Iterable[StoreCommit], first: float, last: float) -> list[StoreCommit]:
    """Return those that were sent or delivered in a span of time."""
    return [it for it in commits if any(at is not None and first <= at <= last for at in (it.sent, it.delivered))]


def is_overtaken(commit: StoreCommit, others: Iterable[StoreCommit]) -> bool:
    """Return whether another commit reached the store between the sending of one and its delivery."""
    arrivals = (each.delivered for each in others if each is not commit and each.delivered is not None)
    return any(commit.sent <= at <= (commit.delivered or 0.0) for at in arrivals)


def file_changes(events: Events, findings: Iterable[Finding]) -> Iterator[tuple[ObjectChanged, str]]:
    """Yield the requests that have damaged the files of findings, each with what it does."""
    for sample in (sample for each in findings for sample in each.samples[:SAMPLES_MAX]):
        if change := store_commits.last_change(events, sample):
            file = f"{change.path.rpartition('/')[2]}, a file of commit {sample['commit']}"
            yield change, f"deletes {file}" if change.deleted else f"sends a second PUT of {file}, and overwrites it"


def notable(commits: Sequence[StoreCommit], findings: Iterable[Finding]) -> list[StoreCommit]:
    """Return those that a finding names, that a fault took, or that were not acknowledged, with their causes."""
    named = {it.get(key) for each in findings for it in each.samples for key in ("commit", "first_commit")}
    found = [each for each in commits if each.id in named or each.fault or each.outcome != timeline.COMMITTED]
    return with_causes(sorted(found, key=lambda each: (each.id not in named, not each.fault))[:LISTED_MAX], commits)


def lanes(commits: Sequence[StoreCommit], findings: Iterable[Finding]) -> Iterator[Json]:
    """Yield the lanes of the chart: for each output as many as it has requests under way at one time."""
    shown = sorted({*notable(commits, findings), *commits[:DRAWN_MAX]}, key=lambda each: (each.sent, each.name))
    for output in sorted({each.output for each in shown}):
        slots: list[list[StoreCommit]] = []
        for each in (each for each in shown if each.output == output):
            if (free := next((slot for slot in slots if slot[-1].end <= each.sent), None)) is None:
                slots.append(free := [])
            free.append(each)
        yield from ({"output": output, "slot": nth, "commits": list(map(_drawn, it))} for nth, it in enumerate(slots))


def _drawn(each: StoreCommit) -> Json:
    times = {"sent": each.sent, "delivered": each.delivered, "answered": each.answered, "end": each.end}
    says = f"{each.sender or each.output}: {each.name} ({each.content}) {each.fate}" + f" ({each.fault})" * bool(
        each.fault
    )
    return {"outcome": each.outcome[0], "says": says, **{key: at and ms(at) for key, at in times.items()}}


def _requested(attempt: Attempt, start: float) -> StoreCommit:
    sent, delivered, answered = attempt.sent, attempt.delivered, attempt.answered
    outcome = timeline.COMMITTED if attempt.acknowledged else timeline.INDETERMINATE
    if not attempt.applied:
        outcome = timeline.OPEN if delivered is None else timeline.ABORTED
    return StoreCommit(
        output=sent.output,
        id=sent.id,
        sender=f"{sent.source}.{sent.incarnation}",
        worker=sent.worker,
        name=f"request {sent.number}",
        content=_content(sent.batch, sent.records, sent.files) or "rows",
        outcome=outcome,
        sent=sent.at - start,
        delivered=None if delivered is None else delivered.at - start,
        answered=None if answered is None else answered.at - start,
        status=None if delivered is None else delivered.status,
        told=attempt.status,
        fault=next((each.fault for each in (delivered, answered) if each and each.fault), ""),
    )


def _unseen(output: str, landed: Landed, start: float) -> StoreCommit:
    commit, at = landed.commit, landed.at - start
    content = _content(commit.batch, commit.records, [each.path for each in commit.added])
    content += f", instead of {counted(len(commit.removed), 'file')}" * bool(commit.removed)
    name = f"{'an' if commit.operation[0] in 'ao' else 'a'} {commit.operation.replace('other', 'other change')}"
    return StoreCommit(output=output, id=commit.id, name=name, content=content or "no file", sent=at, delivered=at)


def _content(batch: str, records: int | None, files: Sequence[str]) -> str:
    named = files[0].rpartition("/")[2] if len(files) == 1 else counted(len(files), "file") * bool(files)
    named = named if len(named) <= _NAME_MAX else f"{named[:_NAME_MAX]}…"
    return ", ".join(
        filter(None, [f"batch {batch}" * bool(batch), None if records is None else counted(records, "row"), named])
    )
