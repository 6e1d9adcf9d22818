"""Drawn names for an API's routes, tables and fields. Many suggest a meaning that they do not have."""

from dataclasses import dataclass

_MISLEADING = ("locked", "offset", "attempts", "status", "created_at", "sent", "position")
_FIELDS = {
    "id": ("id", "ref", "orderNo", "booking_id"),
    "owner": ("customer", "holder", "userId", "email"),
    "amount": ("cents", "weight", "quantity", "points"),
    "version": ("version", "rev", "seq", "generation"),
}
_TABLES = {
    "entities": ("orders", "bookings", "stock", "locks", "jobs"),
    "history": ("ledger", "audit_log", "events", "movements", "offsets"),
    "total": ("totals", "counters", "balance", "checkpoints"),
    "keys": ("idempotency_keys", "processed", "inbox", "tokens"),
    "outbox": ("outbox", "pending", "messages", "domain_events", "letters"),
    "journal": ("receipts", "writes", "journal"),
}
_PREFIXES = ("", "/api", "/api/v1", "/v2/shop")
_COLLECTIONS = ("orders", "accounts", "parcels", "meter-readings", "status", "inventory")
_TOPICS = ("placed", "shop.events.v2", "meter_readings", "results", "retry-requests")


@dataclass(frozen=True, kw_only=True)
class ApiNames:
    """`fields` and `tables` have the outer name of each. `addition` is the last segment of the route that adds."""

    port: int
    collection_path: str
    total_path: str
    addition: str
    key_header: str
    topic: str
    fields: dict[str, str]
    tables: dict[str, str]


def draw_names(dice):
    fields = {own: dice.choice(plausible) for own, plausible in _FIELDS.items()}
    fields[dice.choice(list(fields))] = dice.choice(_MISLEADING)
    prefix = dice.choice(_PREFIXES)
    return ApiNames(
        port=dice.choice([8080, 8000, 3000, 5001]),
        collection_path=f"{prefix}/{dice.choice(_COLLECTIONS)}",
        total_path=f"{prefix}/{dice.choice(['total', 'stats', 'reports/revenue'])}",
        addition=dice.choice(["items", "deposits", "retry"]),
        key_header=dice.choice(["Idempotency-Key", "X-Idempotency-Key", "X-Request-Id"]),
        topic=dice.choice(_TOPICS),
        fields=fields,
        tables={own: dice.choice(plausible) for own, plausible in _TABLES.items()},
    )
