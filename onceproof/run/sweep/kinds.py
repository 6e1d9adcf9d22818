"""Samples that cause the same operations are of one kind, and the sweep tries one sample of each kind.

A write that comes several times has gaps that a single one lacks, so that makes another kind. One statement may set an
amount for `"type": "count"` and raise it for `"type": "delivery"`. So a sample with other words or fields is a
*variant* of its kind, and gets the faults that make a write come twice.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from onceproof.harness.base.grouping import grouped
from onceproof.harness.context.operations.operation import Recorded
from onceproof.harness.episodes.fields import list_fields
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.episodes.standard import Standard

_NAME_MAX = 40


@dataclass(frozen=True, kw_only=True)
class SampleKind:
    """The `operations` of the sample at `step`, which stands for its kind or variant, and so for the steps `alike`."""

    step: int
    name: str
    operations: Sequence[Recorded]
    alike: Sequence[int] = ()
    is_variant: bool = False

    @property
    def writes(self) -> list[Recorded]:
        """The operations that can have a lasting effect."""
        return [recorded for recorded in self.operations if recorded.operation.is_write]


def kinds_of(
    renaming: Renaming, of_steps: Sequence[Sequence[Recorded]], standard: Standard, promises: Promises
) -> list[SampleKind]:
    """Return the kinds of the recorded samples, each before its variants. A request that only reads is of none."""

    def likeness(step: int) -> tuple[object, ...]:
        sample = renaming.steps[step]
        times = Counter((recorded.server, recorded.operation) for recorded in of_steps[step])
        repeated_writes = frozenset(sent for sent in times if sent[1].is_write and times[sent] > 1)
        return sample.source, sample.call and sample.call.name, frozenset(times), repeated_writes

    def visibility(step: int) -> tuple[bool, bool, int]:
        """Damage shows best where the episode's end still has what the step has written."""
        written = standard.written_by(step, promises)
        stays = standard.allows_short_episodes or written <= Counter(standard.beginnings[-1])
        return bool(standard.changes_by(step, promises)), stays, step

    steps = (step for step in range(len(of_steps)) if step not in standard.reading_steps)
    kinds = []
    for of_kind in grouped((likeness(step), step) for step in steps).values():
        likeliest_first = sorted(of_kind, key=visibility, reverse=True)
        for step, *alike in grouped((form_of(renaming, step), step) for step in likeliest_first).values():
            name = _name(renaming, step, of_kind)
            is_variant = step != likeliest_first[0]
            kinds.append(
                SampleKind(step=step, name=name, operations=of_steps[step], alike=alike, is_variant=is_variant)
            )
    return kinds


def single_kind(renaming: Renaming, of_steps: Sequence[Sequence[Recorded]], step: int) -> SampleKind:
    """Return the kind of a sample that is not known to be like any other."""
    call = renaming.steps[step].call
    return SampleKind(step=step, name=call.name if call else f"sample {step + 1}", operations=of_steps[step])


def _name(renaming: Renaming, step: int, alike: Sequence[int]) -> str:
    """Return the route of a request, or the word of this kind in a field in which all samples have one.

    A word that no other kind has is preferred.
    """
    sample = renaming.steps[step]
    if sample.call is not None:
        return sample.call.name
    own = [_words(renaming, index) for index in alike]
    others = [_words(renaming, index) for index in range(len(renaming.steps)) if index not in alike]
    candidates: list[tuple[bool, int, str]] = []
    for path, word in _words(renaming, step).items():
        of_others = [words.get(path) for words in others]
        if all(words.get(path) == word for words in own) and None not in of_others and set(of_others) - {word}:
            candidates.append((word in of_others, len(candidates), word))
    return min(candidates)[-1] if candidates else f"sample {step + 1}"


def form_of(renaming: Renaming, step: int) -> frozenset[tuple[str, object]]:
    """Return the fields of a sample, with the words and flags by which a program may choose what to do."""
    words = _words(renaming, step)
    fields = list_fields(renaming.steps[step].record)
    return frozenset((path, value if isinstance(value, bool) else words.get(path)) for path, value in fields)


def _words(renaming: Renaming, step: int) -> dict[str, str]:
    """A field that comes several times is in an array, and tells nothing about the whole."""
    sample = renaming.steps[step]
    fields = list(list_fields(sample.record))
    times = Counter(path for path, _ in fields)
    single = ((path, value) for path, value in fields if times[path] == 1 and isinstance(value, str))
    return {path: value for path, value in single if _is_word(value) and (sample.source, path) not in renaming.fields}


def _is_word(text: str) -> bool:
    """A text with digits may be a secret or an id."""
    return 0 < len(text) <= _NAME_MAX and all(letter.isalpha() or letter in "._-" for letter in text)
