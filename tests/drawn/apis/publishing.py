"""How the events of a drawn API reach its topic: directly, or through an outbox."""

import time
from datetime import UTC, datetime
from functools import partial
from typing import NamedTuple

from confluent_kafka import KafkaException, Producer

from tests.drawn import sinks

_DELIVERY_S = 8
_LEASE_MS = 3_000


class Event(NamedTuple):
    """`subject` is the key of its record."""

    receipt: str
    subject: str
    payload: str


class Publisher:
    def __init__(self, topic, log):
        self._topic = topic
        self._log = log
        self._producer = self._new_producer()

    def _new_producer(self):
        settings = {"enable.idempotence": True, "linger.ms": 0, "delivery.timeout.ms": 1000 * _DELIVERY_S}
        return Producer(sinks.client_config() | settings)

    def send(self, events, *, wait_s=_DELIVERY_S + 1):
        """Return the events that the brokers have confirmed in time. The others may still arrive."""
        producer = self._producer
        errors = {}

        def note_report(event, error, _record):
            if error is None:
                self._log(confirmed=event.receipt)
            errors[event] = error

        try:
            for event in events:
                headers = {"receipt": event.receipt}
                report = partial(note_report, event)
                producer.produce(self._topic, event.payload, event.subject, headers=headers, on_delivery=report)
            deadline = time.monotonic() + wait_s
            producer.poll(0)
            while len(errors) < len(events) and time.monotonic() < deadline:
                producer.poll(0.005)
        except KafkaException as error:  # after a fatal error, only a new producer can send
            self._log(failed=str(error))
            self._producer = self._new_producer()
        return [event for event in events if event in errors and errors[event] is None]

    def publish(self, event):
        """Raise OSError unless the brokers confirm the event."""
        if not self.send([event]):
            raise OSError("the event was not confirmed")

    def flush(self):
        self._producer.flush(_DELIVERY_S)


class Outbox:
    """An event is due only when the earlier ones of its subject are done, so no relay can change their order."""

    def __init__(self, drawn, database, publisher):
        self._kind = drawn.outbox
        self._marks_first = drawn.mistake == "relay-marks-first"
        self._database = database
        self._publisher = publisher
        self._is_pending = "true" if self._kind == "deleted" else "done IS NULL"

    def add(self, execute, event):
        execute("INSERT INTO {outbox} (receipt, subject, payload) VALUES (?, ?, ?)", *event)

    def pending_receipts(self, execute):
        return [receipt for (receipt,) in execute("SELECT receipt FROM {outbox} WHERE " + self._is_pending)]

    def relay(self):
        """Send the events that are due. Raises OSError."""
        if self._marks_first:
            with self._database.transaction() as execute:
                events = self._take_due(execute)
                self._finish(execute, events)
            self._publisher.send(events)
        elif self._database.locks_rows and self._kind != "leased":
            with self._database.transaction() as execute:
                events = self._take_due(execute)
                self._finish(execute, self._publisher.send(events))
        else:
            with self._database.transaction() as execute:
                events = self._take_due(execute)
            if confirmed := self._publisher.send(events):
                with self._database.transaction() as execute:
                    self._finish(execute, confirmed)

    def _take_due(self, execute):
        now_ms = round(1000 * time.time())
        oldest = "SELECT min(line) FROM {outbox} WHERE " + self._is_pending + " GROUP BY subject"
        conditions = [self._is_pending, f"line IN ({oldest})"]
        if self._kind == "leased":
            conditions.append(f"coalesce(lease, 0) < {now_ms}")
        query = "SELECT receipt, subject, payload FROM {outbox} WHERE " + " AND ".join(conditions)
        query += " ORDER BY line LIMIT 100"
        if self._database.locks_rows:
            query += " FOR UPDATE SKIP LOCKED"
        events = [Event(*row) for row in execute(query)]
        if self._kind == "leased":
            for event in events:
                execute("UPDATE {outbox} SET lease = ? WHERE receipt = ?", now_ms + _LEASE_MS, event.receipt)
        return events

    def _finish(self, execute, events):
        for event in events:
            if self._kind == "deleted":
                execute("DELETE FROM {outbox} WHERE receipt = ?", event.receipt)
            elif self._kind == "marked":
                execute("UPDATE {outbox} SET done = ? WHERE receipt = ?", datetime.now(UTC).isoformat(), event.receipt)
            else:
                execute("UPDATE {outbox} SET done = 'SENT', lease = NULL WHERE receipt = ?", event.receipt)
