"""A member of a share group that copies records, and is right unless MISTAKE names a cause."""

import json
import os
import signal
import time

from confluent_kafka import AcknowledgeType, Producer, ShareConsumer

MISTAKE, SERVERS = os.environ.get("MISTAKE", ""), {"bootstrap.servers": os.environ["BOOTSTRAP"]}
stopping, errors = [], []


def is_refused(record):
    """Whether the record is poison, or one of those that two of the mistakes cannot process."""
    try:
        number = json.loads(record.value())["number"]
    except (TypeError, ValueError):
        return True
    return MISTAKE in ("accepted-without-output", "archived-without-output") and number % 50 == 7


def main():
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    transactional = {"transactional.id": os.environ["TRANSACTIONAL_ID"]} if "TRANSACTIONAL_ID" in os.environ else {}
    producer = Producer({**SERVERS, "enable.idempotence": True, **transactional})
    if transactional:
        producer.init_transactions()
    consumer = ShareConsumer({**SERVERS, "group.id": os.environ["GROUP"], "share.acknowledgement.mode": "explicit"})
    consumer.subscribe([os.environ["SOURCE"]])
    while not stopping:
        records = [(each, is_refused(each)) for each in consumer.poll(0.2)]
        errors.clear()
        if transactional and records:
            producer.begin_transaction()
        for each in (each for each, refused in records if not refused):
            producer.produce(os.environ["TARGET"], each.value(), on_delivery=lambda e, _: e and errors.append(e))
        if transactional and records:
            producer.commit_transaction()
        if MISTAKE != "accepted-ahead-of-outputs":
            producer.flush()
        if failed := errors and MISTAKE != "accepted-after-failed-write":
            time.sleep(0 if MISTAKE == "no-pause" else 2)  # or the outage would use up all deliveries
        for each, refused in records:
            rejected = refused and MISTAKE != "accepted-without-output"
            kind = AcknowledgeType.RELEASE if failed else AcknowledgeType.ACCEPT
            consumer.acknowledge(each, AcknowledgeType.REJECT if rejected else kind)
        if records:
            consumer.commit_sync()
    producer.flush()
    consumer.close()


if __name__ == "__main__":
    main()
