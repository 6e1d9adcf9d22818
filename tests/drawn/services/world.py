"""One start of a drawn service, which takes the place of the rig.

world = World(service)
world.send(renaming, copies)          # side by side, without faults
world.begin(renaming, copies)         # returns what sends them up to some steps
world.send_load(renaming, copies)     # one after the other, with the service's faults in the middle third
world.settle()                        # the outputs at rest
"""

import random
from contextlib import contextmanager

from onceproof.harness.episodes.copies import EMPTY, Copy
from onceproof.workloads.episodes.placement import USUAL_ROUTE
from tests.drawn.services.scheduler import Scheduler, Sleep
from tests.drawn.services.sender import Episode, Sender
from tests.drawn.services.servers import BEGAN_S, Servers

_PATIENCE_S = 65.0


class World:
    """A world that `is_calm` has no faults, as a control run has none.

    `copies` has the episodes that have ended, and `load` those of `send_load` with what they sent. `statuses` has those
    of the calls of each episode. `faults_s` is when the faults began and ended, on the clock of `Copy`.
    """

    def __init__(self, service, *, is_calm=False):
        self.service = service
        self.scheduler = Scheduler(random.Random(f"world {service.seed} {is_calm}"))
        takes_requests = any(step.call for step in service.description.steps)
        self.servers = Servers(self.scheduler, service.partitions, spreads_sequences=takes_requests)
        programs = service.start(self.servers)
        self._sender = Sender(self.servers, programs, is_idempotent=service.design.is_idempotent)
        self._faults = {} if is_calm else service.faults
        self._episodes = {}
        self._open = 0
        self.timestamp_ms = BEGAN_S * 1000
        self.copies = []
        self.load = []
        self.statuses = {}
        self.faults_s = ()

    @property
    def failures(self):
        """Why the last episodes that were sent have ended early."""
        return self._sender.failures

    def note_reads(self, renaming, **_):
        """Let each look from now on make the reads of an episode that has no step."""
        self._sender.note_reads(Episode(renaming=renaming, copy=Copy(episode=EMPTY, length=0, mode="burst")))

    def refuse_failures(self):
        assert not self.failures

    def send(self, renaming, copies):
        """Send episodes. It returns with the last response, before the programs rest."""
        self.begin(renaming, copies)({})

    def begin(self, renaming, copies, routes=None):
        def send_within(limits):
            for copy in copies:
                order = (routes or {}).get(copy.episode, USUAL_ROUTE).order or range(copy.length)
                episode = self._begin(renaming, copy, order[len(copy.numbers) : limits.get(copy.episode)])
                self.statuses[copy.episode] = episode.statuses
            self._finish_sending()

        return send_within

    @contextmanager
    def withholding_records(self):
        self.servers.withholds_records = True
        yield
        self.servers.withholds_records = False
        self.scheduler.notify("released")

    def send_load(self, renaming, copies):
        """Send episodes at the service's rate. Each request must have been sent before, to know its usual status."""
        every_s = self.service.episode_every_s
        for nth, copy in enumerate(copies):
            self.load.append(self._begin(renaming, copy, range(copy.length), after_s=nth * every_s, is_load=True))
        self.scheduler.spawn(None, self._disturb(len(copies) * every_s / 3))
        self._finish_sending()

    def settle(self, quiet_s=_PATIENCE_S, **_):
        """Return the outputs once nothing has happened for so long. Work under a longer lease is then still held."""
        self.scheduler.run(quiet_s=quiet_s)
        return self.look()

    def look(self):
        return self.servers.written() + self._sender.responses.written()

    def run_out(self):
        """Let every lease expire and all work be done, however long that takes."""
        self.scheduler.run()

    def _begin(self, renaming, copy, indexes, *, after_s=0.0, is_load=False):
        mark = renaming.mark(copy.episode)
        episode = self._episodes.setdefault(mark, Episode(renaming=renaming, copy=copy))
        assert episode.copy is copy, f"the ids of episode {copy.episode} were sent before"
        episode.renaming = renaming
        if not any(ended is copy for ended in self.copies):
            self._open += 1
            self.scheduler.spawn(None, self._send(episode, indexes, is_load), after_s=after_s)
        return episode

    def _send(self, episode, indexes, is_load):
        yield from self._sender.send(episode, indexes, is_load=is_load)
        self._open -= 1
        if episode.is_over:
            self.copies.append(episode.copy)

    def _finish_sending(self):
        self._sender.failures = []
        self.scheduler.run(is_done=lambda: not self._open)
        assert not self._open, "an episode waits for a commit that never comes"

    def _disturb(self, third_s):
        yield Sleep(third_s)
        began_s = self._sender.clock_s
        self.scheduler.faults = self._faults
        yield Sleep(third_s)
        self.scheduler.faults = {}
        self.faults_s = (began_s, self._sender.clock_s) if self._faults else ()
