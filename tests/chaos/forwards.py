"""Copy the topic `placed` to the topic NAME, in the group NAME: forwards.py BOOTSTRAP NAME."""

import sys

from confluent_kafka import Consumer, Producer


def forward(bootstrap, name):
    settings = {"group.id": name, "enable.auto.commit": False, "auto.offset.reset": "earliest"}
    settings |= {"session.timeout.ms": 6_000, "heartbeat.interval.ms": 500}
    consumer = Consumer({"bootstrap.servers": bootstrap, **settings})
    producer = Producer({"bootstrap.servers": bootstrap})
    consumer.subscribe(["placed"])
    while True:
        if records := [record for record in consumer.consume(100, 0.1) if not record.error()]:
            for record in records:
                producer.produce(name, record.value(), record.key())
            producer.flush()
            consumer.commit(asynchronous=False)


if __name__ == "__main__":
    forward(*sys.argv[1:])
