"""Asks a mail service to send one mail for each order, and commits its offset only after the service has agreed.

A call that fails is repeated until it succeeds. The service may have sent the mail all the same, so each call has the
order's number as its idempotency key. With the argument `no-key` it has none, and such a mail is sent twice.
"""

import http.client
import json
import logging
import os
import signal
import sys
import threading
import time
from urllib.parse import urlsplit

from confluent_kafka import Consumer, KafkaError, KafkaException

COMMIT_EVERY_S = 0.2
PAUSE_S = 0.2
log = logging.getLogger("mailer")
stopping = threading.Event()
url = urlsplit(os.environ["MAIL_URL"])
service = http.client.HTTPConnection(url.netloc, timeout=5)


def order_of(value: bytes | None) -> dict[str, object] | None:
    """Return the order in a record; None for a tombstone, and for a value that is no order."""
    try:
        order = json.loads(value or b"")
    except ValueError:
        return None
    return order if isinstance(order, dict) and "number" in order else None


def send(order: dict[str, object]) -> bool:
    """Call the service until it agrees. Return False if the program is stopped before that."""
    headers = {"Content-Type": "application/json"}
    if "no-key" not in sys.argv:
        headers["Idempotency-Key"] = f"order-{order['number']}"
    mail = json.dumps({"order": order["number"], "text": order.get("text")}).encode()
    while True:
        pause_s = PAUSE_S
        try:
            service.request("POST", f"{url.path}/mails", mail, headers)
            answer = service.getresponse()
            answer.read()
            if 200 <= answer.status < 300:
                return True
            pause_s = float(answer.getheader("Retry-After", PAUSE_S))
            log.warning("order %s: the service answers %d", order["number"], answer.status)
        except (OSError, http.client.HTTPException) as error:
            service.close()
            log.warning("order %s: %r", order["number"], error)
        if stopping.wait(pause_s):
            return False


def commit(consumer: Consumer) -> None:
    """Commit what has been polled. A commit that is refused is made up for by the next one, or by the next owner."""
    try:
        consumer.commit(asynchronous=False)
    except KafkaException as error:
        if error.args[0].code() != KafkaError._NO_OFFSET:
            log.warning("not committed: %s", error)


def main() -> None:
    """Send mails until SIGTERM."""
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    consumer = Consumer(
        {
            "bootstrap.servers": os.environ["BOOTSTRAP"],
            "group.id": os.environ["GROUP"],
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
            "isolation.level": "read_committed",
            "session.timeout.ms": 6000,
            "heartbeat.interval.ms": 1000,
        }
    )
    consumer.subscribe([os.environ["SOURCE"]])
    committed_at = time.monotonic()
    while not stopping.is_set():
        record = consumer.poll(0.1)
        order = None if record is None or record.error() else order_of(record.value())
        if order is not None and not send(order):
            break
        if time.monotonic() - committed_at > COMMIT_EVERY_S:
            commit(consumer)
            committed_at = time.monotonic()
    consumer.close()


if __name__ == "__main__":
    main()
