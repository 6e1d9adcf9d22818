"""Send the samples as they are, then renamed copies until these act alike, and then a standard and a small load."""

import time
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from itertools import islice

from onceproof.harness.base.errors import DeadlineError, WorkloadError
from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.episodes import copies, outcome, standard, words
from onceproof.harness.episodes.copies import Copy, Mode
from onceproof.harness.episodes.effect import LINKS
from onceproof.harness.episodes.fields import Step
from onceproof.harness.episodes.histories import End
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import EffectReader
from onceproof.harness.episodes.renaming import Renaming, new_first_id
from onceproof.harness.episodes.requests import name_of_read
from onceproof.harness.episodes.standard import Moments, Standard
from onceproof.harness.record.events import PairedEpisodeEnded
from onceproof.run.episodes.measuring import Measuring
from onceproof.run.episodes.rig import Look, Rig
from onceproof.suite.drafting.experiment import candidates, fit, pace, stored_offsets
from onceproof.suite.drafting.experiment.candidates import Candidates, Fields
from onceproof.suite.drafting.experiment.fit import COPIES, Fit, Original
from onceproof.suite.drafting.experiment.search import Search
from onceproof.suite.drafting.experiment.stored_offsets import StoredOffsets

_LOAD_EPISODES = 30
_SLOW_LOAD_EPISODES = 5
_SLOW_LOAD_S = 30
_TRIALS_MIN = 4
_TRIALS_MAX = 20
_SEARCH_S = 45.0
_FIRST_STEP_S = 40.0  # a cold program is slow, and Kafka Streams flushes its cache twice a minute
_STUCK_S = 30.0  # beyond the time that the samples took, after which a program is stuck on a copy
_STEP_S = 1.5
_GLANCE_S = 0.05
_NO_OUTPUT_S = 15.0
_LOAD_PATIENCE_S = 3.0


class StartAfresh(Exception):
    """The experiment must begin again on a new program, since what the trials have left would mislead it."""


class EffectsCameLate(StartAfresh):
    """A copy got further effects after they had been taken for complete, and at least `after_s` after its input."""

    def __init__(self, message: str, *, after_s: float = 0.0) -> None:
        super().__init__(message)
        self.after_s = after_s


@dataclass(frozen=True, kw_only=True)
class Load:
    """The standard's moments, the episodes that were sent, and the outputs at the end."""

    renaming: Renaming
    began_s: float
    moments: Moments
    copies: Sequence[Copy]
    last: Look

    def judge(
        self, promises: Promises, ends: Sequence[End] = (), paired: Sequence[PairedEpisodeEnded] = ()
    ) -> tuple[Standard, Outcome]:
        """Return what a run would make of it under these promises, if its control run has measured these ends."""
        reader = EffectReader(self.renaming, self.moments.before, promises, began_s=self.began_s)
        numbers = (*(copy.episode for copy in self.copies), *(number for number, *_ in self.moments.histories))
        episodes = max(numbers) + 1
        measured = standard.of_moments(reader, self.moments, steps=len(self.renaming.steps), episodes=episodes)
        effects = reader.read(self.last, episodes)
        with_ends = replace(measured, ends=list(ends))
        return measured, outcome.of_run(with_ends, promises, self.copies, effects, paired=paired)


@dataclass(frozen=True, kw_only=True)
class Experiment:
    """All that the experiment has shown. `after_steps` has the outputs after each of the samples as they are.

    It has no `fit` and no `load` if the samples had no effect, or if the program failed on each renaming, as `refusal`
    says. `fields` are then only a guess.
    """

    steps: Sequence[Step]
    original: Original
    after_steps: Sequence[Look]
    fields: Fields
    settle_s: float
    fit: Fit | None = None
    load: Load | None = None
    refusal: str = ""
    records_per_s: int = pace.USUAL_PER_S
    stored_offsets: Sequence[StoredOffsets] = ()

    @property
    def offset_waivers(self) -> list[str]:
        """What its `stored_offsets` would need."""
        return [waiver for stored in self.stored_offsets for waiver in stored.waivers]

    @property
    def outputs(self) -> set[str]:
        """The topics and tables that the samples have changed."""
        before = {output.name: output.items for output in self.original.before}
        after = self.load.moments.beginnings if self.load else self.original.after
        return {output.name for output in after if output.items != before.get(output.name, [])}


class Experimenter:
    """Conducts the experiment on one start of the program. `preloaded` are sent first, and never renamed.

    `input_ends` returns the end offset of each partition of the inputs.
    """

    def __init__(
        self,
        rig: Rig,
        steps: Sequence[Step],
        search: Search,
        *,
        settle_s: float,
        waivers: Collection[str],
        may_wait_longer: bool,
        preloaded: Sequence[Step],
        say: Callable[[str], None],
        input_ends: Callable[[], Mapping[Partition, int]] = dict,
    ) -> None:
        self._rig = rig
        self._steps = steps
        self._search = search
        self._least_settle_s = settle_s
        self._given_waivers = waivers
        self._input_ends = input_ends
        self._stored_offsets: dict[str, StoredOffsets] = {}
        self._may_wait_longer = may_wait_longer
        self._stuck_s = _STUCK_S
        self._say = say
        self._first_id = new_first_id()
        self._mode: Mode = "burst"
        for step in preloaded:
            self._send_alone(step, 0)
        lists = [step for step in steps if step.call and step.call.only_reads and name_of_read(step, None)[1]]
        rig.note_reads(Renaming(lists, (), self._first_id - 1), of_samples=True)
        self._last = rig.settle(_STEP_S, at_most_s=_STEP_S if preloaded else 0)
        self._after_steps: list[Look] = []
        self._original = Original(before=self._last, after=self._last, began_s=rig.timestamp_ms / 1000)
        self._earlier_trial: tuple[Renaming, int, Look] | None = None
        self._preloaded_keys = {str(step.record["key"]) for step in preloaded}

    def send_samples(self) -> bool:
        """Send the samples as they are, one at a time, and return whether they had any effect."""
        began = time.monotonic()
        for index, step in enumerate(self._steps):
            if index and step.source != self._steps[index - 1].source:
                self._after_steps[-1] = self._last = self._rig.settle(_GLANCE_S)
            self._send_alone(step, index)
            if step.call is not None:  # its response comes before its other effects, on which the next call may depend
                self._last = self._rig.settle(self._settle_s, at_most_s=_FIRST_STEP_S)
                self._after_steps.append(self._last)
                continue
            at_most_s = _STEP_S if index else _FIRST_STEP_S
            self._last = self._rig.settle(_GLANCE_S, is_complete=partial(_differ, self._last), at_most_s=at_most_s)
            self._after_steps.append(self._last)
        has_effects = partial(_differ, self._original.before)
        settle_s = self._settle_s
        self._last = self._rig.settle(settle_s, is_complete=has_effects, patience_s=_NO_OUTPUT_S, needs_commits=True)
        if self._settle_s > settle_s:
            self._last = self._rig.settle(self._settle_s)
        self._after_steps[-1] = self._last
        self._original = replace(self._original, after=self._last)
        self._stuck_s += time.monotonic() - began
        return has_effects(self._last)

    def search(self) -> None:
        """Try renamings. Raises StartAfresh when the program fails on one, or writes late."""
        deadline = time.monotonic() + _SEARCH_S + 10 * self._settle_s
        while len(self._search.tried) < (_TRIALS_MAX if time.monotonic() < deadline else _TRIALS_MIN):
            if (fields := self._search.next(self._candidates)) is None:
                return
            renamed = words.listed(sorted({path for _, path in fields}))
            which = f"with new ids in these fields: {renamed}" if renamed else "unchanged"
            self._say(f"checking whether the samples can be sent again {which}")
            try:
                found = self._try_both_modes(fields)
            except (WorkloadError, DeadlineError) as error:
                self._search.refused[fields] = str(error)
                raise StartAfresh(f"it fails on these copies: {error}") from None
            if found.adds_tokens and self._search.tried and self._candidates.has_amount(fields):
                self._search.refused[fields] = "it adds up a number that was taken for an id"
            else:
                self._search.tried[fields] = found

    def conclude(self, *, spreads: bool) -> Experiment:
        """Send a load with the best renaming, if there is one. Raises EffectsCameLate."""
        best = self._search.best
        found = Experiment(
            steps=self._steps,
            original=self._original,
            after_steps=self._after_steps,
            fields=Fields().union(*self._candidates.likely()),
            settle_s=self._settle_s,
        )
        if best is None:
            return replace(found, refusal=next(iter(self._search.refused.values()), ""))
        load, records_per_s = self._send_load(best, spreads=spreads)
        measured = replace(found, settle_s=self._settle_s, records_per_s=records_per_s)
        confirmed = list(stored_offsets.find(self._last, self._input_ends()))  # small numbers agree by chance
        return replace(measured, fields=best, fit=self._search.tried[best], load=load, stored_offsets=confirmed)

    @property
    def _waivers(self) -> list[str]:
        of_offsets = (waiver for stored in self._stored_offsets.values() for waiver in stored.waivers)
        return [*self._given_waivers, *of_offsets]

    def _note_stored_offsets(self) -> None:
        for stored in stored_offsets.find(self._last, self._input_ends()):
            self._stored_offsets[stored.table] = stored

    @property
    def _settle_s(self) -> float:
        return max(self._least_settle_s, self._rig.safe_quiet_s)

    def _send_alone(self, step: Step, index: int) -> None:
        self._rig.send_alone(step, index, self._first_id - 1)  # so that its response belongs to no copy
        if self._rig.failures:
            raise WorkloadError(f"a sample has failed without any fault: {self._rig.failures[0]}")

    @cached_property
    def _candidates(self) -> Candidates:
        known = self._preloaded_keys | candidates.stored_values(self._original.before)
        return Candidates(self._steps, self._can_send, known)

    def _can_send(self, fields: Fields) -> bool:
        renaming = Renaming(self._steps, fields, self._first_id)
        return candidates.fits_columns(renaming, self._original.after) and self._rig.can_send(renaming)

    def _new_renaming(self, fields: Fields) -> Renaming:
        renaming = Renaming(self._steps, fields, self._first_id)
        self._first_id = renaming.mark(COPIES)
        return renaming

    def _try_both_modes(self, fields: Fields) -> Fit:
        """A burst is quick, but a program that batches wrongly needs its steps one at a time."""
        found = self._try(fields, self._mode)
        if found.is_right or self._search.tried:
            return found
        paced = self._try(fields, "paced")
        if paced.distance < found.distance:
            self._mode = "paced"
            return paced
        return found

    def _try(self, fields: Fields, mode: Mode) -> Fit:
        renaming = self._new_renaming(fields)
        measure = partial(fit.of_copies, self._original, renaming, self._last)
        renamed = [Copy(episode=number, length=len(self._steps), mode=mode) for number in range(COPIES)]
        self._rig.send_without_conflicts(renaming, renamed)
        self._last = self._rig.settle(
            _GLANCE_S,
            is_complete=lambda look: measure(look, self._waivers).is_right,
            patience_s=self._settle_s,
            deadline_s=self._stuck_s,
        )
        self._note_stored_offsets()
        self._refuse_late_effects()
        found = replace(measure(self._last, self._waivers), has_failed=bool(self._rig.failures))
        may_be_cut_off = self._earlier_trial is None and self._may_wait_longer and not found.is_right
        if may_be_cut_off and fit.has_late_original(self._original, renaming, self._last):
            raise EffectsCameLate("it wrote some effects of the samples late")
        self._earlier_trial = renaming, COPIES, self._last
        return found

    def _refuse_late_effects(self, *, sent_since: int | None = None) -> None:
        """Raise EffectsCameLate if an episode of the earlier trial has new effects, unless it was `sent_since`."""
        if self._earlier_trial is None or not self._may_wait_longer:
            return
        renaming, episodes, then = self._earlier_trial
        reader = EffectReader(
            renaming, self._original.before, Promises(waivers=self._waivers), began_s=self._original.began_s
        )
        now, earlier = (reader.read(look, episodes).of_episodes for look in (self._last, then))
        now = {episode: effects for episode, effects in now.items() if episode != sent_since}
        new = (effect for episode, effects in now.items() for effect in set(effects) - set(earlier.get(episode, ())))
        if late := sorted({effect.output for effect in new} - {LINKS}):
            raise EffectsCameLate(f"it writes some effects late, in {words.listed(late)}")

    def _send_load(self, fields: Fields, *, spreads: bool) -> tuple[Load, int]:
        """Return the load, and how many inputs a second a run may send."""
        renaming = self._new_renaming(fields)
        steps = len(self._steps)
        before = self._last
        self._say("sending copies side by side, to see whether they all have the same effects")
        self._rig.copies.clear()
        promises = Promises(waivers=self._waivers)
        measuring = Measuring(self._rig, renaming, promises, before=before, quiet_s=self._settle_s)
        self._rig.note_reads(renaming)
        of_beginnings = self._work(partial(self._rig.send_beginnings, renaming, self._mode))
        self._rig.refuse_failures()
        beginnings = self._last
        self._refuse_late_effects()
        self._earlier_trial = renaming, copies.first_of_load(steps), beginnings
        of_whole = self._work(partial(measuring.send_standard, beginnings, self._mode))
        self._rig.refuse_failures()
        self._refuse_late_effects(sent_since=copies.STANDARD)
        self._earlier_trial = renaming, copies.first_of_load(steps), self._last
        moments = measuring.conclude(self._last, patience_s=0)
        self._rig.usual_statuses = moments.statuses

        def load_with(look: Look) -> Load:
            sent = list(self._rig.copies)
            return Load(renaming=renaming, began_s=self._original.began_s, moments=moments, copies=sent, last=look)

        def is_complete(look: Look) -> bool:
            return not load_with(look).judge(promises)[1].differences

        affordable = _SLOW_LOAD_S * pace.records_per_s(of_whole, of_beginnings) // steps
        size = min(_LOAD_EPISODES, max(_SLOW_LOAD_EPISODES, affordable))
        planned = list(
            islice(copies.of_load(steps, 1, shortens=False, spreads=spreads, first=measuring.first_free), size)
        )
        send = partial(self._rig.send, renaming)
        of_load = self._work(partial(send, [copy for copy in planned if copy.mode != "spread"]), is_complete)
        if spreads:  # these wait for commits, so their time says nothing about the program's rate
            self._work(partial(send, [copy for copy in planned if copy.mode == "spread"]), is_complete)
        self._refuse_late_effects()
        rate = pace.records_per_s(of_whole, max(of_load, of_beginnings))
        return load_with(self._last), pace.calls_per_s(rate, of_load) if any(
            step.call for step in self._steps
        ) else rate

    def _work(self, send: Callable[[], object], is_complete: Callable[[Look], bool] | None = None) -> pace.Work:
        """Send copies, and wait for their effects."""
        began = time.monotonic()
        earlier = len(self._rig.copies)
        send()
        sending_s = time.monotonic() - began
        if is_complete is None:
            self._last = self._rig.settle(self._settle_s)
        else:
            patience_s = self._settle_s + _LOAD_PATIENCE_S
            self._last = self._rig.settle(_GLANCE_S, is_complete=is_complete, patience_s=patience_s)
        return pace.Work(sum(copy.length for copy in self._rig.copies[earlier:]), sending_s, self._rig.draining_s)


def _differ(one: Look, other: Look) -> bool:
    return [output for output in one if output.items] != [output for output in other if output.items]
