"""The logical replication slots of a run's PostgreSQL servers, which show whether a CDC program streams.

A slot is idle during Debezium's first snapshot. A row that comes and goes before the slot exists is never captured.
"""

from collections.abc import Iterable, Mapping

from onceproof.harness.model.stores import databases

_SLOTS = """
SELECT concat(pg_postmaster_start_time(), ' ', slot_name), active AND confirmed_flush_lsn IS NOT NULL
FROM pg_replication_slots WHERE slot_type = 'logical'
"""
Slots = Mapping[str, bool]  # whether each streams, by a name that differs between servers


def read_slots(urls: Iterable[str]) -> Slots:
    """Return the slots of the servers at some JDBC URLs. Raises HarnessError."""
    slots: dict[str, bool] = {}
    for url in urls:
        if url and not databases.is_sqlite(url):
            with databases.transaction(url) as cursor:
                slots.update(cursor.execute(_SLOTS).fetchall())
    return slots


def shortfall(urls: Iterable[str], wanted: int) -> str:
    """Return how many slots stream, in words; empty if there are enough. Raises HarnessError."""
    slots = read_slots(urls)
    streaming = sum(slots.values())
    return "" if streaming >= wanted else f"{streaming} of the {len(slots)} existing slots are active"
