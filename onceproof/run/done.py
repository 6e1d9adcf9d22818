"""Wait until an application has processed every input, by what its scenario says (`[done]`).

    group       lag 0, and then outputs that are at rest (`rest`)
    sentinel    the last inputs have their outputs (`sentinel`), or a final state is the model's (`state_watch`)
    quiet       no output has been written for so many seconds

What has no output when the deadline passes is not lost: the run is `stalled`.

An application that works without committing is `stalled` when its last inputs have outputs and its group has not moved
for 6 s, or for three of its usual commit intervals. This does not apply if it commits when it is stopped.
"""

import time
from functools import cached_property
from pathlib import Path

from onceproof.harness.base.deadlines import Seconds, coded, until, until_none
from onceproof.harness.base.errors import DeadlineError
from onceproof.harness.base.text import counted
from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.settled import lags
from onceproof.harness.model.applications.progress import DoneSpec
from onceproof.harness.record.client_profile import FIRST_COMMIT_S
from onceproof.harness.record.events import Stalled
from onceproof.run import crash_loop, rest
from onceproof.run.first_outputs import FirstOutputs
from onceproof.run.rest import Quiet
from onceproof.run.sentinel import Sentinel
from onceproof.run.state_watch import StateWatch, can_watch

_DEADLINE_S = 120.0
_HUNG_DEADLINE_S = 10.0  # for an application that has already missed a deadline
_RESTS_S = 6.0
_LARGE, _LARGE_EVERY_S = 500, 0.6


def wait(context: FaultContext, folder: Path, master: str) -> None:
    """Wait until every input is processed. `folder` is the run folder, and `master` Spark's, for a sentinel.

    Raises DeadlineError after 120 seconds without progress, and as long again as an application's own time-outs may
    hold it up, and the failure of the workers if there is one.
    """
    app = context.plan.scenario.app
    if app is None:
        _wait(context, folder, master, _DEADLINE_S)
    elif context.history.events().first(Stalled) is not None:
        _wait(context, folder, master, _HUNG_DEADLINE_S)
    else:
        try:
            _wait(context, folder, master, context.patient(_DEADLINE_S + (context.plan.scenario.awaited.quiet_s or 0)))
        except NotCommitted:
            raise
        except DeadlineError as error:
            error.args = (f"{context.standstill()}: {error}; {context.workers.whereabouts()}",)
            raise


@coded("outputs-not-at-rest")
def _wait(context: FaultContext, folder: Path, master: str, deadline_s: Seconds) -> None:
    first = FirstOutputs(context, folder, master)
    try:
        _await_outputs(context, folder, master, deadline_s, first)
    except DeadlineError:
        first.contradict(now=True)
        raise
    first.contradict(now=True)


def _await_outputs(context: FaultContext, folder: Path, master: str, deadline_s: Seconds, first: FirstOutputs) -> None:
    done, abort = context.plan.scenario.awaited, context.workers.failures.check
    pipeline = context.names.pipeline
    if pipeline.expectation.episodes:  # the run then waits for their effects
        if not pipeline.has_lags:
            return
        done = DoneSpec()
    if done.by != "group" and (pipeline.share_stages or any(each.claim.records_progress for each in pipeline.divided)):
        groups = _Lag(context, folder, master)  # an earlier input may be delivered again after the last one
        with coded("lag", groups.partitions):
            until_none("lag 0", groups.remaining, deadline_s=deadline_s, abort=abort)
    if done.by == "sentinel" and can_watch(pipeline):
        _await_state(context, folder, master, deadline_s)
    elif done.by == "sentinel":
        what = "an output of the last input of each partition on every topic"
        with coded("last-outputs-missing"):
            sentinel = Sentinel(context, folder / "ledger", master)

            def remaining() -> str:  # outputs that cannot be recognised are not waited for
                missing = sentinel.remaining()
                return "" if missing and first.contradict() else missing

            until_none(what, remaining, deadline_s=deadline_s, abort=abort)
        quiet = Quiet(context, 0.0, folder, master)
        rest.wait_for_earlier(context, quiet, deadline_s=deadline_s, repeats=sentinel.repeats)
    elif done.by != "group":
        quiet_s = done.quiet_s or 0.0
        quiet = Quiet(context, quiet_s, folder, master)
        until(f"no new output for {quiet_s:g} s", quiet.reached, deadline_s=deadline_s, abort=abort)
    else:
        groups = _Lag(context, folder, master)
        with coded("lag", groups.partitions):
            until_none("lag 0", groups.remaining, deadline_s=deadline_s, abort=groups.check)
        if context.plan.scenario.app is None or rest.follows_from_offsets(pipeline) or pipeline.expectation.episodes:
            return
        if can_watch(pipeline):
            _await_state(context, folder, master, deadline_s)
        else:
            quiet = Quiet(context, 0.0, folder, master)

            def last_written() -> bool:
                return groups.last_written() or first.contradict(now=True)

            rest.wait(context, quiet, last_written, deadline_s=deadline_s, repeats=groups.repeats())


def _await_state(context: FaultContext, folder: Path, master: str, deadline_s: Seconds) -> None:
    watch, abort = StateWatch(context, folder, master), context.workers.failures.check
    until_none("the state to stop changing", watch.remaining, deadline_s=deadline_s, every_s=0.5, abort=abort)


class NotCommitted(DeadlineError):
    """The application has processed its inputs, and its group stays behind them."""


class _Lag:
    """The lag of the workers, and since when it has been the same."""

    def __init__(self, context: FaultContext, folder: Path, master: str) -> None:
        self._context, self._folder, self._master = context, folder, master
        self._lags: dict[Partition, int] = {}
        self._rough: dict[Partition, int] = {}
        self._since = time.monotonic()

    def remaining(self) -> str:
        found = self._shrinking() or lags(self._context)
        if not found and self._context.plan.scenario.app is not None:
            # What it has committed last may have added to a topic whose end was asked for before.
            found = lags(self._context)
        if found != self._lags:
            self._lags, self._since = found, time.monotonic()
        return f"a lag of {sum(found.values()):,} over {counted(len(found), 'partition')}" if found else ""

    def partitions(self) -> list[Partition]:
        """Return the partitions that had a lag when it was last asked for."""
        return sorted(self._lags)

    def _shrinking(self) -> dict[Partition, int]:
        """Return a large lag that has moved, after a pause: an exact one starts a consumer, which slows the workers."""
        if sum(self._lags.values()) < _LARGE:
            return {}
        time.sleep(_LARGE_EVERY_S)
        before, self._rough = self._rough, lags(self._context, exact=False)
        return self._rough if self._rough != before and sum(self._rough.values()) >= _LARGE else {}

    def check(self) -> None:
        """Raise the workers' failure, DeadlineError in a crash loop, or NotCommitted if only commits are missing."""
        context = self._context
        context.workers.failures.check()
        if self._lags and (loop := crash_loop.holding_up(context, self._since)):
            says = f"{loop}, and a lag of {sum(self._lags.values()):,} remains"
            raise DeadlineError(says, code="crash-loop", partitions=self.partitions(), since=self._since)
        tracker, pipeline, group = context.workers.tracker, context.names.pipeline, context.names.group
        if tracker is None or not self._lags or tracker.open_transactions() or tracker.last_requests.rebalancing:
            return
        rested_s = time.monotonic() - self._since - tracker.locks.lock_s
        if rested_s < max(_RESTS_S, 3 * tracker.profile.usual_interval_s):
            return
        every = pipeline.partitions(*(name for stage in pipeline.stages if not stage.share for name in stage.reads))
        if len(every) > 1 and self._lags == dict.fromkeys(every, 1):
            raise NotCommitted(
                f"every committed offset is one too low: group {group} stays 1 record behind on each of "
                f"{len(every)} partitions; the offset to commit is that of the next record to read",
                code="offsets-one-too-low",
                partitions=self.partitions(),
                since=self._since,
            )
        if not (tracker.profile.usual_interval_s or self._loaded_s() > FIRST_COMMIT_S) or not pipeline.identified:
            return
        try:
            written = self.last_written()
        except Exception:  # as in `until`, such as for a table that does not exist yet
            written = False
        if written:
            raise NotCommitted(
                f"the application has written the outputs of its last inputs, but does not commit them: group {group} "
                f"has stayed {counted(sum(self._lags.values()), 'record')} behind on "
                f"{counted(len(self._lags), 'partition')} for {rested_s:.0f} s",
                code="no-commit",
                partitions=self.partitions(),
                since=self._since,
            )
        self._since = time.monotonic()

    def last_written(self) -> bool:
        """Return whether the last input of each partition has its outputs. Raises if they cannot be read."""
        if can_watch(self._context.names.pipeline):
            return StateWatch(self._context, self._folder, self._master).reached()
        return self._sentinel.reached()

    def repeats(self) -> int:
        """Return how many inputs need no output because an earlier one has their id."""
        pipeline = self._context.names.pipeline
        return self._sentinel.repeats if pipeline.sources[0].id and not pipeline.expectation.counted else 0

    @cached_property
    def _sentinel(self) -> Sentinel:
        return Sentinel(self._context, self._folder / "ledger", self._master)

    def _loaded_s(self) -> float:
        return time.time() - self._context.workers.processes.began_ms / 1000
