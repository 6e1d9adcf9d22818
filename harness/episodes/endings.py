"""The other endings that the user allows, such as that of a saga which compensates after a time-out.

[episodes.endings]
"orders.status" = ["CANCELLED"]
"""

from collections import Counter
from collections.abc import Iterable, Iterator
from fnmatch import fnmatchcase

from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import Effect, field_of, unmarked
from onceproof.harness.episodes.promises import Promises


def is_allowed(differences: Iterable[Difference], promises: Promises) -> bool:
    """Return whether an episode has a value that marks an allowed ending, where the standard has another."""
    return any(
        is_marked(expected, actual, promises)
        for difference in differences
        if difference.doubt == "ends-otherwise"
        for expected, actual in difference.pairs()
        if actual is not None
    )


def is_marked(expected: Effect | None, actual: Effect, promises: Promises) -> bool:
    """Return whether an effect has a value of an allowed ending that the expected one has not."""
    new = _values(actual) - (_values(expected) if expected else set())
    return any(fnmatchcase(text, pattern) for name, text in new for pattern in promises.endings.get(name, ()))


def not_excused(differences: Iterable[Difference], promises: Promises) -> Iterator[Difference]:
    """Yield what even an allowed ending does not explain: duplicates, also of what only that ending writes."""
    for difference in differences:
        twice = tuple(effect for effect, count in Counter(difference.extra).items() if count > 1)
        if not difference.doubt:
            yield difference
        elif twice and promises.guarantee(difference.output) != "at-least-once":
            yield Difference(output=difference.output, cls="duplicate", extra=twice, doubt="differs")


def _values(effect: Effect) -> set[tuple[str, str]]:
    return {(f"{effect.output}.{field_of(path)}", unmarked(text)) for path, text in effect.cells.items()}
