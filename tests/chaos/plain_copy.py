"""A copy without transactions, which commits its offsets as soon as its outputs are acknowledged."""

import os
import signal
import sys

from confluent_kafka import Consumer, Producer

bootstrap, source, target, group = sys.argv[1:]
producer = Producer({"bootstrap.servers": bootstrap})
settings = {"enable.auto.commit": False, "auto.offset.reset": "earliest"}
timeouts = {"session.timeout.ms": 2000, "heartbeat.interval.ms": 500}
consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group, **settings, **timeouts})
consumer.subscribe([source])
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
while True:
    if records := [each for each in consumer.consume(1000, 1) if each.error() is None]:
        for each in records:
            producer.produce(target, each.value(), each.key())
        producer.flush()
        consumer.commit(asynchronous=False)
