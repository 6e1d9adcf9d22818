"""Each group protocol's assignments are read, and an unknown protocol is passed over."""

import base64
import struct

import pytest

from onceproof.harness.record.apis import JOIN_GROUP, STREAMS_GROUP_HEARTBEAT, SYNC_GROUP
from onceproof.harness.record.memberships import Memberships

FIRST, SECOND = (0, 1), (1, 1)


def text(value):
    return struct.pack(">h", len(value)) + value.encode()


def lists(named):
    entries = (text(name) + struct.pack(f">i{len(each)}i", len(each), *each) for name, each in named.items())
    return struct.pack(">i", len(named)) + b"".join(entries)


def connect(assigned, revoked=None, *, version=2, delay_ms=0):
    data = struct.pack(">hh", version, 0) + text("leader") + text("http://127.0.0.1:8083/") + struct.pack(">q", 200)
    data += lists(assigned)
    if version:
        data += (struct.pack(">i", -1) if revoked is None else lists(revoked)) + struct.pack(">i", delay_ms)
    return data


def sync(groups, process, protocol, data):
    groups.on_request(process, JOIN_GROUP, {"groupId": "g", "protocolType": protocol})
    request = {"groupId": "g", "memberId": f"member-{process}"}
    groups.on_request(process, SYNC_GROUP, request)
    return groups.on_response(process, SYNC_GROUP, request, {"assignment": base64.b64encode(data).decode()})


def test_connect_assigns_tasks_step_by_step():
    groups = Memberships()
    sync(groups, FIRST, "connect", connect({"copy": [-1, 0, 1]}))
    sync(groups, SECOND, "connect", connect({}))
    assert groups.by_worker() == {0: {("copy", 0), ("copy", 1)}, 1: set()}
    sync(groups, FIRST, "connect", connect({}, {"copy": [1]}))
    sync(groups, SECOND, "connect", connect({"copy": [1]}))
    assert groups.by_worker() == {0: {("copy", 0)}, 1: {("copy", 1)}}
    assert (groups.of_process(FIRST), groups.delay_s) == (set(), 0)  # tasks are no partitions
    assert groups.assigned_topics() == set()
    groups.ended(FIRST)
    sync(groups, SECOND, "connect", connect({}, delay_ms=300_000))
    assert (groups.by_worker(), groups.delay_s) == ({1: {("copy", 1)}}, 300)


def test_eager_connect_assigns_all_tasks_each_time():
    groups = Memberships()
    for task in (0, 1):
        sync(groups, FIRST, "connect", connect({"copy": [task]}, version=0))
    assert groups.by_worker() == {0: {("copy", 1)}}


def test_a_partition_that_another_member_gets_is_lost():
    groups = Memberships()
    sync(groups, FIRST, "consumer", b"\0\1" + lists({"in": [0, 1]}))
    sync(groups, SECOND, "consumer", b"\0\1" + lists({"in": [1]}))
    assert groups.by_worker() == {0: {("in", 0)}, 1: {("in", 1)}}
    assert groups.assigned_topics() == {"in"}


@pytest.mark.parametrize("protocol", ["sr", "consumer", "connect"])
@pytest.mark.parametrize("data", [b'{"error": 0, "master": "a"}', b"\0\1\0\0\0\1\0\2\xff\xfe\0\0\0\0", b"\0"])
def test_an_assignment_that_cannot_be_read_is_passed_over(protocol, data):
    groups = Memberships()
    assert not sync(groups, FIRST, protocol, data)
    assert (groups.by_worker(), groups.protocols) == ({}, {"g": protocol})


def test_streams_assigns_the_partitions_of_a_subtopology():
    groups = Memberships()
    subtopologies = [
        {"subtopologyId": "0", "sourceTopics": ["orders", "payments"], "repartitionSourceTopics": []},
        {"subtopologyId": "1", "sourceTopics": [], "repartitionSourceTopics": [{"name": "by-key"}]},
    ]
    request = {"groupId": "g", "memberId": "a", "topology": {"subtopologies": subtopologies}}
    groups.on_request(FIRST, STREAMS_GROUP_HEARTBEAT, request)
    active = [{"subtopologyId": "0", "partitions": [1]}, {"subtopologyId": "1", "partitions": [0]}]
    standby = [{"subtopologyId": "1", "partitions": [1]}]
    assert groups.on_response(FIRST, STREAMS_GROUP_HEARTBEAT, request, {"activeTasks": active, "standbyTasks": standby})
    assert not groups.on_response(FIRST, STREAMS_GROUP_HEARTBEAT, request, {"activeTasks": None})
    assert groups.of_process(FIRST) == {("orders", 1), ("payments", 1), ("by-key", 0)}
