"""The request proxy on a real cluster: each action on a Produce request, by what the client sees and the log holds."""

import struct
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from typing import Any

import pytest
from confluent_kafka import Producer

from onceproof.harness.base.deadlines import until
from onceproof.harness.cluster.admin_api import plain_requests
from onceproof.harness.cluster.admin_api.admin import Admin, AdminError
from onceproof.harness.cluster.lane_share import LaneShare
from onceproof.harness.cluster.network import topology
from onceproof.harness.cluster.network.request_proxy import Action, Wire
from onceproof.harness.cluster.protocols import Cluster
from onceproof.harness.record import apis

pytestmark = pytest.mark.chaos
_LANE = 4
_GIVES_UP_MS = 5000  # a cold cluster takes 2 s until the first request


class Lane:
    """One lane that leads through the request proxy, its own topic, and the journal of the proxy."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.admin = cluster, cluster.admin
        self.journal: list[dict[str, Any]] = []
        self.topic = f"wire-{time.time_ns()}"
        cluster.patient_admin.create_topics([self.topic], partitions=1, replicas=3, config={})
        until("a leader", lambda: self.admin.partitions(self.topic)[0].leader, deadline_s=20)
        self.links = topology.lane_links(_LANE)
        cluster.put_wire(self.links, self.journal.append)

    @property
    def wire(self) -> Wire:
        assert self.cluster.wire is not None
        return self.cluster.wire

    def rule(self, action: Action, **more: Any) -> None:
        self.wire.rule("the-rule", links=self.links, action=action, api="Produce", **more)

    def produce(self, while_waiting: Callable[[], None] = lambda: None) -> str | None:
        """Send one record and wait for its response. Returns the name of the error, or None."""
        told: list[Any] = []
        producer = Producer(
            {
                "bootstrap.servers": self.cluster.bootstrap(_LANE),
                "enable.idempotence": True,
                "log_level": 0,
                "message.timeout.ms": _GIVES_UP_MS,
                "socket.timeout.ms": 1000,
                "client.id": "lane-test",
            }
        )
        producer.produce(self.topic, b"value", partition=0, on_delivery=lambda error, _: told.append(error))
        while_waiting()
        producer.flush(15)
        return told[0].name() if told[0] is not None else None

    def events(self, kind: str) -> list[dict[str, Any]]:
        return [event for event in self.journal if event["event"] == kind]

    def records(self) -> int:
        place = self.topic, 0
        return self.admin.offsets([place], "latest", "read_uncommitted")[place]


@pytest.fixture
def lane(chaos_cluster: Cluster) -> Iterator[Lane]:
    lane = Lane(chaos_cluster)
    try:
        yield lane
    finally:
        chaos_cluster.take_wire_out()
        lane.admin.delete_topics([lane.topic])
        assert chaos_cluster.healthy()


def test_held_past_the_clients_patience_it_arrives_when_it_is_released(lane: Lane) -> None:
    lane.rule("hold", requests=0)
    assert lane.produce() == "_MSG_TIMED_OUT"
    assert lane.records() == 0
    lane.wire.release("the-rule")
    until("the record", lambda: lane.records() == 1, deadline_s=10)
    assert len(lane.events("matched")) >= 2  # the client repeated the request on another connection
    assert {event["client"] for event in lane.events("matched")} == {"lane-test"}


@pytest.mark.long
def test_only_the_first_is_held_when_one_is_meant(lane: Lane) -> None:
    lane.rule("hold")
    assert lane.produce() is None
    lane.wire.release("the-rule")
    until("the held one's answer", lambda: lane.events("answered"), deadline_s=10)
    assert lane.records() == 1  # the broker had seen its sequence number before


def test_a_dropped_response_is_asked_for_again(lane: Lane) -> None:
    lane.rule("drop-response")
    assert lane.produce() is None
    assert len(lane.events("dropped")) == 1
    assert lane.records() == 1


def test_a_change_of_topics_whose_response_is_lost_has_not_failed(lane, monkeypatch):
    topic = f"{lane.topic}-new"
    shape = {"partitions": 1, "replicas": 3, "config": {}}

    def lose_response(api, key):
        monkeypatch.setitem(apis.ALL_KEYS, api, key)
        lane.wire.rule(f"{api}-{len(lane.journal)}", links=lane.links, action="drop-response", api=api)

    def await_brokers(what, has_it):
        until(what, lambda: all(has_it() for _ in range(10)), deadline_s=20)

    with closing(Admin(lane.cluster.bootstrap(_LANE), name="lane-test", patient=True)) as admin:
        lose_response("CreateTopics", 19)
        admin.create_topics([topic], **shape)
        await_brokers("the topic", lambda: topic in admin.topics())
        with pytest.raises(AdminError, match="TopicExists"):
            admin.create_topics([topic], **shape)
        lose_response("CreatePartitions", 37)
        admin.add_partitions(topic, 2)
        await_brokers("its partitions", lambda: len(admin.partitions(topic)) == 2)
        with pytest.raises(AdminError, match="InvalidPartitions"):
            admin.add_partitions(topic, 2)
        lose_response("DeleteTopics", 20)
        admin.delete_topics([topic])
        await_brokers("its deletion", lambda: topic not in admin.topics())
        with pytest.raises(AdminError, match="UnknownTopicOrPartition"):
            admin.delete_topics([topic])
        lose_response("CreateTopics", 19)
        with pytest.raises(AdminError, match="TopicExists"):
            admin.create_topics([topic], **shape, shared=True)
        admin.delete_topics([topic])
    assert len(lane.events("dropped")) == 4


@pytest.mark.long
def test_what_is_closed_is_never_delivered(lane: Lane) -> None:
    lane.rule("close", requests=0)
    assert lane.produce() == "_MSG_TIMED_OUT"
    assert lane.events("matched") and not lane.events("delivered")
    assert lane.records() == 0


@pytest.mark.long
def test_a_delay_is_kept(lane: Lane) -> None:
    lane.rule("delay", delay_ms=500)
    started = time.monotonic()
    assert lane.produce() is None
    assert time.monotonic() - started >= 0.5


@pytest.mark.long
@pytest.mark.parametrize("other", [{"client": "somebody-else"}, {"links": ["lane1->broker1"]}])
def test_others_are_left_alone(lane: Lane, other: dict[str, Any]) -> None:
    lane.wire.rule("the-rule", **{"links": lane.links, "action": "hold", "api": "Produce", "requests": 0, **other})
    assert lane.produce() is None
    assert not lane.journal


@pytest.mark.long
def test_records_that_are_never_answered_are_not_kept(lane: Lane) -> None:
    """They are more than the proxy has memory for."""
    lane.wire.report(set(lane.links))
    settings = {"bootstrap.servers": lane.cluster.bootstrap(_LANE), "acks": 0, "compression.type": "none"}
    producer, value = Producer(settings), bytes(900_000)
    for _ in range(500):
        producer.produce(lane.topic, value, partition=0)
        assert producer.flush(30) == 0
    until("all records", lambda: lane.records() == 500, deadline_s=60)
    assert sum(event["api"] == 0 for event in lane.events("request")) == 500


@pytest.mark.parametrize(
    ("answer", "error", "records"),
    [
        ({"error": 10}, "MSG_SIZE_TOO_LARGE", 0),
        ({"error": -1, "applied": True}, "UNKNOWN", 1),
        pytest.param({"error": 7, "applied": True}, None, 1, marks=pytest.mark.long),  # its retry is a duplicate
        pytest.param({"error": 10, "versions": [99]}, None, 1, marks=pytest.mark.long),
        pytest.param({"error": 10, "only": "transactional"}, None, 1, marks=pytest.mark.long),
    ],
)
def test_an_error_is_given_before_or_after_the_effect(lane, answer, error, records):
    lane.rule("answer", answer=answer)
    assert (lane.produce(), lane.records()) == (error, records)
    fits = answer.keys().isdisjoint({"versions", "only"})
    if fits:  # the client is answered before the proxy tells of it
        until("the proxy to tell its answer", lambda: lane.events("answered"), deadline_s=5)
    assert [each["errors"] for each in lane.events("answered")] == [[answer["error"]]] * fits


def test_a_request_of_an_older_epoch_begins_no_transaction(lane):
    def send(api, epoch, rest):
        body = plain_requests.string(lane.topic) + struct.pack(">qh", 7, epoch) + rest
        plain_requests.ask(lane.cluster.bootstrap(_LANE).split(",")[0], api, 0, body, timeout_s=2)

    group, name = plain_requests.string("group"), lane.links[0].partition("->")[0]
    lane.wire.follow(name)
    lane.wire.stop("the-stop", lane=name, phase="begun", transaction=2)
    send(apis.ADD_OFFSETS_TO_TXN, 5, group)
    send(apis.END_TXN, 5, b"\0")
    send(apis.ADD_OFFSETS_TO_TXN, 4, group)
    with pytest.raises(TimeoutError):
        send(apis.ADD_OFFSETS_TO_TXN, 6, group)
    lane.wire.go("the-stop")
    assert [each["transaction"] for each in lane.events("stopped")] == [2]


@pytest.mark.long
def test_runs_that_share_a_cluster_have_rules_and_links_of_their_own(chaos_cluster):
    held, free = (Lane(LaneShare(chaos_cluster, lanes)) for lanes in ((1, 2, 3, 4), (5, 6, 7, 8)))
    try:
        held.rule("hold", requests=0)
        free.rule("delay")
        assert held.produce() == "_MSG_TIMED_OUT"
        held.cluster.proxies.break_links(held.links, "cut", fault="0-cut")
        free.cluster.heal()
        assert (held.cluster.healthy(), free.cluster.healthy()) == (False, True)
        held.cluster.take_wire_out()
        assert free.produce() is None
        assert [each["link"] in free.links for each in free.events("matched")] == [True]
        assert (held.records(), free.records()) == (0, 1)
    finally:
        for each in (held, free):
            each.cluster.take_wire_out()
            each.cluster.heal()
            each.admin.delete_topics([each.topic])
    assert chaos_cluster.healthy()
