"""The allowed ends of an episode, and how it differs from the nearest one.

An acknowledged request has all of its effects, a rejected one has none, and one without an outcome has all or none.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from fnmatch import fnmatchcase

from tests.oracle.episode_differences import Difference, of_episode
from tests.oracle.episode_standard import LINKS, Effect, Standard, amounts, cells, ids, on, without
from tests.rundata import Row


@dataclass
class Fit:
    """`lengths` are the numbers of steps that may have taken effect. Those in `undone` have reported a failure."""

    differences: list[Difference]
    lengths: set[int]
    has_other_ending: bool = False
    undone: tuple[int, ...] = ()


def fit(standard: Standard, copy: Row, actual: list[Effect]) -> Fit:
    length = copy["length"]
    if not copy.get("ending"):
        return _with_endings(standard, actual, Fit(of_episode(standard, length, actual), {length}))
    found = _unacknowledged(standard, copy, [effect for effect in actual if effect[0] != LINKS])
    found.differences += _unseen(standard, copy, found.lengths)
    return found


def _unacknowledged(standard: Standard, copy: Row, actual: list[Effect]) -> Fit:
    length = copy["length"]
    written = [effect for effect in standard.written_by(length - 1) if effect[0] not in standard.responses]
    begun = [effect for effect in written if effect in actual]
    if not begun:
        return Fit(of_episode(standard, length - 1, actual), {length - 1})
    rows = [effect for effect in written if standard.has_rows(effect[0])]
    if copy["ending"] == "rejected" or (rows and not set(rows) & set(begun)):
        phantoms = [Difference(effect[0], "phantom", extra=[effect], steps={length - 1}) for effect in begun]
        for phantom in phantoms if copy["ending"] == "rejected" and begun != written else ():
            phantom.doubts.add("differs")  # a rejection may leave something, as in an audit log
        return Fit(phantoms + of_episode(standard, length - 1, without(actual, begun)), {length - 1})
    outputs = {effect[0] for effect in written}
    if not rows and len(outputs) == 1 and standard.guarantee(*outputs) == "at-least-once":
        actual = actual + without(written, begun)  # Kafka may have taken any records of a batch
    return Fit(of_episode(standard, length, actual), {length})


def _unseen(standard: Standard, copy: Row, lengths: set[int]) -> Iterator[Difference]:
    last = copy["length"] - 1
    route = next(effect[0] for effect in standard.written_by(last) if effect[0] in standard.responses)
    if copy["ending"] == "rejected" and copy["retried"] and lengths == {last}:
        yield Difference(route, "lost", steps={last}, doubts={"retry-refused"})
    for earlier in standard.stored["follows"][last]:
        has_rows = any(effect[0] in standard.tables - standard.responses for effect in standard.written_by(earlier))
        if copy["ending"] != "rejected" and (has_rows or copy["status"] != 500):
            continue  # a program that has forgotten the earlier call does not fail so
        steps = [step for step in range(last + 1) if step != earlier]
        end = standard.end_of(steps)
        if end is None or end["statuses"][-1] == copy["status"]:
            yield Difference(route, "lost", steps={last}, doubts={"unanswered"})


def _with_endings(standard: Standard, actual: list[Effect], found: Fit) -> Fit:
    marked = [effect for difference in found.differences for effect in difference.extra if _is_marked(standard, effect)]
    if not marked:
        return found
    if reports := [effect for effect in marked if effect[0] in standard.responses]:
        return _with_failed_call(standard, actual, found, reports[0])
    covered = standard.steps_about(marked)
    left = [other for other in found.differences if other.cls == "duplicate" or not other.steps & covered]
    known = {amount for effects in standard.beginnings for effect in effects for amount in amounts(effect).values()}
    for difference in () if standard.promised.get("invariants") else found.differences:
        if any(set(amounts(effect).values()) - known - {0} for effect in difference.extra if ids([effect])):
            left.append(Difference(difference.output, "wrong-aggregate", doubts={"amounts-of-ending"}))
    return Fit(left, found.lengths, has_other_ending=True)


def _with_failed_call(standard: Standard, actual: list[Effect], found: Fit, report: Effect) -> Fit:
    """A call that reports a failure may have all of its effects or none, unless a total depends on it."""
    [of_report] = (difference for difference in found.differences if report in difference.extra)
    [step] = of_report.steps
    written = without(standard.written_by(step), on(report[0], standard.written_by(step)))
    moments = [standard.stored["shared_before"], *standard.stored["shared_between"], standard.stored["shared_after"]]
    moves_a_total = any(sorted(later) != sorted(moments[step]) for later in moments[step:])
    if moves_a_total or len({effect in actual for effect in written}) > 1:
        return found
    left = [other for other in found.differences if other.cls == "duplicate" or other.steps != {step}]
    return Fit(left, found.lengths, undone=() if set(written) <= set(actual) else (step,))


def _is_marked(standard: Standard, effect: Effect) -> bool:
    endings = standard.promised.get("endings", {})
    return any(
        fnmatchcase(text, pattern)
        for name, text in cells(effect).items()
        for pattern in endings.get(f"{effect[0]}.{name}", ())
    )
