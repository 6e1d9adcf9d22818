"""How the effects of one episode differ from the standard's. An effect is its output, its key and its content."""

import json
import re
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from decimal import Decimal
from itertools import combinations

Effect = tuple[str, str, str]
LINKS = ""  # the output of an effect that says in which fields a generated id occurs
SHARED = -1  # the episode of an effect that belongs to none


@dataclass
class Difference:
    """`as_if` is "repeated" or "dropped" if that, of some steps, gives it. `doubt` is why nothing is asserted."""

    output: str
    cls: str
    as_if: str = ""
    doubt: str = ""
    episode: int = SHARED


def cells(effect: Effect) -> dict[str, str]:
    return dict(json.loads(effect[2]))


def amounts(effect: Effect) -> dict[str, Decimal]:
    key = json.loads(effect[1] or "{}")
    numbers = {name: text for name, text in cells(effect).items() if re.fullmatch(r"-?\d+(\.\d+)?", text)}
    return {name: Decimal(text) for name, text in numbers.items() if name not in key}


def words(effect: Effect) -> frozenset[tuple[str, str]]:
    return frozenset((name, text) for name, text in cells(effect).items() if name not in amounts(effect))


def on(output: str, effects: Iterable[Effect]) -> list[Effect]:
    return [effect for effect in effects if effect[0] == output]


def _moved(before: list[Effect], after: list[Effect]) -> dict[tuple[str, str], Decimal]:
    moves: dict[tuple[str, str], Decimal] = {}
    for sign, effects in ((-1, before), (1, after)):
        for effect in effects:
            for name, amount in amounts(effect).items():
                moves[effect[1], name] = moves.get((effect[1], name), 0) + sign * amount
    return {place: move for place, move in moves.items() if move}


class Output:
    """`beginnings` has the standard's effects on one output after no step, after one, and so on."""

    def __init__(self, name: str, beginnings: list[list[Effect]], *, is_table: bool, is_ordered: bool) -> None:
        self.name = name
        self.beginnings = [on(name, effects) for effects in beginnings]
        self.known = {effect for effects in self.beginnings for effect in effects}
        self.is_table = is_table
        self.is_ordered = is_ordered and not is_table

    def differences(self, length: int, actual: list[Effect]) -> Iterator[Difference]:
        wanted = self.beginnings[length]
        missing = list(Counter(wanted) - Counter(actual))
        extra = list(Counter(actual) - Counter(wanted))
        if strange := [effect for effect in extra if effect not in wanted]:
            yield self._changed(length, actual, missing, strange)
            return
        if missing:
            yield Difference(self.name, "lost", as_if="dropped")
        if extra:
            yield Difference(self.name, "duplicate", as_if="repeated")
        if self.is_ordered and _by_key(actual, among=wanted) != _by_key(wanted, among=actual):
            yield Difference(self.name, "reordered")

    def _changed(self, length: int, actual: list[Effect], missing: list[Effect], strange: list[Effect]) -> Difference:
        shapes = set(map(words, self.known))
        cls = "wrong-aggregate" if all(words(effect) in shapes for effect in strange) else "corrupted"
        has_unknown_state = self.is_table and cls == "corrupted"
        if not self.known or has_unknown_state or all(self._has_other_flag(effect, missing) for effect in strange):
            return Difference(self.name, cls, doubt="ends-otherwise")
        wanted = self.beginnings[length]
        spans = [_moved(*ends) for ends in combinations(self.beginnings[: length + 1], 2)]
        if cls == "wrong-aggregate" and _moved(wanted, actual) in spans:
            return Difference(self.name, cls, as_if="repeated")
        if cls == "wrong-aggregate" and _moved(actual, wanted) in spans:
            return Difference(self.name, cls, as_if="dropped")
        return Difference(self.name, cls)

    def _has_other_flag(self, effect: Effect, missing: list[Effect]) -> bool:
        changes = (cells(effect).items() ^ cells(other).items() for other in missing)
        return any(all(self._is_flag(name) for name, _ in change) for change in changes)

    def _is_flag(self, name: str) -> bool:
        texts = {cells(effect).get(name, "") for effect in self.known}
        return len(texts) == 1 and re.fullmatch(r"[01]|[A-Za-z_]*", texts.pop()) is not None


def _by_key(records: list[Effect], *, among: list[Effect]) -> list[Effect]:
    """The first copy of each record, key by key."""
    firsts = [record for record in dict.fromkeys(records) if record[1] and record in among]
    return sorted(firsts, key=lambda record: record[1])


def of_generated_ids(wanted: list[Effect], actual: list[Effect]) -> Iterator[Difference]:
    """An id that has left one of its places is wrong. One more id is that of a repeat, which may be intended.

    Nothing says which place has the wrong id, so the finding is that of the last output by name.
    """
    missing = Counter(on(LINKS, wanted)) - Counter(on(LINKS, actual))
    extra = Counter(on(LINKS, actual)) - Counter(on(LINKS, wanted))
    if missing or extra:
        output = max(output for link in extra or missing for output in cells(link).values())
        yield Difference(output, "corrupted", doubt="" if missing else "differs")
