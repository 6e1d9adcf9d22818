"""An application that registers no schema and puts its ids into headers, and a load with an older schema."""

import json
import os
import signal
import threading
from functools import cache
from pathlib import Path

from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import SerializationContext

IN_HEADER = {"schema.id.serializer": header_schema_id_serializer}
OLD = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "string"}, {"name": "qty", "type": "int"}]}


@cache
def registry():
    return SchemaRegistryClient({"url": os.environ["EVOLVED_REGISTRY"]})


@cache
def old_serializer():
    return AvroSerializer(registry(), json.dumps(OLD), conf=IN_HEADER)


def order(number, _dice):
    context = SerializationContext("old-orders", "value", [])
    return b"k", old_serializer()({"id": f"order-{number}", "qty": number}, context), context.headers


def main():
    source, target = os.environ["SOURCE"], os.environ["TARGET"]
    decode = AvroDeserializer(registry(), Path("order.avsc").read_text())
    encode = AvroSerializer(
        registry(), Path("invoice.avsc").read_text(), conf={**IN_HEADER, "auto.register.schemas": False}
    )
    common = {"bootstrap.servers": os.environ["BOOTSTRAP"]}
    producer = Producer({**common, "transactional.id": os.environ["TRANSACTIONAL_ID"]})
    producer.init_transactions(30)
    reads = {"group.id": os.environ["GROUP"], "enable.auto.commit": False, "auto.offset.reset": "earliest"}
    reads |= {"session.timeout.ms": 6_000, "heartbeat.interval.ms": 500}
    consumer, stopping = Consumer(common | reads), threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    consumer.subscribe([source])
    while not stopping.is_set():
        if records := [each for each in consumer.consume(200, 0.3) if each.error() is None]:
            producer.begin_transaction()
            for each in records:
                read = decode(each.value(), SerializationContext(source, "value", each.headers()))
                context = SerializationContext(target, "value", [])
                value = encode({"id": read["id"], "total": read["quantity"] * read["price"]}, context)
                producer.produce(target, value, headers=context.headers)
            offsets = consumer.position(consumer.assignment())
            producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), 30)
            producer.commit_transaction(30)
    consumer.close()


if __name__ == "__main__":
    main()
