"""Chooses what runs the nodes of a cluster: containers of Docker Compose (`docker`), or processes (`local`).

    with runtimes.given("local"):       the option --runtime
        runtimes.of(spec).name          "local"

The option comes first, then the key `cluster.runtime` unless it is `auto`, then `ONCEPROOF_RUNTIME`, then `auto`.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from typing import Literal, get_args

from onceproof.harness.base.errors import BadInput, Unavailable
from onceproof.harness.model.spec import ClusterSpec, Runtime

VARIABLE = "ONCEPROOF_RUNTIME"
NAMES: tuple[Runtime, ...] = get_args(Runtime)
# These settings place a node in the folders and at the addresses of its container.
_OF_CONTAINERS = (
    *("log.dir", "log.dirs", "metadata.log.dir"),
    *("listeners", "advertised.listeners", "controller.quorum.voters"),
)
_given: list[Runtime] = []


@dataclass(frozen=True)
class Choice:
    """A runtime, and why it is taken."""

    name: Literal["docker", "local"]
    why: str

    @property
    def line(self) -> str:
        """The choice in one line."""
        return f"runtime: {self.name} ({self.why})"


@contextmanager
def given(name: str | None) -> Iterator[None]:
    """Take this runtime during the block, whatever scenarios say; None changes nothing. Raises BadInput for no name."""
    if name is None:
        yield
        return
    _given.append(_named(name, "runtime"))
    try:
        yield
    finally:
        _given.pop()


def option() -> Runtime | None:
    """Return the runtime that is `given`."""
    return _given[-1] if _given else None


def of(spec: ClusterSpec, *needs: str) -> Choice:
    """Return the runtime of a cluster. `needs` names what needs containers besides the keys of its table.

    Raises Unavailable when something needs containers and the runtime is `local`, or when `docker` is asked for and the
    engine cannot be used. Raises BadInput for a wrong variable.
    """
    choice = _chosen(spec)
    of_table = {
        "cluster.disk_mb": spec.disk_mb is not None,
        "cluster.system": spec.system != "kafka",
        **{f"cluster.settings: {key}": key in spec.settings for key in _OF_CONTAINERS},
    }
    if choice.name == "local" and (needed := [*needs, *(key for key, given in of_table.items() if given)]):
        says = f"needs containers, and the runtime is local ({choice.why})"
        raise Unavailable(f"{needed[0]}: {says}; allowed with the runtime docker")
    return choice


def _chosen(spec: ClusterSpec) -> Choice:
    if (name := option()) is not None:
        why = "as asked"
    elif spec.runtime != "auto":
        name, why = spec.runtime, "as cluster.runtime says"
    else:
        name, why = _named(os.environ.get(VARIABLE) or "auto", VARIABLE), f"as {VARIABLE} says"
    if name == "auto":
        return detected()
    if name == "docker":
        require_engine("the runtime docker")
    return Choice(name, why)


@cache  # all clusters of a command have the same runtime, also if the engine ends meanwhile
def detected() -> Choice:
    """Return what `auto` takes on this machine."""
    from onceproof.harness.artifacts import images
    from onceproof.harness.base import docker_engine

    if problem := _problem() or docker_engine.untried():
        return Choice("local", problem)
    if not all(map(images.present, (images.BASE_IMAGE, images.TOXIPROXY_IMAGE))):
        return Choice("local", "the Docker engine lacks the images that `onceproof setup` builds")
    return Choice("docker", "a local Docker engine answers")


def has_engine() -> bool:
    """Return whether a Docker engine can run containers for a verdict."""
    return not _problem()


def require_engine(what: str) -> None:
    """Raise Unavailable, which names `what`, unless the Docker engine can run containers for a verdict."""
    if problem := _problem():
        raise Unavailable(f"{what} needs containers, and {problem}; allowed with a Docker engine on this machine")


@cache
def _problem() -> str:
    from onceproof.harness.base import docker_engine  # here, since every command imports this module

    return docker_engine.problem()


def _named(name: object, where: str) -> Runtime:
    for each in NAMES:
        if each == name:
            return each
    raise BadInput(f"{where}: {name!r:.60}; allowed: {', '.join(NAMES)}")
