"""A port on 127.0.0.1 that leads to the brokers, for an application whose bootstrap address cannot be configured.

A client only asks there for the cluster's metadata, and then connects to the addresses that the brokers advertise. Each
connection is passed on to the next broker of the instance's lane, so that faults reach it and a dead broker is skipped.
"""

import itertools
import socket
import socketserver
import threading
from contextlib import suppress

from onceproof.harness.base.errors import BadInput

_HOST = "127.0.0.1"
_CONNECT_S = 2.0


class FixedPort(socketserver.ThreadingTCPServer):
    """Listens until it is closed. Raises BadInput when the port is taken."""

    allow_reuse_address = daemon_threads = True

    def __init__(self, port: int, bootstrap: str) -> None:
        addresses = (each.rpartition(":") for each in bootstrap.split(","))
        self._brokers = itertools.cycle([(host, int(number)) for host, _, number in addresses])
        try:
            super().__init__((_HOST, port), socketserver.BaseRequestHandler)
        except OSError as error:
            raise BadInput(f"app.port: {port}: {error.strerror}; allowed: a free port of {_HOST}") from None
        threading.Thread(target=self.serve_forever, args=(0.05,), name=f"port {port}", daemon=True).start()

    def finish_request(self, request: object, _client_address: object) -> None:
        """Copy between a client and a broker until one of them closes its connection."""
        assert isinstance(request, socket.socket)
        with suppress(OSError), socket.create_connection(next(self._brokers), _CONNECT_S) as broker:
            broker.settimeout(None)
            threading.Thread(target=_copy, args=(broker, request), daemon=True).start()
            _copy(request, broker)

    def close(self) -> None:
        """Stop listening. This call is idempotent."""
        self.shutdown()
        self.server_close()


def _copy(source: socket.socket, target: socket.socket) -> None:
    with suppress(OSError):
        while data := source.recv(1 << 16):
            target.sendall(data)
    with suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)
