"""Counts its inputs by key in transactions, as one instance, with the counts also in the topic CHANGELOG.

With GRACE_S it counts in windows of five seconds, and drops what is late. With FINAL it writes only closed windows,
and with FINAL=twice each of them twice.
"""

import os
import signal
from collections import Counter

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

SERVERS, CHANGELOG = {"bootstrap.servers": os.environ.get("BOOTSTRAP")}, os.environ.get("CHANGELOG")
WINDOW_MS, GRACE_MS = 5000, int(os.environ.get("GRACE_S", "0")) * 1000
stopping = []


def late_now_and_then(number, _random):
    """A load, of which every 50th input is half a minute late."""
    return f"key-{number % 5}", {"number": number}, [], 1_700_000_000_000 + number * 200 - 30_000 * (number % 50 == 49)


def restored():
    admin = AdminClient(SERVERS)
    try:
        admin.create_topics([NewTopic(CHANGELOG, 1, 3)])[CHANGELOG].result()
        return Counter()
    except KafkaException:
        reader = Consumer({**SERVERS, "group.id": "unused", "enable.partition.eof": True, "enable.auto.commit": False})
    reader.assign([TopicPartition(CHANGELOG, 0, 0)])
    counts = Counter()
    while (record := reader.poll(10)) and not record.error():
        counts[record.key().decode()] = int(record.value())
    reader.close()
    return counts


def changed(records, counts, times, still_open):
    """Count records, and yield the keys that are to be written."""
    for each in records:
        key, timestamp_ms, partition = each.key().decode(), each.timestamp()[1], each.partition()
        times[partition] = max(times[partition], timestamp_ms)
        start_ms = timestamp_ms // WINDOW_MS * WINDOW_MS
        closes_ms = start_ms + WINDOW_MS + GRACE_MS if GRACE_MS else float("inf")
        if closes_ms > times[partition]:
            counts[key := f"{key}@{start_ms}" if GRACE_MS else key] += 1
            still_open[key] = partition, closes_ms if "FINAL" in os.environ else 0
    for key in [key for key, (partition, closes_ms) in still_open.items() if closes_ms <= times[partition]]:
        del still_open[key]
        yield key


def main():
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    producer = Producer({**SERVERS, "transactional.id": os.environ["TRANSACTIONAL_ID"]})
    producer.init_transactions()
    counts, times, still_open = restored(), Counter(), {}
    own = {"group.id": os.environ["GROUP"], "enable.auto.commit": False, "auto.offset.reset": "earliest"}
    own |= {"session.timeout.ms": 6_000, "heartbeat.interval.ms": 500}
    consumer = Consumer({**SERVERS, **own, "fetch.wait.max.ms": 50})
    consumer.subscribe([os.environ["SOURCE"]])
    while not stopping:
        if records := [each for each in consumer.consume(500, 0.2) if each.error() is None]:
            producer.begin_transaction()
            for key in changed(records, counts, times, still_open):
                for topic in [os.environ["TARGET"]] * (1 + (os.environ.get("FINAL") == "twice")) + [CHANGELOG]:
                    producer.produce(topic, str(counts[key]), key)
            ends = {(each.topic(), each.partition()): each.offset() + 1 for each in records}
            offsets = [TopicPartition(*place, end) for place, end in ends.items()]
            producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
            producer.commit_transaction()
    consumer.close()


if __name__ == "__main__":
    main()
