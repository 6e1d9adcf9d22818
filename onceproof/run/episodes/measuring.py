"""Measure the standard, and the ends of other histories. A run and the trial of `init` both do it here.

    the histories    if a doubt has asked for some
    the beginnings   each in a burst, and side by side unless they have calls
    the whole one    alone, with one step at a time; each look must confirm a beginning
    two more         with one step at a time, if a look has not

The steps of a burst may race, or share a batch. So no burst alone is ever the standard.
"""

import math
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from functools import partial

from onceproof.harness.episodes import standard
from onceproof.harness.episodes.copies import STANDARD, Copy, Mode
from onceproof.harness.episodes.effect import Effect
from onceproof.harness.episodes.histories import History
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import EffectReader
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.episodes.standard import Moments
from onceproof.run.episodes.rig import Look, Rig
from onceproof.workloads.episodes import timers
from onceproof.workloads.episodes.placement import Route

_GLANCE_S = 0.05
_UNSEEN_S = 0.3  # for a step that leaves nothing of its own
_STEP_S = 1.5  # besides the quiet time; a program that needs longer writes only at its commits


class Measuring:
    """The measuring on a program whose outputs held `before`, and are at rest after `quiet_s` without a change.

    `first_free` is the first number that it leaves to the load.
    """

    def __init__(self, rig: Rig, renaming: Renaming, promises: Promises, *, before: Look, quiet_s: float) -> None:
        self._rig = rig
        self._renaming = renaming
        self._promises = promises
        self._quiet_s = quiet_s
        self._steps = len(renaming.steps)
        self._moments = Moments(before=before, beginnings=(), whole=())
        self._after_steps: list[Look] = []
        self.first_free = standard.episodes_of_second_measurement(self._steps).stop

    def send_histories(
        self, histories: Sequence[History], withholding_records: Callable[[], AbstractContextManager[object]]
    ) -> None:
        """Send these side by side. While `withholding_records`, Kafka must give the program none."""
        by_episode = dict(enumerate(histories, self.first_free))
        self.first_free += len(histories)
        copies = [Copy(episode=number, length=len(steps), mode="burst") for number, (steps, _) in by_episode.items()]
        routes = {number: Route(history.steps) for number, history in by_episode.items()}
        send = self._rig.begin(self._renaming, copies, routes)
        for sent in range(1, max(history.awaited for history in histories) + 1):
            send({number: min(sent, history.awaited) for number, history in by_episode.items()})
            self._rig.settle(self._quiet_s)
        withheld: Look = ()
        if any(history.awaited < len(history.steps) for history in histories):
            with withholding_records():
                send({})
                withheld = self._rig.settle(2 * self._quiet_s, minds_lag=False)
            self._rig.settle(self._quiet_s, needs_commits=True)
        self._rig.copies[:] = [copy for copy in self._rig.copies if copy.episode not in by_episode]
        sent_histories = [(number, *history, self._rig.statuses[number]) for number, history in by_episode.items()]
        self._moments = replace(self._moments, histories=sent_histories, withheld=withheld)

    def send_standard(self, beginnings: Look, mode: Mode) -> None:
        """Send the whole episode, once the outputs are at rest after the beginnings. Its last step is not awaited."""
        self._moments = replace(self._moments, beginnings=beginnings)
        reader = self._new_reader(self._moments.before, beginnings)
        bursts = self._bursts(reader, beginnings)
        send = self._rig.begin(self._renaming, [Copy(episode=STANDARD, length=self._steps, mode=mode)])
        timer = timers.of_samples(self._renaming)

        def confirms(sent: int, look: Look) -> bool:
            return not standard.disagreement(self._effects(reader, look, STANDARD), bursts[sent], self._promises)

        for sent, step in enumerate(self._renaming.steps[:-1], 1):
            send({STANDARD: sent})
            if timer and timer.is_racing_after(sent) and not self._has_calls:
                self._after_steps.append(self._rig.settle(_GLANCE_S, minds_lag=False, at_most_s=_UNSEEN_S))
                continue
            if self._has_calls:  # an episode may end here, so the totals must be at rest too
                only_reads = step.call is not None and step.call.only_reads
                look = self._rig.settle(self._quiet_s, needs_commits=True, at_most_s=0 if only_reads else math.inf)
            else:
                look = self._rig.settle(
                    _UNSEEN_S if bursts[sent] == bursts[sent - 1] else _GLANCE_S,
                    is_complete=partial(confirms, sent),
                    patience_s=self._quiet_s,
                    at_most_s=self._quiet_s + _STEP_S,
                )
            self._after_steps.append(look)
            if not (self._has_calls or confirms(sent, look)):
                break
        send({})

    def await_standard(self, patience_s: float) -> Look:
        """Return the outputs at rest after the whole episode, which gets `patience_s` to catch up with its burst."""
        return self._await([STANDARD], self._steps, patience_s)

    def conclude(self, whole: Look, patience_s: float) -> Moments:
        """Return the moments, after two further episodes if a burst has other effects than the same steps alone."""
        statuses = self._rig.statuses[STANDARD] if self._has_calls else ()
        between = self._after_steps if self._has_calls else ()
        moments = replace(self._moments, whole=whole, between=between, statuses=statuses)
        if not self._is_contradicted(whole):
            return moments
        numbers = standard.episodes_of_second_measurement(self._steps)
        copies = [Copy(episode=number, length=self._steps, mode="paced") for number in numbers]
        send = self._rig.begin(self._renaming, copies)
        again: list[Look] = []
        for sent in range(1, self._steps + 1):
            if self._has_calls:  # two calls that meet may be rejected
                send({numbers[0]: sent, numbers[1]: sent - 1})
            send(dict.fromkeys(numbers, sent))
            again.append(self._await(numbers, sent, patience_s, earlier=again[-1] if again else ()))
        self._rig.refuse_failures()
        return replace(moments, again=again)

    def _is_contradicted(self, whole: Look) -> bool:
        """A look during the episode may have come too early, so what it only lacks says nothing.

        Neither does an effect that the step replaces, unless the episode ends with it: then that burst has lost it.
        """
        reader = self._new_reader(self._moments.beginnings, whole)
        bursts = self._bursts(reader, whole)
        at_end = self._effects(reader, whole, STANDARD)
        for sent, look in enumerate(self._after_steps, 1):
            alone = self._effects(reader, look, STANDARD)
            unequal = standard.disagreement(alone, bursts[sent], self._promises)
            outdated = set(bursts[sent - 1]).difference(bursts[sent], at_end)
            if unequal.intersection(alone) - outdated:
                return True
        return bool(standard.disagreement(at_end, bursts[-1], self._promises))

    def _await(self, episodes: Sequence[int], sent: int, patience_s: float, earlier: Look = ()) -> Look:
        """Return the outputs once these episodes have as many effects as their burst, and have moved on as it has."""
        reader = self._new_reader(self._moments.before, self._moments.beginnings)
        bursts = self._bursts(reader, self._moments.beginnings)
        sizes = Counter(effect.output for effect in bursts[sent])

        def has_caught_up(look: Look, episode: int) -> bool:
            effects = self._effects(reader, look, episode)
            has_moved = bursts[sent] == bursts[sent - 1] or effects != self._effects(reader, earlier, episode)
            return has_moved and Counter(effect.output for effect in effects) >= sizes

        def is_complete(look: Look) -> bool:
            return all(has_caught_up(look, episode) for episode in episodes)

        return self._rig.settle(self._quiet_s, is_complete=is_complete, patience_s=patience_s, needs_commits=True)

    @property
    def _has_calls(self) -> bool:
        return any(step.call for step in self._renaming.steps)

    def _bursts(self, reader: EffectReader, look: Look) -> list[list[Effect]]:
        """Return the effects of the beginnings, by their lengths."""
        of_episodes = reader.read(look, self.first_free).of_episodes
        return [[], *(of_episodes.get(STANDARD + length, []) for length in range(1, self._steps + 1))]

    def _effects(self, reader: EffectReader, look: Look, episode: int) -> list[Effect]:
        return reader.read(look, self.first_free).of_episodes.get(episode, [])

    def _new_reader(self, earlier: Look, later: Look) -> EffectReader:
        began_s = self._rig.timestamp_ms / 1000
        reader = EffectReader(self._renaming, self._moments.before, self._promises, began_s=began_s)
        reader.learn(earlier, later, self.first_free)
        return reader
