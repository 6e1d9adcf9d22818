"""Which request loses its response, with real sockets and a server that echoes."""

import socket
import socketserver
import threading
from contextlib import ExitStack, closing
from itertools import cycle, islice

import pytest

from onceproof.harness.base.forwarding import Forwarder
from onceproof.harness.context.dependencies.tap import Tap

OPENING = (b"hello", b"password", b"set names")
STEPS = (b"ping", b"begin", b"select", b"update", b"insert", b"commit")


class Echo(socketserver.BaseRequestHandler):
    def handle(self):
        while data := self.request.recv(100):
            self.request.sendall(data)


@pytest.fixture
def tap():
    return Tap()


@pytest.fixture
def address(tap):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Echo) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        target = f"127.0.0.1:{server.server_address[1]}"
        with closing(Forwarder(("127.0.0.1", 0), target, tap.on_chunk)) as forwarder:
            yield forwarder.server_address
        server.shutdown()


def drop():
    raise ConnectionAbortedError


def is_answered(connection, request):
    connection.sendall(request)
    return connection.recv(100) == request


def unanswered(address, steps, instances, arm, after):
    """Let instances repeat the steps in turn, call `arm` after so many requests, and return the one that is hit."""
    requests = [*OPENING, *islice(cycle(steps), 200)]
    with ExitStack() as held:
        connections = [held.enter_context(socket.create_connection(address, 10)) for _ in range(instances)]
        for sent, request in enumerate(requests):
            if sent == after:
                arm()
            if not all(is_answered(connection, request) for connection in connections):
                return request
    return None


@pytest.mark.parametrize("instances", [1, 2])
@pytest.mark.parametrize("length", range(1, 7))
def test_six_losses_hit_every_step_of_a_cycle_whenever_they_begin(tap, address, length, instances):
    steps = STEPS[:length]
    moments = {1: 0, 2: 47, 3: 1, 4: 100, 5: 14, 6: 73}
    hit = {
        unanswered(address, steps, instances, lambda step=step: tap.before_step(step, drop), after)
        for step, after in moments.items()
    }
    assert hit == set(steps)


def test_an_action_is_done_once_though_other_connections_reach_its_step(tap, address):
    done = []
    assert unanswered(address, STEPS, 2, lambda: tap.before_step(1, lambda: done.append(True)), 0) is None
    assert done == [True]


def test_an_action_that_is_cancelled_is_not_done(tap, address):
    cancel = tap.before_step(1, drop)
    assert unanswered(address, STEPS, 1, cancel, 0) is None


def test_short_connections_are_reached_by_counting_the_responses_of_all(tap, address):
    tap.before("response", 3, drop)
    answered = []
    for _ in range(4):
        with socket.create_connection(address, 10) as connection:
            answered.append(is_answered(connection, b"get"))
    assert answered == [True, True, False, True]
