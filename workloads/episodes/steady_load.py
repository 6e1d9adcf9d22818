"""The episodes that the generator sends at its rate while the faults last.

ledger/copies-00000.parquet    the episodes whose last step was sent
"""

import time
from collections.abc import Mapping, Sequence
from dataclasses import astuple
from itertools import islice
from pathlib import Path
from typing import Any

from onceproof.harness.episodes import copies
from onceproof.harness.record.tables import COPIES
from onceproof.workloads.episodes.commits import Commits
from onceproof.workloads.episodes.script import Script
from onceproof.workloads.episodes.sender import Sender
from onceproof.workloads.processes.parts import Parts
from onceproof.workloads.processes.streams import Stream

_PART_ROWS = 10_000
_WAITING_MAX = 5_000  # episodes
_LAST_WAIT_S = 120.0  # for the commits that the last episodes wait for; the program may be stuck
_TICK_S = 0.02


class SteadyLoad:
    """Takes the place of the first stream in the generator's loop. `told` is what the command `begin` says.

    `sent` counts the inputs of all episodes that have begun, and `ended` is whether no ids are left.
    """

    trickle = 1.0

    def __init__(self, script: Script, streams: Sequence[Stream], told: Mapping[str, Any]) -> None:
        source = streams[0].source
        steps = len(script.renaming.steps)
        self._streams = streams
        self._shortens: bool = told["shortens"]
        self._parts = Parts(Path(source["ledger"]), "copies", COPIES.arrow, most=_PART_ROWS)
        planned = copies.of_load(steps, source["seed"], shortens=self._shortens, spreads=told["spreads"])
        self._planned = islice(planned, script.renaming.episodes_max - copies.first_of_load(steps))
        for stream in streams:
            stream.sent = told["sent"].get(stream.source["name"], 0)
        self._sender = Sender(
            script,
            {stream.source["name"]: stream for stream in streams},
            committed=Commits([stream.source for stream in streams], told["groups"].get),
            finished=lambda copy: self._parts.add(*astuple(copy)),
            timestamp_ms=told["timestamp_ms"],
        )
        self.resendings = self._sender.resendings
        self.rate = streams[0].rate
        self.sent = 0
        self.ended = False

    def send_until(self, due: int, _began_ms: int) -> None:
        """Begin episodes until they have so many inputs, and send the steps that are due."""
        while self.sent < due and not self.ended:
            copy = next(self._planned, None)
            self.ended = copy is None
            if copy is not None:
                self.sent += copy.length
                if self._sender.open < _WAITING_MAX:
                    self._sender.begin(copy)
        self._sender.advance()
        self._streams[0].poll()

    def finish(self) -> None:
        """End the open episodes. Shared totals need whole ones, and the run needs its least number of inputs."""
        deadline = time.monotonic() + _LAST_WAIT_S
        while self._sender.open and (not self._shortens or self._sender.sent < self._streams[0].source["records"]):
            self._sender.advance(pause_s=0, patience_s=_LAST_WAIT_S if time.monotonic() < deadline else 0)
            self._streams[0].poll()
            time.sleep(_TICK_S)
        self._sender.cut_short()
        self._parts.write()
