"""A copy with a group of its own choice, which misbehaves as its first argument says.

poison    it drops each hundredth input, and ends at input 1000 each time
hangs     it waits for ever after its restart, when it has initialised its producer
sets-up   it commits three transactions on a topic of its own before it reads
"""

import json
import os
import signal
import sys
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

how, bootstrap, source, target, name, state = sys.argv[1:]
producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": name, "transaction.timeout.ms": 5000})
producer.init_transactions(30)
started = Path(state, "started")
if how == "hangs" and started.exists():
    sys.stderr.write("waiting for a lock\n")
    signal.pause()
if how == "sets-up" and not started.exists():
    admin = AdminClient({"bootstrap.servers": bootstrap})
    admin.create_topics([NewTopic(f"{name}-configs", 1, 3)])[f"{name}-configs"].result(30)
    for _ in range(3):
        producer.begin_transaction()
        producer.produce(f"{name}-configs", b"setting")
        producer.commit_transaction(30)
started.touch()
consumer = Consumer(
    {
        "bootstrap.servers": bootstrap,
        "group.id": "a-group-of-its-own",
        "enable.auto.commit": False,
        "auto.offset.reset": "earliest",
        "session.timeout.ms": 2000,
        "heartbeat.interval.ms": 500,
    }
)
consumer.subscribe([source])
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
while True:
    if not (records := [each for each in consumer.consume(100, 0.2) if each.error() is None]):
        continue
    producer.begin_transaction()
    for each in records:
        number = json.loads(each.value())["number"]
        if how == "poison" and number == 1000:
            raise LookupError("input 1000 has no price")
        if how != "poison" or number % 100:
            producer.produce(target, each.value(), each.key())
    offsets = {each.partition(): TopicPartition(source, each.partition(), each.offset() + 1) for each in records}
    producer.send_offsets_to_transaction(list(offsets.values()), consumer.consumer_group_metadata(), 30)
    producer.commit_transaction(30)
