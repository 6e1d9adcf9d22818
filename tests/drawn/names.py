"""Drawn names for a program's fields, tables and topics. Many suggest a meaning that they do not have.

The program translates its fields where it reads and writes, so its shapes and its log keep their own names.
"""

import os
from dataclasses import dataclass

_MISLEADING = ("locked", "offset", "partition", "version", "attempts", "status", "created_at", "sent", "position")
_PLAUSIBLE = {
    "id": ("ref", "iban", "holder", "sku", "orderNo"),
    "number": ("ticket", "nr", "quantity", "lineItem"),
    "amount": ("cents", "weight", "id", "user_id"),
    "total": ("balance", "score", "seq", "retries"),
    "paid": ("settled", "fee", "payment_id", "processed"),
    "op": ("kind", "verb", "trace", "state"),
}
_TOPICS = ("bookings", "shop.events.v2", "meter_readings", "results", "output", "retry-requests", "deadlines")
_TABLES = ("ledger", "offsets", "outbox", "locks", "processed", "checkpoints", "stock", "audit_log", "inbox")


@dataclass(frozen=True, kw_only=True)
class Names:
    """`fields` has the outer name of each field. `journal` is the table of the receipts and the position."""

    fields: dict[str, str]
    sources: list[str]
    target: str
    journal: str

    @property
    def environment(self):
        fields = " ".join(f"{own}={outer}" for own, outer in self.fields.items())
        return {"FIELDS": fields, "SOURCES": " ".join(self.sources), "TARGET": self.target, "JOURNAL": self.journal}


def draw_names(dice, inputs):
    misleading = dice.sample(_MISLEADING, len(_PLAUSIBLE))
    fields = {own: dice.choice([misleading.pop(), dice.choice(plausible)]) for own, plausible in _PLAUSIBLE.items()}
    target, journal = dice.sample(_TABLES, 2)
    return Names(fields=fields, sources=dice.sample(_TOPICS, inputs), target=target, journal=journal)


def fields_in_environment():
    return dict(pair.split("=") for pair in os.environ.get("FIELDS", "").split())


def renamed(value, names):
    return {names.get(name, name): content for name, content in value.items()}
