"""A real server on loopback that echoes, and a tap in front of it."""

import socket
import socketserver
import threading
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial

from onceproof.harness.base.forwarding import Forwarder
from onceproof.harness.context.dependencies.tap import Tap
from onceproof.harness.context.operations.operation import Operation

PATIENCE_S = 10
CLOSED = b""


class WordReader:
    """Each word is a request, and is a write if it is in capitals. A ping is no operation."""

    def read(self, direction, data):
        words = data.decode().split() if direction == "request" else []
        return [Operation(word, is_write=word.isupper()) for word in words if word != "ping"]


class Echo(socketserver.BaseRequestHandler):
    def handle(self):
        with suppress(ConnectionError):
            while data := self.request.recv(1000):
                self.server.delivered.append(data)
                self.request.sendall(data)


class TappedEcho:
    """The server has got the `delivered` requests, and the tap has `recorded` its operations."""

    def __init__(self, held, server, new_reader):
        self._held = held
        self._target = f"127.0.0.1:{server.server_address[1]}"
        self._entrances = {}
        self.delivered = server.delivered
        self.recorded = []
        self.tap = Tap("db", new_reader, self.recorded.append)

    def set(self, trap):
        self._held.callback(trap.end)
        return self.tap.set(trap)

    def connect(self, worker=None):
        if worker not in self._entrances:
            forwarder = Forwarder(("127.0.0.1", 0), self._target, partial(self.tap.new_listener, worker))
            self._entrances[worker] = self._held.enter_context(closing(forwarder)).server_address
        return self._held.enter_context(socket.create_connection(self._entrances[worker], PATIENCE_S))


@contextmanager
def tapped_echo(new_reader=WordReader):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Echo) as server, ExitStack() as held:
        server.delivered = []
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        held.callback(server.shutdown)
        yield TappedEcho(held, server, new_reader)


def response_to(connection, request):
    connection.sendall(request)
    return connection.recv(1000)
