"""The other endings that the user allows, such as that of a saga which compensates after a time-out.

[episodes.endings]
"orders.status" = ["CANCELLED"]

An ending covers the steps with its ids, from the first one that writes its row. It explains no duplicate, and
no unlisted value of a listed field. Unless invariants check the amounts, each must also be one that the standard has
or 0, and the same in all such episodes.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence

from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import Effect, field_of
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.standard import Standard


def marks(differences: Sequence[Difference], standard: Standard, promises: Promises) -> list[Effect]:
    """Return the effects of an episode that have the value of an allowed ending, where the standard has another."""
    return [
        actual
        for difference in differences
        if difference.cls in ("corrupted", "wrong-aggregate") and difference.output not in standard.responses
        for expected, actual in difference.pairs()
        if actual is not None and promises.marks_ending(expected, actual)
    ]


def unexplained(
    differences: Sequence[Difference], marked: Sequence[Effect], standard: Standard, promises: Promises
) -> Iterator[Difference]:
    """Yield what is left of the differences of an episode whose `marked` effects show an allowed ending."""
    steps = standard.steps_about(marked)
    rows = {effect[:2] for effect in marked}
    preceding = {record for effect in marked for record in _records_before(effect, standard)}
    added = (set(standard.added_by(step)) - preceding for step in range(standard.steps))
    writing = (step for step, effects in enumerate(added) if any(own[:2] in rows for own in effects))
    earlier = standard.stored(standard.beginnings[next(writing, 0)])
    for difference in differences:
        twice = tuple(effect for effect, count in Counter(difference.extra).items() if count > 1)
        was_there = any(_is_version(own, lost, standard) for lost in difference.missing for own in earlier)
        is_earlier_loss = was_there and not difference.extra
        is_beside = is_earlier_loss or not difference.may_follow_from(steps)
        if is_beside or difference.is_allowed or _has_unlisted_value(difference, standard, promises):
            yield difference
        elif preceding.intersection(difference.missing) and not difference.extra:
            yield difference.in_doubt("differs")
        elif twice and promises.guarantee(difference.output) != "at-least-once":
            yield Difference(output=difference.output, cls="duplicate", extra=twice).in_doubt("differs")
        elif not promises.has_invariants and any(_has_new_amount(effect, standard) for effect in difference.extra):
            yield difference.in_doubt("amounts-of-ending")


def disagreeing(effects: Mapping[int, Sequence[Effect]], standard: Standard) -> Iterator[tuple[int, Difference]]:
    """Yield the rows whose amounts differ among some episodes, which have the same length and the same ending."""
    kinds = defaultdict[Effect, set[Effect]](set)
    for of_episode in effects.values():
        for row in standard.stored(of_episode):
            kinds[row.without_amounts()].add(row)
    for episode, of_episode in effects.items():
        for row in standard.stored(of_episode):
            if others := sorted(kinds.get(row.without_amounts(), set()).difference(of_episode)):
                difference = Difference(output=row.output, cls="wrong-aggregate", missing=(others[0],), extra=(row,))
                yield episode, difference.in_doubt("amounts-of-ending")


def _records_before(marked: Effect, standard: Standard) -> list[Effect]:
    """Return the records that usually precede a marked one with its key, if only its amounts are unusual."""
    of_key = [own for own in standard.beginnings[-1] if own.key and own[:2] == marked[:2]]
    kinds = [own.without_amounts() for own in of_key]
    kind = marked.without_amounts()
    return of_key[: kinds.index(kind)] if kind in kinds else []


def _is_version(earlier: Effect, later: Effect, standard: Standard) -> bool:
    """Return whether two effects are the same, or the later one takes the place of the earlier one."""
    has_its_key = bool(earlier.key) and earlier[:2] == later[:2]
    return earlier == later or (has_its_key and earlier not in standard.beginnings[-1])


def _has_unlisted_value(difference: Difference, standard: Standard, promises: Promises) -> bool:
    """Return whether a row has a new value, and no allowed one, in a field whose endings the user has listed."""
    for expected, actual in difference.pairs():
        if expected and actual and not promises.marks_ending(None, actual):
            cells = ((field_of(path), text) for path, text in actual.cells.items())
            changed = (name for name, text in cells if text not in standard.values.get((actual.output, name), ()))
            if any(f"{actual.output}.{name}" in promises.endings for name in changed):
                return True
    return False


def _has_new_amount(effect: Effect, standard: Standard) -> bool:
    """A record, a row or a field of a kind that only the ending writes may have any amount."""
    if all(effect.without_amounts() != known.without_amounts() for known in standard.known):
        return False
    return any(
        amount and effect.cells[path] not in standard.values.get((effect.output, field_of(path)), [effect.cells[path]])
        for path, amount in effect.amounts.items()
    )
