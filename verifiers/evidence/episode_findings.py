"""Make findings of damaged episodes: one for each output and class, whose samples are episodes that one can read.

A sample has `episode`, with its `steps`, its `faults` in a sentence, and `effects`: rows of an output, what was
expected there, and what is there. `harness/record/episode_text.py` prints it.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from math import inf

from onceproof.harness.base.grouping import grouped
from onceproof.harness.base.text import counted
from onceproof.harness.episodes import amounts, pair_ends, words
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.differences import Class, Difference
from onceproof.harness.episodes.finality import Damage
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.shared import SharedDifference
from onceproof.harness.model.applications.effects import Pair
from onceproof.harness.model.stores.store_traits import SQL
from onceproof.harness.record.events import FaultBegins, FaultHealed, PairedEpisodeEnded, TrialEnded
from onceproof.harness.record.results import SAMPLES_MAX, Finding, Happened, InputRange
from onceproof.verifiers.evidence import episode_calls, trial_causes
from onceproof.verifiers.evidence.episodes import StoredEpisodes
from onceproof.verifiers.evidence.findings import Sample
from onceproof.verifiers.evidence.tables import Tables
from onceproof.verifiers.evidence.trial_causes import Trials

_SAYS: Mapping[Class, str] = {
    "lost": "effects are missing from {} that the same inputs have without faults",
    "duplicate": "effects occur in {} more often than for the same inputs without faults",
    "wrong-aggregate": "values in {} end otherwise than for the same inputs without faults",
    "corrupted": "effects occur in {} that the same inputs do not have without faults",
    "reordered": "the records of a key of {} are in another order than without faults",
    "phantom": "effects occur in {} of a request that was rejected, or whose rows were never committed",
}
_MODES = {
    "burst": "in one burst",
    "paced": "step by step",
    "spread": "step by step, over several partitions",
    "paired": "step by step, in this order",
}
_ROWS_MAX = 12
_UNDER_WAY_S = 2.0  # by which a call may have begun before the fault that hits it


def of_outcome(tables: Tables, episodes: StoredEpisodes, proved: Outcome) -> list[Finding]:
    """Return the findings of differences that are proved."""
    teller = _Teller(tables, episodes, proved.damages)
    of_episodes = grouped(
        ((difference.output, difference.cls), (copy, difference)) for copy, difference in proved.damages
    )
    of_totals = grouped(((difference.output, difference.cls), difference) for difference in proved.shared)
    return [
        *(teller.finding(damages) for _, damages in sorted(of_episodes.items())),
        *(_of_totals(tables, teller.trials, differences, proved.shared) for differences in of_totals.values()),
    ]


def nowhere(tables: Tables, output: str, where: str) -> Sample:
    """Return the coordinates of a sample that is at no single offset."""
    return {"topic": tables.topic(output), "partition": -1, "offset": -1, "where": where}


def _of_totals(
    tables: Tables, trials: Trials, differences: Sequence[SharedDifference], every: Sequence[SharedDifference]
) -> Finding:
    """Steps may move an amount both ways, so only the number of rows shows that inputs were repeated."""
    first = differences[0]
    has_more_rows = any((total.output, total.cls) == (first.output, "duplicate") for total in every)
    sample = nowhere(tables, first.output, "its shared effects") | ({"happened": "repeated"} if has_more_rows else {})
    trial = trials.of((None, first))
    faults = words.listed(event.fault for event in tables.events.of(FaultBegins)) or "none"
    when = f"All episodes share these totals, so no single one can be named. The faults of the run: {faults}."
    if trial:
        when = f"They went wrong while only the trial {trial.trial} was under way. The figures are those at the end."
    told = {
        "steps": [],
        "faults": when,
        "effects": [row for difference in differences[:_ROWS_MAX] for row in words.side_by_side(difference)],
    }
    return Finding(
        cls=first.cls,
        count=sum(difference.size for difference in differences),
        says=f"totals of {first.output} have not moved by the same step for each episode",
        samples=[{**sample, "episode": told, **_key_of(trial)}],
        cause=trial_causes.cause_of(trial, first) if trial else None,
    )


def _by_amounts(difference: Difference) -> Happened | None:
    """Return what would have moved only the positive amounts of some effects, and all of them in one direction."""
    if amounts.without_amounts(difference.missing) != amounts.without_amounts(difference.extra):
        return None
    if any(amount < 0 for effect in difference.missing for amount in effect.amounts.values()):
        return None
    directions = {moved > 0 for moved in amounts.moves(difference.missing, difference.extra).values()}
    return None if len(directions) != 1 else "repeated" if True in directions else "dropped"


def _of_pair(paired: PairedEpisodeEnded, where: str) -> str:
    pair = Pair(*paired.pair)
    if paired.how == "serial":
        return f"episodes end with other effects in {where} if samples {pair.name} come in the other order"
    says = f"episodes end with other effects in {where} than if samples {pair.name} are sent one after the other"
    if paired.how == "batch":
        return says
    return f'{says}; if these can never come at once, set "{pair.name}" = "ordered" in [episodes.pairs]'


def _key_of(trial: TrialEnded | None) -> Sample:
    return {"trial": trial_causes.for_sample(trial)} if trial else {}


def _in_trial(trial: TrialEnded) -> str:
    ids = words.listed(f"{path.removeprefix('value.')}={value}" for path, value in trial.ids.items())
    return f'It met the trial "{trial.trial}".' + (f" The ids of that step were {ids}." if ids else "")


def _note_on_step(step: int, difference: Difference) -> str:
    if not difference.happened or step not in (*difference.steps, *difference.steps_alike):
        return ""
    return f"perhaps {difference.happened}" if difference.steps_alike else f"as if {difference.happened}"


class _Teller:
    def __init__(self, tables: Tables, episodes: StoredEpisodes, damages: Sequence[Damage]) -> None:
        self._tables = tables
        self.trials = Trials(tables.events)
        self._standard = episodes.standard
        self._stored = episodes.summary.tables
        self._samples = episodes.summary.samples
        self._paired = episodes.paired
        self._differences = grouped((copy.episode, difference) for copy, difference in episodes.outcome.damages)
        self._inputs = episodes.inputs({copy.episode for copy, _ in damages}) if damages else {}
        healed = {event.fault: event.at for event in tables.events.of(FaultHealed)}
        self._faults = [
            (event.fault, event.at, healed.get(event.fault, inf)) for event in tables.events.of(FaultBegins)
        ]

    def finding(self, damages: Sequence[Damage]) -> Finding:
        first = damages[0][1]
        ranges = [*self._ranges(damages, "dropped"), *self._ranges(damages, "repeated")]
        listed = sorted(damages, key=self._likeliest_first)[: self._tables.samples_max]
        where = words.listed(words.waivers_for(first)) if first.fields else first.output
        says = _SAYS[first.cls].format(where)
        if paired := self._paired.get(damages[0][0].episode):
            says = _of_pair(paired, where)
        if first.is_repeat and set(amounts.moves(first.missing, first.extra).values()) == {len(first.steps)}:
            says += "; if such a field only counts writes, as a version does, add it to [effects.waive]"
        if first.cls == "lost" and first.extra and first.output not in self._standard.reads:  # its row still waits
            says += '; if a job takes them up again after more than a minute, set by = "quiet: 300s" in [done]'
        programs = {self._first_program(copy) for copy, _ in damages}
        if named := sorted(programs - {""}):
            says += f"; the first program whose effects differ is {' or '.join(named)}"
        trial = self.trials.of(listed[0])
        cause = None
        if trial:
            is_partial = not all(map(self.trials.of, damages))
            cause = replace(trial_causes.cause_of(trial, listed[0][1]), is_partial=is_partial)
        elif all(map(self._is_only_batched, damages)):
            cause = trial_causes.DEPENDS_ON_BATCH
        return Finding(
            cause=cause,
            cls=first.cls,
            count=len({copy.episode for copy, _ in damages}),
            says=says,
            samples=[self._sample(*damage, is_told=index < SAMPLES_MAX) for index, damage in enumerate(listed)],
            inputs=sum(span.inputs for span in ranges) or None,
            ranges=ranges,
            reproduced=len({copy.episode for copy, difference in damages if difference.steps}),
        )

    def _is_only_batched(self, damage: Damage) -> bool:
        """Return whether an episode of records came in one burst before the sweep, and no overwrite explains it."""
        copy, difference = damage
        plan = self._tables.plan
        is_early = plan.sweeps and all(copy.ended < began for _, began, _ in self._faults)
        has_calls = any(source.traits.called for source in self._tables.pipeline.sources)
        is_overwritten = self._superseded(copy, difference) is not None
        return is_early and copy.mode == "burst" and not (has_calls or is_overwritten)

    def _likeliest_first(self, damage: Damage) -> tuple[bool, bool, int]:
        """An episode of a trial has its operations, and so shows the cause best."""
        copy, difference = damage
        return self.trials.of(damage) is None, not difference.steps, copy.episode

    def _order_of(self, copy: Copy) -> Sequence[int]:
        return self._paired[copy.episode].order if copy.episode in self._paired else range(copy.length)

    def _has_left_nothing(self, copy: Copy) -> bool:
        """Return whether the first damaged step of an episode has no effect at all."""
        if copy.episode in self._paired:
            return False
        differences = self._differences[copy.episode]
        step = min((step for difference in differences for step in difference.steps), default=copy.length - 1)
        return episode_calls.has_left_nothing(self._standard, copy, step, differences)

    def _superseded(self, copy: Copy, difference: Difference) -> int | None:
        """Return the earlier step whose row or record an episode has, if it lacks that of a later one with its key."""
        keys = {effect[:2] for effect in difference.missing if effect.key}
        if difference.happened != "dropped" or not difference.steps or copy.episode in self._paired:
            return None
        for step in reversed(range(difference.steps[0])):
            written = {effect for effect in self._standard.added_by(step) if effect[:2] in keys}
            if written and not (difference.extra and written.isdisjoint(difference.extra)):
                return step
        return None

    def _first_program(self, copy: Copy) -> str:
        pipeline = self._tables.pipeline
        differences = self._differences[copy.episode]
        return episode_calls.first_program(pipeline, differences, has_left_nothing=self._has_left_nothing(copy))

    def _sample(self, copy: Copy, difference: Difference, *, is_told: bool) -> Sample:
        _, index, offset = self._inputs[copy.episode, next(iter(difference.steps), self._order_of(copy)[-1])]
        sample = nowhere(self._tables, difference.output, f"episode {copy.episode}")
        sample["input"] = self._tables.input_place(index, offset)
        if (superseded := self._superseded(copy, difference)) is not None:
            sample["superseded"] = self._tables.input_place(*self._inputs[copy.episode, superseded][1:])
        if not difference.steps and (happened := difference.happened or _by_amounts(difference)):
            sample["happened"] = happened
        if is_told:
            others = [other for other in self._differences[copy.episode] if other != difference]
            source, _ = self._tables.pipeline.source_at(index)
            if source.traits.called and source.kind != SQL and copy.episode not in self._paired:
                differing = {other.output for other in (difference, *others)}
                sample["request"] = episode_calls.facts(self._standard, self._stored, copy, difference, differing)
                sample["request"]["left_nothing"] = self._has_left_nothing(copy)
                written = {effect.output for effect in self._standard.added_by(sample["request"]["step"] - 1)}
                is_handed_on = episode_calls.is_handed_on(self._tables.pipeline, written - differing, difference.output)
                sample["request"]["handed_on"] = is_handed_on
            if program := self._first_program(copy):
                sample["program"] = program
            retried = " A request was sent again." if copy.retried else ""
            sent = f"Its {counted(copy.length, 'step|steps was|were')} sent {self._how(copy, index)}.{retried}"
            if trial := self.trials.of((copy, difference)):
                sample |= _key_of(trial)
            sample["episode"] = {
                "steps": [self._step(copy, step, difference) for step in self._order_of(copy)],
                "faults": _in_trial(trial) if trial else f"{sent} {self._when(copy)}",
                "effects": [row for told in (difference, *others) for row in words.side_by_side(told)][:_ROWS_MAX],
            }
        return sample

    def _step(self, copy: Copy, step: int, difference: Difference) -> list[str]:
        _, index, offset = self._inputs[copy.episode, step]
        source, partition = self._tables.pipeline.source_at(index)
        place = f"partition {partition}, offset {offset}"
        if source.traits.called and copy.episode in self._paired:
            status = pair_ends.status_of(self._paired[copy.episode], step)
            place = f"answered with {status}" if status else "no response"
        elif source.traits.called:
            place = "" if step in self._standard.reading_steps else episode_calls.outcome_of(copy, step)
        return [
            str(step + 1),
            self._samples[step],
            place,
            _note_on_step(step, difference),
        ]

    def _how(self, copy: Copy, index: int) -> str:
        if copy.mode == "bulk":
            return "in large transactions, together with those of other episodes"
        return "one after the other" if self._tables.pipeline.source_at(index)[0].traits.called else _MODES[copy.mode]

    def _when(self, copy: Copy) -> str:
        """Return which faults came during an episode, or else the nearest ones on both sides."""
        if between := [name for name, began, _ in self._faults if copy.began <= began <= copy.ended]:
            return f"The fault {between[0]} began between them."
        if during := [name for name, began, ended in self._faults if began <= copy.began <= ended]:
            return f"That was during the fault {during[-1]}."
        earlier = [
            f"{name} had ended {copy.began - end:.1f} s before" for name, _, end in self._faults if end < copy.began
        ]
        later = [f"{name} began {at - copy.ended:.1f} s later" for name, at, _ in self._faults if at > copy.ended]
        near = [*earlier[-1:], *later[:1]]
        return f"The fault {', and '.join(near)}." if near else "The run had no fault."

    def _ranges(self, damages: Sequence[Damage], happened: Happened) -> Iterator[InputRange]:
        """Yield the steps to which this has happened. Between them may lie others that leave no trace on the output."""
        places = {
            (index, offset, copy.ended if copy.ending else copy.began)
            for copy, difference in damages
            if difference.happened == happened
            for _, index, offset in (self._inputs[copy.episode, step] for step in difference.steps)
            if offset is not None
        }
        is_ambiguous = any(difference.steps_alike for _, difference in damages if difference.happened == happened)
        runs: list[list[tuple[int, int, float]]] = []
        for index, offset, began in sorted(places):
            if not runs or runs[-1][-1][0] != index or offset - runs[-1][-1][1] > 2 * len(self._samples):
                runs.append([])
            runs[-1].append((index, offset, began))
        for run in runs:
            source, partition = self._tables.pipeline.source_at(run[0][0])
            sent_at = time_of_range([began for *_, began in run], are_calls=source.traits.called)
            begun = [fault for fault in self._faults if fault[1] <= sent_at] or self._faults[:1]
            yield InputRange(
                happened=happened,
                topic=source.location,
                partition=partition,
                first=run[0][1],
                last=run[-1][1],
                inputs=len(run),
                fault=begun[-1][0] if begun else "",
                ambiguous=is_ambiguous,
                gaps=sorted(set(range(run[0][1], run[-1][1])).difference(offset for _, offset, _ in run)),
            )


def time_of_range(sent_at: Sequence[float], *, are_calls: bool) -> float:
    """Return when consecutive inputs were hit. Calls that go on failing into the next fault belong to the first."""
    return min(max(sent_at), min(sent_at) + _UNDER_WAY_S) if are_calls else max(sent_at)
