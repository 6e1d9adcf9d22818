"""Show the hidden records that bear on a finding: those of aborted and of open transactions.

    tables/hidden.parquet    as outputs.parquet: the records from the log start up to the high watermark that a
                             read_uncommitted reader sees and a read_committed reader does not

    lost: input 41, missing from output           hidden: output/2 offset 90 number 41, aborted
    torn-transaction: output/2 offsets 90..94     hidden: output/2 offset 90 … 94, aborted
    aborted-read: output/2 offset 80              hidden: the other records of its transaction

The records are read when the first finding asks for them, while the cluster is up; or before anything is judged, if
the scenario says `[collect] read_uncommitted = true`. In the latter case this check compares Kafka's reader with the
segments: each partition must have as many hidden records as its log has offsets of aborted and open transactions.
"""

from pyspark.sql import functions as F

from onceproof.harness.record.snapshot import PartitionSnapshot
from onceproof.verifiers.evidence import fingerprints, hidden_records
from onceproof.verifiers.evidence.check import HIDDEN_RECORDS, LOG, Check, Judged, Reason, Tables, rows
from onceproof.verifiers.spark.frames import small

CLAIM = "the records that only a read_uncommitted reader sees are those that the log shows as aborted or open"


def _judge(tables: Tables) -> Judged:
    hidden = hidden_records.frame(tables)
    if hidden is None:
        says = "the scenario asks for read_uncommitted, but the hidden records were not read"
        return Judged(compared={}, reasons=[Reason(kind="indeterminate", code="hidden-not-read", says=says)])
    ends = small(
        tables.spark,
        [(tables.role(each.topic), each.partition, each.end) for each in tables.snapshot.partitions],
        "topic string, partition int, end bigint",
    )
    below = hidden.join(F.broadcast(ends), ["topic", "partition"]).where("offset < end")
    counted = rows(below.groupBy("topic", "partition").agg(F.count("*").alias("records")))
    seen = {(row["topic"], row["partition"]): row["records"] for row in counted}
    reasons = [
        Reason(
            kind="indeterminate",
            code="hidden-records-differ",
            says=f"{each.name}: {aborted} aborted in the log, but a read_uncommitted reader saw {records} that are "
            "not visible to a read_committed reader; these two counts of records should be equal, so one of them is "
            "wrong",
            partitions=[each.place],
        )
        for each in tables.snapshot.partitions
        if (role := tables.role(each.topic)) in tables.pipeline.judged
        if (aborted := _aborted(tables, each)) != (records := seen.get((role, each.partition), 0))
    ]
    compared = {**tables.sizes("batches"), "hidden records": sum(seen.values())}
    return Judged(compared=compared, reasons=reasons)


def _aborted(tables: Tables, each: PartitionSnapshot) -> int:
    """Return the number of offsets of aborted and open transactions in the log of a partition's leader."""
    log = fingerprints.logs(tables).get((each.topic, each.partition, each.leader or ""))
    return log.offsets["aborted"] + log.offsets["open"] if log else 0


CHECK = Check(name="hidden", claim=CLAIM, run=_judge, needs=(LOG, HIDDEN_RECORDS))
