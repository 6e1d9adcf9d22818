"""The database, the brokers and the HTTP APIs of a world, and the operations of programs on them."""

import json
import uuid
import zlib
from collections import Counter
from datetime import UTC, datetime
from itertools import count

from onceproof.harness.record.written import Written
from tests.drawn.services.scheduler import AFTER, BEFORE

BEGAN_S = 1_800_000_000
_SEQUENCE_RANGE = 200_000


class Table:
    """`rows` are by the value of the column `key`. With a `sequence`, the database fills that column."""

    def __init__(self, name, key, sequence=None):
        self.name = name
        self.key = key
        self.sequence = sequence
        self.rows = {}
        self._has_had_rows = False

    def insert(self, row):
        if self.key not in row:
            row = {self.key: next(self.sequence), **row}
        assert row[self.key] not in self.rows
        self.rows[row[self.key]] = row
        self._has_had_rows = True
        return row

    def where(self, column, value):
        return [row for row in self.rows.values() if row[column] == value]

    def written(self):
        return Written(
            name=self.name,
            items=[dict(row) for row in self.rows.values()],
            is_table=True,
            key=(self.key,),
            numbered=(self.key,) if self.sequence else (),
            has_had_rows=self._has_had_rows,
        )


class Topic:
    """`committed` has the next offset of each group and partition."""

    def __init__(self, name, partitions, scheduler):
        self.name = name
        self.partitions = [[] for _ in range(partitions)]
        self.groups = set()
        self.committed = Counter()
        self._scheduler = scheduler

    def partition_of(self, key):
        return zlib.crc32(str(key).encode()) % len(self.partitions)

    def append(self, key, value, partition=None):
        """Return the offset of the new record."""
        if partition is None:
            partition = self.partition_of(key)
        self.partitions[partition].append({"key": str(key), "value": value})
        self._scheduler.notify(("record", self.name, partition))
        return len(self.partitions[partition]) - 1

    def commit(self, group, partition, offset):
        self.committed[group, partition] = offset
        self._scheduler.notify(("commit", self.name, partition))

    def values(self, key=None):
        """Return the values of all records, or those of one key in their order."""
        if key is None:
            return [record["value"] for records in self.partitions for record in records]
        return [record["value"] for record in self.partitions[self.partition_of(key)] if record["key"] == str(key)]

    def written(self):
        places = [(number, offset) for number, records in enumerate(self.partitions) for offset in range(len(records))]
        return Written(name=self.name, items=[self.partitions[at][offset] for at, offset in places], places=places)


class Endpoint:
    """An API of someone else. `bodies` has the calls that took effect; one with a known idempotency key has none."""

    def __init__(self, name, path):
        self.name = name
        self.bodies = []
        self._path = path
        self._keys = set()

    def take(self, body, idempotency_key=None):
        if idempotency_key is None or idempotency_key not in self._keys:
            self._keys.add(idempotency_key)
            self.bodies.append(body)

    def written(self):
        call = {"key": None, "path": self._path, "method": "POST"}
        return Written(name=self.name, items=[{**call, "body": json.dumps(body).encode()} for body in self.bodies])


class Servers:
    """`tables`, `topics` and `endpoints` are by their roles in the design, and not by their drawn names.

    Two logs serve only the truth. `moves` has by how much each input has moved the total that all episodes share, and
    `issued` has the ids that were generated for each client, stored or not. A run with requests
    `spreads_sequences`, so that each has a range of its own.
    """

    def __init__(self, scheduler, partitions, *, spreads_sequences):
        self.scheduler = scheduler
        self.withholds_records = False
        self.tables = {}
        self.topics = {}
        self.endpoints = {}
        self.inputs = {}
        self.moves = Counter()
        self.issued = {}
        self._partitions = partitions
        self._spreads_sequences = spreads_sequences

    def add_table(self, role, name, key, *, is_numbered=False):
        first = _SEQUENCE_RANGE * (len(self.tables) + 1) if self._spreads_sequences else 1
        sequence = count(first) if is_numbered else None
        self.tables[role] = Table(name, key, sequence)
        return self.tables[role]

    def add_topic(self, role, name):
        self.topics[role] = Topic(name, self._partitions, self.scheduler)
        return self.topics[role]

    def add_input(self, name):
        self.inputs[name] = Topic(name, self._partitions, self.scheduler)
        return self.inputs[name]

    def add_endpoint(self, role, name, path):
        self.endpoints[role] = Endpoint(name, path)
        return self.endpoints[role]

    def written(self):
        outputs = [*self.topics.values(), *self.tables.values(), *self.endpoints.values()]
        return [output.written() for output in outputs]

    def new_uuid(self):
        return str(uuid.UUID(int=self.scheduler.dice.getrandbits(128), version=4))

    def new_id(self, table, client):
        """Return the next number of a table's sequence, or else a UUID."""
        generated = next(table.sequence) if table.sequence else self.new_uuid()
        self.issued.setdefault(client, []).append(generated)
        return generated

    def time(self, after_s=0.0):
        """Return a time as PostgreSQL writes it in JSON."""
        moment = datetime.fromtimestamp(BEGAN_S + self.scheduler.now_s + after_s, UTC)
        return moment.isoformat(timespec="microseconds")


def atomically(change, *arguments):
    """Make one operation on a server: a transaction, a produce, a commit or a call. Raises Failure."""
    yield BEFORE
    result = change(*arguments)
    yield AFTER
    return result
