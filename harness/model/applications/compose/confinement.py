"""Make a service of the user's into one that can touch nothing outside a run's own project.

A key is kept, left out or refused, and one that is not known here is refused.

Each volume, also an external one, becomes a new, empty volume. A bind mount of a socket, a device or a folder with them
is refused; the others become read-only, until `mounts` puts copies in their place.
"""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.applications.compose import file, host_addresses, roles
from onceproof.harness.model.applications.compose.file import Service

WANTS_TO_WRITE = "x-onceproof-writable"  # marks a bind mount that is writable in the user's file
_KEPT = frozenset((
    "build", "cap_drop", "command", "configs", "cpu_count", "cpu_percent", "cpu_period", "cpu_quota", "cpu_shares",
    "cpus", "cpuset", "domainname", "entrypoint", "environment", "group_add", "healthcheck", "hostname", "image",
    "init", "mem_limit", "mem_reservation", "mem_swappiness", "memswap_limit", "pids_limit", "platform", "read_only",
    "secrets", "shm_size", "stdin_open", "stop_grace_period", "stop_signal", "sysctls", "tmpfs", "tty", "ulimits",
    "user", "working_dir",
))  # fmt: skip
# A run has its own names, network and logs, and publishes no port.
_LEFT_OUT = frozenset((
    "annotations", "attach", "container_name", "depends_on", "develop", "dns", "dns_opt", "dns_search", "env_file",
    "expose", "label_file", "labels", "links", "logging", "mac_address", "networks", "oom_kill_disable",
    "oom_score_adj", "ports", "profiles", "pull_policy", "scale",
))  # fmt: skip
_REWRITTEN = frozenset(("deploy", "extra_hosts", "restart", "volumes"))
# The values with which these keys stay inside the project.
_HARMLESS: Mapping[str, str] = {
    "cap_add": "(CAP_)?(CHOWN|DAC_OVERRIDE|FOWNER|FSETID|IPC_LOCK|KILL|NET_BIND_SERVICE|SETGID|SETUID|SYS_NICE)",
    "cgroup": "private",
    "ipc": "private|shareable|none",
    "security_opt": "no-new-privileges([:=]true)?",
    "volumes_from": "(?!container:).*",
}
_OF_BUILD_LEFT_OUT, _OF_BUILD_REFUSED = ("tags", "cache_to", "labels"), ("privileged", "entitlements")
_OF_THE_MACHINE = tuple(map(Path, ("/run", "/var/run", "/dev", "/proc", "/sys", "/var/lib/docker")))
_REMOVABLE_DISKS = Path("/run/media")
_REMEDY = (
    "allowed: a service without this setting (remove it with `!reset` in a second file of app.compose.file), or a "
    "service that app.compose.services leaves out"
)


def confined(name: str, service: Service) -> dict[str, Any]:
    """Return a service without its names, networks and dependencies. Raises BadInput, which names it and a key."""
    for key, value in _reaching_out(service).items():
        shown = "" if isinstance(value, dict) else f"{str(value).lower() if value is True else value!s:.100}: "
        raise BadInput(
            f"services.{name}.{key}: {shown}with this setting, the service could reach outside the run's own project "
            f"(the Compose project that onceproof starts); {_REMEDY}"
        )
    found = {key: each for key, each in service.items() if key in _KEPT | _HARMLESS.keys() and each is not None}
    if "build" in found:
        found["build"] = {key: each for key, each in found["build"].items() if key not in _OF_BUILD_LEFT_OUT}
    if found.get("memswap_limit") == "-1":
        found["memswap_limit"] = -1  # Compose 2 prints a string, but reads only the number
    aliases = host_addresses.extra_hosts(service)
    if loopback := [f"{host}:{address}" for host, address in aliases if host_addresses.is_loopback(address)]:
        found["extra_hosts"] = loopback
    if limits := service.get("deploy", {}).get("resources", {}).get("limits"):
        found["deploy"] = {"resources": {"limits": limits}}
    if service.get("restart", "no") != "no":
        found["restart"] = "on-failure"  # with `always`, what a killed run left would start with the machine
    found["volumes"] = [_mount(name, mount) for mount in service.get("volumes", ())]
    return found


def _reaching_out(service: Service) -> dict[str, Any]:
    """Return the keys that are refused, with a value of each."""
    found = {}
    for key, given in service.items():
        if not given or key in _KEPT | _LEFT_OUT | _REWRITTEN or key.startswith("x-"):
            continue
        for each in given if isinstance(given, list) else [given]:
            if key not in _HARMLESS or not re.fullmatch(_HARMLESS[key], str(each), re.IGNORECASE):
                found[key] = each
    for host, address in host_addresses.extra_hosts(service):
        if address not in host_addresses.GATEWAYS and not host_addresses.is_loopback(address):
            found["extra_hosts"] = f"{host}={address}"
    found |= {f"build.{key}": {} for key in _OF_BUILD_REFUSED if service.get("build", {}).get(key)}
    if service.get("deploy", {}).get("resources", {}).get("reservations", {}).get("devices"):
        found["deploy.resources.reservations.devices"] = {}
    return found


def _mount(name: str, mount: Mapping[str, Any]) -> dict[str, Any]:
    if mount["type"] in ("volume", "tmpfs"):
        return dict(mount)
    source, target = Path(file.plain(mount.get("source", ""))), mount["target"]
    if mount["type"] != "bind":
        raise BadInput(f"services.{name}.volumes: {target}: type {mount['type']}; allowed: volume, bind, tmpfs")
    check_path(f"services.{name}.volumes", source)
    confined = {"type": "bind", "source": mount["source"], "target": target, "read_only": True}
    if not mount.get("read_only"):
        confined[WANTS_TO_WRITE] = True
    if label := mount.get("bind", {}).get("selinux"):
        confined["bind"] = {"selinux": label, "create_host_path": True}  # as Compose writes the short form
    return confined


def check_path(key: str, path: Path) -> None:
    """Raise BadInput if a container could act on the machine through a path, although it is mounted read-only."""
    from onceproof.harness.base import docker_engine  # Docker's client takes a tenth of a second to import

    real, engine = path.resolve(), Path(docker_engine.environment().get("DOCKER_HOST", "").removeprefix("unix://"))
    special = path.name == "docker.sock" or (real.exists() and not real.is_file() and not real.is_dir())
    above = any(each.is_relative_to(real) for each in (*_OF_THE_MACHINE, *[engine.resolve()] * engine.is_absolute()))
    below = any(map(real.is_relative_to, _OF_THE_MACHINE)) and not real.is_relative_to(_REMOVABLE_DISKS)
    if special or above or below or _has_socket(real):
        says = (
            "a socket, a device or a folder that contains one would let the container reach outside the run's own "
            "project"
        )
        raise BadInput(f"{key}: {path}: {says}; allowed: plain files and folders")


def _has_socket(folder: Path) -> bool:
    try:
        return any(each.is_socket() for each in folder.iterdir())
    except OSError:
        return False


def with_lasting_data(service: dict[str, Any]) -> dict[str, Any]:
    """Put the data of PostgreSQL on a volume. On a tmpfs, a fault that kills it would lose what it has committed."""
    given = service.get("tmpfs", [])
    short = {each.partition(":")[0]: each for each in ([given] if isinstance(given, str) else given)}
    targets = [*short, *(each["target"] for each in service["volumes"] if each["type"] == "tmpfs")]
    moved = [each for each in targets if roles.is_data_folder(service, each)]
    volumes = [each for each in service["volumes"] if each["target"] not in moved]
    return service | {
        "tmpfs": [each for target, each in short.items() if target not in moved],
        "volumes": [*volumes, *({"type": "volume", "target": each} for each in moved)],
    }
