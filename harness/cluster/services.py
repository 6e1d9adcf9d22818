"""The containers of one cluster, by the names of their services: its nodes, `toxiproxy`, `wire` and `database`."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import docker

from onceproof.harness.base.redaction import Redaction
from onceproof.harness.cluster.containers import ENGINE_TIMEOUT_S, remove_container
from onceproof.harness.cluster.exits import Exit, Exits, Planned


class Services:
    """The containers of the Compose project `name`. `planned` has the times in which they are down on purpose."""

    def __init__(self, name: str, redaction: Redaction) -> None:
        self._name, self._redaction = name, redaction
        self._earlier_logs: dict[str, bytes] = {}
        self.engine = docker.from_env(timeout=ENGINE_TIMEOUT_S)
        self.planned = Planned()

    def container(self, service: str) -> Any:
        """Return the container of a service, as it is now."""
        return self.engine.containers.get(f"{self._name}-{service}-1")

    def restart_toxiproxy(self) -> None:
        """Kill Toxiproxy and start it again."""
        self.planned.begin("toxiproxy")
        self.container("toxiproxy").restart(timeout=0)
        self.planned.end("toxiproxy")

    def remove(self, service: str) -> None:
        """Remove the container of a service."""
        self.planned.begin(service)
        remove_container(self.container(service))

    def watch_exits(self, on_exit: Callable[[Exit], None], on_blind: Callable[[str], None]) -> Exits:
        """Return a watch for exits that are not planned."""
        return Exits(self.engine, self._name, self.planned, on_exit, on_blind)

    def keep_log(self, service: str) -> None:
        """Keep the log of a container that is about to be replaced."""
        self._earlier_logs[service] = self._earlier_logs.get(service, b"") + self.container(service).logs()

    def collect_log(self, node: str, folder: Path, *, since_s: float) -> None:
        """Write the logs that were kept, and then the log since `since_s` (Unix time), to `<node>.log` in `folder`."""
        folder.mkdir(parents=True, exist_ok=True)
        log = self._earlier_logs.get(node, b"") + self.container(node).logs(since=since_s or None)
        (folder / f"{node}.log").write_bytes(self._redaction.data(log))
