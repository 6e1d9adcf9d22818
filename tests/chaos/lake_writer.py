"""A consumer that writes to the Delta table or the Maildir TARGET, and then commits its offsets.

It leaves out the input LOSE, and writes the input REPEAT twice. A mail's name makes a second delivery harmless.
"""

import json
import os
import signal
import time
from pathlib import Path

from confluent_kafka import Consumer, KafkaException

TARGET, LOSE, REPEAT = Path(os.environ["TARGET"]), int(os.environ.get("LOSE", -1)), int(os.environ.get("REPEAT", -1))
stopping = []


def to_delta(rows):
    write_deltalake(TARGET, pa.Table.from_pylist(rows), mode="append", partition_by=["odd"])


def to_maildir(rows):
    for each in rows:
        while not stopping:
            try:
                (draft := TARGET / "tmp" / str(os.getpid())).write_text(f"Subject: a\n\n{json.dumps(each)}")
                draft.rename(TARGET / "new" / str(each["number"]))
                break
            except OSError:
                if os.environ.get("GIVES_UP"):
                    break
                time.sleep(0.1)


if __name__ == "__main__":
    if (write := to_maildir if (TARGET / "new").is_dir() else to_delta) is to_delta:
        import pyarrow as pa
        from deltalake import write_deltalake
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    settings = {"auto.offset.reset": "earliest", "enable.auto.commit": False, "session.timeout.ms": 6_000}
    consumer = Consumer({"bootstrap.servers": os.environ["BOOTSTRAP"], "group.id": os.environ["GROUP"], **settings})
    consumer.subscribe([os.environ["SOURCE"]])
    while not stopping:
        orders = [json.loads(each.value()) for each in consumer.consume(500, 0.5) if not each.error()]
        rows = [each | {"odd": each["number"] % 2} for each in orders if each["number"] != LOSE]
        if rows:
            write(rows + [each for each in rows if each["number"] == REPEAT])
        if orders and not stopping:
            try:
                consumer.commit(asynchronous=False)
            except KafkaException:
                time.sleep(0.1)
    consumer.close()
