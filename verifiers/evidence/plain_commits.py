"""Find offsets that were committed outside of any transaction, by the workers' requests and not by the group's log."""

from collections.abc import Iterator

from onceproof.harness.record import apis, requests
from onceproof.verifiers.evidence.facts import Facts
from onceproof.verifiers.evidence.findings import Sample


def confirmed(facts: Facts) -> Iterator[Sample]:
    """Yield a sample for each offset that a broker has confirmed to an OffsetCommit, where transactions should send it.

    One that a transaction has sent before, or that is 0, may leave the position where it is, and so does no harm.
    """
    pipeline = facts.pipeline
    if not pipeline.commits_in_transactions or not (facts.folder / "tables" / "requests.parquet").exists():
        return
    read = {(consumer.group, topic) for consumer in pipeline.consumers for topic in pipeline.reads(consumer)}
    known: set[tuple[str, requests.Partition, int]] = set()
    for each in requests.stream(facts.folder, facts.events, of=(apis.OFFSET_COMMIT, apis.TXN_OFFSET_COMMIT)):
        taken = {place for place, answer in requests.partition_entries(each.response) if not answer["errorCode"]}
        for (topic, partition), offset in each.offsets.items():
            key = each.group, (topic, partition), offset
            if each.api == apis.TXN_OFFSET_COMMIT:
                known.add(key)
            elif offset and key not in known and (topic, partition) in taken and (each.group, topic) in read:
                known.add(key)
                yield {"topic": topic, "partition": partition, "offset": offset, **each.process._asdict()}
