"""Execute single trials, and gather what the verdict will need about one whose episode differs.

That is repeats of the trial, episodes without a fault, and the wait for late effects.
"""

import time
from collections.abc import Callable, Sequence

from onceproof.harness.base.errors import DeadlineError, WorkloadError
from onceproof.harness.context.context import FaultContext
from onceproof.harness.episodes import blame, recurrence, unfinished, words
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.shared import SharedDifference
from onceproof.harness.model.plans.trials import Trial
from onceproof.harness.record.events import CalmEpisodesEnded, TrialEnded
from onceproof.run.episodes.conduct import EpisodeConduct
from onceproof.run.sweep.attempt import Attempt
from onceproof.run.sweep.kinds import SampleKind
from onceproof.run.sweep.operations import as_seen, target_of
from onceproof.run.sweep.tools import Tools
from onceproof.run.sweep.two_things import TwoThings

_SLOW_TRIAL_S = 5.0
_OPERATIONS_MAX = 200  # of one trial in the history
_AnyDifference = Difference | SharedDifference


class Trying:
    """That of one sweep. `kind_at` returns the kind of a step, and `trial_s` is how long the last trial has taken."""

    def __init__(
        self,
        context: FaultContext,
        episodes: EpisodeConduct,
        tools: Tools,
        two_things: TwoThings,
        *,
        kind_at: Callable[[int], SampleKind],
        say: Callable[[str], None],
    ) -> None:
        self._context = context
        self._episodes = episodes
        self._tools = tools
        self._two_things = two_things
        self._kind_at = kind_at
        self._say = say
        self._examined: set[tuple[str, str]] = set()  # the output and class of differences that ended no sweep
        self._calm = 0
        self.trial_s = 0.0

    def attempt(self, trial: Trial, *, is_repeat: bool = False) -> tuple[Attempt, TrialEnded]:
        """Execute a trial. One after which the program fails or hangs is recorded too."""
        began = time.monotonic()
        attempt = self._two_things.new_attempt(self._kind_at(trial.step), trial, is_repeat=is_repeat)
        totals: list[str] = []
        try:
            attempt.execute()
            totals = self._tools.bench.conclude()
        except (DeadlineError, WorkloadError):
            self._tools.bench.rig.cut_short()
            self._say(f"the program has not recovered from the trial {trial.name}")
            self._context.note(self._event(trial, attempt, totals, differs=True))
            raise
        self.trial_s = time.monotonic() - began
        damaged = {copy.episode for copy, _ in self._tools.bench.outcome.damages}
        differs = bool(totals) or any(copy.episode in damaged for copy in attempt.sending.copies)
        return attempt, self._context.note(self._event(trial, attempt, totals, differs=differs))

    def _event(self, trial: Trial, attempt: Attempt, totals: list[str], *, differs: bool) -> TrialEnded:
        kind = self._kind_at(trial.step)
        copies = attempt.sending.copies
        return TrialEnded(
            fault=self._tools.fault,
            trial=trial.name,
            episodes=[copy.episode for copy in copies],
            sample=kind.name,
            other_sample="" if trial.other is None else self._kind_at(trial.other).name,
            ids=self._tools.bench.ids_of(copies[0], trial.step) if copies else {},
            usual=list(map(target_of, kind.writes)),
            operations=list(map(as_seen, attempt.operations[:_OPERATIONS_MAX])),
            hits=[hit.at for hit in attempt.hits],
            moments=self._tools.crew.moments.copy(),
            missed=attempt.missed,
            totals=totals,
            differs=differs,
            is_as_killed=attempt.is_as_killed,
        )

    def _differences_of(self, ended: TrialEnded) -> list[_AnyDifference]:
        return self._tools.bench.differences_of(ended.episodes, ended.totals)

    def lasts(self, trial: Trial, ended: TrialEnded) -> bool:
        """Gather the evidence about the differences of a trial, and return whether one of them will be a finding."""
        if self._episodes.promises.always_finishes:
            self._ask_if_finished(trial, ended)
        differences = list(filter(_may_become_sure, self._differences_of(ended)))
        kinds = {(difference.output, difference.cls) for difference in differences}
        if not kinds - self._examined:
            return False
        self._examined |= kinds
        repeats = 2 if self.trial_s > _SLOW_TRIAL_S + self._tools.quiet_s else 3
        calm_needed = recurrence.calm_episodes_needed(repeats)
        if not any(map(_is_sure, differences)):  # later episodes may pass it
            self._send_calm(trial, calm_needed)
        if not (sure := list(filter(_is_sure, self._differences_of(ended)))):
            return False
        self._say(f"the first difference is {words.example(sure[0])}")
        is_proved = self._episodes.promises.independent or all(difference.is_repeat for difference in sure)
        if not is_proved or any(map(blame.needs_repeats, sure)):
            self._say(f"repeating that trial {repeats} times, and sending the samples without a fault for comparison")
            for number in range(1, repeats + 1):
                _, repeat = self.attempt(trial, is_repeat=True)
                self._say(f"repeat {number} of {repeats}: {in_words(repeat)}")
            self._send_calm(trial, calm_needed, at_least=2 * self._episodes.partitions)
        self._episodes.last_wait.rest(stops_early=True, reads_outputs=self._episodes.promises.may_compensate)
        self._tools.bench.conclude()
        return any(map(_is_sure, self._tools.bench.outcome.differences))

    def _ask_if_finished(self, trial: Trial, ended: TrialEnded) -> None:
        """Add what `unfinished` needs to decide another ending."""
        twin = unfinished.twin_of(trial)
        if twin and not any(map(_is_sure, self._differences_of(ended))):
            self.attempt(twin)
        self._tools.bench.conclude()

    def _send_calm(self, trial: Trial, needed: int, at_least: int = 0) -> None:
        """Send whole episodes, so that the run has had so many without the fault of a trial.

        They go side by side, unless just that is its fault.
        """
        bench = self._tools.bench
        steps = bench.standard.steps
        sending = bench.begin(steps - 1, max(needed - self._calm, at_least, 1))
        advance = bench.advance_singly if trial.overlaps else bench.advance
        advance(sending, 0, steps)
        self.conclude_calm([copy.episode for copy in sending.copies])

    def conclude_calm(self, episodes: Sequence[int]) -> None:
        """Record some episodes that have had no fault."""
        totals = self._tools.bench.conclude()
        self._calm += len(episodes)
        self._context.note(CalmEpisodesEnded(fault=self._tools.fault, episodes=list(episodes), totals=totals))


def in_words(ended: TrialEnded) -> str:
    """Return how a trial has ended."""
    if ended.differs:
        return "the effects differ"
    return "the fault did not strike" if ended.missed else "the effects are as expected"


def _is_sure(difference: _AnyDifference) -> bool:
    """The control run decides a repeat that asks for a history."""
    return not difference.doubts or bool(difference.is_repeat and difference.histories)


def _may_become_sure(difference: _AnyDifference) -> bool:
    return difference.doubts == {"may-come"} or _is_sure(difference)
