"""Check that each transaction is all or nothing.

    aborted-read        a read_committed reader reads an output of a transaction that was aborted (Adya's G1a): the
                        output is in a batch that the log shows as aborted or open; or it was made from a record of the
                        intermediate topic that is, or from an input that the generator aborted on purpose; or its
                        worker never called commit; or the live observer read it before its worker called commit
    torn-transaction    some of a transaction's outputs are visible and some are not, within a topic or across topics

A transaction's manifest lists the offsets that the brokers acknowledged, in each partition. The log shows to whom they
belong and what became of them: the batch at the first of these offsets names the producer, and the batches of that
producer in the range are visible, aborted, open or absent.

    transaction 7 of worker-1: stock/2 offsets 10..19, payment/4 offsets 30..39
      both visible, or both aborted                       no anomaly
      stock/2 visible, payment/4 aborted                  torn-transaction: payment/4 offset 30
      both visible, commit was never called               aborted-read: all of them; also if the worker was killed
                                                          while it waited at the phase before-commit
      both visible, read 20 ms before commit was called   aborted-read: those that were read
      commit was called and failed (`info`), all visible  no anomaly: the commit took effect, its response was lost

`info` excuses an aborted-read if commit was called; it does not excuse a torn transaction. A part of a transaction is
not judged if its partition is incomplete, if it is below the log start, or if the worker did not learn its offsets.
"""

from functools import partial
from typing import Any

from pyspark.sql import functions as F

from onceproof.verifiers.evidence import repeats, visibility
from onceproof.verifiers.evidence.check import (
    KNOWN_TRANSACTIONS,
    LOG,
    Check,
    Finding,
    Judged,
    Sample,
    Tables,
    finding,
    place,
    span,
    told,
)
from onceproof.verifiers.evidence.tables import PLACE, TRANSACTION

CLAIM = "the outputs of each transaction are all visible or all hidden, and no output of an aborted one is visible"


def _judge(tables: Tables) -> Judged:
    findings: list[Finding] = []
    seen = visibility.aborted(tables)
    if seen is not None:
        header = tables.outputs.select(*PLACE, "source_partition", "source_offset", *TRANSACTION)
        found = finding(
            tables,
            "aborted-read",
            "outputs were visible although their transaction was aborted, open or never asked to commit, or they "
            "came from aborted inputs",
            seen.groupBy(*PLACE).agg(F.max("number").alias("number")).join(header, PLACE, "left"),
            partial(_seen, tables),
        )
        findings += repeats.counted(tables, found, seen)
    parts = visibility.torn(tables)
    if parts is not None:
        hidden = parts.where("visible < records").withColumn("offset", F.col("first"))
        found = finding(
            tables,
            "torn-transaction",
            "transactions are only partly visible",
            hidden,
            partial(_part, tables),
        )
        shown = visibility.torn_outputs(tables)
        findings += found if shown is None else repeats.counted(tables, found, shown)
    return Judged(compared=tables.sizes("transactions", "outputs", "batches"), findings=findings)


def _seen(tables: Tables, row: Any) -> Sample:
    return {**place(tables, row), "number": row["number"], "header": told(row, tables)}


def _part(tables: Tables, row: Any) -> Sample:
    return {**span(tables, row, "first"), "acknowledged": row["records"], "visible": row["visible"]}


CHECK = Check(name="atomicity", claim=CLAIM, run=_judge, needs=(LOG, KNOWN_TRANSACTIONS))
