"""The wait at the end of a run, until each difference is final (`harness/episodes/finality.py`)."""

import time
from collections.abc import Callable

from onceproof.harness.base.deadlines import until_none
from onceproof.harness.base.text import counted
from onceproof.harness.context.context import FaultContext
from onceproof.harness.episodes import finality
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.record.events import FaultBegins, Noted
from onceproof.harness.record.events.of_faults import EPISODES_SEEN, WAIT_CUT_SHORT
from onceproof.run.episodes.rig import Look, Program
from onceproof.run.episodes.run_effects import RunEffects

_LOOK_EVERY_S = 0.5


def note(context: FaultContext, what: str, **data: float) -> None:
    """Add something about the episodes to the history, under the last fault that has begun."""
    faults = context.history.events().of(FaultBegins)
    context.note(Noted(fault=faults[-1].fault if faults else "", what=what, data=dict(data)))


class LastWait:
    """That of a program whose outputs are at rest after `quiet_s`, if nothing differs. `say` prints a line."""

    def __init__(
        self, context: FaultContext, program: Program, effects: RunEffects, quiet_s: float, say: Callable[[str], None]
    ) -> None:
        self._context = context
        self._program = program
        self._effects = effects
        self._quiet_s = quiet_s
        self._say = say
        self._look: Look | None = None
        self._outcome = Outcome(damages=(), shared=(), allowed={})
        self._changed_at = time.monotonic()
        self._has_told = False

    def seconds_for(self, patience_s: float) -> float:
        """Return for how long the outputs of this program must stay as they are, for differences with that patience."""
        described_s = self._context.plan.scenario.done.quiet_s or 0
        return max(patience_s + self._quiet_s, described_s) if patience_s else self._quiet_s

    def wait(self, *, stops_early: bool, reads_outputs: bool) -> None:
        """Wait as `rest` does, at the end of the run. Without a load, the time since an earlier rest counts."""
        has_rested = self._look is not None and not self._context.plan.has_load
        patience_s = self.rest(stops_early=stops_early, reads_outputs=reads_outputs, goes_on=has_rested)
        if self.seconds_for(patience_s) < self.seconds_for(self._outcome.patience_s):
            note(self._context, WAIT_CUT_SHORT, rested_s=patience_s)

    def rest(self, *, stops_early: bool, reads_outputs: bool, goes_on: bool = False) -> float:
        """Wait until the outputs rest, and return the patience that they have had. Raises DeadlineError.

        If it `stops_early`, one final difference is enough, and the others stay open. A program that `reads_outputs`
        is not at rest while it has a lag there. If it `goes_on`, outputs that are unchanged have rested all the time.
        """
        judges_all_rows = self._context.plan.scenario.episodes.invariants or self._effects.mirrors.tables
        if not (goes_on and self._effects.whole_look() == self._look):
            self._changed_at = time.monotonic()

        def patience_s() -> float:
            if stops_early and not judges_all_rows:
                return self._outcome.first_final_s
            return max(self._outcome.patience_s, finality.MISSING_S if self._effects.mirrors.differ else 0)

        def remaining() -> str:
            self._take_look()
            if reads_outputs and self._outcome.patience_s and self._program.is_behind():
                self._changed_at = time.monotonic()
            rested_s = time.monotonic() - self._changed_at
            differences = f"{counted(len(self._outcome.differences), 'difference')} from the expected effects"
            if patience_s() >= finality.MISSING_S and rested_s > finality.SURPLUS_S and not self._has_told:
                self._has_told = True
                self._say(
                    "the effects differ, but some may come late; waiting until nothing has changed for "
                    f"{self.seconds_for(patience_s()):.0f} s"
                )
            return "" if rested_s >= self.seconds_for(patience_s()) else differences

        deadline_s = 2 * self.seconds_for(finality.HELD_S)
        what = "the effects to stop changing"
        until_none(what, remaining, deadline_s=deadline_s, every_s=_LOOK_EVERY_S, abort=self._program.check)
        return patience_s()

    def _take_look(self) -> None:
        look = self._effects.whole_look()
        if look == self._look:
            return
        self._look = look
        outcome = self._effects.outcome(look)
        if _differing(outcome) != _differing(self._outcome):
            note(self._context, EPISODES_SEEN, episodes=_differing(outcome))
        if self._effects.mirrors.follow(look) or outcome != self._outcome:
            self._changed_at = time.monotonic()
        self._outcome = outcome


def _differing(outcome: Outcome) -> int:
    return len({copy.episode for copy, _ in outcome.damages})
