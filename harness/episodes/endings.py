"""The other endings that the user allows, such as that of a saga which compensates after a time-out.

[episodes.endings]
"orders.status" = ["CANCELLED"]
"api POST /events.body.error_code" = ["500"]    # a failure that is reported with the status 200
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
        fnmatchcase(text, pattern)
        for difference in differences
        if difference.doubt in ("ends-otherwise", "other-response")
        for name, text in _new_values(difference)
        for pattern in promises.endings.get(name, ())
    )


def not_excused(differences: Iterable[Difference], promises: Promises) -> Iterator[Difference]:
    """Yield what even an allowed ending does not explain: duplicates, also of what only that ending writes."""
    for difference in differences:
        twice = tuple(effect for effect, count in Counter(difference.extra).items() if count > 1)
        if not difference.doubt:
            yield difference
        elif twice and promises.guarantee(difference.output) != "at-least-once":
            yield Difference(output=difference.output, cls="duplicate", extra=twice, doubt="differs")


def _new_values(difference: Difference) -> Iterable[tuple[str, str]]:
    for expected, actual in difference.pairs():
        if actual is not None:
            yield from sorted(_values(actual) - (_values(expected) if expected else set()))


def _values(effect: Effect) -> set[tuple[str, str]]:
    return {(f"{effect.output}.{field_of(path)}", unmarked(text)) for path, text in effect.cells.items()}
