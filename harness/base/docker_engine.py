"""Whether the Docker engine can run a cluster whose verdict can be trusted, and how its command is called.

A verdict compares the times of containers with those of this machine, reads folders that they write, and reaches them
on 127.0.0.1. None of that holds for an engine in a virtual machine, on another host, or outside of our own container.
"""

import os
import platform
import re
import socket
import subprocess
import time
from collections.abc import Mapping
from contextlib import closing
from datetime import datetime
from typing import Any
from urllib.parse import urlsplit

import docker
import docker.constants
import docker.errors

from onceproof.harness.base import host
from onceproof.harness.base.text import shown

ABSENT = "no Docker engine answers"
_ANSWER_DEADLINE_S = 20
_CLOCK_MARGIN_S = 0.01
_LOOPBACK = ("127.0.0.1", "localhost", "::1")
# They would take the place of the project's name, its files, or the variables of compose/cluster.yaml.
_NOT_INHERITED = ("COMPOSE_", "ONCEPROOF_", "DOCKER_CONTEXT", "DOCKER_DEFAULT_PLATFORM", "BUILDX_BUILDER")


def connect(timeout_s: int = _ANSWER_DEADLINE_S) -> docker.DockerClient | None:
    """Return a client of the engine; None if none answers, or it is on another host."""
    if _remote_host():
        return None
    try:
        if path := _socket_path():
            with socket.socket(socket.AF_UNIX) as probe:  # docker-py does not close a socket that it cannot connect
                probe.settimeout(timeout_s)
                probe.connect(path)
        return docker.from_env(timeout=timeout_s)
    except Exception:  # docker-py also raises the errors of requests, and those of a damaged configuration
        return None


def problem() -> str:
    """Return why the engine cannot run a cluster; empty if it can."""
    if elsewhere := _remote_host():
        return elsewhere
    if (client := connect()) is None:
        return ABSENT
    try:
        with closing(client):
            asked = time.time()
            info = client.info()
            answered = time.time()
    except (docker.errors.DockerException, OSError):
        return ABSENT
    return foreign(info, asked, answered) or ("" if _has_compose() else "the Docker engine has no Compose v2")


def foreign(info: Mapping[str, Any], asked: float, answered: float) -> str:
    """Return why an engine is not of this machine; empty if it is.

    `info` is what it has told about itself between two Unix times.
    """
    kernel, name = shown(str(info.get("KernelVersion")))[:80], shown(str(info.get("Name")))[:80]
    if kernel != platform.release():
        return f"the Docker engine runs on another kernel ({kernel}), so its clock is not this machine's"
    try:
        told = datetime.fromisoformat(str(info.get("SystemTime"))).timestamp()
    except ValueError:
        return "the Docker engine does not report its time"
    if not asked - _CLOCK_MARGIN_S <= told <= answered + _CLOCK_MARGIN_S:
        return f"the Docker engine's clock differs from this machine's by {told - answered:+.2f} s"
    if name != socket.gethostname():
        return f"the Docker engine runs on the host {name}, which does not share this machine's folders and ports"
    return ""


def untried() -> str:
    """Return what is not supported yet about an engine that answers, such as Podman; empty if nothing is."""
    with closing(docker.from_env(timeout=_ANSWER_DEADLINE_S)) as client:
        components = [each.get("Name", "") for each in client.version().get("Components") or ()]
        return "; ".join(host.unsupported(client.info(), components))


def environment() -> dict[str, str]:
    """Return the environment of the command `docker`, in which it reaches the same engine as docker-py does."""
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(_NOT_INHERITED)}
    return {**inherited, "DOCKER_HOST": f"unix://{path}"} if (path := _socket_path()) else inherited


def _socket_path() -> str:
    """Return the socket at which docker-py reaches the engine; empty if it is no Unix socket."""
    if _remote_host():
        return ""
    try:
        with closing(docker.from_env(version=docker.constants.DEFAULT_DOCKER_API_VERSION)) as client:  # asks nothing
            adapter: Any = client.api.get_adapter(client.api.base_url)
            return str(adapter.socket_path)
    except Exception:
        return ""


def _remote_host() -> str:
    """Return that DOCKER_HOST names another host, which is then not asked; empty if it does not."""
    try:
        named = urlsplit(os.environ.get("DOCKER_HOST", ""))
    except ValueError:
        return ABSENT
    if named.scheme in ("tcp", "ssh", "http", "https") and named.hostname not in _LOOPBACK:
        return f"DOCKER_HOST names another host ({shown(named.hostname or '')[:80]}), which has another clock"
    return ""


def _has_compose() -> bool:
    command = ["docker", "compose", "version", "--short"]
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=_ANSWER_DEADLINE_S, check=False)
    except (OSError, subprocess.TimeoutExpired):
        return False
    return bool(re.match(r"v?([2-9]|\d\d)", done.stdout))
