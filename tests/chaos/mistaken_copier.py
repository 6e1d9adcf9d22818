"""A copy with confluent-kafka that makes the mistake which MISTAKE names, by the name of its cause."""

import json
import os
import signal
import socket
import struct
import sys
import time
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition

MISTAKE, BOOTSTRAP, SOURCE, TARGET = (os.environ[name] for name in ("MISTAKE", "BOOTSTRAP", "SOURCE", "TARGET"))
TRANSACTIONAL_ID = os.environ["TRANSACTIONAL_ID"]
CHECKPOINT = Path(os.environ["STATE"]) / "checkpoint.json"
PARTITIONS = 2
FIND_COORDINATOR, END_TXN = 10, 26
stopping = []


def new_consumer():
    settings = {
        "bootstrap.servers": BOOTSTRAP,
        "group.id": os.environ["GROUP"],
        "enable.auto.commit": False,
        "auto.offset.reset": "earliest",
        "session.timeout.ms": 4000,
        "heartbeat.interval.ms": 200,
        "fetch.wait.max.ms": 50,
    }
    if os.environ["INSTANCES"] == "1":  # a static member is back without waiting for the session of its predecessor
        settings["group.instance.id"] = "only"
    return Consumer(settings)


def new_producer(timeout_ms=10_000, **settings):
    transactional = {"transactional.id": TRANSACTIONAL_ID, "transaction.timeout.ms": timeout_ms}
    producer = Producer({"bootstrap.servers": BOOTSTRAP, **transactional, **settings})
    producer.list_topics(TARGET, 10)
    producer.init_transactions(20)
    return producer


def poll(consumer):
    return [each for each in consumer.consume(500, 0.2) if each.error() is None]


def send(producer, records):
    for each in records:
        producer.produce(TARGET, each.value(), each.key(), each.partition())


def next_offsets(records):
    step = {"offset-too-low": 0, "offset-too-high": 2}.get(MISTAKE, 1)
    return {each.partition(): each.offset() + step for each in records}


def as_partitions(offsets):
    return [TopicPartition(SOURCE, int(partition), offset) for partition, offset in offsets.items()]


def rewind(consumer):
    for each in consumer.committed(consumer.assignment(), 10):
        consumer.seek(TopicPartition(SOURCE, each.partition, max(each.offset, 0)))


def transact(consumer, producer, records):
    producer.begin_transaction()
    send(producer, records[:-1] if MISTAKE == "last-of-batch-dropped" else records)
    offsets = as_partitions(next_offsets(records[-1:] if MISTAKE == "offsets-of-some-partitions" else records))
    if MISTAKE == "transaction-spans-revocation":
        for _ in range(6):
            send(producer, poll(consumer))
        offsets = [each for each in consumer.position(consumer.assignment()) if each.offset >= 0]
    if offsets and MISTAKE != "offsets-outside-transaction":
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), 20)
    producer.commit_transaction(1.5 if MISTAKE == "commit-redone" else 20)
    if MISTAKE == "offsets-outside-transaction":
        consumer.commit(offsets=offsets, asynchronous=False)


def copy_in_transactions(consumer):
    producer, kept = new_producer(), []
    consumer.subscribe([SOURCE])
    while not stopping:
        if MISTAKE == "shared-transactional-id" and os.environ["INSTANCE"] == "1":
            producer = new_producer()  # so that instance 0 always loses, and not both in turn
        if not (polled := poll(consumer)):
            continue
        if MISTAKE == "shared-transactional-id" and os.environ["INSTANCE"] == "0":
            time.sleep(2)  # instance 1 has initialised the id again by then
        records, kept = kept + polled, []
        try:
            transact(consumer, producer, records)
        except KafkaException as failure:
            error = failure.args[0]
            if MISTAKE == "commit-redone" and error.code() == KafkaError._TIMED_OUT:
                producer, kept = new_producer(), records
                continue
            if not error.txn_requires_abort():
                sys.exit(f"the transaction failed: {error}")
            producer.abort_transaction(20)
            if MISTAKE != "no-rewind-after-abort":
                rewind(consumer)
            if MISTAKE == "buffer-kept-after-abort":
                kept = polled


def copy_ignoring_errors(consumer):
    producer = Producer({"bootstrap.servers": BOOTSTRAP})
    consumer.subscribe([SOURCE])
    while not stopping:
        if records := poll(consumer):
            send(producer, records)
            producer.flush(20)
            consumer.commit(offsets=as_partitions(next_offsets(records)), asynchronous=False)


def restore(consumer):
    saved = json.loads(CHECKPOINT.read_text()) if CHECKPOINT.exists() else {}
    offsets = {each: saved.get("offsets", {}).get(str(each), OFFSET_BEGINNING) for each in range(PARTITIONS)}
    consumer.assign(as_partitions(offsets))
    return offsets, saved.get("producer")


def save(**checkpoint):
    CHECKPOINT.with_suffix(".new").write_text(json.dumps(checkpoint))
    CHECKPOINT.with_suffix(".new").replace(CHECKPOINT)


def copy_without_transactions(consumer):
    """Each checkpoint is some polls old, so that there are always outputs beyond it."""
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "enable.idempotence": True})
    reached = [restore(consumer)[0]] * 3
    sys.stderr.write("copying\n")
    while not stopping:
        if records := poll(consumer):
            send(producer, records)
            producer.flush(20)
            reached = [*reached[1:], reached[-1] | next_offsets(records)]
            save(offsets=reached[0])


def request(address, api, body):
    """Send a request of version 1 about the transactional id; return what follows the throttle time in the response."""
    name = TRANSACTIONAL_ID.encode()
    frame = struct.pack(">hhihh", api, 1, 1, 0, len(name)) + name + body
    with socket.create_connection(address, 10) as connection, connection.makefile("rb") as answer:
        connection.sendall(struct.pack(">i", len(frame)) + frame)
        return answer.read(struct.unpack(">i", answer.read(4))[0])[8:]


def commit_of_predecessor(producer_id, epoch):
    """librdkafka cannot resume a transaction, so this sends the EndTxn itself."""
    host, port = BOOTSTRAP.split(",")[0].rsplit(":", 1)
    found = request((host, int(port)), FIND_COORDINATOR, b"\x01")
    node = found[4 + max(0, struct.unpack_from(">h", found, 2)[0]) :]  # after the error code and its message
    coordinator = node[6:-4].decode(), struct.unpack(">i", node[-4:])[0]
    request(coordinator, END_TXN, struct.pack(">qh?", producer_id, epoch, True))


def copy_in_two_phases(consumer):
    """Each transaction is committed after its checkpoint, or else by the process that restores that."""
    offsets, predecessor = restore(consumer)
    if predecessor:
        commit_of_predecessor(*predecessor)
    state = {}
    statistics = {"statistics.interval.ms": 100, "stats_cb": lambda text: state.update(json.loads(text)["eos"])}
    producer = new_producer(3000, **statistics)
    while state.get("producer_id", -1) < 0:
        producer.poll(0.1)
    sys.stderr.write("copying\n")
    while not stopping:
        if records := poll(consumer):
            producer.begin_transaction()
            send(producer, records)
            producer.flush(20)
            offsets |= next_offsets(records)
            save(offsets=offsets, producer=[state["producer_id"], state["producer_epoch"]])
            producer.commit_transaction(20)


def main():
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    copy = {
        "commit-after-failed-send": copy_ignoring_errors,
        "outputs-without-transaction": copy_without_transactions,
        "transaction-expired": copy_in_two_phases,
    }.get(MISTAKE, copy_in_transactions)
    consumer = new_consumer()
    copy(consumer)
    consumer.close()


if __name__ == "__main__":
    main()
