"""Finds a project name, host ports and a subnet that nothing else on this machine uses."""

import secrets
import socket
from dataclasses import dataclass
from itertools import islice
from pathlib import Path

import docker
import psutil

from onceproof.harness.base import paths
from onceproof.harness.base.errors import HarnessError

_OTHERS = range(10_000, 19_000)  # for the links to a cluster that onceproof has not started
_reserved: dict[str, socket.socket] = {}  # by the names of addresses


@dataclass(frozen=True, kw_only=True)
class Address:
    """The name, ports and subnet of one cluster, unique on this machine.

    `name`      the name of its folder, and of its Compose project
    `ports`     the hundreds of the host ports: 190 stands for the ports 19000 to 19099
    `subnet`    the first three octets of a /24 subnet, such as `10.213.0`
    """

    name: str
    ports: int
    subnet: str

    @property
    def toxiproxy_port(self) -> int:
        """The port of Toxiproxy's API."""
        return self.ports * 100

    @property
    def wire_port(self) -> int:
        """The control port of the request proxy."""
        return self.ports * 100 + 4


def free_address(kind: str = "onceproof", *, containers: bool = True) -> Address:
    """Return an unused name, which begins with `kind`, a block of a hundred ports and, for `containers`, a subnet.

    No process of any user gets the block until `release`, or until this process ends. Raises HarnessError when no block
    is free.
    """
    used = _used_networks() if containers else set()
    for number in range(100):
        address = Address(
            name=f"{kind}-{number:02d}-{secrets.token_hex(2)}", ports=190 + number, subnet=f"10.213.{number}"
        )
        if any(each.startswith(f"{address.subnet}.") for each in used) or not _reserve(address):
            continue
        if all(_port_free(address.ports * 100 + offset) for offset in range(100)):
            return address
        release(address)
    raise HarnessError(
        "there is no free block of 100 ports between 19000 and 28999 that also has a free subnet between "
        "10.213.0.0/24 and 10.213.99.0/24; `onceproof clean` frees those of clusters that earlier runs left behind"
    )


def release(address: Address) -> None:
    """Let others have the block of an address, once its ports are free. This call is idempotent."""
    if reservation := _reserved.pop(address.name, None):
        reservation.close()


def _reserve(address: Address) -> bool:
    """Bind a name in the abstract namespace (unix(7)), which all users share; return whether it was free."""
    reservation = socket.socket(socket.AF_UNIX)
    try:
        reservation.bind(f"\0onceproof-ports-{address.ports}")
    except OSError:
        reservation.close()
        return False
    _reserved[address.name] = reservation
    return True


def _used_networks() -> set[str]:
    """Return the subnets of the engine's networks, and the addresses of this machine."""
    client = docker.from_env(timeout=20)
    try:
        subnets = {
            config.get("Subnet", "")
            for network in client.networks.list()
            for config in (network.attrs.get("IPAM", {}).get("Config") or [])
        }
    finally:
        client.close()
    return subnets | {address.address for each in psutil.net_if_addrs().values() for address in each}


def lock_file() -> Path:
    """Return the lock under which a cluster of this home starts."""
    return paths.home() / "starting.lock"


def _port_free(port: int) -> bool:
    """Return whether nothing listens on a port, at any address."""
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("", port))
        except OSError:
            return False
    return True


def free_ports(count: int, address: Address) -> list[int]:
    """Return free ports below those that the kernel gives to clients. The caller must hold the lock of `lock_file`.

    Those of another cluster may not be bound all the time, so each address begins to look at a place of its own.
    """
    first = (address.ports % 10) * len(_OTHERS) // 10
    found = list(islice(filter(_port_free, (*_OTHERS[first:], *_OTHERS[:first])), count))
    if len(found) < count:
        raise HarnessError(f"there are not {count} free ports between {_OTHERS[0]} and {_OTHERS[-1]}")
    return found
