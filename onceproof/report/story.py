"""All that is told of a finding. The console, the report, the analysis, the hunt and the tickets take it from here.

    story = Story.of(run, run.results.findings[0])
    story.late_request        ["The EndTxn that worker-0 sent for transaction 4 was held for 1.9 s, and a retry …", …]

What rests on a part of the run that cannot be read is left out.
"""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any, Self

from pyarrow import ArrowException

from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.text import counted
from onceproof.harness.record.events import ProcessEvent, Stalled, WorkloadFailed
from onceproof.harness.record.results import Cause, Finding, Reason
from onceproof.report import explained, facts, sequence, timeline, trace, trial_diagram
from onceproof.report import steps as told
from onceproof.report.disturbed import DECISIONS, TICK_S, DisturbedRequest, Marker
from onceproof.report.scene import Scene
from onceproof.report.steps import Step
from onceproof.report.stored_run import StoredRun
from onceproof.report.table import Table

_UNREADABLE = (BadInput, OSError, ArrowException)
_EVENTS_MAX, _LOG_LINES_MAX = 10, 10
_NEAR_S = 2.0  # a fault that has ended so shortly before may still be the cause
_MARKERS = {"commit": "a commit marker", "abort": "an abort marker"}


def _extent(finding: Finding) -> str:
    if finding.affected and finding.cls in ("lost", "duplicate", "reset-reprocess"):
        return finding.affected
    if finding.repeated:
        return f"{_extent(replace(finding, surplus=None))}, and {finding.repeated}"
    if finding.samples and all("first_commit" in each for each in finding.samples):
        those = counted(finding.count, "commit|commits adds|add")
        return f"{those} a file or a batch again, so that readers of the changes get its rows twice"
    if any("unreadable" in each for each in finding.samples):
        return f"{finding.count:,} {finding.says}"
    if finding.cls == "aborted-read" and all("header" in each for each in finding.samples):
        return f"read_committed consumers get {counted(finding.count, 'record')} that they should not see"
    return f"{finding.says} ({counted(finding.count, 'occurrence')})"


def advice(causes: Iterable[Cause | None]) -> dict[str, str]:
    """Return what would mend causes, by their names."""
    return {each.name: says for each in causes if each and (says := each.advice or _todays_advice(each.name))}


def _todays_advice(cause: str) -> str:
    """Releases before 0.5.0 stored no advice."""
    from onceproof.verifiers.causes.catalogue import ADVICE  # which imports Spark's modules

    return ADVICE.get(cause, "")


@dataclass(frozen=True)
class Story:
    """The story of the anomalies of a scene."""

    scene: Scene

    @classmethod
    def of(cls, run: StoredRun, anomaly: Finding | Reason) -> Self:
        """Return the story of a finding, or of a reason."""
        return cls(Scene(run, [anomaly]))

    @property
    def extent(self) -> list[str]:
        """How much each finding concerns, in inputs where they were counted."""
        return [*map(_extent, self.scene.findings)]

    @property
    def inputs(self) -> str:
        """The count of the first finding's inputs, in words; empty if they were not counted."""
        first = self.scene.findings[0]
        return first.affected or f"inputs: {first.inputs or 0:,}" * bool(first.inputs)

    @property
    def claim(self) -> str:
        """What the check of the first finding claims."""
        own = {(each.cls, each.says) for each in self.scene.findings[:1]}
        checks = reversed(self.scene.run.results.checks)
        return next((check.claim for check in checks for it in check.findings if (it.cls, it.says) in own), "")

    @property
    def answers(self) -> explained.Anomaly | None:
        """What would be right in the place of the first finding, and what to try; None for a class of the user's."""
        found = next(map(explained.anomaly_of, self.scene.findings), None)
        return replace(found, try_next=" ".join(self.advice)) if found and self.advice else found

    @property
    def advice(self) -> list[str]:
        """What would mend its causes."""
        return list(dict.fromkeys(advice(self.scene.causes).values()))

    @cached_property
    def late(self) -> DisturbedRequest | None:
        """The late request behind it."""
        with suppress(*_UNREADABLE):
            return self.scene.late
        return None

    @cached_property
    def late_request(self) -> list[str]:
        """What became of the late request, in sentences."""
        with suppress(*_UNREADABLE):
            return [*_of_late(self.late, self.scene)] if self.late else []
        return []

    @cached_property
    def summary(self) -> list[str]:
        """How it came about, in sentences: the late request, the causes, and the error of a client."""
        found = [*self.late_request, *(each.says for each in self.scene.causes)]
        with suppress(*_UNREADABLE):
            if error := self.scene.client_error:
                fatal = ", which its client treats as fatal" * error.fatal
                found.append(f"The call {error.call} of {error.source} failed with {error.code}{fatal}.")
        return found

    @cached_property
    def steps(self) -> list[Step]:
        """Its steps, each after its cause."""
        with suppress(*_UNREADABLE):
            if trial := trial_diagram.trial_of(self.scene):
                return trial_diagram.steps_of(trial, self.scene.run.start)
            return told.in_order(dict.fromkeys(_steps(self.scene)))
        return []

    @property
    def table(self) -> Table | None:
        """The steps with their times."""
        rows = [(f"{each.at:.3f}", each.text) for each in self.steps]
        return Table(("time (s)", "what happened"), rows) if rows else None

    @cached_property
    def diagram(self) -> sequence.Diagram | None:
        """The requests around it, if these were recorded; or else its steps."""
        with suppress(*_UNREADABLE):
            if trial := trial_diagram.trial_of(self.scene):
                return trial_diagram.of_trial(trial, self.scene.run.start)
            if found := sequence.of_requests(self.scene):
                return found
        return sequence.of_steps(self.steps) if any(each.whom for each in self.steps) else None

    @cached_property
    def record(self) -> trace.Story | None:
        """What the logs say of the sample's input at the end of the run, without times."""
        number = next((each.get("number") for each in self.scene.samples), None)
        with suppress(*_UNREADABLE):  # also if the output names an input that was never sent
            if number is not None and not self.scene.run.unread:
                whole = trace.of_input(self.scene.run, number)
                of_logs = [each for each in whole.steps if each.at is None and each.witness != "verdict"]
                return replace(whole, steps=of_logs[:_LOG_LINES_MAX])
        return None

    def faults_at(self, sample: Mapping[str, Any]) -> str:
        """Return which faults overlap the transactions of a sample, in words; empty if their time is not known."""
        run, names = self.scene.run, timeline.named_by(sample)
        stamps = [*(each["at"] for each in sample.get("transactions") or ()), sample.get("committed_at")]
        times = [at - run.start for at in stamps if at is not None]
        times += [at for name in names if (it := self._by_name.get(name)) for at in (it.begin, it.end)]
        if not times:
            return ""
        begin, end = min(times), max(times)
        at = f"between {begin:.2f} and {end:.2f} s" if begin < end else f"at {begin:.2f} s"
        if over := [each.id for each in run.faults if each.begin <= end and begin <= each.end]:
            return f"{at}, during {', '.join(over)}"
        near = [each for each in run.faults if 0 <= begin - each.end <= _NEAR_S or 0 <= each.begin - end <= _NEAR_S]
        lasted = "".join(f", and {it.id} lasted from {it.begin:.2f} to {it.end:.2f} s" for it in near[:1])
        return f"{at}; no fault was active{lasted}"

    @cached_property
    def _by_name(self) -> dict[timeline.Name, timeline.Transaction]:
        return timeline.by_name(self.scene.run.drawn)


def _of_late(request: DisturbedRequest, scene: Scene) -> Iterator[str]:
    met, held_s = scene.met_by(request), request.arrived - request.sent
    origin = scene.origin(request, met.source if met else request.sender)
    whose = "".join(f" for transaction {each.number}" for each in origin)
    retried = ", and a retry took its place" * _was_retried(request, scene)
    yield f"The {request.api} that {request.sender} sent{whose} was held for {held_s:.1f} s{retried}."
    when = f" while {met.source} had transaction {met.number} open" if met else ""
    yield f"The held request reached {request.receiver}{when}."
    effects = " and ".join(
        f"{_partition(each, scene)} got {_MARKERS[each.name]}"
        if isinstance(each, Marker)
        else f"the coordinator decided to {DECISIONS[each.name]}"
        for each in scene.effects(request)
    )
    yield f"The broker {request.answer}{f', so {effects}' * bool(effects)}."
    if met and met.outcome == timeline.ABORTED and met.asked is None:
        yield f"{met.source} never asked to commit that transaction, and aborted it."
    elif met and met.outcome == timeline.COMMITTED and (met.asked or 0) > request.arrived:
        yield f"Only later did {met.source} commit that transaction, and the commit succeeded."


def _was_retried(request: DisturbedRequest, scene: Scene) -> bool:
    """Return whether the work of an EndTxn or of a marker was done while the request was held."""
    if request.api == "EndTxn":
        ended = (each for each in scene.origin(request, request.sender) if request.sent < each.end < request.arrived)
        return any(each.outcome in (timeline.COMMITTED, timeline.ABORTED) for each in ended)
    markers = (each for each in scene.records if isinstance(each, Marker))
    return request.api == "WriteTxnMarkers" and any(request.sent < each.at < request.arrived for each in markers)


def _partition(marker: Marker, scene: Scene) -> str:
    return f"{scene.run.role(marker.log[0])}/{marker.log[1]}"


def _steps(scene: Scene) -> Iterator[Step]:
    """Yield causes before their effects: faults, calls, requests, the brokers' records, and what followed."""
    run, (first, last) = scene.run, scene.window
    for span in scene.faults:
        ends = span.end <= last and not any(each.fault == span.id for each in scene.requests)
        yield from told.of_fault(run, span)[: 1 + ends]
    of_calls = told.of_transaction if run.plan.scenario.app is None else told.of_traffic
    yield from (step for each in scene.transactions for step in of_calls(each))
    yield from (step for each in scene.requests for step in told.of_request(run, each))
    yield from _of_records(scene)
    yield from scene.logged
    workers = {each.source for each in scene.transactions} | {f"worker-{each.worker}" for each in scene.commits}
    workers |= {f"worker-{each}" for cause in scene.causes[:1] for each in cause.workers}
    met = (it for it in run.events.without_transactions() if isinstance(it, ProcessEvent) and it.source in workers)
    yield from told.of_processes(run, (each for each in met if first <= each.at - run.start <= last))[:_EVENTS_MAX]
    yield from told.of_commits(run, scene.commits, scene.findings)
    if scene.place and not run.unread:
        reads = (each.at for each in facts.observed_at(run, scene.place) if each.at)
        says = "gets {}/{} offset {} under read_committed".format(*scene.place)
        yield from (Step(at=at, says=says, who="a consumer", whom=told.KAFKA, failed=True) for at in sorted(reads)[:1])
    halts: list[Stalled | WorkloadFailed] = [*run.events.of(Stalled), *run.events.of(WorkloadFailed)]
    if not scene.findings and scene.anomalies:
        yield from (Step(at=each.at - run.start, says=f"onceproof gives up: {each.reason}") for each in halts[:1])


def _of_records(scene: Scene) -> Iterator[Step]:
    effects = scene.effects(scene.late) if scene.late else []
    for each in dict.fromkeys([*scene.records, *effects]):
        whose = f"producer {each.producer} epoch {each.epoch}"
        says = f"the coordinator records {each.name} for {whose}"
        if isinstance(each, Marker):
            says = f"{_partition(each, scene)} gets {_MARKERS[each.name]} of {whose}, at offset {each.offset}"
        asked = [it.asked for it in scene.transactions if it.asked and 0 < it.asked - each.at < TICK_S]
        yield Step(at=max([each.at, *asked]), says=f"{'as a result, ' * (each in effects)}{says}")
