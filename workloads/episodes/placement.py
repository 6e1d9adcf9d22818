"""Choose the tokens of an episode so that its keys hash to the wanted partitions.

A key has sixteen tokens in an episode. With twelve partitions, none of them reaches the wanted one in a quarter of the
episodes. The load does not mind that. A trial does, and so takes the next episode whose keys have such tokens.
"""

import random
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import NamedTuple

from onceproof.harness.episodes.renaming import VARIANTS
from onceproof.workloads.episodes.script import Script, Source
from onceproof.workloads.processes.destinations import murmur2

Place = tuple[str, int]  # the name of a source, and a partition of it
_EPISODES_TRIED = 32  # a key that is not renamed has the same partition in all of them


class Route(NamedTuple):
    """How an episode differs from the usual: the `order` of its steps, and the partition `home` for its records.

    The steps in `apart` go to other partitions.
    """

    order: Sequence[int] = ()
    home: int | None = None
    apart: Mapping[int, int] = MappingProxyType({})


USUAL_ROUTE = Route()


@dataclass(kw_only=True)
class PlacedSteps:
    """The place of each step, and the `variants` of the tokens that make its key hash there.

    `misses` is the number of steps that are not on the wanted partition.
    """

    places: list[Place] = field(default_factory=list)
    variants: dict[int, int] = field(default_factory=dict)
    misses: int = 0


class Placement:
    """That of a script's episodes. A fault may add partitions to the `sources` later."""

    def __init__(self, script: Script, sources: Iterable[Source]) -> None:
        self._script = script
        self._sources = {source["name"]: source for source in sources}
        self._key_slots = [script.renaming.key_slots(step) for step in script.renaming.steps]

    def place(self, episode: int, route: Route, *, is_spread: bool = False, shift: int = 0) -> PlacedSteps:
        """Place the steps in `route.order`. Without a `home`, a partition is drawn; with `is_spread`, one for each key.

        `shift` is added to the home.
        """
        dice = random.Random(episode)
        home = (dice.getrandbits(30) if route.home is None else route.home) + shift
        placed = PlacedSteps()
        for index in route.order:
            step = self._script.renaming.steps[index]
            if step.call is not None:
                placed.places.append((step.source, 0))
                continue
            partitions = self._sources[step.source]["partitions"]
            is_drawn = is_spread and step.record["key"] is not None
            partition = wanted = (dice.getrandbits(30) if is_drawn else route.apart.get(index, home)) % partitions
            free = [slot for slot in self._key_slots[index] if slot not in placed.variants]
            for variant in range(VARIANTS if free else 1):
                placed.variants.update(dict.fromkeys(free, variant))
                key = self._script.key(step, episode, placed.variants)
                partition = wanted if key is None else murmur2(key) % partitions
                if partition == wanted:
                    break
            placed.places.append((step.source, partition))
            placed.misses += partition != wanted
        return placed

    def episode_for(self, route: Route, first: int) -> int:
        """Return the number of the next episode, from `first` on, that follows a route as well as its keys allow."""
        misses = {}
        for episode in range(first, first + _EPISODES_TRIED):
            misses[episode] = self.place(episode, route).misses
            if not misses[episode]:
                break
        return min(misses, key=misses.__getitem__)
