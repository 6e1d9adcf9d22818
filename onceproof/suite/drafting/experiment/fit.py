"""Measure how far two renamed copies have acted as the samples did when they were sent as they are."""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from decimal import Decimal
from glob import escape

from onceproof.harness.episodes import shared
from onceproof.harness.episodes.effect import GENERATED_ID, LINKS, Effect, field_of, serialize, unmarked
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import EffectReader, Effects
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.episodes.shared import COUNT, Total
from onceproof.harness.episodes.standard import disagreement
from onceproof.harness.model.applications.effects import FIRST_ID_MIN
from onceproof.run.episodes.rig import Look

COPIES = 2
_ID_LENGTH_MIN = 3  # a shorter one may equal the number of a partition
_ROUNDING = Decimal("1e-6")


@dataclass(frozen=True, kw_only=True)
class Original:
    """The outputs before the samples were sent as they are, and afterwards. That began at `began_s` since 1970."""

    before: Look
    after: Look
    began_s: float


@dataclass(frozen=True, kw_only=True)
class Fit:
    """`wrong` has the totals that a copy moved otherwise than the samples, and `varying` the fields in which the two
    copies differ. `shared` has the totals that all three have in common, and `own` counts the effects of one copy.
    `hints` are the texts in whatever is not yet right, among which may be an id that is still to be renamed.
    If it `adds_tokens`, a total has grown by the nine digits of a renamed number. It `has_failed` if a call of a copy
    was refused, as one is that inserts the same key again.
    """

    wrong: frozenset[Total]
    varying: frozenset[str]
    shared: frozenset[Total]
    own: int
    hints: frozenset[str]
    adds_tokens: bool = False
    has_failed: bool = False

    @property
    def is_right(self) -> bool:
        """Whether the copies have acted as the samples did."""
        return not (self.has_failed or self.wrong or self.varying)

    @property
    def distance(self) -> tuple[bool, int, int, int]:
        """What the search makes as small as it can."""
        return self.has_failed, len(self.wrong), len(self.varying), len(self.shared)


def of_copies(original: Original, renaming: Renaming, before: Look, after: Look, waivers: Collection[str]) -> Fit:
    """Return the fit of the copies that were sent between two looks. A cache may leave out updates of a key."""
    promises = Promises(waivers=waivers)
    found = _measure(original, renaming, before, after, promises)
    if found.is_right:
        return found
    keyed = [output.name for output in after if not output.is_table and _repeats_keys(output.items)]
    of_latest = _measure(original, renaming, before, after, replace(promises, latest=keyed)) if keyed else found
    return of_latest if of_latest.distance[:-1] < found.distance[:-1] else found


def has_late_original(original: Original, renaming: Renaming, after: Look) -> bool:
    """Return whether effects with the samples' own ids have appeared while the first copies were sent."""
    reader = EffectReader(renaming, original.before, Promises(), began_s=original.began_s)
    known = set(map(_untouched_by_copies, reader.read(original.after, COPIES).shared))
    new = set(map(_untouched_by_copies, reader.read(after, COPIES).shared)) - known
    ids = {value for value in renaming.values if len(value) >= _ID_LENGTH_MIN}
    return any(text in ids for _, cells in new for _, text in cells)


def _untouched_by_copies(effect: Effect) -> tuple[str, frozenset[tuple[str, str]]]:
    """Return the output and the fields of a shared effect, without what copies add to it: amounts and further ids."""
    cells = effect.without_amounts().cells
    return effect.output, frozenset((field_of(path), text) for path, text in cells.items() if GENERATED_ID not in text)


def _repeats_keys(records: Collection[Mapping[str, object]]) -> bool:
    keys = {repr(record["key"]) for record in records}
    return "None" not in keys and len(keys) < len(records)


def _measure(original: Original, renaming: Renaming, before: Look, after: Look, promises: Promises) -> Fit:
    def read(waivers: Iterable[str]) -> list[Effects]:
        lenient = replace(promises, waivers=[*promises.waivers, *map(escape, waivers)])
        reader = EffectReader(renaming, original.before, lenient, began_s=original.began_s)
        reader.learn(original.before, after, COPIES)
        return [reader.read(look, COPIES) for look in (after, before, original.after, original.before)]

    def totals(effects: Iterable[tuple[Effect, int]]) -> dict[Total, Decimal]:
        return shared.totals(effects, promises, last.tables)

    def own_effects(episode: int) -> list[Effect]:
        effects = last.of(episode)
        return [effect for effect in effects if effect.output != LINKS and not promises.waives(effect.output)]

    outputs = [output.name for output in after]  # the order of records says nothing about a renaming
    last, *earlier = read(())
    unequal = disagreement(own_effects(0), own_effects(1), replace(promises, unordered=outputs))
    if varying := _varying_fields(own_effects(0), own_effects(1)):
        last, *earlier = read(varying)
    before_copies, after_samples, before_samples = (totals(effects.shared.items()) for effects in earlier)
    own = [(without_marks(effect), 1) for episode in range(COPIES) for effect in own_effects(episode)]
    by_samples = shared.moves(before_samples, after_samples)
    by_copies = shared.moves(before_copies, totals([*last.shared.items(), *own]))
    common = set(shared.moves(before_copies, totals(last.shared.items())))
    # The samples have created a row that the copies only move, perhaps from an opening balance.
    moved_rows = {total.effect for total in by_copies if Total(total.effect, COUNT) not in by_copies}
    created = {total for total in by_samples if total.effect in moved_rows and Total(total.effect, COUNT) in by_samples}
    differing = shared.moves({total: COPIES * step for total, step in by_samples.items()}, by_copies)
    wrong = {total for total, amount in differing.items() if abs(amount) > _ROUNDING} - created
    # A read of something that all copies share has another name than that of the samples.
    reads = {output.name for output in after if output.answers == "reads"}
    in_both = {total.effect.output for total in by_copies} & {output.name for output in original.after}
    wrong = {total for total in wrong if total.effect.output not in reads - in_both}
    unsettled = {*unequal, *(total.effect for total in (*wrong, *common, *created))}
    return Fit(
        wrong=frozenset(wrong),
        varying=varying,
        shared=frozenset(common | created),
        own=len(own_effects(0)),
        hints=frozenset(_texts(unsettled, original.after)),
        adds_tokens=any(abs(differing[total]) >= FIRST_ID_MIN for total in wrong),
    )


def _varying_fields(one: Collection[Effect], other: Collection[Effect]) -> frozenset[str]:
    """Return the fields that differ, of the outputs on which two copies have equally many effects."""

    def cells(effects: Collection[Effect]) -> Counter[tuple[str, str, str]]:
        return Counter((effect.output, *cell) for effect in effects for cell in effect.cells.items())

    sizes = Counter(effect.output for effect in one)
    sizes.subtract(effect.output for effect in other)
    differing = (cell for cell, _ in cells(one).items() ^ cells(other).items())
    return frozenset(f"{output}.{field_of(path)}" for output, path, _ in differing if not sizes[output])


def without_marks(effect: Effect) -> Effect:
    """Return an effect of a copy as the samples themselves have it."""

    def plain(content: str) -> str:
        cells = effect._replace(content=content).cells
        return serialize({unmarked(path): unmarked(text) for path, text in cells.items()})

    return Effect(effect.output, effect.key and plain(effect.key), plain(effect.content))


def _texts(effects: Collection[Effect], written: Look) -> set[str]:
    """Return the texts and words of effects, and the keys of their tables, which may be hidden as generated ids."""
    outputs = {effect.output for effect in effects}
    texts = {unmarked(text) for effect in effects for text in effect.cells.values()}
    for table in (output for output in written if output.name in outputs):
        texts.update(
            str(row.get(column)) for row in table.items for column in table.key if column not in table.numbered
        )
    return texts | {word for text in texts for word in re.findall(r"\w+", text)}
