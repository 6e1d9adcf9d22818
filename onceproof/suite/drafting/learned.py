"""What each sample caused in the trial, for the user to check: episodes cannot see a program that is always wrong."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import pairwise

from onceproof.harness.episodes import words
from onceproof.harness.episodes.effect import Effect
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import EffectReader
from onceproof.run.episodes.recording import SampleOperations
from onceproof.suite.drafting import operation_lines
from onceproof.suite.drafting.experiment.conduct import Experiment

_SHOWN_MAX = 8


@dataclass(frozen=True, kw_only=True)
class Caused:
    """What a sample wrote, and what it replaced or deleted. `is_nothing` is whether a write got only a response."""

    added: list[Effect]
    removed: list[Effect]
    is_nothing: bool


def of_samples(experiment: Experiment, promises: Promises) -> list[Caused]:
    """Return what each sample caused.

    The beginnings of the standard give that exactly, however late the program writes. What episodes share is known only
    from the looks between the samples.
    """
    load = experiment.load
    if load is None:
        return []
    standard, found = load.judge(promises)
    # The beginnings are different episodes, so they tell nothing about an output in which episodes differ.
    unsteady = {difference.output for difference in found.differences}
    original = experiment.original
    reader = EffectReader(load.renaming, original.after, promises, began_s=original.began_s)
    looks = [reader.read(look, 0).shared for look in (original.before, *experiment.after_steps)]
    of_copies = standard.outputs.union(standard.responses, standard.emptied) - set(standard.shared_outputs) - unsteady

    def joined(own: list[Effect], seen: Counter[Effect]) -> list[Effect]:
        effects = [effect for effect in own if effect.output in of_copies]
        effects += [effect for effect in seen.elements() if effect.output not in of_copies]
        return [effect for effect in effects if not promises.waives(effect.output)]

    caused = []
    for step, (earlier, later) in enumerate(pairwise(looks)):
        added = joined(standard.added_by(step), later - earlier)
        removed = joined(standard.removed_by(step), earlier - later)
        if step in standard.reading_steps:
            added = [effect for effect in (later - earlier).elements() if effect.output in standard.reads]
        is_nothing = all(effect.output in standard.responses for effect in (*added, *removed))
        if step in standard.reading_steps:
            is_nothing = step in standard.failed_reads
        is_nothing &= step not in standard.rolled_back
        caused.append(Caused(added=added, removed=removed, is_nothing=is_nothing))
    return caused


def lines(experiment: Experiment, promises: Promises, operations: SampleOperations) -> Iterator[str]:
    """Yield each sample with its effects and its operations."""
    for number, (step, caused) in enumerate(zip(experiment.steps, of_samples(experiment, promises), strict=False), 1):
        yield f"{number:>3}  {words.of_step(step)}"
        changes = list(_changes(caused)) or ["nothing"]
        yield from (f"       {change}" for change in changes[:_SHOWN_MAX])
        if len(changes) > _SHOWN_MAX:
            yield f"       and {len(changes) - _SHOWN_MAX:,} more"
        yield from operation_lines.of_step(operations, number - 1, indent=" " * 7)
    yield from operation_lines.notes(operations)


def _changes(caused: Caused) -> Iterator[str]:
    removed = list(caused.removed)
    for effect in caused.added:
        replaced = next((old for old in removed if (old.output, old.key) == (effect.output, effect.key)), None)
        if replaced:
            removed.remove(replaced)
        yield f"{'changes' if replaced else 'adds to'} {effect.output}: {words.of_effect(effect)}"
    for effect in removed:
        yield f"deletes from {effect.output}: {words.of_effect(effect)}"
