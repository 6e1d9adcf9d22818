"""The outputs of a made-up shop whose items reach their episodes in every way that a reader knows, with drawn damage.

orders     a table with tokens, and with ids from a sequence
lines      a table without tokens, which refers to the orders
events     a topic with tokens, a UUID as its key, and the id of the process
shipped    a topic that has only that UUID, and one of its own
billed     a topic that has only the UUID of `shipped`
state      a `latest` topic, with a key for each episode and one for all
stock      a row that all episodes share
api        the responses, with the id of the order
"""

import random
import time
import uuid
from datetime import UTC, datetime
from decimal import Decimal

from onceproof.harness.episodes import copies, evidence
from onceproof.harness.episodes.copies import STANDARD, Copy
from onceproof.harness.episodes.copy_table import CopyTable
from onceproof.harness.episodes.effect import REPEATED, SAMPLE, STATUS
from onceproof.harness.episodes.fields import Step
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.episodes.standard import Moments
from onceproof.harness.record.written import Written

PROMISES = Promises(latest=["state"], waivers=["events.value.debug"])
DAMAGES = ("lost", "repeated", "no-token", "reused-id", "unstored-id", "swapped", "tombstone", "wrong", "unanswered")
_TABLES = {
    "orders": {"key": ("id",), "numbered": ("id",)},
    "lines": {"key": ("id",), "numbered": ("id",), "references": {"order": ("orders", "id")}},
    "stock": {"key": ("sku",)},
    "api": {"key": (SAMPLE,), "answers": "writes"},
}
_TOPICS = ("events", "shipped", "billed", "state")


class Shop:
    def __init__(self, seed):
        self._dice = random.Random(seed)
        steps = [
            Step(source="in", record={"key": f"c-{n}", "value": {"id": 10 + n, "sum": Decimal(5)}}) for n in (1, 2)
        ]
        self.renaming = Renaming(steps, [("in", "key"), ("in", "value.id")], 300_000_000)
        self.copies = []
        self._items = {name: [] for name in (*_TABLES, *_TOPICS)}
        self._items["stock"].append({"sku": b"tea", "left": Decimal(5000)})
        self._marks = []
        self._process = self._uuid()
        self._event = self._uuid()
        self._sequence = 200_000
        before = self.look()
        for copy in copies.beginnings(2, "burst"):
            self.send(copy)
        beginnings = self.look()
        self.send(Copy(episode=STANDARD, length=2, mode="paced"))
        moments = Moments(before=before, beginnings=beginnings, whole=self.look())
        self.measurement = evidence.Measurement(
            renaming=self.renaming, began_s=time.time(), moments=moments, episodes=self.episodes
        )

    @property
    def episodes(self):
        return max(copy.episode for copy in self.copies) + 1

    def send_load(self, count, damages=DAMAGES, share=0.2):
        """Return the episodes that are damaged."""
        damaged = set()
        for episode in range(self.episodes, self.episodes + count):
            damage = self._dice.choice(damages) if self._dice.random() < share else ""
            self.send(Copy(episode=episode, length=self._dice.randint(1, 2), mode="burst"), damage)
            damaged |= {episode} if damage else set()
        return damaged

    def send(self, copy, damage=""):
        copy.began = copy.ended = float(len(self.copies))
        copy.ending = "unknown" if damage == "unanswered" else ""
        self.copies.append(copy)
        for step in self.renaming.steps[: copy.length]:
            record = self.renaming.copy(step, copy.episode, {})
            for _ in range(2 if damage == "repeated" else 1):
                self._handle(copy, record["key"], record["value"]["id"], damage)

    def look(self):
        tables = [
            Written(
                name=name,
                items=[dict(row) for row in self._items[name]],
                marks=list(self._marks) if name == "api" else (),
                is_table=True,
                **traits,
            )
            for name, traits in _TABLES.items()
        ]
        topics = [
            Written(name=name, items=list(records), places=[(0, offset) for offset in range(len(records))])
            for name, records in self._items.items()
            if name in _TOPICS
        ]
        return tables + topics

    def store(self, folder):
        sent = {"own_copies": self.copies, "load": CopyTable([]), "episodes": self.episodes}
        evidence.write(folder, self.measurement, self.look(), **sent)

    def _uuid(self):
        return str(uuid.UUID(int=self._dice.getrandbits(128)))

    def _handle(self, copy, customer, number, damage):
        items = self._items
        self._sequence += 1
        order = self._sequence
        self._event = event = self._event if damage == "reused-id" else self._uuid()
        parcel = uuid.UUID(self._uuid())
        price = Decimal("9.99") if damage == "wrong" else Decimal("1.50")
        named = None if damage == "no-token" else customer
        items["orders"].append({"id": order, "customer": named, "price": price, "at": datetime.now(UTC)})
        items["lines"] += [{"id": 3 * order + line, "order": order, "weight": 0.1 + line / 5} for line in range(2)]
        items["stock"][0]["left"] -= 1
        details = {"number": number, "by": self._process, "debug": self._uuid(), "blob": customer.encode()}
        phases = [{"key": event, "value": {**details, "phase": phase}} for phase in ("begun", "done")]
        items["events"] += phases[::-1] if damage == "swapped" else phases
        if damage != "lost":
            items["shipped"].append({"key": None, "value": {"event": event, "parcel": parcel, "by": self._process}})
        items["billed"].append({"key": None, "value": f'{{"parcel": "{parcel}", "ms": {int(time.time() * 1000)}}}'})
        items["state"] += [{"key": key, "value": {"last": number}} for key in (customer, "all")]
        items["state"].append({"key": customer, "value": None if damage == "tombstone" else {"closed": True}})
        if damage not in ("unanswered", "no-token"):
            retry = {REPEATED: True, "id": self._dice.choice([self._uuid(), event])} if damage == "unstored-id" else {}
            items["api"].append({SAMPLE: "#1", STATUS: "201 Created", "order_id": order, **retry})
            self._marks.append(self.renaming.mark(copy.episode))
