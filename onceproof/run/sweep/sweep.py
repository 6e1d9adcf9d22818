"""Try the trials of a sweep until one has left damage that lasts, or its time is up.

The sweep gives no verdict. When an episode differs, it gathers what the verdict will need: repeats of that trial,
episodes without a fault, and the wait for late effects. If the difference goes away or stays open, it goes on.
"""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing

from onceproof.harness.base.errors import DeadlineError, WorkloadError
from onceproof.harness.base.text import counted
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.operations.operation import Recorded
from onceproof.harness.context.recovery import RecoveryWatch
from onceproof.harness.episodes import recurrence, unfinished, words
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.shared import SharedDifference
from onceproof.harness.model.plans import trials
from onceproof.harness.model.plans.plan import PlannedFault
from onceproof.harness.model.plans.trials import Trial
from onceproof.harness.model.spec import FaultSpec
from onceproof.harness.record.events import CalmEpisodesEnded, Stalled, SweepEnded, TrialEnded
from onceproof.run.episodes.conduct import EpisodeConduct
from onceproof.run.episodes.recording import NONE_RECORDED, Recording
from onceproof.run.sweep import reach
from onceproof.run.sweep.attempt import BATCH_EPISODES, Attempt, DiffersWithoutFault, Tools
from onceproof.run.sweep.bench import Bench
from onceproof.run.sweep.choice import Choice
from onceproof.run.sweep.crew import Crew
from onceproof.run.sweep.kinds import SampleKind, kinds_of, single_kind
from onceproof.run.sweep.operations import Operations, as_seen, target_of
from onceproof.run.sweep.overlap import Overlap

_MARGIN_S = 30.0
_RECORDING_S = 90.0
_COMMIT_S_MAX = 10.0  # a program that commits less often would spend the whole budget on waiting
_USUAL_COMMIT_S = 5.0  # auto.commit.interval.ms
_SLOW_TRIAL_S = 5.0
_OPERATIONS_MAX = 200  # of one trial in the history
_OUT_OF_TIME = "the time budget was used up"
_AnyDifference = Difference | SharedDifference


class Sweep:
    """That of a run whose standard has just been measured. `say` prints a line."""

    def __init__(
        self, context: FaultContext, episodes: EpisodeConduct, operations: Operations, say: Callable[[str], None]
    ) -> None:
        self._context = context
        self._episodes = episodes
        self._operations = operations
        self._say = say
        self._choice = Choice()
        self._recorded = NONE_RECORDED
        self._only_step: int | None = None  # if no other is recorded
        self._kinds: dict[int, SampleKind] = {}
        self._tried: list[str] = []
        self._untried: dict[str, str] = {}
        self._left_for_time: list[str] = []
        self._examined: set[tuple[str, str]] = set()  # the output and class of differences that ended no sweep
        self._calm = 0
        self._trial_s = 0.0

    def __call__(self, fault: PlannedFault[FaultSpec], *, budget_s: float, only: str, rest: Sequence[str]) -> None:
        """Execute the fault `sweep` with these keys."""
        watch = RecoveryWatch(self._context, fault, margin_s=_MARGIN_S)
        self._tools = tools = self._new_tools(fault.id, watch)
        hung = ""
        with watch.following(), closing(self._operations):
            try:
                why_ended = self._prepare(only, rest) or self._try_all(budget_s, is_whole=not only)
                if self._tried or self._untried:
                    tools.bench.await_commits()
                    tools.bench.push_through()
            except DiffersWithoutFault:
                is_after_stop = tools.crew.has_stopped_spares and not (self._tried or self._untried)
                when = "after the further instances were stopped" if is_after_stop else "without a fault"
                why_ended = f"an episode has differed {when}"
            except WorkloadError:
                why_ended = "the program has failed"
            except DeadlineError as error:
                self._context.check_aborted()
                why_ended = "the program has hung"
                hung = f"{self._context.standstill(error)}: {error}; {self._context.workers.whereabouts()}"
                self._context.note(Stalled.of(error, hung))
        tools.bench.rig.write_ledger()
        self._end(fault.id, why_ended, is_whole=not only and self._only_step is None)
        missing = f"its trial was not tried: {self._untried.get(only, why_ended)}" if only and not self._tried else None
        watch.fired()
        watch.record("the faults of the sweep", missing=missing, hung=hung, recovered=False)
        if self._context.plan.has_load:
            tools.crew.start_spares()

    def _new_tools(self, fault: str, watch: RecoveryWatch) -> Tools:
        def check() -> None:
            self._context.check_aborted()
            self._episodes.check()

        def patience_s() -> float:
            return watch.patience_s

        crew = Crew(self._context, self._operations, check)
        tracker = self._context.workers.tracker
        return Tools(
            fault=fault,
            bench=Bench(self._episodes, self._operations, patience_s=patience_s, check=check, away=crew.away),
            crew=crew,
            commit_interval_s=(tracker.profile.usual_interval_s if tracker else 0) or _USUAL_COMMIT_S,
            operations=self._operations,
            quiet_s=self._episodes.quiet_s,
            patience_s=patience_s,
            check=check,
        )

    def _prepare(self, only: str, rest: Sequence[str]) -> str:
        """Record the operations and choose the trials, unless some are named. Return why there can be none."""
        bench = self._tools.bench
        if self._tools.commit_interval_s > _COMMIT_S_MAX:
            return f"the program commits only every {self._tools.commit_interval_s:.0f} s"
        bench.conclude()
        if bench.outcome.differences:
            raise DiffersWithoutFault
        self._tools.crew.stop_spares(self._tools.patience_s)
        named = list(map(trials.parse, [only] if only else rest))
        self._record(named)
        if self._only_step is None:
            renaming = self._episodes.renaming
            for kind in kinds_of(renaming, self._recorded.of_steps, bench.standard, self._episodes.promises):
                self._kinds[kind.step] = kind
        if named:
            return self._choose(named, may_replace=not only)
        for kind in sorted(self._kinds.values(), key=lambda kind: -len(kind.writes)):
            self._add_single_faults(kind)
        for kind in self._kinds.values():  # after all others of their rank, so that a second instance starts once
            self._add_overlaps(kind)
        if busiest := max(self._batched_kinds(), key=lambda kind: len(kind.writes), default=None):
            calm = Attempt(self._tools, busiest, Trial(busiest.step, (), in_batch=True))
            calm.execute()
            self._conclude_calm([copy.episode for copy in calm.sending.copies])
            self._choice.add_batch(busiest, calm.operations, BATCH_EPISODES)
        return ""

    def _record(self, named: Sequence[Trial]) -> None:
        """A single trial needs only the operations of its own sample, if the earlier ones may come in a burst."""
        bench = self._tools.bench
        if len(named) == 1 and named[0].step < bench.standard.steps and not self._episodes.effects.bursts_differ:
            self._only_step = named[0].step
        copy = bench.new_copy(bench.standard.steps)
        self._say("sending one more copy of the samples, to record its operations")
        recording = Recording(
            bench.rig,
            self._episodes.renaming,
            copy,
            take_new=self._operations.take_new,
            has_effects=lambda steps, look: not bench.count_lacking([copy], steps, look),
            settle_s=self._episodes.quiet_s,
        )
        self._recorded = recording.record(self._episodes.is_behind, _RECORDING_S, finishes=True, only=self._only_step)
        self._operations.ignore(self._recorded.idle, commits=self._recorded.lacks_commits)
        self._conclude_calm([copy.episode])
        if bench.outcome.differences:
            raise DiffersWithoutFault

    def _choose(self, named: Sequence[Trial], *, may_replace: bool) -> str:
        """A fix may have removed the operation of a trial. All trials of its sample then take its place."""
        of_steps = self._recorded.of_steps
        for trial in named:
            if trial.step >= len(of_steps):
                return f"there is no sample {trial.step + 1} with recorded operations"
            kind = self._kinds.setdefault(trial.step, single_kind(self._episodes.renaming, of_steps, trial.step))
            self._choice.know(kind)
            if may_replace and trial.strikes[0].target not in map(target_of, kind.operations):
                self._add_single_faults(kind)
                self._add_overlaps(kind)
            else:
                self._choice.add(trial)
        return ""

    def _add_single_faults(self, kind: SampleKind) -> None:
        self._choice.add_single_faults(kind, can_take_over=list(map(self._can_take_over, kind.operations)))

    def _add_overlaps(self, kind: SampleKind) -> None:
        """Episodes can only meet in what they share. Kafka keeps the records of one key or one partition in order."""
        renaming = self._episodes.renaming
        sample = renaming.steps[kind.step]
        if sample.call is None:
            has_fixed_key = sample.record["key"] is not None and not renaming.key_slots(sample)
            if has_fixed_key or self._episodes.partitions == 1:
                return
        if self._tools.bench.standard.may_move_shared([kind.step]):
            self._choice.add_overlaps(kind)

    def _batched_kinds(self) -> Iterator[SampleKind]:
        return (kind for kind in self._kinds.values() if kind.writes and not self._tools.bench.is_call(kind.step))

    def _can_take_over(self, recorded: Recorded) -> bool:
        return self._tools.crew.successor_of(recorded.worker) is not None

    def _try_all(self, budget_s: float, *, is_whole: bool) -> str:
        """Return why the sweep has ended before its last trial; empty if it has not."""
        deadline = time.monotonic() + budget_s
        for trial in self._choice:
            if time.monotonic() > deadline:
                self._left_for_time = [trial.name, *(later.name for later in self._choice)]
                self._untried |= dict.fromkeys(self._left_for_time, _OUT_OF_TIME)
                return _OUT_OF_TIME
            attempt, ended = self._attempt(trial)
            if ended.missed:
                self._untried[trial.name] = ended.missed
            else:
                self._tried.append(trial.name)
            if attempt.hits and is_whole and not ended.differs:
                for_episode = self._operations.without_start(attempt.operations, self._kinds[trial.step].operations)
                self._choice.add_second_faults(trial, for_episode, attempt.hits[0].at)
            number = len(self._tried) + len(self._untried)
            total = number + len(self._choice)
            self._say(f"trial {number} of {total}, {trial.name}: {_in_words(ended)}")
            if ended.differs and self._lasts(trial, ended):
                return "an earlier trial has damaged its episode"
        return ""

    def _attempt(self, trial: Trial) -> tuple[Attempt, TrialEnded]:
        """A trial after which the program fails or hangs is recorded too."""
        began = time.monotonic()
        attempt = (Overlap if trial.overlaps else Attempt)(self._tools, self._kinds[trial.step], trial)
        totals: list[str] = []
        try:
            attempt.execute()
            totals = self._tools.bench.conclude()
        except (DeadlineError, WorkloadError):
            self._tools.bench.rig.cut_short()
            self._untried[trial.name] = "the program has not recovered from it"
            self._say(f"the program has not recovered from the trial {trial.name}")
            self._context.note(self._event(trial, attempt, totals, differs=True))
            raise
        self._trial_s = time.monotonic() - began
        damaged = {copy.episode for copy, _ in self._tools.bench.outcome.damages}
        differs = bool(totals) or any(copy.episode in damaged for copy in attempt.sending.copies)
        return attempt, self._context.note(self._event(trial, attempt, totals, differs=differs))

    def _event(self, trial: Trial, attempt: Attempt, totals: list[str], *, differs: bool) -> TrialEnded:
        kind = self._kinds[trial.step]
        copies = attempt.sending.copies
        return TrialEnded(
            fault=self._tools.fault,
            trial=trial.name,
            episodes=[copy.episode for copy in copies],
            sample=kind.name,
            ids=self._tools.bench.ids_of(copies[0], trial.step),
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
        outcome = self._tools.bench.outcome
        own = (difference for copy, difference in outcome.damages if copy.episode in ended.episodes)
        return [*own, *(total for total in outcome.shared if total.output in ended.totals)]

    def _lasts(self, trial: Trial, ended: TrialEnded) -> bool:
        """Gather the evidence about the differences of a trial, and return whether one of them will be a finding."""
        if self._episodes.promises.always_finishes:
            self._ask_if_finished(trial, ended)
        differences = list(filter(_may_become_sure, self._differences_of(ended)))
        kinds = {(difference.output, difference.cls) for difference in differences}
        if not kinds - self._examined:
            return False
        self._examined |= kinds
        repeats = 2 if self._trial_s > _SLOW_TRIAL_S + self._tools.quiet_s else 3
        calm_needed = recurrence.calm_episodes_needed(repeats)
        if not any(map(_is_sure, differences)):  # later episodes may pass it
            self._send_calm(trial, calm_needed)
        if not (sure := list(filter(_is_sure, self._differences_of(ended)))):
            return False
        self._say(f"it has {words.example(sure[0])}")
        if not (self._episodes.promises.independent or all(difference.is_repeat for difference in sure)):
            self._say(f"repeating that trial {repeats} times, beside episodes without a fault")
            for number in range(1, repeats + 1):
                _, repeat = self._attempt(trial)
                self._say(f"repeat {number} of {repeats}: {_in_words(repeat)}")
            self._send_calm(trial, calm_needed, at_least=2 * self._episodes.partitions)
        self._episodes.last_wait.rest(stops_early=True, reads_outputs=self._episodes.promises.may_compensate)
        self._tools.bench.conclude()
        return any(map(_is_sure, self._tools.bench.outcome.differences))

    def _ask_if_finished(self, trial: Trial, ended: TrialEnded) -> None:
        """Add what `unfinished` needs to decide another ending."""
        twin = unfinished.twin_of(trial)
        if twin and not any(map(_is_sure, self._differences_of(ended))):
            self._attempt(twin)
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
        self._conclude_calm([copy.episode for copy in sending.copies])

    def _conclude_calm(self, episodes: Sequence[int]) -> None:
        totals = self._tools.bench.conclude()
        self._calm += len(episodes)
        self._context.note(CalmEpisodesEnded(fault=self._tools.fault, episodes=list(episodes), totals=totals))

    def _end(self, fault: str, why_ended: str, *, is_whole: bool) -> None:
        self._untried |= {trial.name: why_ended for trial in self._choice}
        scenario = self._context.plan.scenario
        kinds = list(self._kinds.values())
        has_trials = bool(self._tried or self._untried)
        limits = [f"the sweep has tried nothing, since {why_ended}"] if why_ended and not has_trials else []
        swept: dict[str, str] = {}
        if is_whole and kinds:
            limits = list(reach.limits(scenario, self._recorded, kinds, self._episodes.outputs_reached))
            swept = reach.swept_outputs(scenario, self._recorded, kinds, tried=self._tried, untried=self._untried)
        ended = SweepEnded(
            fault=fault,
            tried=self._tried,
            untried=self._untried,
            left_for_time=self._left_for_time,
            limits=limits,
            swept=swept,
            has_stopped_instances=self._tools.crew.has_stopped_spares,
        )
        self._context.note(ended)
        self._say(
            f"the sweep has tried {len(self._tried)} of {counted(len(self._tried) + len(self._untried), 'trial')}"
        )


def _in_words(ended: TrialEnded) -> str:
    if ended.differs:
        return "it differs"
    return "not reached" if ended.missed else "as usual"


def _is_sure(difference: _AnyDifference) -> bool:
    """The control run decides a repeat that asks for a history."""
    return not difference.doubts or bool(difference.is_repeat and difference.histories)


def _may_become_sure(difference: _AnyDifference) -> bool:
    return difference.doubts == {"may-come"} or _is_sure(difference)
