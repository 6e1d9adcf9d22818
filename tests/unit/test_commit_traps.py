"""What traps do to the commits that pass through a store proxy, with real sockets and a server that keeps them."""

import http.client
from contextlib import ExitStack, closing
from urllib.parse import urlsplit

import pytest

from onceproof.harness.base.deadlines import until
from onceproof.harness.base.http_server import Answer, HttpServer
from onceproof.harness.context import commit_disturbances
from onceproof.harness.context.operations.http_trap import HttpTrap
from onceproof.harness.context.store_proxy import CommitRequest, StoreProxy
from onceproof.harness.record.events import StoreCommitAnswered, StoreCommitDelivered

_PATIENCE_S = 10


class Lake:
    """Its server refuses the commit `conflict`, and has `applied` any other."""

    def __init__(self, held):
        self._held = held
        self._events = []
        self.applied = []
        self.failures = []
        server = held.enter_context(closing(HttpServer(self._apply, self.failures.append)))
        self.proxy = held.enter_context(closing(StoreProxy(server.url, self._events.append, self.failures.append)))
        self.commits = self.proxy.watch("lake", lambda request: CommitRequest(id=request.body.decode()))

    def send(self, body):
        connection = http.client.HTTPConnection(urlsplit(self.proxy.url(0)).netloc, timeout=_PATIENCE_S)
        self._held.callback(connection.close)
        connection.request("POST", "/commit", body)
        return connection

    def commit(self, body):
        return status_of(self.send(body))

    def recorded(self, kind):
        return [(event.number, event.status, event.fault) for event in self._events if isinstance(event, kind)]

    def _apply(self, request, client):
        is_conflict = request.body == b"conflict"
        if not is_conflict:
            self.applied.append(request.body.decode())
        client.answer(Answer(status=409 if is_conflict else 200))


@pytest.fixture
def lake():
    with ExitStack() as held:
        started = Lake(held)
        yield started
    assert started.failures == []


def status_of(connection):
    try:
        return connection.getresponse().status
    except ConnectionError:
        return None


def soon(what, condition):
    until(what, condition, deadline_s=_PATIENCE_S, every_s=0.01)


@pytest.mark.parametrize(("mode", "status"), [("refused", 500), ("throttled", 503), ("outage", None)])
def test_a_failure_takes_every_commit_until_it_ends(lake, mode, status):
    disturbance = commit_disturbances.disturb(lake.commits, mode, "fault")
    assert not disturbance.reached()
    assert [lake.commit("a"), lake.commit("b")] == [status, status]
    assert disturbance.reached()
    disturbance.end()
    assert lake.commit("c") == 200
    assert lake.applied == ["c"]


def test_only_the_response_to_one_accepted_commit_is_lost(lake):
    disturbance = commit_disturbances.disturb(lake.commits, "answer-lost", "fault")
    assert lake.commit("conflict") == 409
    assert not disturbance.reached()
    assert [lake.commit("a"), lake.commit("b")] == [None, 200]
    assert lake.applied == ["a", "b"]
    assert lake.recorded(StoreCommitDelivered)[1:] == [(2, 200, "fault"), (3, 200, "")]


def test_a_hold_takes_one_commit_and_then_all_and_delivers_those_whose_clients_have_stayed(lake):
    disturbance = commit_disturbances.disturb(lake.commits, "held", "fault")
    stays = lake.send("stays")
    soon("the first commit", disturbance.reached)
    assert lake.commit("overtakes") == 200
    disturbance.widen()
    lake.send("leaves").close()
    soon("the end of its connection", lambda: (3, None, "fault") in lake.recorded(StoreCommitAnswered))
    assert lake.applied == ["overtakes"]
    disturbance.end()
    assert status_of(stays) == 200
    assert lake.applied == ["overtakes", "stays"]


@pytest.mark.parametrize(("response", "status"), [(Answer(status=504), 504), (None, None)])
def test_a_commit_that_has_got_another_response_can_be_delivered_later(lake, response, status):
    trap = lake.commits.set(HttpTrap(name="fault", action="withhold"))
    connection = lake.send("late")
    soon("the commit", lambda: trap.hits)
    trap.end_with(response)
    trap.end_with(Answer(status=500))
    assert status_of(connection) == status
    assert lake.commit("successor") == 200
    trap.caught.deliver()
    assert lake.applied == ["successor", "late"]
    assert lake.recorded(StoreCommitDelivered) == [(2, 200, ""), (1, 200, "fault")]


def test_a_trap_that_watches_leaves_a_commit_to_the_next_and_does_not_claim_it(lake):
    watching = lake.commits.set(HttpTrap(name="watching", action="watch", lasts=True))
    lake.commits.set(HttpTrap(name="closing", action="close"))
    assert [lake.commit("a"), lake.commit("b")] == [None, 200]
    assert len(watching.hits) == 2
    assert lake.recorded(StoreCommitDelivered) == [(2, 200, "")]


def test_a_held_commit_ends_with_the_proxy(lake):
    trap = lake.commits.set(HttpTrap(name="fault", action="withhold"))
    lake.send("a")
    soon("the commit", lambda: trap.hits)
    lake.proxy.close()
    soon("its end", lambda: lake.recorded(StoreCommitAnswered))
    assert lake.applied == []
