"""Wait until the outputs of an application are at rest.

Lag 0 says so only if the offsets are in the transactions of the outputs. Another application may have put its inputs
into a store of its own, such as an outbox, and write the outputs later. It is given the more time, the less its outputs
look complete, and twice the longest pause that they have had under load. A sink of files or of a lake table gets two of
its own intervals between commits more.

Outputs must stay unchanged for 3 s, or for 12 s if some are missing. Exactly the right number needs no wait, unless the
outputs grew after lag 0 or may contain duplicates. If a last input lacks its outputs and the application has `{state}`
or `{database}`, the wait is 65 s, and then the run is `stalled`. A state is compared with its model instead
(`state_patience_s`). Until a sink of files or of a lake table has committed twice, its interval is not known, and it
gets five minutes.
"""

import time
from collections.abc import Callable
from itertools import pairwise
from pathlib import Path

from onceproof.harness.base.deadlines import Seconds, until_none
from onceproof.harness.base.errors import UnreadableStore, in_a_line
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.visible_rows import is_required
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.record.events import (
    ClusterSample,
    FaultBegins,
    Finished,
    OddRecordsSent,
    RowsCommittedLate,
    Stalled,
)
from onceproof.harness.record.history import Events

_ENOUGH_S, _TOO_FEW_S, _LAST_MISSING_S = 3.0, 12.0, 65.0
_SAMPLED_S, _PAUSE_MAX_S = 1.0, 30.0


class Quiet:
    """Whether the sizes of all outputs have stayed as they are. `sizes` has them by name, as they were seen last.

    `grown` is whether they have changed since the first look.
    """

    def __init__(self, context: FaultContext, seconds: float, folder: Path, master: str) -> None:  # noqa: ARG002
        self._context, self._seconds = context, seconds
        self.sizes: dict[str, int] = {}
        self.visible: dict[str, int] = {}  # of staged outputs, whose sizes a commit may leave as they are
        self._since, self.grown = time.monotonic(), False

    @property
    def says(self) -> str:
        """The sizes in words."""
        visible = {name: f" ({size:,} visible)" for name, size in self.visible.items() if size != self.sizes[name]}
        return ", ".join(f"{name} has the size {size:,}{visible.get(name, '')}" for name, size in self.sizes.items())

    @property
    def state(self) -> str:
        """What tells two looks apart. Rows that all become visible at once leave `says` as it is."""
        return f"{self.sizes} {self.visible}"

    def reached(self) -> bool:
        """Return whether that has been so for long enough; each call looks again."""
        return self.quiet_s() >= self._seconds

    def quiet_s(self) -> float:
        """Look again, and return for how long that has been so."""
        sizes = {name: self._context.stores[name].size() for name in self._context.names.pipeline.compared}
        visible = self._context.visible.sizes()
        if (sizes, visible) != (self.sizes, self.visible):
            self.grown, self.sizes, self.visible, self._since = bool(self.sizes), sizes, visible, time.monotonic()
        return time.monotonic() - self._since


def follows_from_offsets(pipeline: Pipeline) -> bool:
    """Return whether lag 0 shows that the outputs are at rest."""
    return pipeline.commits_in_transactions and pipeline.judged == pipeline.compared


def state_patience_s(context: FaultContext) -> tuple[float, float]:
    """Return for how long a state that differs from its model must stay as it is: if it looks wrong, and otherwise."""
    pipeline, tracker = context.names.pipeline, context.workers.tracker
    own_s = 2 * longest_pause_s(context.history.events()) + context.visible.usual_wait_s
    if pipeline.claim.records_progress and not any(each.traits.staged for each in pipeline.sinks):
        return _ENOUGH_S + own_s, _TOO_FEW_S + own_s
    own_s = max(own_s, 2 * tracker.profile.usual_interval_s if tracker else 0.0)
    return _TOO_FEW_S + own_s, _LAST_MISSING_S + own_s


def wait(
    context: FaultContext, quiet: Quiet, last_written: Callable[[], bool], *, deadline_s: Seconds, repeats: int = 0
) -> None:
    """Wait for the outputs of an application whose group has no lag. Raises DeadlineError if they go on growing.

    `last_written` returns whether the last input of each partition has its outputs, which takes a query. If it raises,
    it is asked again. `repeats` is the number of inputs that need no output for their ids.
    """
    pipeline, events = context.names.pipeline, context.history.events()
    if follows_from_offsets(pipeline):
        return
    inputs, pause_s = _ordinary_inputs(pipeline, events, repeats), longest_pause_s(events)
    stored = _may_be_stored(context)
    complete = dict[str, bool]()
    unread: dict[str, str] = {}  # state → why the last query has failed

    def last_missing_s() -> float:
        if any(each.traits.staged and is_required(pipeline, each) for each in pipeline.sinks if each.compared):
            return _LAST_MISSING_S + context.visible.longest_wait_s
        return (_LAST_MISSING_S if stored else _TOO_FEW_S) + context.visible.usual_wait_s

    def remaining() -> str:
        quiet_s = quiet.quiet_s()
        margin_s = patience_s(pipeline, quiet.sizes, inputs)
        sizes, state = quiet.says, quiet.state
        # With duplicates, a relay that still writes passes the right number on its way.
        if margin_s is None and not (quiet.grown or (stored and pipeline.guarantee == "at-least-once")):
            return ""
        unchecked_s = 0.0 if pipeline.identified else context.visible.usual_wait_s  # no query can show what is missing
        if quiet_s < (margin_s or _ENOUGH_S) + 2 * pause_s + unchecked_s:
            return sizes
        if pipeline.identified and not pipeline.read_after_stop and (state not in complete or unread.pop(state, "")):
            try:
                complete[state] = last_written()
            except UnreadableStore:
                raise
            except Exception as error:  # quoted below if it lasts
                complete[state], unread[state] = False, in_a_line(error)
        return "" if complete.get(state, True) or quiet_s >= last_missing_s() else sizes

    until_none("the outputs to stop changing", remaining, deadline_s=deadline_s, abort=context.workers.failures.check)
    if stored and (why := unread.get(quiet.state)):
        says = f"the outputs still cannot be read {last_missing_s():.0f} s after the lag reached 0: {why}"
        context.note(Stalled(reason=says, code="outputs-unreadable"))
    elif stored and not complete.get(quiet.state, True):
        later = 'if the application buffers inputs and writes them later, set by = "sentinel" in [done]'
        says = f"the last inputs still have no outputs {last_missing_s():.0f} s after the lag reached 0; {later}"
        context.note(Stalled(reason=says, code="last-outputs-missing"))


def check_unseen(context: FaultContext, last_written: Callable[[], bool]) -> None:
    """Ask what `wait` could not ask of a store that is read only now that the instances have stopped."""
    pipeline = context.names.pipeline
    if pipeline.read_after_stop and pipeline.identified and _may_be_stored(context) and not last_written():
        says = (
            f"the last inputs have no outputs, although the application was stopped {_TOO_FEW_S:g} s after the lag "
            "reached 0; it may still be buffering them"
        )
        context.note(Stalled(reason=f"{says}; let the application write them at SIGTERM", code="last-outputs-missing"))


def wait_for_earlier(context: FaultContext, quiet: Quiet, *, deadline_s: Seconds, repeats: int = 0) -> None:
    """Wait for the outputs of earlier inputs, once the last ones have theirs: a relay may send late rows in a sweep.

    It returns at once unless outputs are too few, or rows have committed late. Raises as `wait` does.
    """
    pipeline, events = context.names.pipeline, context.history.events()
    inputs, pause_s = _ordinary_inputs(pipeline, events, repeats), longest_pause_s(events)
    late = events.first(RowsCommittedLate) is not None

    def remaining() -> str:
        quiet_s = quiet.quiet_s()
        margin_s = patience_s(pipeline, quiet.sizes, inputs)
        doubted = margin_s == _TOO_FEW_S or (late and margin_s is not None)
        return quiet.says if doubted and quiet_s < _TOO_FEW_S + 2 * pause_s else ""

    until_none("the outputs to stop changing", remaining, deadline_s=deadline_s, abort=context.workers.failures.check)


def _may_be_stored(context: FaultContext) -> bool:
    """Return whether an input without outputs must get some, and the application has a place to keep it until then."""
    app, pipeline = context.plan.scenario.app, context.names.pipeline
    required = not pipeline.expectation.counted and all(each.least for each in pipeline.sinks if each.compared)
    return required and app is not None and app.has_store and pipeline.guarantee != "at-most-once"


def _ordinary_inputs(pipeline: Pipeline, events: Events, repeats: int) -> int | None:
    generator = events.first(Finished, source="generator")
    if generator is None or generator.acknowledged is None or len(pipeline.sources) > 1:
        return None
    odd = (len(each.places) for each in events.of(OddRecordsSent) if each.form != "null-key")
    return generator.acknowledged - sum(odd) - repeats


def patience_s(pipeline: Pipeline, sizes: dict[str, int], inputs: int | None) -> float | None:
    """Return for how long outputs of these sizes must rest; None if there are exactly as many as the inputs need."""
    if pipeline.read_after_stop:
        return _TOO_FEW_S
    if inputs is None or not pipeline.identified or pipeline.expectation.counted:
        return _ENOUGH_S
    firsts = [each for each in pipeline.sinks if each.compared and not each.instead_of]
    counted = [each for each in firsts if each.traits.counted]
    surplus = [sum(sizes[name] for name in pipeline.alternatives(each.name)) - inputs * each.least for each in counted]
    if min(surplus, default=0) < 0:
        return _TOO_FEW_S
    exact = counted == firsts and not any(surplus) and all(each.least == each.most for each in firsts)
    return None if exact else _ENOUGH_S


def longest_pause_s(events: Events) -> float:
    """Return the longest time without a write to the output topics that the samples before the first fault show."""
    fault = events.first(FaultBegins)
    samples = [each for each in events.of(ClusterSample) if fault is None or each.at < fault.at]
    grown = [later.at for earlier, later in pairwise(samples) if later.output_hw > earlier.output_hw]
    return min(_PAUSE_MAX_S, max([0.0, *(later - earlier - _SAMPLED_S for earlier, later in pairwise(grown))]))
