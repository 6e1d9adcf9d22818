"""Look at the episodes between the plans of a battery, and leave the other plans out once some are damaged.

The lookout gives no verdict. It only ends the faults early, so that Spark can give one sooner. If Spark finds nothing,
the plans that were left out go into the next run.

While episodes differ, the next plan is held back and the load stays calm. Its episodes count towards those that take
the place of a control run (`harness/episodes/blame.py`). That time does not shorten the wait for late effects at the
end of the run, since a program may make up for them only when it is idle.

A total that all episodes share can be compared only while none is under way. So if there is one, the load rests for a
moment after the first plan and after the third.
"""

import threading
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from math import inf

from onceproof.harness.base.deadlines import until, until_none
from onceproof.harness.base.errors import DeadlineError, HarnessError
from onceproof.harness.base.text import counted
from onceproof.harness.context import recovery
from onceproof.harness.context.context import FaultContext
from onceproof.harness.episodes import blame, finality
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.finality import Damage, Passing
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.shared import SharedDifference
from onceproof.harness.model.plans.plan import PlannedFault
from onceproof.harness.model.spec import FaultSpec
from onceproof.harness.record.events import FaultBegins, FaultOutcome, Finished, Noted, Sent
from onceproof.harness.record.events.of_faults import EPISODES_DIFFER, EPISODES_SEEN
from onceproof.run.episodes import last_wait
from onceproof.run.episodes.conduct import EpisodeConduct

CALM_S = 2.0  # before the first fault
_LOOK_EVERY_S = 0.5
_FREE_LOOKS_S = 1.5
_SHARE_OF_LOOKS = 0.06  # of the time of the load, beyond the free ones; each look reads all effects so far
_ENDING_S = 3.0  # that the tail of the load and the wait for a lag of 0 take at least
_HELD_S = 10.0  # the longest that differences hold the next plan back
_MARGIN_S = 30.0
_CONTROL_START_S = 15.0
_RESTS_AFTER = (1, 3)  # plans; the likeliest come first
_REST_S = 15.0  # for the program to catch up
_BUSY_AGAIN_S = 0.5
_BEFORE_FAULT_S = 1.0  # what has ended so long before the first fault was hardly touched by it


@dataclass(frozen=True, kw_only=True)
class Steering:
    """What a campaign allows a run of episodes to decide while it lasts.

    With `stops_early`, optional faults are left out once episodes are damaged. `unfit` is called before the first
    fault, and makes the calm episodes until then stand for a run without faults. It returns why faults are to be left
    out, by their ids. If the campaign `needs_one_finding`, the run ends as soon as one difference is final.
    """

    stops_early: bool = False
    needs_one_finding: bool = False
    unfit: Callable[[], Mapping[str, str]] | None = None


class Lookout:
    """The lookout of a run whose load has just begun. `say` prints a line."""

    def __init__(
        self, context: FaultContext, episodes: EpisodeConduct, steering: Steering, say: Callable[[str], None]
    ) -> None:
        self._context = context
        self._episodes = episodes
        self._steering = steering
        self._say = say
        self._began = time.monotonic()
        self._looked_at = self._began
        self._looked_s = 0.0
        self._one_at_a_time = threading.Lock()  # the faults of a plan may have their turn together
        self._has_opened = False
        self._faults_seen = 0  # those that were over at the last look
        self._unfit: Mapping[str, str] = {}
        self._has_stopped = False
        self._lasting: list[Damage] = []

    def why_left_out(self, planned: PlannedFault[FaultSpec]) -> str:
        """Wait until a fault whose turn it is may begin. Return why it may not; empty if it may."""
        if not planned.spec.optional:
            return ""
        with self._one_at_a_time:
            after = planned.spec.after
            if after is None and not self._has_opened:
                self._has_opened = True
                self._open()
            elif after is not None and self._is_end_of_plan(after) and self._may_look():
                self._has_stopped = self._stay_damaged() or self._totals_differ()
            return "episodes differ already" if self._has_stopped else self._unfit.get(planned.id, "")

    def await_calm_episodes(self) -> None:
        """After the last fault, keep the load going for as long as that saves a control run."""
        context = self._context
        since = blame.calm_since(context.plan.scenario, context.history.events())
        if since is None:
            return
        if not self._has_stopped and self._has_time():
            self._stay_damaged()
        if self._episodes.promises.independent or not blame.would_spare_control(self._lasting):
            return
        faults_s = since - self._began
        calm_s = blame.calm_episodes_needed(self._lasting, 1) * faults_s
        if calm_s > (time.monotonic() - since) + (time.monotonic() - self._began) + _CONTROL_START_S:
            return  # a control run is over sooner

        def remaining() -> str:
            earlier, calm_ones = self._episodes.count_around(since)
            needed = blame.calm_episodes_needed(self._lasting, earlier)
            is_enough = calm_ones >= needed or context.history.events().first(Finished, source="generator")
            return "" if is_enough else f"{calm_ones:,} of {needed:,.0f} are sent"

        with suppress(DeadlineError):  # a control run follows then
            what = "enough load without faults, for comparison"
            deadline_s = calm_s + _MARGIN_S
            until_none(what, remaining, deadline_s=deadline_s, every_s=_LOOK_EVERY_S, abort=self._episodes.check)

    def _open(self) -> None:
        if self._steering.unfit is None:
            return
        self._context.aborted.wait(CALM_S)
        self._unfit = self._steering.unfit()
        self._has_stopped = self._stay_damaged()
        self._looked_s = 0.0  # that look was slow, since Spark is starting

    def _is_end_of_plan(self, fault: int) -> bool:
        return self._context.plan.faults[fault].spec.recover

    def _may_look(self) -> bool:
        if self._has_stopped or not self._steering.stops_early or recovery.is_too_late(self._context):
            return False
        has_news = len(self._context.history.events().of(FaultOutcome)) > self._faults_seen
        return has_news and self._has_time()

    def _has_time(self) -> bool:
        """On a busy machine, one look can use up the share of all. Another follows whenever the time has doubled."""
        load_s = time.monotonic() - self._began
        has_doubled = load_s > 2 * (self._looked_at - self._began)
        return has_doubled or self._looked_s < _FREE_LOOKS_S + _SHARE_OF_LOOKS * load_s

    def _stay_damaged(self) -> bool:
        """Wait while the episodes that differ now do so, and return whether some have for long enough."""
        began = time.monotonic()
        events = self._context.history.events()
        outcomes = events.of(FaultOutcome)
        inputs = max((event.records for event in events.of(Sent, source="generator")), default=0)
        self._faults_seen = len(outcomes)
        suspects = self._look()
        self._looked_at = time.monotonic()
        self._looked_s += self._looked_at - began
        if not suspects:
            return False
        episodes = {copy.episode for copy, _ in suspects}
        self._say(f"so far, {counted(len(episodes), 'copy|copies of the samples has|have')} unexpected effects")
        last_wait.note(self._context, EPISODES_SEEN, episodes=len(episodes))
        patience_s = self._patience_s(Outcome(damages=suspects, shared=(), allowed={}))

        def is_decided() -> bool:
            nonlocal suspects
            still = self._look()
            suspects = [damage for damage in suspects if damage in still]
            return not suspects or time.monotonic() - began > patience_s

        what = "late effects of these episodes"
        until(what, is_decided, deadline_s=patience_s + _MARGIN_S, every_s=_LOOK_EVERY_S)
        self._lasting = suspects
        if len(lasting := {copy.episode for copy, _ in suspects}) != len(episodes):
            last_wait.note(self._context, EPISODES_SEEN, episodes=len(lasting))
        if suspects and outcomes:
            self._context.note(Noted(fault=outcomes[-1].fault, what=EPISODES_DIFFER, data={"inputs": inputs}))
        return bool(suspects)

    def _totals_differ(self) -> bool:
        """Let the load rest if it is time for that, and return whether a total stays wrong."""
        over = {event.fault for event in self._context.history.events().of(FaultOutcome)}
        plans = sum(planned.spec.recover and planned.id in over for planned in self._context.plan.faults)
        if plans not in _RESTS_AFTER or not self._episodes.moves_totals:
            return False
        processes = self._context.workers.processes
        name = f"totals-{plans}"
        try:
            processes.rest_load(name)
            until("a lag of 0", lambda: not self._episodes.is_behind(), deadline_s=_REST_S, every_s=0.1)
            return self._stay_wrong()
        except HarnessError:
            return False
        finally:
            processes.resume_load(name)
            self._context.aborted.wait(_BUSY_AGAIN_S)

    def _stay_wrong(self) -> bool:
        """Wait while totals at rest are wrong, and return whether they have been so for long enough."""
        began = time.monotonic()
        wrong: list[SharedDifference] = []

        def is_decided() -> bool:
            nonlocal wrong
            _, found = self._episodes.outcome_so_far(is_resting=True)
            wrong = [total for total in found.shared if not total.doubt]
            patience_s = self._patience_s(Outcome(damages=(), shared=wrong, allowed={}))
            return not wrong or time.monotonic() - began > patience_s

        until("late effects on the totals", is_decided, deadline_s=_HELD_S + _MARGIN_S, every_s=_LOOK_EVERY_S)
        if wrong:
            self._say(f"so far, {counted(len(wrong), 'total|totals has|have')} an unexpected value")
        return bool(wrong)

    def _patience_s(self, found: Outcome) -> float:
        """The end of the run waits for a job that repairs these differences, and the other plans follow if one does."""
        return min(self._episodes.last_wait.seconds_for(found.first_final_s) - _ENDING_S, _HELD_S)

    def _look(self) -> list[Damage]:
        """Return the damages that are not just effects on their way; none if the outputs cannot be read now."""
        if self._context.aborted.is_set():
            return []
        try:
            sent, found = self._episodes.outcome_so_far()
        except Exception:  # as in `until`: files may be rewritten under the look, and the end of the run reads again
            return []
        first_fault = self._context.history.events().first(FaultBegins)
        calm_until = first_fault.at - _BEFORE_FAULT_S if first_fault else inf
        suspects = left_behind(sent, found, self._episodes.steps, calm_until=calm_until)
        if self._episodes.promises.hides_work:  # what is missing may come much later, and the other plans give it time
            return [damage for damage in suspects if damage[1].is_repeat]
        return suspects


def left_behind(sent: list[Copy], found: Outcome, steps: int, *, calm_until: float) -> list[Damage]:
    """Return the damages that are not on their way.

    Open differences count only in episodes that have ended by `calm_until`, since they make every plan undecided.
    """
    passing = Passing(sent, found.damages, steps)

    def counts(copy: Copy, difference: Difference) -> bool:
        is_decidable = not difference.doubts or bool(difference.is_repeat and difference.histories)
        return is_decidable or (copy.ended < calm_until and difference.doubt not in finality.IN_PASSING)

    return [damage for damage in found.damages if counts(*damage) and not passing.may_be_on_its_way(*damage)]
