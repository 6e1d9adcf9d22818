"""Compare what each replica of a compacted partition serves at rest with the log as it was written."""

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.record.results import Finding, Reason
from onceproof.harness.record.snapshot import AS_WRITTEN
from onceproof.harness.record.tables import AT_REST
from onceproof.verifiers.evidence.tables import PLACE, Tables
from onceproof.verifiers.served import differences, findings
from onceproof.verifiers.served.differences import REPLICA, Range
from onceproof.verifiers.spark.frames import rows, small


def judge(tables: Tables) -> tuple[list[Finding], list[Reason], int]:
    """Return what the replicas in the ISR show, why others were not compared, and the number of keys."""
    log = _at_rest(tables)
    first_damage = F.expr("min(IF(intact = false OR records > size(contents), first, NULL))")
    read = {
        (row[0], row[1], row[2]): row[3:] for row in rows(log.groupBy(*REPLICA).agg(F.sum("records"), first_damage))
    }
    ranges, reasons = [], []

    def left_out(place: tuple[str, int], code: str, why: str) -> None:
        says = f"last values were not compared in {place[0]}/{place[1]}: {why}"
        reasons.append(Reason(kind="indeterminate", code=code, says=says, partitions=[place]))

    for each in tables.snapshot.compacted or ():
        held = {broker: read.get((*each.place, broker), (0, None)) for broker in (AS_WRITTEN, *each.isr)}
        if damaged := [f"on {broker} offset {at}" for broker, (_, at) in held.items() if at is not None]:
            left_out(each.place, "damaged-batch", f"the batch {damaged[0]} cannot be read")
        elif held[AS_WRITTEN][0] < each.high_watermark - each.start:
            left_out(each.place, "segments-not-kept", "segments were removed before they were kept")
        else:
            ranges.append(Range(place=each.place, start=each.start, end=each.high_watermark, brokers=tuple(held)))
            for broker in (broker for broker in each.replicas if broker not in held):
                left_out(each.place, "replica-out-of-sync", f"{broker} is not in the ISR")
    compared = differences.compare(log, ranges)
    found, _ = findings.judge(compared.differences, samples_max=tables.samples_max) if compared.differ else ([], [])
    return found, reasons, compared.keys


def cleaned(tables: Tables) -> DataFrame:
    """Return the records that a cleaner has removed from a replica: topic (the pipeline's name), partition, offset."""
    sizes = [(*each.place, len(each.isr) + 1) for each in tables.snapshot.compacted or ()]
    logs = F.broadcast(small(tables.spark, sizes, "topic string, partition int, logs int"))
    records = _at_rest(tables).selectExpr("topic", "partition", "explode(contents.offset) AS offset")
    gone = records.groupBy(*PLACE).count().join(logs, ["topic", "partition"]).where("count < logs")
    return gone.select(tables.role_of(F.col("topic")).alias("topic"), "partition", "offset")


def _at_rest(tables: Tables) -> DataFrame:
    return tables.parquet("tables/at_rest.parquet", AT_REST.spark)
