"""Decide each connection of an instance before it is made, in its supervisor.

    to a dependency                                    led through Toxiproxy
    to a server of the run, or to another instance     allowed
    to anything else                                   reported, and refused unless `refuses` is false

The Unix socket of a database counts as "anything else", unless an instance has it. Other Unix sockets are allowed.
The configuration has `servers`, each as host and port, and `dependencies`, each as host, port and proxy port.
"""

import ipaddress
import queue
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Literal

import psutil

from onceproof.harness.base import connect_calls, database_sockets, listening
from onceproof.harness.context.process import OF_A_SERVER
from onceproof.workloads.processes.port_sharing import PortSharing

Owner = Literal["instance", "other"]
_DYING_S = 4.0  # the sockets of an instance that is being killed belong to no process for a moment
_DNS_PORT = 53
_SAME_AS_LOCALHOST = {"127.0.0.1", "::1", "0.0.0.0", "::"}


class ConnectionGuard:
    """`report` takes the kind and the fields of an event."""

    def __init__(self, config: Mapping[str, Any], report: Callable[..., None]) -> None:
        self._config = config
        self._report = report
        self._resolved: dict[str, set[str]] = {}
        self._owners: dict[tuple[str, int], Owner] = {}
        self._harmless_paths: set[str] = set()
        self._ports = PortSharing(partial(report, "port-moved"))
        self._reported: set[tuple[str, str]] = set()

    def start(self) -> None:
        """Guard whatever the calling thread starts from now on."""
        listeners: queue.SimpleQueue[int] = queue.SimpleQueue()
        threading.Thread(target=lambda: self._serve(listeners.get()), name="connections", daemon=True).start()
        listeners.put(connect_calls.hold())

    def _serve(self, listener: int) -> None:
        for call in connect_calls.calls(listener):
            try:
                (self._ports.decide if call.is_bind else self._decide)(call)
            except PermissionError:
                if call.is_waiting():  # a process that was just killed cannot be read either
                    self._on_unknown(call, connect_calls.UNREADABLE, may_listen=True)
            except OSError:  # the caller has ended, or has passed no socket
                call.refuse()

    def _decide(self, call: connect_calls.Call) -> None:
        if (target := call.target()) is None:
            self._decide_unix(call)
            return
        for host, port, proxy_port in self._config["dependencies"]:
            aliases = _SAME_AS_LOCALHOST if target[0] in _SAME_AS_LOCALHOST else {target[0]}
            if any(self._is_at((alias, target[1]), host, port) for alias in aliases):
                call.redirect(proxy_port)
                return
        is_of_run = any(self._is_at(target, host, port) for host, port in self._config["servers"])
        if is_of_run or target[1] == _DNS_PORT:
            call.allow()
        elif target[1] in self._ports.moved and _is_this_machine(target[0]):
            call.redirect(self._ports.moved[target[1]], target[0])
        else:
            self._on_other(call, *target)

    def _decide_unix(self, call: connect_calls.Call) -> None:
        path = call.path()
        if path is None or path in self._harmless_paths:
            call.allow()
            return
        is_usual = database_sockets.has_usual_name(path)
        holders = database_sockets.listeners(path)
        if not holders:
            if is_usual:
                self._report_once(path, "no-listener")
            call.allow()  # the kernel's error tells a client to try its next address
        elif (is_usual or any(map(database_sockets.is_server, holders))) and not all(map(_is_of_an_instance, holders)):
            self._on_unknown(call, path, may_listen=True)
        else:
            self._harmless_paths.add(path)
            call.allow()

    def _is_at(self, target: tuple[str, int], host: str, port: int) -> bool:
        if target[1] != port:
            return False
        known = self._resolved.setdefault(host, set())
        if target[0] not in known:  # a name may get further addresses during a run
            known |= listening.addresses_of(host)
        return target[0] in known

    def _on_other(self, call: connect_calls.Call, host: str, port: int) -> None:
        owner = self._owners.get((host, port)) or _owner(host, port)
        if owner is not None:
            self._owners[host, port] = owner
        if owner == "instance":
            call.allow()
        else:
            self._on_unknown(call, listening.joined(host, port), may_listen=owner is not None)

    def _on_unknown(self, call: connect_calls.Call, address: str, *, may_listen: bool) -> None:
        refuses = self._config["refuses"]
        outcome = "no-listener"
        if may_listen:
            outcome = "refused" if refuses else "allowed"
        self._report_once(address, outcome)
        if refuses:
            call.refuse()
        else:
            call.allow()

    def _report_once(self, address: str, outcome: str) -> None:
        if (address, outcome) not in self._reported:
            self._reported.add((address, outcome))
            self._report("connecting", address=address, outcome=outcome)


def _owner(host: str, port: int) -> Owner | None:
    """Return who would get a connection; None if nothing listens there."""
    if not _is_this_machine(host):
        return "other"
    deadline = time.monotonic() + _DYING_S
    while None in (listeners := _listeners(host, port)) and time.monotonic() < deadline:
        time.sleep(0.1)
    if not listeners:
        return None
    return "instance" if all(map(_is_of_an_instance, listeners)) else "other"


def _is_this_machine(host: str) -> bool:
    own = (entry.address.partition("%")[0] for entries in psutil.net_if_addrs().values() for entry in entries)
    return host in _SAME_AS_LOCALHOST or ipaddress.ip_address(host).is_loopback or host in own


def _listeners(host: str, port: int) -> list[int | None]:
    """Return the processes that would get a connection; None stands for one of another user."""
    hosts = {host, f"::ffff:{host}", "0.0.0.0", "::"}
    if ipaddress.ip_address(host).is_unspecified:
        hosts |= _SAME_AS_LOCALHOST
    sockets = (found for found in psutil.net_connections("tcp") if found.status == psutil.CONN_LISTEN)
    return [found.pid for found in sockets if found.laddr and found.laddr.port == port and found.laddr.ip in hosts]


def _is_of_an_instance(pid: int | None) -> bool:
    """Return whether a process descends from this supervisor, or from that of another instance."""
    if pid is None:
        return False
    with suppress(psutil.Error):
        own = psutil.Process()
        siblings = (ancestor for ancestor in psutil.Process(pid).parents() if ancestor.ppid() == own.ppid())
        return any(sibling.cmdline() == own.cmdline() and OF_A_SERVER not in sibling.environ() for sibling in siblings)
    return False
