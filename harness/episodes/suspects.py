"""Set aside the episodes that are exactly the standard, so that only the others, the *suspects*, are judged."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache

from onceproof.harness.episodes.effect import LINKS, Effect
from onceproof.harness.episodes.reading import Effects
from onceproof.harness.episodes.standard import Standard

IRREGULAR = -1  # in place of the length of an episode that had a call fail or come again, or is paired


def is_standard(effects: Sequence[Effect], expected: Sequence[Effect], tables: Collection[str]) -> bool:
    """Return whether an episode has the expected effects, each as often, and those of each key in the same order."""
    return _numbered(effects, tables) == _numbered(expected, tables)


def _numbered(effects: Sequence[Effect], tables: Collection[str]) -> Counter[tuple[Effect, int]]:
    """Count the effects, each record with its place among those of its key."""
    seen = Counter[tuple[str, str]]()
    numbered = Counter[tuple[Effect, int]]()
    for effect in effects:
        if effect.key and effect.output != LINKS and effect.output not in tables:
            seen[effect.output, effect.key] += 1
        numbered[effect, seen[effect.output, effect.key]] += 1
    return numbered


@dataclass(kw_only=True)
class Comparison:
    """The `suspects` among some episodes. `effects` has theirs and the shared ones, and `effect_count` counts all.

    Effects that belong to no episode which was sent, such as orphans and those of aborted inputs, are suspects too.
    """

    suspects: set[int] = field(default_factory=set)
    effects: Effects = field(default_factory=Effects)
    effect_count: int = 0

    def add(self, other: "Comparison") -> None:
        """Add the comparison of other episodes."""
        self.suspects |= other.suspects
        self.effects.of_episodes |= other.effects.of_episodes
        self.effects.places |= other.effects.places
        self.effects.shared.update(other.effects.shared)
        self.effect_count += other.effect_count


def compare(standard: Standard, lengths: Mapping[int, int], effects: Effects, *, keeps_all: bool = False) -> Comparison:
    """Compare the episodes that were sent with these `lengths`. It `keeps_all` effects, or those of the suspects."""

    @lru_cache(maxsize=1_000)  # speed: the copies have few different effects
    def is_as_expected(length: int, own: tuple[Effect, ...]) -> bool:
        return 0 <= length <= standard.steps and is_standard(own, standard.beginnings[length], effects.tables)

    of_episodes = effects.of_episodes
    suspects = of_episodes.keys() - lengths.keys()
    suspects.update(
        episode
        for episode, length in lengths.items()
        if not is_as_expected(length, tuple(of_episodes.get(episode, ())))
    )
    kept = sorted(of_episodes if keeps_all else suspects & of_episodes.keys())
    return Comparison(
        suspects=suspects,
        effects=Effects(
            of_episodes={episode: of_episodes[episode] for episode in kept},
            places={episode: effects.places[episode] for episode in kept},
            shared=effects.shared,
            tables=effects.tables,
            highest_ids=effects.highest_ids,
            unread=effects.unread,
        ),
        effect_count=sum(map(len, of_episodes.values())) + effects.shared.total(),
    )
