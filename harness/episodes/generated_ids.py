"""Compare where the generated ids of an episode are (`links`), once it has all of its other effects."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence

from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import Effect
from onceproof.harness.episodes.promises import Promises


def differences(
    expected: Sequence[Effect], actual: Sequence[Effect], promises: Promises, key_columns: Collection[str]
) -> Iterator[Difference]:
    """Yield the first difference between two lists of links. `key_columns` are the keys of tables, as `orders.id`."""
    missing = sorted(Counter(expected) - Counter(actual))
    for link in sorted(Counter(actual) - Counter(expected)):
        if link.key:
            difference = _compare_order_of_key(link, missing, promises)
        else:
            is_of_no_row = any(_names_no_row(link, usual, key_columns) for usual in expected)
            difference = _compare_places(link, missing, promises, is_of_no_row=is_of_no_row)
        if difference is not None:
            yield difference
            return


def _compare_order_of_key(link: Effect, missing: Sequence[Effect], promises: Promises) -> Difference | None:
    def records(of_key: Effect) -> tuple[Effect, ...]:
        return tuple(Effect(of_key.key, "", content) for content in of_key.cells.values())

    in_order = next((records(other) for other in missing if set(records(other)) == set(records(link))), None)
    if in_order is None or link.key in promises.unordered:
        return None
    return Difference(output=link.key, cls="reordered", missing=in_order, extra=records(link))


def _names_no_row(link: Effect, usual: Effect, key_columns: Collection[str]) -> bool:
    """Return whether an id is in no table, although it is where the standard has the key of a row."""
    tables = {usual.cells[column] for column in usual.cells if column in key_columns}
    return bool(tables) and link.cells.keys() < usual.cells.keys() and tables.isdisjoint(link.cells.values())


def _compare_places(
    link: Effect, missing: Sequence[Effect], promises: Promises, *, is_of_no_row: bool
) -> Difference | None:
    """An id that has left one of its places is wrong, and so is a further one that names no row.

    No reader can recognise any other repeat with a new id, but that may be intended.
    """
    whole = next((other for other in missing if link.cells.keys() < other.cells.keys()), None)
    outputs = sorted((whole or link).cells.values())
    guarantees = set(map(promises.guarantee, outputs))
    if "at-most-once" in guarantees or any(map(promises.waives, outputs)):
        return None
    if is_of_no_row and not whole:
        return Difference(output=outputs[-1], cls="phantom", extra=(link,))
    difference = Difference(output=outputs[-1], cls="corrupted", missing=(whole,) if whole else (), extra=(link,))
    return difference if whole and guarantees == {"exactly-once"} else difference.in_doubt("differs")
