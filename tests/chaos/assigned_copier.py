"""A transactional copier that assigns its partitions. With the argument `fixed`, it notices a recreated topic."""

import os
import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicCollection, TopicPartition
from confluent_kafka.admin import AdminClient

SOURCE, TARGET = os.environ["SOURCE"], os.environ["TARGET"]
COMMON = {"bootstrap.servers": os.environ["BOOTSTRAP"]}
OWN_COMMITS = {"group.id": os.environ["GROUP"], "enable.auto.commit": False, "auto.offset.reset": "earliest"}

admin = AdminClient(COMMON)
consumer = Consumer(COMMON | OWN_COMMITS)
producer = Producer(COMMON | {"transactional.id": os.environ["TRANSACTIONAL_ID"]})


def described():
    while True:
        try:
            return admin.describe_topics(TopicCollection([SOURCE]), request_timeout=10)[SOURCE].result()
        except KafkaException as error:
            sys.stderr.write(f"{error}\n")


def copy(records):
    producer.begin_transaction()
    for record in records:
        producer.produce(TARGET, record.value(), record.key(), record.partition())
    ends = {record.partition(): record.offset() + 1 for record in records}
    positions = [TopicPartition(SOURCE, partition, end) for partition, end in ends.items()]
    producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata(), 30)
    producer.commit_transaction(30)


producer.init_transactions(30)
topic = described()
consumer.assign([TopicPartition(SOURCE, partition.id) for partition in topic.partitions])
while True:
    records = [record for record in consumer.consume(200, 0.3) if record.error() is None]
    if records and "fixed" in sys.argv and str(described().topic_id) != str(topic.topic_id):
        topic = described()
        consumer.assign([TopicPartition(SOURCE, partition.id, OFFSET_BEGINNING) for partition in topic.partitions])
    elif records:
        copy(records)
