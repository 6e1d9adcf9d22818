"""Try the trials of a sweep until one has left damage that lasts, or its time is up.

The sweep gives no verdict. When an episode differs, it gathers what the verdict will need (`trying`). If the difference
goes away or stays open, it goes on.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing

from onceproof.harness.base.errors import DeadlineError, WorkloadError
from onceproof.harness.base.text import counted
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.operations.operation import Recorded
from onceproof.harness.model.plans import trials
from onceproof.harness.model.plans.plan import PlannedFault
from onceproof.harness.model.plans.trials import Trial
from onceproof.harness.model.spec import FaultSpec
from onceproof.harness.record.events import Stalled, SweepEnded
from onceproof.run.episodes.conduct import EpisodeConduct
from onceproof.run.episodes.recording import NONE_RECORDED
from onceproof.run.sweep import reach
from onceproof.run.sweep.attempt import BATCH_EPISODES, Attempt, DiffersWithoutFault
from onceproof.run.sweep.budget import OUT_OF_TIME, Budget
from onceproof.run.sweep.choice import Choice
from onceproof.run.sweep.kinds import SampleKind, kinds_of, single_kind
from onceproof.run.sweep.operations import Operations, target_of
from onceproof.run.sweep.tools import new_tools, new_watch
from onceproof.run.sweep.trying import Trying, in_words
from onceproof.run.sweep.two_things import TwoThings

_DIFFERS_WITHOUT_FAULT = "an episode has differed without a fault"
_DIFFERS_AFTER_STOP = "an episode has differed after the further instances were stopped"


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
        self._of_bursts: set[int] = set()  # the episodes that were sent in a burst before the trials, and differ
        self._has_outages = False

    def __call__(self, fault: PlannedFault[FaultSpec], *, budget_s: float, only: str, rest: Sequence[str]) -> None:
        """Execute the fault `sweep` with these keys."""
        watch = new_watch(self._context, fault)
        self._tools = tools = new_tools(self._context, self._episodes, self._operations, watch)
        self._two_things = TwoThings(self._context, self._episodes, tools)
        self._trying = Trying(
            self._context, self._episodes, tools, self._two_things, kind_at=self._kind_at, say=self._say
        )
        hung = ""
        with watch.following(), closing(self._operations):
            try:
                why_ended = self._prepare(only, rest) or self._try_all(budget_s, is_whole=not only)
                if self._of_bursts and not why_ended:
                    why_ended = _DIFFERS_WITHOUT_FAULT
                if self._tried or self._untried:
                    tools.bench.await_commits()
                    tools.bench.push_through()
            except DiffersWithoutFault:
                is_after_stop = tools.crew.has_stopped_spares and not (self._tried or self._untried)
                why_ended = _DIFFERS_AFTER_STOP if is_after_stop else _DIFFERS_WITHOUT_FAULT
            except WorkloadError:
                why_ended = "the program has failed"
            except DeadlineError as error:
                self._context.check_aborted()
                why_ended = "the program has stopped making progress"
                hung = f"{self._context.standstill(error)}: {error}; {self._context.workers.whereabouts()}"
                self._context.note(Stalled.of(error, hung))
        tools.bench.rig.write_ledger()
        self._end(fault.id, why_ended, is_whole=not only and self._only_step is None)
        missing = f"its trial was not tried: {self._untried.get(only, why_ended)}" if only and not self._tried else None
        watch.fired()
        watch.record("the faults of the sweep", missing=missing, hung=hung, recovered=False)
        if self._context.plan.has_load:
            tools.crew.start_spares()

    def _prepare(self, only: str, rest: Sequence[str]) -> str:
        """Record the operations and choose the trials, unless some are named. Return why there can be none."""
        bench = self._tools.bench
        if why_not := self._tools.why_no_trials:
            return why_not
        bench.conclude()
        if self._episodes.effects.bursts_differ:
            self._of_bursts = {copy.episode for copy, _ in bench.outcome.damages if copy.mode == "burst"}
        self._refuse_differences()
        self._tools.crew.stop_spares(self._tools.patience_s)
        named = list(map(trials.parse, [only] if only else rest))
        self._record(named)
        if self._only_step is None:
            renaming = self._episodes.renaming
            for kind in kinds_of(renaming, self._recorded.of_steps, bench.standard, self._episodes.promises):
                self._kinds[kind.step] = kind
        self._two_things.know(self._recorded.of_steps)
        if named:
            return self._choose(named, may_replace=not only)
        self._choice.add_pairs(self._two_things.delays())
        busiest = max(self._batched_kinds(), key=lambda kind: len(kind.writes), default=None)
        of_batch = self._send_calm_batch(busiest) if busiest and not self._of_bursts else ()
        if self._of_bursts:  # only that trial can show why they differ
            return ""
        for kind in sorted(self._kinds.values(), key=lambda kind: -len(kind.writes)):
            self._add_single_faults(kind)
        for kind in self._kinds.values():
            self._add_overlaps(kind)
        self._choice.add_pairs(self._two_things.swaps())
        self._choice.add_pairs(self._two_things.backlogs(list(self._batched_kinds())))
        self._has_outages = True
        if busiest:
            self._choice.add_batch(busiest, of_batch, BATCH_EPISODES)
        return ""

    def _send_calm_batch(self, kind: SampleKind) -> Sequence[Recorded]:
        """Return the operations of a batch without a fault. A race may damage the burst of its earlier steps."""
        calm = Attempt(self._tools, kind, Trial(kind.step, (), in_batch=True))
        episodes = [copy.episode for copy in calm.sending.copies]
        try:
            calm.execute()
        except DiffersWithoutFault:
            self._of_bursts.update(episodes)
            self._tools.bench.await_commits()
        self._trying.conclude_calm(episodes)
        return calm.operations

    def _refuse_differences(self) -> None:
        outcome = self._tools.bench.outcome
        if outcome.shared or not self._of_bursts.issuperset(copy.episode for copy, _ in outcome.damages):
            raise DiffersWithoutFault

    def _record(self, named: Sequence[Trial]) -> None:
        """A single trial needs only the operations of its own sample, if the earlier ones may come in a burst."""
        bench = self._tools.bench
        is_single = len(named) == 1 and named[0].other is None and named[0].step < bench.standard.steps
        if is_single and not self._episodes.effects.bursts_differ:
            self._only_step = named[0].step
        self._say("sending one more copy of the samples, to record its operations")
        self._recorded, copy = bench.record(only=self._only_step)
        self._trying.conclude_calm([copy.episode])
        self._refuse_differences()

    def _choose(self, named: Sequence[Trial], *, may_replace: bool) -> str:
        """A fix may have removed the operation of a trial. All trials of its sample then take its place."""
        of_steps = self._recorded.of_steps
        for trial in named:
            if (last := max(trial.step, trial.other or 0)) >= len(of_steps):
                return f"there is no sample {last + 1} with recorded operations"
            if why_not := self._two_things.obstacle(trial):
                self._untried[trial.name] = why_not
                continue
            kind = self._kinds.setdefault(trial.step, single_kind(self._episodes.renaming, of_steps, trial.step))
            self._choice.know(kind)
            if trial.is_pair and (trial.other is not None or not trial.overlaps):
                self._choice.add_pairs([trial, *(self._two_things.in_place_of(trial) if may_replace else ())])
            elif may_replace and trial.strikes[0].target not in map(target_of, kind.operations):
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
        budget = Budget(budget_s, has_odd_records=self._choice.has_odd_records)
        for trial in self._choice:
            if why_not := budget.refusal(trial):
                self._left_for_time.append(trial.name)
                self._untried[trial.name] = why_not
                continue
            try:
                attempt, ended = self._trying.attempt(trial)
            except (DeadlineError, WorkloadError):
                self._untried[trial.name] = "the program has not recovered from it"
                raise
            budget.spend(trial, self._trying.trial_s)
            if ended.missed:
                self._untried[trial.name] = ended.missed
            else:
                self._tried.append(trial.name)
            if is_whole and not ended.differs:
                self._add_uncovered(trial, attempt)
            number = len(self._tried) + len(self._untried)
            total = number + len(self._choice)
            self._say(f"trial {number} of {total}, sample {trial.name}{_gloss(trial)}; {in_words(ended)}")
            if ended.differs and self._trying.lasts(trial, ended):
                return "an earlier trial has damaged its episode"
        return OUT_OF_TIME if self._left_for_time else ""

    def _add_uncovered(self, trial: Trial, attempt: Attempt) -> None:
        """Add the trials that the operations of another one suggest. Only a restart may show from where it restores."""
        kind = self._kind_at(trial.step)
        if attempt.hits:
            for_episode = self._operations.without_start(attempt.operations, kind.operations)
            self._choice.add_second_faults(trial, for_episode, attempt.hits[0].at)
        self._choice.add_pairs(self._two_things.following(trial, kind))
        if self._has_outages:
            self._choice.add_pairs(self._two_things.outages(list(self._kinds.values())))

    def _kind_at(self, step: int) -> SampleKind:
        """The steps of a pair need not be those that stand for their kinds."""
        return self._kinds.get(step) or single_kind(self._episodes.renaming, self._recorded.of_steps, step)

    def _end(self, fault: str, why_ended: str, *, is_whole: bool) -> None:
        self._untried |= {trial.name: why_ended for trial in self._choice}
        scenario = self._context.plan.scenario
        kinds = list(self._kinds.values())
        has_trials = bool(self._tried or self._untried)
        limits = [f"the sweep has tried nothing, since {why_ended}"] if why_ended and not has_trials else []
        swept: dict[str, str] = {}
        if is_whole and kinds:
            limits = list(reach.limits(scenario, self._recorded, kinds, self._episodes.outputs_reached))
            limits += self._two_things.limits()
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


def _gloss(trial: Trial) -> str:
    """Return what a trial does, if its name does not say it."""
    if trial.overlaps:
        return " (it waits there while the other runs)"
    return " (they come in both orders)" if trial.swaps else ""
