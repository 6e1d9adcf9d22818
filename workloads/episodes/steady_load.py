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
from onceproof.workloads.episodes.bulk import Bulk
from onceproof.workloads.episodes.called_input import CalledInput, usual_statuses
from onceproof.workloads.episodes.commits import Commits
from onceproof.workloads.episodes.script import Script
from onceproof.workloads.episodes.sender import Sender
from onceproof.workloads.processes.parts import Parts
from onceproof.workloads.processes.streams import Stream

_PART_ROWS = 10_000
_WAITING_MAX = 5_000  # episodes
_LAST_WAIT_S = 120.0  # for the commits that the last episodes wait for; the program may be stuck
_REST_WAIT_S = 15.0
_TICK_S = 0.02
_UNANSWERED_S = 400.0  # without an acknowledged call, which is longer than any fault; the load then ends


class SteadyLoad:
    """Takes the place of the first stream in the generator's loop. `told` is what the command `begin` says.

    `sent` counts the inputs of all episodes that have begun, or with calls of those that have ended.
    `ended` is whether no ids are left. No other episode begins while there is a `bulk`, whose inputs are not counted.
    """

    trickle = 1.0

    def __init__(self, script: Script, streams: Sequence[Stream], told: Mapping[str, Any]) -> None:
        source = streams[0].source
        steps = len(script.renaming.steps)
        self._streams = streams
        self._shortens: bool = told["shortens"]
        self._parts = Parts(Path(source["ledger"]), "copies", COPIES.arrow, most=_PART_ROWS)
        first = told["first_episode"]
        planned = copies.of_load(steps, source["seed"], shortens=self._shortens, spreads=told["spreads"], first=first)
        self._planned = islice(planned, script.renaming.episodes_max - first)
        for stream in streams:
            stream.sent = told["sent"].get(stream.source["name"], 0)
        called = {stream.source["name"]: stream for stream in streams if stream.source["traits"].get("called")}
        self.called = {
            name: CalledInput(stream, usual_statuses(script.renaming, name, told["statuses"]))
            for name, stream in called.items()
        }
        self._acknowledged_at = self._next_at = time.monotonic()
        self._sender = Sender(
            script,
            {stream.source["name"]: stream for stream in streams},
            committed=Commits([stream.source for stream in streams], told["groups"].get),
            finished=self._on_finished,
            timestamp_ms=told["timestamp_ms"],
            called=self.called,
        )
        self.resendings = self._sender.resendings
        self.rate = streams[0].rate
        self.sent = 0
        self.ended = False
        self.bulk: Bulk | None = None
        self._renaming = script.renaming

    def send_until(self, due: int, _began_ms: int) -> None:
        """Begin episodes until they have so many inputs, and send the steps that are due."""
        if self.called and self.bulk is None:
            self._send_calls_until(due)
        while self.sent < due and not (self.ended or self.called):
            copy = next(self._planned, None)
            self.ended = copy is None
            if copy is not None:
                self.sent += copy.length
                if self._sender.open < _WAITING_MAX:
                    self._sender.begin(copy)
        self._sender.advance()
        self._streams[0].poll()

    def _send_calls_until(self, due: int) -> None:
        """Begin only as many episodes as the program takes, and count only the steps that it acknowledges.

        It never catches up, since a program that fails quickly would otherwise be flooded.
        """
        now = time.monotonic()
        self.ended |= now - self._acknowledged_at > _UNANSWERED_S
        self._next_at = max(self._next_at, now - 2 * _TICK_S)
        at_once = min(called.caller.at_once for called in self.called.values())
        while self._next_at <= now and self._sender.calls < at_once and not self.ended:
            if self.sent + self._sender.steps_open >= due:
                return
            copy = next(self._planned, None)
            self.ended = copy is None
            if copy is not None:
                self._next_at += copy.length / self.rate
                self._sender.begin(copy)
                self._sender.advance()

    def begin_bulk(self, episodes: int) -> None:
        """Set the next episodes aside for large transactions."""
        self.end_bulk()
        self.bulk = Bulk(self._renaming, self._streams[0], islice(self._planned, episodes), self._enter)

    def end_bulk(self) -> None:
        """End those episodes, if there are any, and go on with the usual ones."""
        if self.bulk is not None:
            self.bulk.close()
            self.bulk = None
            self._acknowledged_at = time.monotonic()

    def write_copies(self) -> None:
        """Add a part with the episodes that have ended since the last one, even if there is none."""
        self._parts.write()

    def _enter(self, copy: copies.Copy) -> None:
        self._parts.add(*astuple(copy))

    def _on_finished(self, copy: copies.Copy) -> None:
        self._enter(copy)
        if self.called and (acknowledged := copy.length - bool(copy.ending)):
            self.sent += acknowledged
            self._acknowledged_at = time.monotonic()

    def rest(self) -> None:
        """Send the other steps of the open episodes, and write them down. A stuck program leaves some open."""
        deadline = time.monotonic() + _REST_WAIT_S
        while self._sender.open and time.monotonic() < deadline:
            self._sender.advance(pause_s=0)
            self._streams[0].poll()
            time.sleep(_TICK_S)
        self._parts.write()

    def finish(self) -> None:
        """End the open episodes. Shared totals need whole ones, and the run needs its least number of inputs."""
        self.end_bulk()
        deadline = time.monotonic() + _LAST_WAIT_S
        needs_more = not self._shortens or bool(self.called)
        while self._sender.open and (needs_more or self._sender.sent < self._streams[0].source["records"]):
            self._sender.advance(pause_s=0, patience_s=_LAST_WAIT_S if time.monotonic() < deadline else 0)
            self._streams[0].poll()
            time.sleep(_TICK_S)
        self._sender.cut_short()
        self._parts.write()
