"""Reach the ports of another network namespace through a Unix socket there, its door (compose/relay/Door.java).

    the caller sends       the door answers
    an empty line          the rows of /proc/net/tcp and tcp6 that are listeners
    the line HOST PORT     "+" once it has connected, and then what the server sends; nothing if it was refused

A proxy of a published port accepts every connection, so its caller cannot tell a request that was never delivered from
one that broke. At a door it can.
"""

import socket
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from onceproof.harness.base import listening

_BEHIND = " behind "
_LISTING_S = 5.0
_IPV4_BYTES = 4


def address(door: Path, inner: str) -> str:
    """Return the address of a `HOST:PORT` behind a door."""
    return f"{inner}{_BEHIND}{door}"


def host_and_port(place: str) -> tuple[str, int]:
    """Return those of an `address`, or of a `HOST:PORT` of this machine."""
    return listening.split(place.partition(_BEHIND)[0])


def connect(place: str, timeout_s: float) -> socket.socket:
    """Return a connection that the server at an `address` or a `HOST:PORT` has accepted. Raises OSError."""
    host, port = host_and_port(place)
    if not (door := place.partition(_BEHIND)[2]):
        connection = socket.create_connection((host, port), timeout_s)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return connection
    with _knock(Path(door), f"{host} {port}", timeout_s) as connection:
        if connection.recv(1) != b"+":
            raise ConnectionRefusedError(f"nothing listens at {place}")
        return connection.dup()


def listeners(door: Path) -> list[tuple[str, int]]:
    """Return the IP address and the port of each listener behind a door. Raises OSError."""
    with _knock(door, "", _LISTING_S) as connection, connection.makefile(encoding="ascii") as rows:
        return [_local_address(row) for row in rows if row.endswith("\n")]


@contextmanager
def _knock(door: Path, line: str, timeout_s: float) -> Iterator[socket.socket]:
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(timeout_s)
        connection.connect(str(door))
        connection.sendall(f"{line}\n".encode())
        yield connection


def _local_address(row: str) -> tuple[str, int]:
    """The kernel prints an address as words of 32 bits in its own byte order (proc_net(5))."""
    words, _, port = row.split()[1].partition(":")
    packed = b"".join(int(words[at : at + 8], 16).to_bytes(4, sys.byteorder) for at in range(0, len(words), 8))
    family = socket.AF_INET if len(packed) == _IPV4_BYTES else socket.AF_INET6
    return socket.inet_ntop(family, packed), int(port, 16)
