"""What a run's standard and its description say. An effect is its output, its key and its content."""

import json
import re
from collections import Counter
from collections.abc import Iterable, Sequence
from decimal import Decimal
from fnmatch import fnmatchcase

from tests.rundata import Row

Effect = tuple[str, str, str]
LINKS = ""  # the output of an effect that says in which fields a generated id occurs
SHARED = -1  # the episode of an effect that belongs to none
STANDARD = 100


def cells(effect: Effect) -> dict[str, str]:
    return dict(json.loads(effect[2]))


def amounts(effect: Effect) -> dict[str, Decimal]:
    key = json.loads(effect[1] or "{}")
    numbers = {name: text for name, text in cells(effect).items() if re.fullmatch(r"-?\d+(\.\d+)?", text)}
    return {name: Decimal(text) for name, text in numbers.items() if name not in key}


def words(effect: Effect) -> frozenset[tuple[str, str]]:
    return frozenset((name, text) for name, text in cells(effect).items() if name not in amounts(effect))


def ids(effects: Iterable[Effect]) -> set[str]:
    return {found for effect in effects for text in cells(effect).values() for found in re.findall("‹.*?›", text)}


def on(output: str, effects: Iterable[Effect]) -> list[Effect]:
    return [effect for effect in effects if effect[0] == output]


def without(effects: Iterable[Effect], others: Iterable[Effect]) -> list[Effect]:
    return list((Counter(effects) - Counter(others)).elements())


class Standard:
    """Steps count from 0, and `beginnings[n]` has the compared effects of n steps. `stored` has all else.

    `histories` are the ends that the control run has measured.
    """

    def __init__(self, summary: Row, scenario: Row, histories: Sequence[Row]) -> None:
        self.histories = histories
        self.scenario = scenario
        self.promised = scenario.get("episodes") or {}
        self.waivers = scenario.get("effects", {}).get("waive", ())
        self.questions = scenario.get("effects", {}).get("questions", ())
        self.stored = summary["standard"]
        self.beginnings = [self.compared(effects) for effects in self.stored["beginnings"]]
        self.responses = set(self.stored.get("responses", ()))
        self.reads = set(self.stored.get("reads", ()))
        self.tables = set(summary["tables"])
        self.has_calls = bool(self.stored.get("statuses"))
        self.steps = len(self.beginnings) - 1
        self.first_of_load = STANDARD + len(self.beginnings)

    def compares(self, output: str) -> bool:
        return not any(fnmatchcase(output, waiver) for waiver in self.waivers)

    def compared(self, effects: Iterable[Iterable[str]]) -> list[Effect]:
        return [(output, key, content) for output, key, content in effects if self.compares(output)]

    def guarantee(self, output: str) -> str:
        return self.scenario["outputs"].get(output, {}).get("guarantee") or self.scenario["app"]["guarantee"]

    def has_rows(self, output: str) -> bool:
        return output in self.tables - self.responses - self.reads

    def is_consumed(self, output: str) -> bool:
        return any(output in stage["reads"] for stage in self.scenario["app"].get("stages", {}).values())

    def end_of(self, steps: list[int]) -> Row | None:
        return next((end for end in self.histories if end["history"][0] == steps), None)

    def written_by(self, step: int) -> list[Effect]:
        return [effect for effect in without(self.beginnings[step + 1], self.beginnings[step]) if effect[0] != LINKS]

    def step_of(self, effect: Effect, length: int) -> int:
        """The last of so many steps that writes an effect; the first step if none does."""
        return max((step for step in range(length) if effect in self.written_by(step)), default=0)

    def steps_about(self, effects: Iterable[Effect]) -> set[int]:
        """The steps that have ids in common with some effects, also through other steps."""
        known = ids(effects)
        if not known:
            return set(range(self.steps))
        of_steps = [ids(self.written_by(step)) for step in range(self.steps)]
        for _ in of_steps:
            known = known.union(*(some for some in of_steps if some & known))
        return {step for step, some in enumerate(of_steps) if some & known}
