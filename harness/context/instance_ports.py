"""Find the ports on which an instance itself listens, whatever runs it.

a command              the sockets of its processes
an image               the same, from the first process of its container, which has this machine's network
a Compose service      those of its own network namespace, behind the door of its relay
"""

from collections.abc import Callable, Mapping

from onceproof.harness.base import doors, listening
from onceproof.harness.cluster.docker import app_container
from onceproof.harness.cluster.docker.projects.running import RunningProject
from onceproof.harness.context import web_addresses
from onceproof.harness.record.events import Spawned


class InstancePorts:
    """`spawned` has the current start of each instance, and `supervisor` returns the id of its supervisor."""

    def __init__(
        self, spawned: Mapping[int, Spawned], supervisor: Callable[[int], int], project: RunningProject | None
    ) -> None:
        self._spawned = spawned
        self._supervisor = supervisor
        self._project = project
        self._of_containers: dict[str, int] = {}

    def process(self, worker: int) -> int:
        """Return the id of a process that ends with an instance; 0 while there is none."""
        spawned = self._spawned.get(worker)
        if spawned is None:
            return 0
        if not spawned.container:
            return spawned.group
        if self._project:
            return self._supervisor(worker)
        if not self._of_containers.get(spawned.container):
            self._of_containers[spawned.container] = app_container.first_process(spawned.container)
        return self._of_containers[spawned.container]

    def listeners(self, worker: int, pid: int) -> Mapping[int, str]:
        """Return the address of each port on which the instance with that `process` listens."""
        if self._project is None:
            return web_addresses.listeners(pid)
        door = self._project.door(worker)
        return {
            port: doors.address(door, listening.joined(web_addresses.reachable_host(host), port))
            for host, port in self._project.listeners(worker)
        }
