"""The operations among a program's requests to Kafka. Fetches, heartbeats and look-ups are none."""

from collections.abc import Iterator

from onceproof.harness.context.operations.operation import Operation
from onceproof.harness.record import apis
from onceproof.harness.record.requests import Body, partition_entries

OFFSET_COMMIT = "OffsetCommit of "


def of_request(api: int, body: Body) -> Iterator[Operation]:
    """Yield an operation for each topic of a request, whose topics have their names. A transaction lasts by its end."""
    if api == apis.PRODUCE:
        in_transaction = {batch["topic"]: batch["transactional"] for batch in body.get("batches", ())}
        for topic, is_uncommitted in sorted(in_transaction.items()):
            yield Operation(f"Produce to {topic}", is_write=not is_uncommitted, is_uncommitted=is_uncommitted)
    elif api in (apis.OFFSET_COMMIT, apis.TXN_OFFSET_COMMIT):
        is_plain = api == apis.OFFSET_COMMIT
        for topic in sorted({topic for (topic, _), _ in partition_entries(body)}):
            yield Operation(f"{apis.NAMES[api]} of {topic}", is_write=is_plain, is_uncommitted=not is_plain)
    elif api == apis.END_TXN:
        is_commit = bool(body.get("committed"))
        yield Operation("EndTxn (commit)" if is_commit else "EndTxn (abort)", is_write=is_commit)
    elif api in (apis.SHARE_FETCH, apis.SHARE_ACKNOWLEDGE):
        entries = partition_entries(body)
        for topic in sorted({topic for (topic, _), entry in entries if entry.get("acknowledgementBatches")}):
            yield Operation(f"ShareAcknowledge of {topic}", is_write=True)
