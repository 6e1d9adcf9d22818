"""Which requests of a program `fail-dependency` hits with `answer-lost`, over real sockets."""

from itertools import cycle, islice

import pytest

from onceproof.faults.network.fail_dependency import lose_each_write
from onceproof.harness.context.operations.http import HttpReader
from tests.unit.tapped import CLOSED, WordReader, response_to, tapped_echo

REQUESTS_A_SECOND = 10


class Program:
    """It repeats its steps on a kept connection, and sends those `on_new_connections` apart. It never retries."""

    def __init__(self, server, steps, on_new_connections):
        self._server = server
        self._steps = cycle(steps)
        self._on_new_connections = on_new_connections
        self._kept = server.connect()
        self.lost = []

    def lose(self, trap, within_s):
        self._server.set(trap)
        for step in islice(self._steps, round(within_s * REQUESTS_A_SECOND)):
            if self._response_to(step) == CLOSED:
                self.lost.append(step)
                self._kept = self._server.connect()
                break
        trap.end()
        return bool(trap.hits)

    def _response_to(self, step):
        if step not in self._on_new_connections:
            return response_to(self._kept, step.encode())
        with self._server.connect() as connection:
            return response_to(connection, step.encode())


def lost_of(steps, *, times=3, on_new_connections=(), new_reader=WordReader, goes_on=True):
    with tapped_echo(new_reader) as server:
        program = Program(server, steps, on_new_connections)
        has_lost = lose_each_write(times, 5, lose=program.lose, goes_on=lambda: goes_on)
    assert has_lost == bool(program.lost)
    return program.lost


@pytest.mark.parametrize(
    "steps",
    [["ping", "update", "COMMIT"], ["COMMIT", "ping", "update"], ["ping", "begin", "select", "update", "COMMIT"]],
)
def test_a_client_that_pings_and_updates_loses_the_responses_to_its_commits(steps):
    assert lost_of(steps) == ["COMMIT"] * 3


def test_writes_on_new_connections_are_hit_beside_a_busy_connection():
    assert lost_of([*["select"] * 9, "INSERT"], on_new_connections=["INSERT"]) == ["INSERT"] * 3


def test_a_write_that_comes_only_every_few_seconds_is_hit_too():
    reads = ["select"] * 3 * REQUESTS_A_SECOND
    assert "INSERT" in lost_of([*reads, "INSERT"], on_new_connections=["INSERT"])


def test_a_rare_write_is_preferred_to_one_that_was_hit():
    assert lost_of([*["UPDATE"] * 9, "DELETE"], times=2) == ["UPDATE", "DELETE"]


@pytest.mark.parametrize(("writes", "lost"), [("ABC", "ABC"), ("ABCDEF", "ABCD")])
def test_further_kinds_of_writes_are_hit_up_to_twice_as_many_times(writes, lost):
    assert lost_of(list(writes), times=2) == list(lost)


@pytest.mark.parametrize(
    "steps",
    [["ping", "update a", "commit"], ["\x01", "\x02\x02", "\x03\x03\x03"]],
    ids=["by their first words", "by their sizes"],
)
def test_each_request_of_an_unknown_protocol_is_hit(steps):
    assert lost_of(steps, times=2, new_reader=HttpReader) == steps


def test_a_server_that_gets_no_writes_loses_the_responses_to_reads():
    assert lost_of(["ping", "select"]) == ["select"] * 3


def test_a_program_that_does_not_commit_again_loses_no_more():
    assert lost_of(["select", "UPDATE"], goes_on=False) == ["UPDATE"]


@pytest.mark.parametrize("steps", [[], ["ping"]])
def test_a_program_without_operations_does_not_meet_the_fault(steps):
    assert lost_of(steps) == []
