"""How a fault takes part in the themes of a hunt, which decide when it strikes and where.

    class Kill:
        ingredients: ClassVar = (Ingredient(slot="broker", order=2, provokes=("restarts", "elections")),)

A fault needs none to be drawn: a hunt also draws the cases that it supplies (`cases.py`).
"""

import random
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import cache
from typing import Literal, Protocol

from onceproof.harness.model import registry
from onceproof.harness.model.plans.cases import Keys

Slot = Literal[
    "broker",  # it fails, and is back within seconds
    "broker for long",  # it fails, and the others age meanwhile
    "missed end",  # of the transaction that was open when that broker failed
    "controller",
    "network",  # of a node
    "at the start",  # a broker fails while the workers start
    "in recovery",  # a node fails while that broker recovers
    "operation",  # on a topic
    "workers",
    "requests",
    "upgrade",
]
Provoked = Literal["restarts", "elections", "joins"]
LOAD_S = 24  # how long the load of a hunt's run lasts


class Choices(Protocol):
    """The choices for one run of a hunt."""

    @property
    def dice(self) -> random.Random:
        """Its random generator."""
        ...

    def one(self, slot: str, shares: Mapping[str, float]) -> str:
        """Choose an option, and rather one that the hunt has seen little of."""
        ...


@dataclass(frozen=True, kw_only=True)
class Ingredient:
    """A fault as one of the options of a `slot`, which are drawn in proportion to their `share`.

    `order` is its place among them, which a seed's draws depend on. `provokes` tells which further requests there will
    be. `keys` draws those that the theme leaves open, and is told whether the workers have transactions.
    """

    slot: Slot
    share: float = 1
    order: int = 0
    provokes: tuple[Provoked, ...] = ()
    needs_transactions: bool = False
    keys: Callable[[Choices, bool], Keys] = lambda _choices, _transactional: {}


@cache
def of(slot: Slot) -> dict[str, Ingredient]:
    """Return the options of a slot in their order, by the names of their faults."""
    every = ((name, getattr(registry.fault(name), "ingredients", ())) for name in registry.names("fault"))
    found = ((name, each) for name, own in every for each in own if each.slot == slot)
    return dict(sorted(found, key=lambda each: each[1].order))
