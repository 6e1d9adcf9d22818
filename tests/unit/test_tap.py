"""What each action of a trap does to a request and its response, with real sockets and a server that echoes."""

import select
from operator import attrgetter

import pytest

from onceproof.harness.base.deadlines import until
from onceproof.harness.context.operations.http import HttpReader
from onceproof.harness.context.operations.trap import Trap
from tests.unit.tapped import CLOSED, PATIENCE_S, WordReader, response_to, tapped_echo

IS_WRITE = attrgetter("is_write")
_SILENCE_S = 0.2


class RefusingReader(WordReader):
    def refusal(self):
        return b"try again"


@pytest.fixture
def server():
    with tapped_echo(RefusingReader) as started:
        yield started


def is_silent(connection):
    readable, _, _ = select.select([connection], [], [], _SILENCE_S)
    return not readable


def await_hit(trap):
    until("the trap to act", lambda: trap.hits, deadline_s=PATIENCE_S, every_s=0.01)


@pytest.mark.parametrize(
    ("action", "response", "delivered"),
    [
        ("watch", b"COMMIT", [b"COMMIT"]),
        ("close", CLOSED, []),
        ("answer", b"try again", []),
        ("drop-response", CLOSED, [b"COMMIT"]),
    ],
)
def test_an_action_that_is_done_at_once(server, action, response, delivered):
    trap = server.set(Trap(action=action))
    assert response_to(server.connect(), b"COMMIT") == response
    assert server.delivered == delivered
    assert len(trap.hits) == 1
    assert [recorded.action for recorded in server.recorded] == [action]


@pytest.mark.parametrize(
    ("action", "delivered_meanwhile", "response", "delivered"),
    [
        ("hold", [], b"COMMIT", [b"COMMIT"]),
        ("withhold", [], CLOSED, []),
        ("keep-response", [b"COMMIT"], CLOSED, [b"COMMIT"]),
        ("hold-response", [b"COMMIT"], b"COMMIT", [b"COMMIT"]),
    ],
)
def test_an_action_that_lasts_until_the_trap_ends(server, action, delivered_meanwhile, response, delivered):
    trap = server.set(Trap(action=action))
    connection = server.connect()
    connection.sendall(b"COMMIT")
    await_hit(trap)
    assert is_silent(connection)
    assert server.delivered == delivered_meanwhile
    trap.end()
    assert connection.recv(1000) == response
    assert server.delivered == delivered


@pytest.mark.parametrize("action", ["hold", "withhold", "close", "answer", "drop-response", "keep-response"])
def test_other_connections_go_on(server, action):
    trap = server.set(Trap(action=action))
    server.connect().sendall(b"COMMIT")
    await_hit(trap)
    assert response_to(server.connect(), b"COMMIT") == b"COMMIT"


def test_a_held_request_is_delivered_though_its_sender_is_gone(server):
    trap = server.set(Trap(action="hold"))
    with server.connect() as connection:
        connection.sendall(b"COMMIT")
        await_hit(trap)
    trap.end()
    until("the held request", lambda: server.delivered, deadline_s=PATIENCE_S, every_s=0.01)
    assert server.delivered == [b"COMMIT"]


def test_a_refusal_is_followed_by_the_end_of_the_connection(server):
    server.set(Trap(action="answer"))
    connection = server.connect()
    assert response_to(connection, b"COMMIT") == b"try again"
    assert connection.recv(1000) == CLOSED


def test_a_refused_request_only_loses_its_connection_if_no_error_of_its_server_is_known():
    with tapped_echo(WordReader) as server:
        server.set(Trap(action="answer"))
        assert response_to(server.connect(), b"COMMIT") == CLOSED
        assert server.delivered == []


@pytest.mark.parametrize(
    ("keys", "answered"),
    [
        ({}, [False, True, True, True]),
        ({"skip": 2}, [True, True, False, True]),
        ({"skip": 1, "times": 2}, [True, False, False, True]),
        ({"skip": 1, "lasts": True}, [True, False, False, False]),
    ],
)
def test_only_the_operations_that_are_aimed_at_count_on_whichever_connection(server, keys, answered):
    server.set(Trap(action="close", aims_at=IS_WRITE, **keys))
    reading = server.connect()
    responses = []
    for _ in answered:
        assert response_to(reading, b"select") == b"select"
        responses.append(response_to(server.connect(), b"UPDATE"))
    assert [response != CLOSED for response in responses] == answered


def test_the_response_to_a_commit_is_lost_and_not_that_to_a_ping(server):
    server.set(Trap(action="drop-response", aims_at=IS_WRITE))
    connection = server.connect()
    responses = [response_to(connection, request) for request in (b"ping", b"update", b"ping", b"COMMIT")]
    assert responses == [b"ping", b"update", b"ping", CLOSED]


def test_operations_that_are_sent_together_share_their_fate(server):
    server.set(Trap(action="close", aims_at=IS_WRITE))
    assert response_to(server.connect(), b"update COMMIT") == CLOSED
    assert server.delivered == []
    assert [recorded.action for recorded in server.recorded] == ["close", "close"]


def test_a_trap_that_has_ended_takes_nothing(server):
    trap = server.set(Trap(action="close", lasts=True))
    trap.end()
    trap.end()
    assert response_to(server.connect(), b"COMMIT") == b"COMMIT"
    assert trap.hits == []


def test_a_widened_trap_takes_all_further_operations_and_remembers_the_first(server):
    trap = server.set(Trap(action="close", skip=1))
    responses = [response_to(server.connect(), request) for request in (b"select", b"update", b"select")]
    trap.widen()
    responses += [response_to(server.connect(), request) for request in (b"insert", b"delete")]
    assert responses == [b"select", CLOSED, b"select", CLOSED, CLOSED]
    assert trap.caught.label == "update"


def test_the_oldest_of_two_traps_acts_first(server):
    server.set(Trap(action="answer"))
    server.set(Trap(action="close"))
    responses = [response_to(server.connect(), b"COMMIT") for _ in range(3)]
    assert responses == [b"try again", CLOSED, b"COMMIT"]


@pytest.mark.parametrize(("action", "delivered"), [("watch", 0), ("drop-response", 1)])
def test_on_hit_is_called_once_just_before_the_first_action(server, action, delivered):
    seen = []
    trap = server.set(Trap(action=action, lasts=True, on_hit=lambda: seen.append(len(server.delivered))))
    response_to(server.connect(), b"COMMIT")
    response_to(server.connect(), b"COMMIT")
    assert seen == [delivered]
    assert len(trap.hits) == 2


def test_each_operation_and_each_hit_has_its_sender(server):
    trap = server.set(Trap(action="watch", aims_at=IS_WRITE))
    response_to(server.connect(worker=0), b"select")
    response_to(server.connect(worker=1), b"COMMIT")
    senders = [(recorded.server, recorded.operation.label, recorded.worker) for recorded in server.recorded]
    assert senders == [("db", "select", 0), ("db", "COMMIT", 1)]
    assert [hit.worker for hit in trap.hits] == [1]


def test_a_trap_can_aim_at_a_request_of_an_unknown_protocol():
    with tapped_echo(HttpReader) as server:
        server.set(Trap(action="drop-response", aims_at=lambda operation: operation.shape == "incr"))
        connection = server.connect()
        responses = [response_to(connection, request) for request in (b"get seen:17", b"\x80\x01\x02", b"incr total")]
    assert responses == [b"get seen:17", b"\x80\x01\x02", CLOSED]
    assert all(recorded.operation.is_coarse for recorded in server.recorded)
    assert [recorded.operation.label for recorded in server.recorded] == [
        "a request of under 16 bytes",
        "a request of under 4 bytes",
        "a request of under 16 bytes",
    ]


def test_a_tap_without_a_reader_only_counts_requests():
    with tapped_echo(new_reader=None) as server:
        connection = server.connect()
        response_to(connection, b"select")
        response_to(connection, b"COMMIT")
    assert server.tap.requests == 2
    assert server.recorded == []
