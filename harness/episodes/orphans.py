"""Give the effects of unanswered requests to their episodes, if only the response would have led there.

    POST /carts     no response     carts: id=200017        an *orphan*: rows and records that share a new id

Unanswered requests of one kind are all alike, so it does not matter which of them gets which orphan.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.effect import OPENS, SHARED, Effect
from onceproof.harness.episodes.reading import Effects
from onceproof.harness.episodes.standard import Standard


def adopted(standard: Standard, copies: Sequence[Copy], effects: Effects) -> Effects:
    """Return the effects with each orphan in an episode that lacks it. The other orphans stay shared."""
    orphans = [found for episode, found in sorted(effects.of_episodes.items()) if episode < SHARED]
    if not orphans:
        return effects
    of_episodes = dict(effects.of_episodes)
    shared = effects.shared.copy()
    unanswered = (copy for copy in copies if copy.ending == "unknown")
    lacking = {copy.episode: _lacking(standard, copy, of_episodes.get(copy.episode, [])) for copy in unanswered}
    for orphan in orphans:
        episode = max(lacking, key=lambda episode: _fit(orphan, lacking[episode]), default=None)
        if episode is not None and _fit(orphan, lacking[episode])[0]:
            of_episodes[episode] = [*of_episodes.get(episode, []), *orphan]
            lacking[episode] -= Counter(orphan)
            shared -= Counter(orphan)
    return replace(effects, of_episodes=of_episodes, shared=shared)


def _lacking(standard: Standard, copy: Copy, actual: Sequence[Effect]) -> Counter[Effect]:
    """Return the effects of the last step that an episode lacks, and that have no id of the samples."""
    missing = Counter(standard.beginnings[copy.length]) - Counter(actual)
    return missing & Counter(effect for effect in standard.added_by(copy.length - 1) if OPENS not in _texts(effect))


def _texts(effect: Effect) -> str:
    return "".join(effect.cells.values())


def _fit(orphan: Sequence[Effect], lacking: Counter[Effect]) -> tuple[int, int]:
    """Of equal fits, an episode that has begun comes first. One that is half complete takes no whole orphan."""
    return (Counter(orphan) & lacking).total(), -lacking.total()
