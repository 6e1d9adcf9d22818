"""Draw a service from a seed: its family, its design, perhaps one mistake, and the faults that it will meet."""

import random
from collections.abc import Callable
from dataclasses import dataclass, replace
from types import ModuleType
from typing import Any, NamedTuple

from tests.drawn.services.accounts import batches as batch_account
from tests.drawn.services.accounts import counters as counter_account
from tests.drawn.services.accounts import outboxes as outbox_account
from tests.drawn.services.accounts import sagas as saga_account
from tests.drawn.services.description import Description
from tests.drawn.services.families import batches, counters, outboxes, sagas
from tests.drawn.services.names import Names

_SERVICES_OF_A_SEED = 1_000_000
# The range of each fault's chance, in each gap around an operation or, for the last two, at each request.
_CHANCES = {
    "kill": (0.01, 0.06),
    "refusal": (0.04, 0.2),
    "lost-reply": (0.04, 0.2),
    "stall": (0.005, 0.02),
    "hang-up": (0.1, 0.3),
    "repeat": (0.1, 0.3),
}


class Family(NamedTuple):
    name: str
    module: ModuleType
    account: Callable


FAMILIES = (
    Family("sagas", sagas, saga_account.flaws),
    Family("outboxes", outboxes, outbox_account.flaws),
    Family("counters", counters, counter_account.flaws),
    Family("batches", batches, batch_account.flaws),
)


@dataclass(frozen=True, kw_only=True)
class Service:
    seed: int
    family: Family
    design: Any
    description: Description
    faults: dict[str, float]
    partitions: int
    episode_every_s: float

    @property
    def mistake(self):
        """Empty if the service is correct."""
        return self.design.mistake

    def start(self, servers):
        return self.family.module.Programs(self.design, servers)


def seeds(seed, count):
    """Return the seeds of the services of one draw, which no other draw has."""
    return range(seed * _SERVICES_OF_A_SEED, seed * _SERVICES_OF_A_SEED + count)


def draw(seed):
    dice = random.Random(f"service {seed}")
    family = FAMILIES[seed % len(FAMILIES)]
    design = family.module.draw(dice, Names(dice))
    if dice.random() < 0.5:
        design = replace(design, mistake=dice.choice(family.module.mistakes(design)))
    return Service(
        seed=seed,
        family=family,
        design=design,
        description=family.module.describe(design),
        faults=_draw_faults(dice),
        partitions=dice.randint(1, 4),
        episode_every_s=dice.choice([0.1, 0.25, 0.5]),
    )


def _draw_faults(dice):
    """Each service meets a crash or an error, and most meet several kinds of fault."""
    certain = dice.choice(["kill", "refusal", "lost-reply"])
    kinds = [kind for kind in _CHANCES if kind == certain or dice.random() < 0.6]
    return {kind: round(dice.uniform(*_CHANCES[kind]), 3) for kind in kinds}
