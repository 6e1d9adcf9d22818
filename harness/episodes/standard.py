"""The standard: the effects that the samples had on this program, in this run and without a fault."""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from http import HTTPStatus

from onceproof.harness.episodes.copies import EMPTY, STANDARD
from onceproof.harness.episodes.effect import LINKS, Effect, field_of
from onceproof.harness.episodes.reading import EffectReader
from onceproof.harness.record.written import Written


@dataclass(frozen=True, kw_only=True)
class Standard:
    """What each episode must leave.

    `beginnings` has the effects of an episode with no step, with the first one, and so on up to all steps.
    `shared_before` and `shared_after` have the shared effects around one whole episode, each with its count, and
    `highest_ids` is as in `Effects` after it. `shared_outputs` are those whose shared effects any episode has
    changed. `is_late` is whether it was measured only after the faults.
    The shorter beginnings are sent in bursts, so they say nothing about single steps if it `depends_on_batches`.

    If it has calls, an episode may end at any of them, so `shared_between` has the shared effects after each step but
    the last. `statuses` has the status of the response to each step, or 0, and `reading_steps` are those that only
    read. `responses` are the outputs with the responses to writes, and `reads` those with the responses to reads.
    `emptied` are the tables whose rows the program has deleted again. `follows` has, for each call that writes, the
    earlier ones with which it has an id in common. `stored_ids` are the fields of responses whose ids are kept.
    `rolled_back` are the steps that end in ROLLBACK.
    """

    beginnings: list[list[Effect]]
    shared_before: list[tuple[Effect, int]]
    shared_after: list[tuple[Effect, int]]
    shared_outputs: list[str]
    highest_ids: list[int]
    is_late: bool = False
    depends_on_batches: bool = False
    shared_between: list[list[tuple[Effect, int]]] = field(default_factory=list)
    statuses: list[int] = field(default_factory=list)
    reading_steps: list[int] = field(default_factory=list)
    responses: list[str] = field(default_factory=list)
    reads: list[str] = field(default_factory=list)
    emptied: list[str] = field(default_factory=list)
    follows: list[list[int]] = field(default_factory=list)
    stored_ids: list[tuple[str, str]] = field(default_factory=list)
    rolled_back: list[int] = field(default_factory=list)

    @property
    def steps(self) -> int:
        """The number of steps of a whole episode."""
        return len(self.beginnings) - 1

    @property
    def shares_rows(self) -> bool:
        """Whether episodes change anything that they share."""
        return bool(self.shared_outputs)

    @property
    def allows_short_episodes(self) -> bool:
        """Whether it is known what an episode that ends early must leave."""
        return not (self.shares_rows or self.depends_on_batches)

    @property
    def failed_reads(self) -> list[int]:
        """The reads that show nothing, since they get an error even without faults."""
        return [step for step in self.reading_steps if self.statuses[step] >= HTTPStatus.BAD_REQUEST]

    @cached_property
    def known(self) -> frozenset[Effect]:
        """The effects that an episode has at rest, after any of its steps."""
        return frozenset(effect for effects in self.beginnings for effect in effects)

    @cached_property
    def values(self) -> Mapping[tuple[str, str], set[str]]:
        """The texts that these have, by output and field."""
        found = defaultdict[tuple[str, str], set[str]](set)
        for effect in self.known:
            for path, text in effect.cells.items():
                found[effect.output, field_of(path)].add(text)
        return dict(found)

    @cached_property
    def outputs(self) -> frozenset[str]:
        """The outputs on which an episode has effects of its own. A response alone does not show that it had any."""
        return frozenset(effect.output for effect in self.known - set(self.beginnings[0])) - {LINKS, *self.responses}

    def added_by(self, step: int) -> list[Effect]:
        """Return what a step writes; steps count from 0."""
        return _without(self.beginnings[step + 1], self.beginnings[step])

    def removed_by(self, step: int) -> list[Effect]:
        """Return what a step replaces or deletes."""
        return _without(self.beginnings[step], self.beginnings[step + 1])


def _without(effects: Sequence[Effect], others: Sequence[Effect]) -> list[Effect]:
    return [effect for effect in (Counter(effects) - Counter(others)).elements() if effect.output != LINKS]


@dataclass(frozen=True, kw_only=True)
class Moments:
    """The outputs before the first input, after the `beginnings` of the episode, and after the `whole` one.

    If that has calls, `between` has the outputs after each step but the last, and `statuses` is as in `Standard`.
    """

    before: Sequence[Written]
    beginnings: Sequence[Written]
    whole: Sequence[Written]
    between: Sequence[Sequence[Written]] = ()
    statuses: Sequence[int] = ()


def of_moments(reader: EffectReader, moments: Moments, *, steps: int, episodes: int) -> Standard:
    """Return the standard, and let the reader learn from it. All episodes so far have numbers below `episodes`."""
    reader.learn(moments.beginnings, moments.whole, episodes)
    before = reader.read(moments.before, episodes)
    earlier = reader.read(moments.beginnings, episodes)
    later = reader.read(moments.whole, episodes)
    changed = (before.shared.items() ^ earlier.shared.items()) | (earlier.shared.items() ^ later.shared.items())
    numbers = [*range(STANDARD + 1, STANDARD + steps), STANDARD]
    whole, burst = (Counter(later.of_episodes.get(episode, ())) for episode in (STANDARD, STANDARD + steps))
    unequal = (effect.output for effect, _ in whole.items() ^ burst.items() if effect.output != LINKS)
    reads = [output.name for output in moments.whole if output.answers == "reads"]
    untouched = [effect for effect in later.of_episodes.get(EMPTY, ()) if effect.output in reads]
    between = [reader.read(look, episodes).shared for look in moments.between]
    changed.update(*(earlier.shared.items() ^ shared.items() for shared in between))
    return Standard(
        beginnings=[untouched, *(later.of_episodes.get(episode, []) for episode in numbers)],
        shared_before=list(earlier.shared.items()),
        shared_after=list(later.shared.items()),
        shared_outputs=sorted({effect.output for effect, _ in changed if not reader.promises.waives(effect.output)}),
        highest_ids=sorted(later.highest_ids),
        depends_on_batches=not all(map(reader.promises.waives, unequal)),
        shared_between=[list(shared.items()) for shared in between],
        statuses=list(moments.statuses),
        reading_steps=[index for index, step in enumerate(reader.renaming.steps) if step.call and step.call.only_reads],
        rolled_back=[index for index, step in enumerate(reader.renaming.steps) if step.call and step.call.rolls_back],
        responses=[output.name for output in moments.whole if output.answers == "writes"],
        reads=reads,
        emptied=[output.name for output in moments.whole if output.has_had_rows and not output.items],
        follows=reader.renaming.follows(),
        stored_ids=sorted(reader.stored_ids),
    )
