"""Tell a program that slowly works through its inputs from one whose outputs never rest."""

import time
from collections.abc import Sequence

from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.effect import SHARED, Effect
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import EffectReader
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.record.written import Written

_FIRST_INPUT_S = 30.0
_EACH_INPUT_S = 3.0


class News:
    """The effects seen since some copies were sent. A heartbeat changes only times and amounts, which is no news."""

    def __init__(self, renaming: Renaming, copies: Sequence[Copy], *, began_s: float) -> None:
        self._reader = EffectReader(renaming, [], Promises(), began_s=began_s)
        self._episodes = max((copy.episode + 1 for copy in copies), default=0)
        self._deadline = time.monotonic() + _FIRST_INPUT_S + _EACH_INPUT_S * sum(copy.length for copy in copies)
        self._seen: set[tuple[int, Effect]] = set()

    def is_in(self, look: Sequence[Written]) -> bool:
        """Return whether the outputs have a new effect. Once even a slow program would have finished, none counts."""
        if time.monotonic() > self._deadline:
            return False
        effects = self._reader.read(look, self._episodes)
        by_episode = {**effects.of_episodes, SHARED: list(effects.shared)}
        known = len(self._seen)
        for episode, of_episode in by_episode.items():
            self._seen.update((episode, effect.without_amounts()) for effect in of_episode)
        return len(self._seen) > known
