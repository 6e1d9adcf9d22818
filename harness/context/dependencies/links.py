"""The way from the instances to the dependencies of a run.

    instance → Toxiproxy → tap → server

Toxiproxy is a process of the run, since a container could not reach a server on this machine's loopback.
"""

import json
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import asdict
from pathlib import Path

from onceproof.harness.artifacts import toxiproxy
from onceproof.harness.base import forwarding, listening
from onceproof.harness.base.forwarding import Forwarder
from onceproof.harness.cluster.network.links import Proxies
from onceproof.harness.cluster.network.topology import Link
from onceproof.harness.context.dependencies.server import Server
from onceproof.harness.context.dependencies.tap import Tap
from onceproof.harness.context.operations.recorder import Recorder

_OF_THE_RUN = re.compile(r"127\.0\.0\.1:\d+")


class Links:
    """Each dependency has one of the `taps`, and the `names` of its links in `proxies`.

    `entrances` has the address that leads through Toxiproxy to each address of a server. The operations of a
    dependency are recorded if it has one of the `recorders` when its links are made.
    """

    proxies: Proxies

    def __init__(self) -> None:
        self._ends = ExitStack()
        self.taps: dict[str, Tap] = {}
        self.names: dict[str, list[str]] = {}
        self.entrances: dict[str, str] = {}
        self.recorders: dict[str, Recorder] = {}

    def open(self, addresses: Mapping[str, Sequence[str]], config: Path, new_server: Callable[..., Server]) -> None:
        """Make a link to each address of some dependencies. `config` is the file for Toxiproxy."""
        links = []
        for name, of_server in addresses.items():
            self.taps[name] = Tap()
            of_name = [self._link(name, nth, address) for nth, address in enumerate(of_server)]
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

    def tap_only(self, name: str, addresses: Sequence[str]) -> None:
        """Lead some addresses of a server that no fault will fail through a tap, unless they have an entrance."""
        self.taps.setdefault(name, Tap())
        for address in set(addresses).difference(self.entrances):
            self.entrances[address] = self._tapped(name, address)

    def route(self, text: str) -> str:
        """Return a text that is handed to an instance, with the entrance in place of each linked address."""
        return _OF_THE_RUN.sub(lambda found: self.entrances.get(found[0], found[0]), text)

    def close(self) -> None:
        """End Toxiproxy and the taps. This call is idempotent."""
        self._ends.close()

    def _link(self, name: str, nth: int, address: str) -> Link:
        self.entrances[address] = f"127.0.0.1:{listening.reserve_port(self._ends)}"
        return Link(name=f"{name}-{nth}", listen=self.entrances[address], upstream=self._tapped(name, address))

    def _tapped(self, name: str, address: str) -> str:
        """Return a new address that leads through the tap of a dependency."""
        recorder = self.recorders.get(name)
        new_listener = recorder.new_listener if recorder else lambda: forwarding.ignore
        forwarder = Forwarder(("127.0.0.1", 0), address, self.taps[name].on_chunk, new_listener)
        self._ends.callback(forwarder.close)
        return f"127.0.0.1:{forwarder.server_address[1]}"
