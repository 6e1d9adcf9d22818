"""How the effects of one episode differ from those of the standard's first steps, output by output."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from decimal import Decimal
from itertools import combinations, product

from tests.oracle.episode_standard import LINKS, SHARED, Effect, Standard, amounts, cells, on, without, words

_ALLOWS = {"at-least-once": "repeated", "at-most-once": "dropped"}
_REPEATS_MAX = 4


@dataclass
class Difference:
    """`as_if` is "repeated" or "dropped" if that, of some steps, gives it. With `doubts`, nothing is asserted."""

    output: str
    cls: str
    as_if: str = ""
    missing: list[Effect] = field(default_factory=list)
    extra: list[Effect] = field(default_factory=list)
    steps: set[int] = field(default_factory=set)
    doubts: set[str] = field(default_factory=set)
    episode: int = SHARED

    def is_allowed_by(self, guarantee: str) -> bool:
        return self.as_if == _ALLOWS.get(guarantee)

    @property
    def fields(self) -> set[str]:
        """Those that differ in a single row or record."""
        if len(self.missing) != 1 or len(self.extra) != 1:
            return set()
        return {name for name, _ in cells(self.missing[0]).items() ^ cells(self.extra[0]).items()}


def of_episode(standard: Standard, length: int, actual: list[Effect]) -> list[Difference]:
    """The differences from an episode of so many steps, without those that a guarantee allows."""
    wanted = standard.beginnings[length]
    found: list[Difference] = []
    for name in {effect[0] for effect in wanted + actual} - {LINKS}:
        found += _Output(name, standard, length).differences(on(name, actual))
    if all(difference.cls == "duplicate" for difference in found):
        found += _of_generated_ids(wanted, actual)
    return [difference for difference in found if not difference.is_allowed_by(standard.guarantee(difference.output))]


def _moved(before: list[Effect], after: list[Effect]) -> dict[tuple[str, str], Decimal]:
    moves: dict[tuple[str, str], Decimal] = {}
    for sign, effects in ((-1, before), (1, after)):
        for effect in effects:
            for name, amount in amounts(effect).items():
                moves[effect[1], name] = moves.get((effect[1], name), 0) + sign * amount
    return {place: move for place, move in moves.items() if move}


class _Output:
    """`_states` has the standard's effects on one output after no step, after one, and so on."""

    def __init__(self, name: str, standard: Standard, length: int) -> None:
        self._name = name
        self._standard = standard
        self._length = length
        self._states = [on(name, effects) for effects in standard.beginnings]
        self._known = {effect for effects in self._states for effect in effects}
        self._wanted = self._states[length]
        self._is_table = name in standard.tables

    def differences(self, actual: list[Effect]) -> Iterator[Difference]:
        missing = without(self._wanted, actual)
        extra = without(actual, self._wanted)
        if self._name in self._standard.responses:  # a response is compared only if it came
            yield from (self._other_response(response) for response in extra if response not in self._wanted)
            return
        if self._name in self._standard.reads:
            yield from (self._other_read(actual, missing, answer) for answer in extra)
            return
        if strange := [effect for effect in extra if effect not in self._wanted]:
            yield self._changed(actual, missing, strange)
            return
        for effect in missing:
            yield Difference(self._name, "lost", as_if="dropped", missing=[effect], steps=self._steps_of([effect]))
        if extra:
            yield Difference(self._name, "duplicate", as_if="repeated", extra=extra, steps=self._steps_of(extra))
        order = self._standard.scenario["outputs"].get(self._name, {}).get("order")
        is_ordered = order != "none" and not self._is_table
        if is_ordered and _by_key(actual, among=self._wanted) != _by_key(self._wanted, among=actual):
            yield Difference(self._name, "reordered", steps=set(range(self._length)))

    def _steps_of(self, effects: list[Effect]) -> set[int]:
        return {self._standard.step_of(effect, self._length) for effect in effects}

    def _other_response(self, response: Effect) -> Difference:
        usual = [effect for effect in self._wanted if effect[1] == response[1]]
        steps = self._steps_of(usual)
        return Difference(self._name, "corrupted", missing=usual, extra=[response], steps=steps)

    def _other_read(self, actual: list[Effect], missing: list[Effect], answer: Effect) -> Difference:
        """An API that says 404 has lost what it should show. Any other failure shows nothing."""
        status = cells(answer)["status"]
        if all(status == cells(usual)["status"] for usual in missing):
            return self._changed(actual, missing, [answer])
        if status.startswith("404"):
            return Difference(self._name, "lost", as_if="dropped", missing=missing, steps=self._steps_of(missing))
        return Difference(self._name, "corrupted", missing=missing, extra=[answer], doubts={"unread"})

    def _changed(self, actual: list[Effect], missing: list[Effect], strange: list[Effect]) -> Difference:
        shapes = set(map(words, self._known))
        cls = "wrong-aggregate" if all(words(effect) in shapes for effect in strange) else "corrupted"
        steps = self._steps_of(missing) or set(range(self._length))
        found = Difference(self._name, cls, missing=missing, extra=strange, steps=steps)
        has_unknown_state = self._is_table and cls == "corrupted"
        if not self._known or has_unknown_state or all(self._has_other_flag(effect, missing) for effect in strange):
            found.doubts.add("ends-otherwise")
        elif cls == "wrong-aggregate":
            found.as_if = "dropped" if self._known.issuperset(strange) else self._as_if(actual)
            if not found.as_if and self._standard.guarantee(self._name) in _ALLOWS and not self._adds_repeats():
                found.doubts.add("guarantee")
        return found

    def _adds_repeats(self) -> bool:
        """Whether a history with each step twice has moved each amount twice as far."""
        end = self._standard.end_of(sorted([*range(self._length)] * 2))
        return bool(end) and _moved([], on(self._name, map(tuple, end["effects"]))) == _moved([], self._wanted * 2)

    def _as_if(self, actual: list[Effect]) -> str:
        states = self._states[: self._length + 1]
        spans = [_moved(*ends) for ends in combinations(states, 2)]
        if _moved(self._wanted, actual) in spans or self._may_be_several_repeats(states, actual):
            return "repeated"
        return "dropped" if _moved(actual, self._wanted) in spans else ""

    def _may_be_several_repeats(self, states: list[list[Effect]], actual: list[Effect]) -> bool:
        if self._standard.guarantee(self._name) != "at-least-once":
            return False
        for repeats in product(range(_REPEATS_MAX), repeat=self._length):
            before = [effect for step, count in enumerate(repeats) for effect in states[step] * count]
            after = [effect for step, count in enumerate(repeats) for effect in states[step + 1] * count]
            if any(repeats) and _moved(before, after) == _moved(self._wanted, actual):
                return True
        return False

    def _has_other_flag(self, effect: Effect, missing: list[Effect]) -> bool:
        changes = (cells(effect).items() ^ cells(other).items() for other in missing)
        return any(all(self._is_flag(name) for name, _ in change) for change in changes)

    def _is_flag(self, name: str) -> bool:
        texts = {cells(effect).get(name, "") for effect in self._known}
        return len(texts) == 1 and re.fullmatch(r"[01]|[A-Za-z_/]*", texts.pop()) is not None


def _by_key(records: list[Effect], *, among: list[Effect]) -> list[Effect]:
    """The first copy of each record, key by key."""
    firsts = [record for record in dict.fromkeys(records) if record[1] and record in among]
    return sorted(firsts, key=lambda record: record[1])


def _of_generated_ids(wanted: list[Effect], actual: list[Effect]) -> Iterator[Difference]:
    """An id that has left one of its places is wrong. One more id is that of a repeat, which may be intended.

    Nothing says which place has the wrong id, so the finding is that of the last output by name.
    """
    missing = without(on(LINKS, wanted), on(LINKS, actual))
    extra = without(on(LINKS, actual), on(LINKS, wanted))
    if extra:
        output = max(output for link in extra for output in cells(link).values())
        yield Difference(output, "corrupted", doubts=set() if missing else {"differs"})
