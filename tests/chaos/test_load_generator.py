"""The load generator survives what a fault does to the brokers, and its own end is never blamed on the application."""

import os
import signal
import threading
import time
from contextlib import closing

import pytest
from confluent_kafka import Consumer, TopicPartition

from onceproof.harness.base.deadlines import until
from onceproof.harness.base.forwarding import Forwarder
from onceproof.harness.cluster.network import topology
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.events import FaultBegins
from onceproof.workloads.episodes.commits import Commits

pytestmark = pytest.mark.long


def test_committed_offsets_are_read_after_the_coordinator_was_away_for_long(chaos_cluster):
    """librdkafka aborts the process if it finds the coordinator for a request that has timed out."""
    brokers = chaos_cluster.bootstrap(topology.OBSERVER_LANE)
    chaos_cluster.patient_admin.create_topics(["away"], partitions=1, replicas=3, config={})
    with closing(Consumer({"bootstrap.servers": brokers, "group.id": "away"})) as consumer:
        offsets = [TopicPartition("away", 0, 7)]
        until("the commit", lambda: consumer.commit(offsets=offsets, asynchronous=False), deadline_s=60)
    reachable = []
    with closing(Forwarder(("127.0.0.1", 0), lambda _: ",".join(reachable))) as door:
        source = {"name": "input", "input": "away", "bootstrap": f"127.0.0.1:{door.server_address[1]}"}
        committed = Commits([source], lambda _: ["away"])
        away_until = time.monotonic() + 12
        while time.monotonic() < away_until:
            assert committed(("input", 0)) == 0
            time.sleep(0.05)
        reachable.append(brokers)
        until("the committed offset", lambda: committed(("input", 0)) == 7, deadline_s=30)
    chaos_cluster.patient_admin.delete_topics(["away"])


@pytest.mark.parametrize("ending", [signal.SIGABRT, signal.SIGKILL], ids=lambda ending: ending.name)
@pytest.mark.timing
def test_without_its_generator_a_run_ends_at_once(chaos, ending):
    raw = {
        "name": "without-load",
        "about": "The generator ends during a long fault.",
        "workload": {"name": "copy", "records": 200_000, "records_per_s": 1_000, "observer": False},
        "faults": [{"name": "kill", "target": "leader:output/0", "at_s": 1, "lasts_s": 120}],
    }
    run = chaos.start(scenario.parse(raw, where="test"))

    def end_generator():
        run.history.wait("the fault", FaultBegins, deadline_s=60)
        os.kill(run.workers.processes.children["generator"].pid, ending)

    ender = threading.Thread(target=end_generator)
    ender.start()
    results = run.all()
    ender.join(60)
    assert results.headline == "unknown: harness-error"
    [reason] = results.reasons
    assert "the load generator ended early" in reason.says
    assert f"exit status {-ending}" in reason.says
    assert run.progress.seconds["work"] < 60
