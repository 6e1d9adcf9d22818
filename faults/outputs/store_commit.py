"""Disturb the request with which an application commits rows to a store, such as an Iceberg catalog or S3.

    [[faults]]
    name = "store-commit"
    output = "lake"                  # default: the first one whose commits the run sees
    action = "hold"
    deliver = "before-successor"
    at_s = 3

`action` is one of these:

    refuse         the commit is not delivered, and its instance gets the answer `end`, by default 503
    lose-answer    the commit is delivered, and the connection is closed, or gets the answer `end`
    kill-before    its instance is killed, and the commit is not delivered
    kill-after     the commit is delivered, and its instance is killed before the answer
    pause-before   its instance is paused, and the commit is delivered when the instance resumes
    pause-after    the commit is delivered, and its instance is paused before the answer
    hold           the commit is held while its instance is killed, or gets the answer `end`, and is delivered later

`deliver` says when a held commit reaches the store: `before-restart`, `before-successor` or `after-successor`. The
successor is the next commit to the table, or the next write of the same object. `before-successor` is the hardest case:
the writer has already checked whether its batch is in the table, and the store then refuses its commit as an ordinary
conflict.

An instance that the fault pauses is removed from its group, and resumes when another instance has taken over and
committed. If there is no other instance, it resumes after `lasts_s`. With `maintenance`, another client compacts the
table before the instance can retry, and with `expiry` it also expires all older snapshots. The fault ends when rows are
committed again and all instances have recovered.
"""

from collections.abc import Iterator
from typing import ClassVar, Literal

from onceproof.faults._recovery import Recovery, not_fired
from onceproof.faults.outputs import _commit_cases
from onceproof.faults.outputs._commit_trap import AimedCommit
from onceproof.faults.outputs._outputs import OutputFaultSpec
from onceproof.harness.base.http_server import Answer
from onceproof.harness.context.fault import (
    Case,
    FaultContext,
    FaultTraits,
    HarnessError,
    Observed,
    Pipeline,
    PlannedFault,
    Scenario,
    Sink,
)
from onceproof.harness.context.store import Maintained
from onceproof.harness.context.store_proxy import PendingCommit
from onceproof.harness.model.stores.store_traits import Maintenance
from onceproof.harness.record.events import OutputMaintained

_DEFAULT_ENDS = {"refuse": "503", "lose-answer": "close", "hold": "kill"}  # of the actions that have that key
_DELIVERED_AT_ONCE = ("lose-answer", "kill-after", "pause-after")
_HELD = {
    "before-restart": "before its instance goes on",
    "before-successor": "just before its successor",
    "after-successor": "after its successor",
}
_WORDS = {
    "refuse": "is refused",
    "lose-answer": "takes effect, and its answer is lost",
    "kill-before": "is about to take effect when its instance is killed",
    "kill-after": "has taken effect when its instance is killed",
    "pause-before": "is about to take effect when its instance is stopped",
    "pause-after": "has taken effect when its instance is stopped",
}


class StoreCommitSpec(OutputFaultSpec):
    """The keys of `store-commit`, in addition to those of `OutputFaultSpec` and `RecoverySpec`.

    - `action`: what happens to the commit, as described above.
    - `commit`: which commit is hit: the `next` one that follows an earlier commit (default), or the very `first` one,
      which needs `at_s = 0`. For `first`, the application starts with a backlog of inputs, unless it begins to read at
      the end of its input.
    - `end`: what the instance sees with the actions `refuse`, `lose-answer` and `hold`: a closed connection (`close`),
      or the HTTP status `500`, `503` or `504`. With `hold`, you can also `kill` the instance.
    - `deliver`: with the action `hold`, when the commit reaches the store (default: `before-successor`).
    - `maintenance`: what another client does to the table meanwhile, `compaction` or `expiry`. With the action `hold`,
      this needs `deliver = "before-restart"`.
    """

    action: Literal["refuse", "lose-answer", "kill-before", "kill-after", "pause-before", "pause-after", "hold"]
    commit: Literal["first", "next"] = "next"
    end: Literal["kill", "close", "500", "503", "504"] | None = None
    deliver: Literal["before-restart", "before-successor", "after-successor"] | None = None
    maintenance: Maintenance | None = None

    @property
    def ending(self) -> str:
        """How the request ends for its instance; empty if that gets the server's answer."""
        return self.end or _DEFAULT_ENDS.get(self.action, "kill" if self.action.startswith("kill") else "")

    @property
    def delivery(self) -> str:
        """When a commit that is held is delivered; empty for another action."""
        return (self.deliver or "before-successor") if self.action == "hold" else ""

    @property
    def says(self) -> str:
        """The fault in words."""
        which = f"{'the first' if self.commit == 'first' else 'a'} commit{f' to {self.output}' * bool(self.output)}"
        end = {"kill": "its instance is killed", "close": "its connection is closed"}.get(self.ending)
        what = _WORDS.get(self.action) or f"is held while {end or 'it is answered with ' + self.ending}"
        parts = [f"{which} {what}", self.delivery and f"delivered {_HELD[self.delivery]}"]
        return ", ".join(filter(None, [*parts, self.maintenance and f"with {self.maintenance} before the retry"]))

    def sink(self, pipeline: Pipeline) -> Sink:
        """Return the output whose commit is hit."""
        seen = (each for each in pipeline.sinks if each.traits.commits)
        return pipeline.sink(self.output) if self.output else next(seen, pipeline.sinks[0])

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:
        """Return the key that this pipeline cannot have; empty if there is none."""
        if problem := super().unfit(pipeline, app=app) or self._stray_key():
            return problem
        sink = self.sink(pipeline)
        if not sink.traits.commits:
            allowed = "a table or objects on the run's S3 server or in its catalog"
            return (
                f"output: {sink.name}: onceproof cannot see the commits of this {sink.traits.noun}; allowed: {allowed}"
            )
        if self.maintenance and self.maintenance not in sink.traits.maintenance:
            allowed = ", ".join(sink.traits.maintenance) or "none"
            return f"maintenance: {self.maintenance}; allowed for the {sink.traits.noun} {sink.name}: {allowed}"
        return ""

    def _stray_key(self) -> str:
        takers = ["hold"] if self.end == "kill" else list(_DEFAULT_ENDS)
        if self.end and self.action not in takers:
            return (
                f"end: {self.end}: cannot be combined with the action {self.action}; allowed with: {', '.join(takers)}"
            )
        if self.deliver and self.action != "hold":
            return f"deliver: cannot be combined with the action {self.action}; allowed with: hold"
        if self.maintenance and self.delivery.endswith("successor"):
            return f"maintenance: it would outdate a commit that is delivered {self.delivery}; allowed: before-restart"
        return ""


class StoreCommit:
    """A commit to a store is refused, unanswered, interrupted or late."""

    name: ClassVar = "store-commit"
    about: ClassVar = (
        "Refuses or delays a commit to a lake table or to S3, loses its response, or kills the instance that sends it."
    )
    params: ClassVar = StoreCommitSpec
    missing = staticmethod(not_fired)

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield what is tried at the commits to each store."""
        yield from _commit_cases.plans(scenario, observed)
        yield from _commit_cases.cells(scenario, observed)

    def inject(self, context: FaultContext, fault: PlannedFault[StoreCommitSpec]) -> AimedCommit:
        """Let the store proxy keep the commit back when it comes."""
        sink = fault.spec.sink(context.names.pipeline)
        return AimedCommit(Recovery(context, fault), sink, first=fault.spec.commit == "first")

    def hold(self, _context: FaultContext, fault: PlannedFault[StoreCommitSpec], aimed: AimedCommit) -> None:
        """Act on the commit, and wait for the recovery."""
        recovery = aimed.recovery
        if recovery.left_out:
            return
        commit = aimed.await_commit()
        if isinstance(commit, str):
            recovery.finish(commit)
            return
        recovery.fired()
        recovery.finish(_strike(aimed, commit, fault.spec))

    def traits(self, spec: StoreCommitSpec) -> FaultTraits:
        """The first commit is awaited from before the load."""
        return FaultTraits(before_load=spec.commit == "first", backlog=spec.commit == "first")


def _strike(aimed: AimedCommit, commit: PendingCommit, spec: StoreCommitSpec) -> str | None:
    """Return what did not come about; None if all did."""
    recovery, worker, missing = aimed.recovery, commit.sent.worker, None
    if spec.action in _DELIVERED_AT_ONCE:
        missing = _delivered(commit)
    if spec.ending == "kill":
        recovery.kill(worker)
    elif spec.action.startswith("pause"):
        aimed.await_takeover(worker, alone_s=spec.lasts_s)
    if spec.delivery == "before-restart":
        missing = _delivered(commit)
    elif spec.delivery:
        aimed.watch_for_successor(commit, deliver_first=spec.delivery == "before-successor")
    if spec.maintenance:
        missing = _maintain(aimed, spec.maintenance) or missing
    if spec.ending:
        aimed.answer(Answer(status=int(spec.ending)) if spec.ending.isdecimal() else None)
    else:
        aimed.answer(commit.deliver())
    if spec.delivery.endswith("successor"):
        recovery()  # its instance is started again
        missing = aimed.await_successor(commit, within_s=spec.lasts_s)
        commit.deliver()
    return missing


def _delivered(commit: PendingCommit) -> str | None:
    status = commit.deliver().status
    return None if 200 <= status < 300 else f"the server itself refused commit {commit.sent.number}, with {status}"


def _maintain(aimed: AimedCommit, kind: Maintenance) -> str | None:
    """A table's newest snapshot never expires, so a compaction comes before an expiry."""
    context, name = aimed.recovery.context, aimed.sink.name
    output = context.stores[name]
    if not isinstance(output, Maintained):
        raise HarnessError(
            f"outputs.{name}: the class of its store declares the maintenance {kind}, but has no method `maintain`, "
            "which runs it; add the method to that class"
        )
    steps: list[Maintenance] = [each for each in ("compaction", "expiry") if each in aimed.sink.traits.maintenance]
    changed = False
    for step in steps[: steps.index(kind) + 1]:
        if changed := output.maintain(step):
            context.note(OutputMaintained(fault=aimed.recovery.id, output=name, maintenance=step))
    return None if changed else f"the {kind} of {name} changed nothing"


FAULT = StoreCommit()
