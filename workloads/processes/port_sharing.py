"""Let several instances listen on the same fixed port, such as 8080, in their supervisors.

The first one that asks for a free port gets it. Any other gets a port that the kernel chooses, and its own
connections to the fixed port follow it there.
"""

import errno
import socket
from collections.abc import Callable
from contextlib import suppress

from onceproof.harness.base import connect_calls


class PortSharing:
    """`moved` has the port that this instance has in place of each that it has asked for. `report` gets both."""

    def __init__(self, report: Callable[..., None]) -> None:
        self._report = report
        self._claims: dict[int, socket.socket] = {}
        self.moved: dict[int, int] = {}

    def decide(self, call: connect_calls.Call) -> None:
        """Answer a call of bind(2)."""
        with suppress(OSError):  # the kernel then answers it
            if (target := call.target()) and target[1]:
                with call.their_socket() as theirs:
                    self._bind(theirs, connect_calls.host_for(theirs, target[0]), target[1])
                call.succeed()
                return
        call.allow()

    def _bind(self, theirs: socket.socket, host: str, port: int) -> None:
        if port in self._claims or port in self.moved:
            theirs.bind((host, self.moved.get(port, port)))
            return
        claim = socket.socket(socket.AF_UNIX)
        try:
            # With SO_REUSEADDR, two calls of bind succeed, and only the second listen would fail.
            claim.bind(f"\0onceproof-port-{port}")
            theirs.bind((host, port))
            self._claims[port] = claim
        except OSError as error:
            claim.close()
            if error.errno != errno.EADDRINUSE:
                raise
            theirs.bind((host, 0))
            self.moved[port] = theirs.getsockname()[1]
            self._report(asked=port, port=self.moved[port])
