"""Builds a table of requests, with bodies as the request proxy reports them, and the history that goes with it."""

import json

import pyarrow as pa
import pyarrow.parquet as pq

from onceproof.harness.record.events import FaultBegins, FaultHealed, Started
from onceproof.harness.record.history import Events
from onceproof.harness.record.tables import REQUESTS

INPUT, OUTPUT, GROUP = "op-1-input", "op-1-output", "op-1-group"
PRODUCER = {"producerId": 7, "producerEpoch": 0}


def _topics(offsets, topic=INPUT):
    return [{"name": topic, "partitions": [{"partitionIndex": n, "committedOffset": at} for n, at in offsets.items()]}]


class Wire:
    """The requests of some instances, ten each second."""

    def __init__(self, at=0.0):
        self.at, self.rows, self.events = at, [], []

    def start(self, worker):
        """Start an instance, or start it again."""
        self.at += 0.1
        source = f"worker-{worker}"
        incarnation = len(self.history.of(Started, source=source)) + 1
        self.events.append(Started(at=self.at, source=source, incarnation=incarnation, pid=1))
        return Instance(self, worker, incarnation)

    def fault(self):
        self.events.append(FaultBegins(at=self.at, fault="0-zombie", name="zombie", open_transactions=None))

    def heal(self):
        self.events.append(FaultHealed(at=self.at, fault="0-zombie", name="zombie"))

    @property
    def history(self):
        return Events(self.events)

    def write(self, folder):
        (folder / "tables").mkdir(exist_ok=True)
        pq.write_table(pa.Table.from_pylist(self.rows, REQUESTS.arrow), folder / "tables" / "requests.parquet")


class Instance:
    """A process, with one connection to each broker. With `error=None`, a request gets no answer."""

    def __init__(self, wire, worker, incarnation):
        self.wire, self.worker, self.connection = wire, worker, incarnation

    def ask(self, api, body, error=0, broker=1, **response):
        self.wire.at += 0.1
        row = {"at": self.wire.at, "worker": self.worker, "link": f"lane{self.worker + 1}->broker{broker}", "api": api}
        row["connection"] = self.connection
        if error is not None:
            row |= {"answered": self.wire.at + 0.01, "response": json.dumps({"errorCode": error, **response})}
        self.wire.rows.append({**row, "request": json.dumps(body)})
        return self

    def join(self, protocol="consumer"):
        if protocol == "streams":
            return self.ask(88, {"groupId": GROUP, "memberId": "m", "memberEpoch": 0}, memberEpoch=1)
        return self.ask(11, {"groupId": GROUP, "protocolType": protocol}, generationId=1)

    def create(self, topic, policy="compact"):
        return self.ask(19, {"topics": [{"name": topic, "configs": [{"name": "cleanup.policy", "value": policy}]}]})

    def init(self, name, timeout_ms=60_000):
        body = {"transactionalId": name, "transactionTimeoutMs": timeout_ms, "producerId": -1, "producerEpoch": -1}
        return self.ask(22, body, producerEpoch=0)

    def fetch(self, topic=INPUT, committed=True):
        topics = [{"name": topic, "partitions": [{"partition": 0, "fetchOffset": 0}]}]
        return self.ask(1, {"isolationLevel": int(committed), "topics": topics}, None)

    def fetch_offsets(self, offsets, stable=True):
        return self.ask(9, {"groupId": GROUP, "requireStable": stable}, topics=_topics(offsets))

    def produce(self, name, topic=OUTPUT, idempotent=True, error=0, broker=1):
        batch = {"topic": topic, "partition": broker - 1, "records": 5, "transactional": bool(name)}
        batch |= PRODUCER if idempotent else {"producerId": -1, "producerEpoch": -1}
        return self.ask(0, {"transactionalId": name, "acks": -1, "batches": [batch]}, error, broker)

    def send_offsets(self, name, offsets, member=True, error=0):
        return self.ask(28, {"transactionalId": name, **PRODUCER, **self._offsets(offsets, member)}, error)

    def commit_offsets(self, offsets, member=True):
        return self.ask(8, self._offsets(offsets, member))

    def _offsets(self, offsets, member):
        who = {"generationId": 1, "memberId": "m"} if member else {"generationId": -1, "memberId": ""}
        return {"groupId": GROUP, "topics": _topics(offsets), **who}

    def end(self, name, error=0):
        return self.ask(26, {"transactionalId": name, **PRODUCER, "committed": True}, error, broker=2)

    def transaction(self, name, offsets, member=True):
        return self.produce(name).send_offsets(name, offsets, member).end(name)
