"""Let one thread decide each connect(2) and bind(2) of another thread or its descendants (seccomp_unotify(2)).

It needs neither root nor namespaces, and works for every language. It guards against accidents only: io_uring and
32-bit programs pass it, and so does whatever a daemon such as Docker starts for the program.
"""

import ctypes
import errno
import fcntl
import ipaddress
import os
import platform
import re
import socket
import struct
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

UNREADABLE = "an address that onceproof may not read"
# The AUDIT_ARCH of each machine, and its numbers of seccomp(2), connect(2) and bind(2).
_MACHINES = {"x86_64": (0xC000003E, 317, 42, 49), "aarch64": (0xC00000B7, 277, 203, 200)}
_PIDFD_OPEN = 434  # conda-forge's Python is built without os.pidfd_open
_PIDFD_GETFD = 438
_PR_SET_NO_NEW_PRIVS = 38
_SET_MODE_FILTER = 1
_NEW_LISTENER = 8
_WAIT_KILLABLE = 32  # from Linux 5.19 on: a signal does not restart a call that is being decided
_LOAD, _JUMP_IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_NUMBER_AT, _ARCHITECTURE_AT = 0, 4
_NOTIFY, _ALLOW = 0x7FC00000, 0x7FFF0000
_RECEIVE, _SEND = 0xC0502100, 0xC0182101
_IS_VALID = 0x80082102  # the older of its two numbers, which every kernel takes
_CONTINUE = 1
_NOTIFICATION = struct.Struct("QI4xi12xQQQ24x")  # its id, the thread, the number of the call, and three arguments
_RESPONSE = struct.Struct("QqiI")
_HOST_AT = {int(socket.AF_INET): slice(4, 8), int(socket.AF_INET6): slice(8, 24)}
_ADDRESS_BYTES_MAX = 110
_PTRACE_SCOPE = Path("/proc/sys/kernel/yama/ptrace_scope")
_libc = ctypes.CDLL(None, use_errno=True)


@dataclass(frozen=True)
class Call:
    """A call of connect(2) or bind(2), which waits until it is allowed, refused or redirected."""

    listener: int
    id: int
    thread: int
    number: int
    descriptor: int
    pointer: int
    length: int

    @property
    def is_bind(self) -> bool:
        """Whether it is a call of bind(2)."""
        return self.number == _MACHINES[platform.machine()][-1]

    def target(self) -> tuple[str, int] | None:
        """Return its host and port; None unless it is for TCP. Raises OSError if the caller cannot be read."""
        if b"TCP" not in self._protocol():
            return None
        address = self._address()
        host_at = _HOST_AT.get(int.from_bytes(address[:2], sys.byteorder))
        if host_at is None or len(address) < host_at.stop:
            return None
        host = ipaddress.ip_address(address[host_at])
        return str(getattr(host, "ipv4_mapped", None) or host), int.from_bytes(address[2:4])

    def path(self) -> str | None:
        """Return the absolute path of its Unix socket, or `@NAME`; None for any other. Raises as `target` does."""
        if b"UNIX" not in self._protocol():
            return None
        name = self._address()[2:]
        if name.startswith(b"\0"):
            return "@" + name.strip(b"\0").decode(errors="replace")
        folder = Path(f"/proc/{self.thread}/cwd").readlink()
        return str(folder / os.fsdecode(name.partition(b"\0")[0]))

    def _protocol(self) -> bytes:
        return os.getxattr(f"/proc/{self.thread}/fd/{self.descriptor}", "system.sockprotoname")

    def _address(self) -> bytes:
        with Path(f"/proc/{self.thread}/mem").open("rb", buffering=0) as memory:
            return os.pread(memory.fileno(), min(self.length, _ADDRESS_BYTES_MAX), self.pointer)

    def is_waiting(self) -> bool:
        """Return whether the caller is still alive and waits."""
        with suppress(FileNotFoundError):
            fcntl.ioctl(self.listener, _IS_VALID, struct.pack("Q", self.id))
            return True
        return False

    def allow(self) -> None:
        """Let the kernel execute it."""
        self._answer(0, _CONTINUE)

    def refuse(self) -> None:
        """Fail the call as if nothing listened there. No packet is sent."""
        self._answer(errno.ECONNREFUSED, 0)

    def succeed(self) -> None:
        """End a call that was executed in its place."""
        self._answer(0, 0)

    def redirect(self, port: int, host: str = "127.0.0.1") -> None:
        """Connect the caller's own socket to another address of this machine, so that it keeps its options."""
        with self.their_socket() as theirs:
            with suppress(OSError):  # it is for IPv4, or is bound already
                theirs.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
            error = theirs.connect_ex((host_for(theirs, host), port))
        self._answer(error, 0)

    def their_socket(self) -> socket.socket:
        """Return a copy of the caller's socket. Raises OSError."""
        return socket.socket(fileno=_copy_descriptor(_process_of(self.thread), self.descriptor))

    def _answer(self, error: int, flags: int) -> None:
        with suppress(FileNotFoundError):  # the caller was killed meanwhile
            fcntl.ioctl(self.listener, _SEND, _RESPONSE.pack(self.id, 0, -error, flags))


def host_for(theirs: socket.socket, host: str) -> str:
    """Return an IP address in the family of a socket."""
    return f"::ffff:{host}" if theirs.family == socket.AF_INET6 and ":" not in host else host


def hold() -> int:
    """Hold the calls of this thread and of all that it starts from now on, and return their listener.

    None of these can gain privileges afterwards, as `sudo` would. Raises OSError.
    """
    architecture, seccomp, connect, bind = _MACHINES[platform.machine()]
    steps = [
        (_LOAD, 0, 0, _ARCHITECTURE_AT),
        (_JUMP_IF_EQUAL, 0, 4, architecture),
        (_LOAD, 0, 0, _NUMBER_AT),
        (_JUMP_IF_EQUAL, 1, 0, connect),
        (_JUMP_IF_EQUAL, 0, 1, bind),
        (_RETURN, 0, 0, _NOTIFY),
        (_RETURN, 0, 0, _ALLOW),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    program = struct.pack("HP", len(steps), ctypes.addressof(code))
    _checked(_libc.prctl(_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
    with suppress(OSError):
        return _checked(_libc.syscall(seccomp, _SET_MODE_FILTER, _NEW_LISTENER | _WAIT_KILLABLE, program))
    return _checked(_libc.syscall(seccomp, _SET_MODE_FILTER, _NEW_LISTENER, program))


def calls(listener: int) -> Iterator[Call]:
    """Yield each call that is held. The thread that does so must not be held itself."""
    while True:
        notification = bytearray(_NOTIFICATION.size)
        try:
            fcntl.ioctl(listener, _RECEIVE, notification)
        except (FileNotFoundError, InterruptedError):
            continue
        yield Call(listener, *_NOTIFICATION.unpack(notification))


def obstacle(*, redirects: bool) -> str:
    """Return why this machine cannot hold calls, or cannot redirect them; empty if it can."""
    release = tuple(map(int, re.findall(r"\d+", platform.release())[:2]))
    if sys.platform != "linux" or platform.machine() not in _MACHINES or release < (5, 6):
        return "it needs Linux 5.6 or later on x86-64 or ARM64"
    scope = int(_PTRACE_SCOPE.read_text()) if _PTRACE_SCOPE.exists() else 0
    if scope > (1 if os.geteuid() else 2):
        return f"kernel.yama.ptrace_scope is {scope}"
    try:
        with ThreadPoolExecutor(1) as thread:  # the filter ends with that thread
            listener = thread.submit(hold).result()
    except OSError as error:
        return f"seccomp: {error.strerror}"
    try:
        if redirects:
            os.close(_copy_descriptor(os.getpid(), listener))
    except OSError as error:
        return f"pidfd_getfd: {error.strerror}; a container needs --cap-add SYS_PTRACE"
    finally:
        os.close(listener)
    return ""


def _process_of(thread: int) -> int:
    status = Path(f"/proc/{thread}/status").read_bytes()
    return int(status.partition(b"\nTgid:")[2].split()[0])


def _copy_descriptor(process: int, descriptor: int) -> int:
    handle = _checked(_libc.syscall(_PIDFD_OPEN, process, 0))
    try:
        return _checked(_libc.syscall(_PIDFD_GETFD, handle, descriptor, 0))
    finally:
        os.close(handle)


def _checked(result: int) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result
