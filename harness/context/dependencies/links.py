"""The way from the instances to the dependencies of a run.

    instance → Toxiproxy → tap → server

Toxiproxy is a process of the run, since a container could not reach a server on this machine's loopback.
"""

import json
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import NamedTuple

from onceproof.harness.artifacts import toxiproxy
from onceproof.harness.base import listening
from onceproof.harness.base.forwarding import Forwarder
from onceproof.harness.cluster.network.links import Proxies
from onceproof.harness.cluster.network.topology import Link
from onceproof.harness.context.dependencies.server import Server
from onceproof.harness.context.dependencies.tap import Tap

_OF_THE_RUN = re.compile(r"127\.0\.0\.1:\d+")


class Way(NamedTuple):
    """An address of a server, and the one worker that is led to it; None if several may be."""

    address: str
    worker: int | None = None


class Links:
    """Each dependency has one of the `taps`, and the `names` of its links in `proxies`.

    `entrances` has the address that leads to each address of a server.
    """

    proxies: Proxies

    def __init__(self) -> None:
        self._ends = ExitStack()
        self._of_ways: dict[Way, str] = {}
        self.taps: dict[str, Tap] = {}
        self.names: dict[str, list[str]] = {}
        self.entrances: dict[str, str] = {}

    def open(self, ways: Mapping[str, Sequence[Way]], config: Path, new_server: Callable[..., Server]) -> None:
        """Make a link for each way to some dependencies that have taps. `config` is the file for Toxiproxy."""
        links = []
        for name, of_server in ways.items():
            of_name = [self._link(name, nth, way) for nth, way in enumerate(of_server)]
            self.names[name] = [link.name for link in of_name]
            links += of_name
        if not links:
            return
        config.parent.mkdir(parents=True, exist_ok=True)
        config.write_text(json.dumps([asdict(link) | {"enabled": True} for link in links]))
        port = listening.reserve_port(self._ends)
        command = [str(toxiproxy.program()), "-host", "127.0.0.1", "-port", str(port), "-config", str(config)]
        server = new_server(name="toxiproxy", address=f"127.0.0.1:{port}", command=command, env={"LOG_LEVEL": "error"})
        self._ends.callback(server.close)
        server.start()
        self.proxies = Proxies(port, links, server.restart)

    def tap_only(self, name: str, ways: Sequence[Way]) -> None:
        """Lead some ways to a server through its tap, without Toxiproxy, unless their addresses have an entrance."""
        for way in ways:
            if way.address not in self.entrances:
                self.entrances[way.address] = self._tapped(name, way)

    def entrance(self, address: str, worker: int) -> str:
        """Return the address that leads a worker to an address of a server."""
        return self._of_ways.get(Way(address, worker)) or self.entrances[address]

    def route(self, text: str) -> str:
        """Return a text that is handed to an instance, with the entrance in place of each linked address."""
        return _OF_THE_RUN.sub(lambda found: self.entrances.get(found[0], found[0]), text)

    def close(self) -> None:
        """End Toxiproxy and the taps. This call is idempotent."""
        self._ends.close()

    def _link(self, name: str, nth: int, way: Way) -> Link:
        entrance = f"127.0.0.1:{listening.reserve_port(self._ends)}"
        self._of_ways[way] = entrance
        self.entrances.setdefault(way.address, entrance)
        return Link(name=f"{name}-{nth}", listen=entrance, upstream=self._tapped(name, way))

    def _tapped(self, name: str, way: Way) -> str:
        """Return a new address that leads through the tap of a dependency."""
        forwarder = Forwarder(("127.0.0.1", 0), way.address, partial(self.taps[name].new_listener, way.worker))
        self._ends.callback(forwarder.close)
        return f"127.0.0.1:{forwarder.server_address[1]}"
