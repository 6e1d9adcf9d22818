"""A service of a run's Compose project as a dependency. No port is published, so a relay leads into its network.

this machine ─▶ Unix socket ─▶ relay ─▶ redis:6379
"""

# ruff: noqa: D102  # the protocols of a dependency describe the methods

from onceproof.harness.base.forwarding import Forwarder
from onceproof.harness.cluster.docker.projects.running import RunningProject

_END_DEADLINE_S = 30


class ProjectService:
    """The service that has a host name in a project. The project starts and removes its container."""

    def __init__(self, project: RunningProject, host: str, port: int) -> None:
        self._project = project
        self._target = f"{host}:{port}"
        self._service = project.project.service_at(host)
        self._way_in: Forwarder | None = None

    def start(self) -> None:
        self._way_in = Forwarder(("127.0.0.1", 0), self._project.socket_to(self._target))

    def addresses(self) -> list[str]:
        return [f"127.0.0.1:{self._way_in.server_address[1]}"] if self._way_in else []

    def close(self) -> None:
        if self._way_in:
            self._way_in.close()

    def kill(self) -> None:
        self._project.killed.append(self._service)
        container = self._project.container(self._service)
        container.kill()
        container.wait(timeout=_END_DEADLINE_S)

    def revive(self) -> None:
        self._project.container(self._service).start()

    def pause(self) -> None:
        self._project.container(self._service).pause()

    def resume(self) -> None:
        container = self._project.container(self._service)
        if container.status == "paused":
            container.unpause()
