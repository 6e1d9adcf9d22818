"""Compare the reads from random offsets of tiered partitions with the logs as they were written.

    aborted-read         a read got a record of a batch that is not committed
    inconsistent-read    it passed a committed record without getting it, got another one than collect did, or was told
                         that an offset between the log start and the brokers' own segments is out of range

    log:  40..49 aborted   50 abort   51..60 committed        read from 45 to 61:  45 … 49, 51 … 60      aborted-read

A record counts once for each broker that served it. What no batch of the log accounts for is left to `completeness`.
"""

from dataclasses import replace
from functools import partial
from typing import Any

import pyarrow.parquet as pq
from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.record.results import Cause, Finding, Reason
from onceproof.harness.record.tables import READS
from onceproof.verifiers.evidence import fingerprints
from onceproof.verifiers.evidence.check import Judged
from onceproof.verifiers.evidence.findings import Sample, finding, place
from onceproof.verifiers.evidence.tables import PLACE, Tables
from onceproof.verifiers.served.indexes import SHADOWED_ABORT
from onceproof.verifiers.spark.frames import small

_FILES = "ledger/reads-*.parquet"
_LANE = ["topic", "partition"]
_ORDER = (*PLACE, "broker")
_SERVED = "a read_committed consumer that began at a chosen offset got records of aborted transactions"
UPLOADED_INDEX = Cause(
    name="uploaded-shadowed-abort",
    says="A leader uploaded a `.txnindex` that ends the search for aborted transactions too early, so every broker "
    "serves aborted records.",
    advice="This is a bug of Kafka. Neither a leader election nor a rebuilt replica fixes it, since remote storage "
    "keeps the index until its segment expires. A consumer is less exposed if each Fetch reads the rest of "
    "the segment.",
)


def judge(tables: Tables) -> Judged:
    """Return what the reads show; nothing unless the run has tiered partitions."""
    if not tables.snapshot.tiered:
        return Judged(compared={})
    files, topics = sorted(READS.check(tables.folder.glob(_FILES))), {each.topic for each in tables.snapshot.tiered}
    columns = [*_LANE, "first", "reached", "local_start", "fetch_bytes"]
    done = [row for each in files for row in pq.read_table(each, columns=columns).to_pylist() if row["topic"] in topics]
    remote = sum(max(0, min(each["reached"], each["local_start"]) - each["first"]) for each in done)
    reasons = _not_read(tables, done)
    if not remote:
        reasons.append(
            Reason(
                kind="vacuous",
                code="not-aged",
                says="nothing was read from remote storage, so tiered storage was not tested",
            )
        )
    findings = _findings(tables) if done else []
    return Judged(compared={"random reads": len(done), "remote offsets": remote}, findings=findings, reasons=reasons)


def _findings(tables: Tables) -> list[Finding]:
    reads = tables.parquet(_FILES, READS.spark).withColumn("topic", tables.role_of(F.col("topic")))
    reads = reads.where("topic IS NOT NULL")  # the others are those of another service
    log = tables.log.selectExpr(*_LANE, "explode(sequence(first, last)) AS offset", "fate", "producer_id", "marker")
    how = ("broker", "fetch_bytes", "local_start", "first AS read_from")
    got = reads.selectExpr(*_LANE, *how, "inline(arrays_zip(offsets, digests))")
    got = got.withColumnsRenamed({"offsets": "offset", "digests": "digest"})
    passed = "explode(array_except(sequence(first, reached - 1), offsets)) AS offset"
    unseen = reads.where("reached > first").selectExpr(*_LANE, *how, passed)
    at_rest = tables.outputs.selectExpr(*PLACE, f"{fingerprints.ALL_OF_IT} AS at_rest")
    starts = [(tables.role(each.topic), each.partition, each.start) for each in tables.snapshot.tiered or ()]
    refused = reads.join(small(tables.spark, starts, "topic string, partition int, start bigint"), _LANE)
    refused = refused.where("refused AND reached >= start AND reached < local_start")
    inconsistent = {
        "a consumer that began at a chosen offset skipped committed records": (
            unseen.join(log.where("fate = 'visible'"), PLACE)
        ),
        "a consumer that began at a chosen offset got records that are different at the end of the run": (
            got.join(at_rest, PLACE).where("digest != at_rest")
        ),
        "a broker answered OFFSET_OUT_OF_RANGE for offsets that remote storage still has, so a consumer would skip "
        "them": (refused.selectExpr(*_LANE, *how, "reached AS offset")),
    }
    return [
        *_aborted(tables, _once(got.join(log.where("fate != 'visible'"), PLACE))),
        *(it for says, each in inconsistent.items() for it in _finding(tables, "inconsistent-read", says, _once(each))),
    ]


def _once(frame: DataFrame) -> DataFrame:
    """Return the first row of each record and broker, in an order that does not depend on Spark's."""
    nth = f"row_number() OVER (PARTITION BY {', '.join(_ORDER)} ORDER BY local_start DESC, fetch_bytes, read_from)"
    return frame.withColumn("nth", F.expr(nth)).where("nth = 1")


def _aborted(tables: Tables, served: DataFrame) -> list[Finding]:
    """Return a finding for the records that an uploaded index explains, a broker's own one, and neither."""
    spans = [
        (tables.role(each.topic), each.partition, it.marker, it.end, int(it.uploaded))
        for each in tables.snapshot.tiered or ()
        for it in each.shadowed
    ]
    shadowed = small(tables.spark, spans, "topic string, partition int, marker bigint, behind bigint, uploaded int")
    index = "CASE WHEN behind IS NULL OR offset >= behind THEN '' WHEN uploaded = 1 THEN 'uploaded' ELSE 'own' END"
    by_index = served.join(shadowed.dropDuplicates([*_LANE, "marker"]), [*_LANE, "marker"], "left")
    if (wrong := tables.unless_empty(by_index.withColumn("index", F.expr(index)))) is None:
        return []
    return [
        replace(each, cause=cause)
        for name, cause in (("uploaded", UPLOADED_INDEX), ("own", SHADOWED_ABORT), ("", None))
        for each in _finding(tables, "aborted-read", _SERVED, wrong.where(F.col("index") == name))
    ]


def _finding(tables: Tables, cls: str, says: str, frame: DataFrame) -> list[Finding]:
    return finding(tables, cls, says, frame, partial(_sample, tables), order=_ORDER)


def _sample(tables: Tables, row: Any) -> Sample:
    told = row.asDict()
    return {
        **place(tables, row),
        **{name: told[name] for name in ("producer_id", "marker") if told.get(name) not in (None, -1)},
        "served_by": row["broker"],
        "remote": row["offset"] < row["local_start"],
        "read_from": row["read_from"],
        "fetch_bytes": row["fetch_bytes"],
    }


def _not_read(tables: Tables, done: list[dict[str, Any]]) -> list[Reason]:
    """Return a reason for each partition with an abort that an uploaded index may hide, and that nobody has read."""
    reasons, by_batch = [], [each for each in done if each["fetch_bytes"] == 1]
    for each in tables.snapshot.tiered or ():
        own = [it for it in by_batch if (it["topic"], it["partition"]) == (each.topic, each.partition)]
        unread = [
            span.first
            for span in each.shadowed
            if span.uploaded and span.end > each.start
            if not any(it["first"] <= max(span.first, each.start) and span.end <= it["reached"] for it in own)
        ]
        if unread:
            says = f"an uploaded .txnindex of {each.topic}/{each.partition} may hide the abort of offset {unread[0]}"
            reasons.append(
                Reason(
                    kind="indeterminate",
                    code="remote-index-undecided",
                    says=f"{says}, which could not be read at the end of the run; so it is not known whether "
                    "consumers get that aborted record",
                    partitions=[(each.topic, each.partition)],
                )
            )
    return reasons
