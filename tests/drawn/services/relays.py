"""An outbox and its relay.

relay-marks-first      it marks a batch before it publishes it
relay-swallows-error   it marks a row although its publication has failed
relay-skips-row        it remembers the highest id that it has tried, and stores that cursor
relay-reorders         it goes on after a failure, and takes the failed row in its next round
"""

from dataclasses import dataclass
from math import inf

from tests.drawn.services.consumers import BACKOFF_S, ignoring_errors, until_done
from tests.drawn.services.scheduler import Failure, Sleep, Wait
from tests.drawn.services.servers import atomically


@dataclass(frozen=True, kw_only=True)
class OutboxDesign:
    """`marks` are the values of the flag before and after, or None if rows are deleted. `lease_s` is 0 for none."""

    table: str
    flag: str
    marks: tuple | None
    attempts: str
    waives_attempts: bool
    lease_s: float
    poll_s: float
    batch_max: int


def draw_outbox(dice, names):
    words = (names.word("unsent"), names.word("sent"))
    return OutboxDesign(
        table=names.outbox(),
        flag=names.flag(),
        marks=dice.choice([None, None, (False, True), (0, 1), words, (None, "time")]),
        attempts=dice.choice(["", "", names.attempts()]),
        waives_attempts=dice.random() < 0.75,
        lease_s=dice.choice([0, 0, 0, 0, 20, 300]),
        poll_s=dice.choice([0.002, 0.02, 0.1]),
        batch_max=dice.choice([1, 5, 50]),
    )


def describe_outbox(design, description, program):
    """A table that is empty at rest is not drafted."""
    description.lease_s = design.lease_s
    if design.marks:
        description.add_table(program, design.table)
    if design.attempts and design.waives_attempts:
        description.waive(f"{design.table}.{design.attempts}", "A retry raises it.")


class Outbox:
    def __init__(self, design, servers, program, habit):
        self._design = design
        self._servers = servers
        self._habit = habit
        self._table = servers.add_table("outbox", design.table, "id", is_numbered=True)
        self._topics = {}
        self._unsent = {}
        self._leases_s = {}
        self._cursor = 0
        servers.scheduler.keep_running(program, self._relay)

    def add(self, topic, key, value):
        """Insert a row, as a part of the caller's transaction."""
        design = self._design
        row = {"topic": topic.name, "aggregate": str(key), "payload": value}
        if design.marks:
            row[design.flag] = design.marks[0]
        if design.attempts:
            row[design.attempts] = 0
        if design.lease_s:
            row["locked_until"] = None
        row = self._table.insert(row)
        self._topics[topic.name] = topic
        self._unsent[row["id"]] = row
        self._servers.scheduler.notify(self)

    def _relay(self):
        while True:
            if not self._due_rows():
                now_s = self._servers.scheduler.now_s
                expiries_s = [until_s for until_s in self._leases_s.values() if until_s > now_s]
                yield Wait(self, until_s=min(expiries_s, default=inf))
            yield Sleep(self._design.poll_s)
            try:
                rows = yield from atomically(self._claim)
                yield from self._publish_all(rows)
            except Failure:
                yield Sleep(BACKOFF_S)

    def _due_rows(self):
        """A row waits while an earlier one of its aggregate is under a lease."""
        now_s = self._servers.scheduler.now_s
        held = set()
        rows = []
        for number, row in self._unsent.items():
            if self._leases_s.get(number, 0) > now_s:
                held.add(row["aggregate"])
            elif row["aggregate"] not in held and number > self._cursor:
                rows.append(row)
        return rows[: self._design.batch_max]

    def _claim(self):
        design = self._design
        rows = self._due_rows()
        for row in rows:
            if design.attempts:
                row[design.attempts] += 1
            if design.lease_s:
                row["locked_until"] = self._servers.time(design.lease_s)
                self._leases_s[row["id"]] = self._servers.scheduler.now_s + design.lease_s
        return rows

    def _publish_all(self, rows):
        if self._habit == "relay-marks-first":
            yield from atomically(self._mark, rows)
            for row in rows:
                yield from self._publish(row)
        elif self._habit == "relay-swallows-error":
            for row in rows:
                yield from ignoring_errors(self._publish(row))
            yield from atomically(self._mark, rows)
        elif self._habit in ("relay-skips-row", "relay-reorders"):
            for row in rows:
                yield from ignoring_errors(self._publish_and_mark(row))
                if self._habit == "relay-skips-row":
                    self._cursor = row["id"]
        else:
            for row in rows:
                yield from until_done(self._publish, row)
            yield from atomically(self._mark, rows)

    def _publish_and_mark(self, row):
        yield from self._publish(row)
        yield from atomically(self._mark, [row])

    def _publish(self, row):
        yield from atomically(self._topics[row["topic"]].append, row["aggregate"], row["payload"])

    def _mark(self, rows):
        design = self._design
        for row in rows:
            del self._unsent[row["id"]]
            self._leases_s.pop(row["id"], None)
            if design.lease_s:
                row["locked_until"] = None
            if design.marks is None:
                del self._table.rows[row["id"]]
            else:
                row[design.flag] = self._servers.time() if design.marks[1] == "time" else design.marks[1]
