"""Calls of librdkafka that have no time-out of their own."""

from functools import partial

import pytest
from confluent_kafka import Consumer, KafkaException, TopicPartition

from onceproof.workloads.clients.librdkafka.calls import bounded


@pytest.mark.parametrize(("seconds", "says"), [(0.1, "no answer within 0.1 s"), (30, "_WAIT_COORD")])
def test_a_commit_without_a_coordinator_ends_with_our_time_out_or_its_own_error(seconds, says):
    consumer = Consumer({"group.id": "g", "session.timeout.ms": 1000, "heartbeat.interval.ms": 100, "log_level": 0})
    with pytest.raises(KafkaException, match=says):
        bounded(partial(consumer.commit, offsets=[TopicPartition("t", 0, 1)], asynchronous=False), seconds)
