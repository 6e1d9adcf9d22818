"""The dependencies of one run.

    instance → its supervisor redirects connect(2) → Toxiproxy → tap → server

Toxiproxy is a process of the run, since a container could not reach a server on this machine's loopback.
"""

import json
from collections.abc import Mapping
from contextlib import ExitStack
from dataclasses import asdict
from functools import partial
from pathlib import Path

from onceproof.harness.artifacts import toxiproxy
from onceproof.harness.base import listening
from onceproof.harness.base.errors import DependencyError
from onceproof.harness.cluster.network.links import Proxies
from onceproof.harness.cluster.network.topology import Link
from onceproof.harness.context.dependencies.server import Server
from onceproof.harness.context.dependencies.tap import Tap
from onceproof.harness.context.failures import Failures
from onceproof.harness.model.applications import templates
from onceproof.harness.model.applications.dependencies import DependencySpec
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.model.stores.databases import address


class Dependencies:
    """`taps`, the links of `proxies` and the `servers` that the run owns go by the dependencies' names."""

    proxies: Proxies

    def __init__(self, scenario: Scenario, folder: Path, supervisor: str, failures: Failures) -> None:
        assert scenario.app is not None
        self._scenario = scenario
        self._states = folder.resolve() / "state" / "dependencies"
        self._new_server = partial(
            Server, folder=scenario.app.place, logs=folder / "processes", supervisor=supervisor, failures=failures
        )
        self._ends = ExitStack()
        self.servers: dict[str, Server] = {}
        self.taps: dict[str, Tap] = {}
        self.routes: list[tuple[str, str, int, int]] = []  # as `connection_guard` takes them

    def start(self) -> None:
        """Start the servers in their order, and the links. Raises DependencyError if one is not there."""
        links = []
        for name, spec in self._scenario.dependencies.items():
            if spec.command:
                self.servers[name] = self._of_command(name, spec)
                self._ends.callback(self.servers[name].close)
                self.servers[name].start()
            elif refusal := listening.refusal(spec.address):
                raise DependencyError(
                    f"dependencies.{name}: {spec.address}: {refusal}; allowed: a server that runs, or a `command`"
                )
            self.taps[name] = Tap(spec.address)
            self._ends.callback(self.taps[name].close)
            port = listening.reserve_port(self._ends)
            self.routes.append((name, *listening.split(spec.address), port))
            links.append(Link(name=name, listen=f"127.0.0.1:{port}", upstream=self.taps[name].address))
        if links:
            self._start_toxiproxy(links)

    def close(self) -> None:
        """End all that was started. This call is idempotent."""
        self._ends.close()

    def _of_command(self, name: str, spec: DependencySpec) -> Server:
        state = self._states / name
        state.mkdir(parents=True)
        of_shell = {variable: address(f"{{{variable}}}") for variable in spec.variables}
        values: Mapping[str, str] = {"state": str(state), **of_shell}
        return self._new_server(
            name=f"dependencies.{name}",
            address=spec.address,
            command=[templates.fill(word, values) for word in spec.command],
            env={variable: templates.fill(text, values) for variable, text in spec.env.items()},
            secrets=[*self._scenario.secrets, *of_shell.values()],
        )

    def _start_toxiproxy(self, links: list[Link]) -> None:
        config = self._states.with_name("dependency-links.json")
        config.parent.mkdir(parents=True, exist_ok=True)
        config.write_text(json.dumps([asdict(link) | {"enabled": True} for link in links]))
        port = listening.reserve_port(self._ends)
        command = [str(toxiproxy.program()), "-host", "127.0.0.1", "-port", str(port), "-config", str(config)]
        server = self._new_server(
            name="toxiproxy", address=f"127.0.0.1:{port}", command=command, env={"LOG_LEVEL": "error"}
        )
        self._ends.callback(server.close)
        server.start()
        self.proxies = Proxies(port, links, server.restart)
