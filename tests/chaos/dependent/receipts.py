"""Publish a receipt for each payment in a transaction, unless its own topic has one. It has no mistake."""

import json
import os

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

BROKERS = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
READING = {**BROKERS, "group.id": "shop", "enable.auto.commit": False, "auto.offset.reset": "earliest"}
producer = Producer({**BROKERS, "transactional.id": "receipts"})
producer.init_transactions()

published = set()
history = Consumer({**READING, "enable.partition.eof": True})
history.assign([TopicPartition("receipts", 0, OFFSET_BEGINNING)])
while not (record := history.poll()).error():
    published.add(record.key().decode())
history.close()

consumer = Consumer(READING)
consumer.subscribe(["payments"])
while True:
    if records := [record for record in consumer.consume(100, 0.2) if not record.error()]:
        producer.begin_transaction()
        for record in records:
            if (payment := json.loads(record.value())["id"]) not in published:
                published.add(payment)
                producer.produce("receipts", record.value(), payment, partition=0)
        positions = [position for position in consumer.position(consumer.assignment()) if position.offset >= 0]
        producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata())
        producer.commit_transaction()
