"""Compare where the generated ids of an episode are (`links`), once it has all of its other effects."""

from collections import Counter
from collections.abc import Iterator, Sequence

from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import Effect
from onceproof.harness.episodes.promises import Promises


def differences(expected: Sequence[Effect], actual: Sequence[Effect], promises: Promises) -> Iterator[Difference]:
    """Yield the first difference between two lists of links."""
    missing = sorted(Counter(expected) - Counter(actual))
    for link in sorted(Counter(actual) - Counter(expected)):
        compare = _compare_order_of_key if link.key else _compare_places
        if (difference := compare(link, missing, promises)) is not None:
            yield difference
            return


def _compare_order_of_key(link: Effect, missing: Sequence[Effect], promises: Promises) -> Difference | None:
    def records(of_key: Effect) -> tuple[Effect, ...]:
        return tuple(Effect(of_key.key, "", content) for content in of_key.cells.values())

    in_order = next((records(other) for other in missing if set(records(other)) == set(records(link))), None)
    if in_order is None or link.key in promises.unordered:
        return None
    return Difference(output=link.key, cls="reordered", missing=in_order, extra=records(link))


def _compare_places(link: Effect, missing: Sequence[Effect], promises: Promises) -> Difference | None:
    """An id that has left one of its places is wrong. No reader can recognise a repeat with a new id."""
    whole = next((other for other in missing if link.cells.keys() < other.cells.keys()), None)
    outputs = sorted((whole or link).cells.values())
    guarantees = set(map(promises.guarantee, outputs))
    if "at-most-once" in guarantees or any(map(promises.waives, outputs)):
        return None
    difference = Difference(output=outputs[-1], cls="corrupted", missing=(whole,) if whole else (), extra=(link,))
    return difference if whole and guarantees == {"exactly-once"} else difference.in_doubt("differs")
