"""The TCP ports on which programs of this machine listen (proc_net(5))."""

import socket
from contextlib import suppress
from pathlib import Path

_LISTEN = "0A"


def chosen_ports() -> set[int]:
    """Return the ports with a listener that lie outside the range from which the kernel gives any free one."""
    found = set[int]()
    with suppress(OSError):  # a kernel without IPv6 has no second table
        low, high = map(int, Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split())
        for table in ("tcp", "tcp6"):
            rows = map(str.split, Path("/proc/net", table).read_text().splitlines())
            ports = (int(row[1].rpartition(":")[2], 16) for row in rows if row[3] == _LISTEN)
            found |= {each for each in ports if not low <= each <= high}
    return found


def refusal(address: str) -> str:
    """Return why HOST:PORT accepts no connection within a second; empty if it accepts one."""
    host, _, port = address.partition(":")
    try:
        socket.create_connection((host, int(port)), timeout=1).close()
    except OSError as error:
        return str(error)
    return ""
