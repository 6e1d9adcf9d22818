"""The member of a share group that the run `share` was recorded with: it accepts a batch after its outputs."""

import os
import signal

from confluent_kafka import Producer, ShareConsumer

stopped = []
signal.signal(signal.SIGTERM, lambda *_: stopped.append(True))
servers = {"bootstrap.servers": os.environ["BOOTSTRAP"]}
producer = Producer({**servers, "enable.idempotence": True})
consumer = ShareConsumer({**servers, "group.id": os.environ["GROUP"], "share.acknowledgement.mode": "explicit"})
consumer.subscribe([os.environ["SOURCE"]])
while not stopped:
    records = list(consumer.poll(0.2))
    for each in records:
        producer.produce(os.environ["TARGET"], each.value(), each.key())
    producer.flush()
    for each in records:
        consumer.acknowledge(each)
    if records:
        consumer.commit_sync()
consumer.close()
