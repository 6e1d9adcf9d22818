"""The operations among a program's requests to Kafka. Fetches, heartbeats and look-ups are none."""

from collections.abc import Iterable

from onceproof.harness.context.operations.operation import Operation
from onceproof.harness.record import apis
from onceproof.harness.record.requests import Body, partition_entries


def of_request(api: int, body: Body) -> Operation | None:
    """Return the operation of a request whose topics have their names. A transaction takes effect at its end."""
    if api == apis.PRODUCE and (batches := body.get("batches")):
        is_plain = not all(batch["transactional"] for batch in batches)
        return Operation(f"Produce to {_joined(batch['topic'] for batch in batches)}", is_write=is_plain)
    if api in (apis.OFFSET_COMMIT, apis.TXN_OFFSET_COMMIT):
        topics = _joined(topic for (topic, _), _ in partition_entries(body))
        return Operation(f"{apis.NAMES[api]} of {topics}", is_write=api == apis.OFFSET_COMMIT) if topics else None
    if api == apis.END_TXN:
        return Operation("EndTxn (commit)" if body.get("committed") else "EndTxn (abort)", is_write=True)
    if api in (apis.SHARE_FETCH, apis.SHARE_ACKNOWLEDGE):
        entries = partition_entries(body)
        topics = _joined(topic for (topic, _), entry in entries if entry.get("acknowledgementBatches"))
        return Operation(f"ShareAcknowledge of {topics}", is_write=True) if topics else None
    return None


def _joined(topics: Iterable[str]) -> str:
    return "+".join(sorted(set(topics)))
