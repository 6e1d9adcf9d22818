"""Check that each commit that a worker was told had succeeded can be read, and is a transaction of its own in the log.

    torn-transaction    a commit was acknowledged, but neither an output nor an offset of its transaction is visible; or
                        one decision of a coordinator ended the outputs of two acknowledged commits

    worker 0: commit of transaction 7 succeeded       output/3: transaction 7 aborted, its inputs done again by 8
    worker 0: commits of 7 and of 8 succeeded         output/3: [7: 10..19] [8: 20..29] commit

The end state may be right in both cases: each input may have one output. But a broker that acknowledges a commit must
not lose it (KIP-98), and a failure between the two commits would have lost or duplicated outputs. Where inputs of the
transaction lack their output, they are `lost`, and there is no finding here.

An incomplete partition proves nothing by absence. But there the broker itself may say that readers do not get the
records of an acknowledged commit (`unreadable_commits`):

    torn-transaction    an abort marker has ended them, or the log ends before them
    lost                a Fetch response lists them as aborted, or the leader does not serve their offsets
    hung-transaction    the last stable offset stays below them, although no coordinator has a transaction to end
"""

from dataclasses import replace
from functools import partial
from typing import Any

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.verifiers.evidence import membership, suspects, unreadable_commits, visibility
from onceproof.verifiers.evidence.check import (
    COORDINATOR_LOG,
    COORDINATORS_TOPIC,
    KNOWN_TRANSACTIONS,
    LOG,
    TRANSACTIONAL,
    Check,
    Finding,
    Judged,
    Sample,
    Tables,
    counted,
    finding,
    rows,
    span,
)
from onceproof.verifiers.evidence.tables import TRANSACTION

CLAIM = (
    "each acknowledged commit can be read, and has its own PrepareCommit in the coordinators' log, if that log is read"
)
_VANISHED = "commits were acknowledged, but nothing of their transactions is visible"
_SHARED = "one PrepareCommit or PrepareAbort ended the outputs of several acknowledged commits"
_UNREADABLE = {
    "aborted": ("torn-transaction", "an abort marker has ended them"),
    "truncated": ("torn-transaction", "the log ends before them"),
    "dropped": ("lost", "the broker lists them as aborted in its response to a Fetch"),
    "unserved": ("lost", "the leader does not serve their offsets"),
    "unstable": ("hung-transaction", "the last stable offset stays below them, although all transactions have ended"),
}


def _vanished(tables: Tables, succeeded: DataFrame) -> DataFrame:
    """Return the first part of each acknowledged transaction of which nothing is visible (`visibility.told_parts`)."""
    committed = tables.all_commits.where("fate IN ('visible', 'open')").select(*TRANSACTION)
    seen = visibility.seen(tables).unionAll(committed).distinct()
    parts = visibility.told_parts(tables).join(tables.hash_join_side(succeeded), TRANSACTION, "left_semi")
    gone = parts.join(tables.hash_join_side(seen), TRANSACTION, "left_anti")
    suspected = suspects.suspects(tables)
    if suspected is not None:
        spans = tables.transactions.select(*TRANSACTION, F.explode("sources").alias("p", "span"))
        inside = F.expr("from_p = cast(p AS int) AND from_o >= span[0] AND from_o < span[1]")
        missing = suspected.where("missing")
        gone = gone.join(spans.join(missing, inside).select(*TRANSACTION).distinct(), TRANSACTION, "left_anti")
    first = F.min(F.struct("topic", "partition", "first", "last", "records")).alias("part")
    return gone.groupBy(*TRANSACTION).agg(first).select(*TRANSACTION, "part.*").withColumn("offset", F.col("first"))


def _shared(tables: Tables, succeeded: DataFrame) -> DataFrame:
    """Return the first piece of each acknowledged transaction but the first of those that share a decision."""
    pieces = membership.pieces(tables).where("tx IS NOT NULL")
    mine = pieces.join(tables.hash_join_side(succeeded), TRANSACTION, "left_semi")
    first = F.min(F.struct("topic", "partition", "first", "last")).alias("part")
    alone = F.expr(f"count(*) OVER (PARTITION BY {', '.join(TRANSACTION)}) AS decisions")
    each = mine.groupBy("tx", *TRANSACTION).agg(first).select("*", alone).where("decisions = 1")
    nth = F.expr("row_number() OVER (PARTITION BY tx ORDER BY worker, incarnation, transaction)")
    return each.withColumn("nth", nth).where("nth > 1").select("*", "part.*").withColumn("offset", F.col("first"))


def _unreadable(tables: Tables, succeeded: DataFrame) -> list[Finding]:
    """Return the findings of acknowledged records that the brokers keep from readers; each counts its records."""
    found, findings = unreadable_commits.ranges(tables, succeeded), list[Finding]()
    if found is None:
        return []
    totals = found.groupBy("why").agg(F.sum("records"), F.count_distinct(*TRANSACTION))
    for why, records, commits in sorted(rows(totals)):
        cls, says = _UNREADABLE[why]
        those = f"records of {counted(commits, 'acknowledged commit')} cannot be read under read_committed: {says}"
        of_kind = finding(tables, cls, those, found.where(F.col("why") == why), partial(_range, tables))
        findings += [
            replace(it, count=records, cause=unreadable_commits.cause(tables, it.samples[0])) for it in of_kind
        ]
    return findings


def _range(tables: Tables, row: Any) -> Sample:
    told = {name: row[name] for name in ("producer_id", "aborted_from", "fetched_from") if row[name] is not None}
    return {**span(tables, row), "unreadable": row["why"], "records": row["records"], **told}


def _judge(tables: Tables) -> Judged:
    succeeded = tables.gathered(tables.transactions.where("type = 'ok'").select(*TRANSACTION).distinct())
    findings = finding(tables, "torn-transaction", _VANISHED, _vanished(tables, succeeded), partial(span, tables))
    if COORDINATORS_TOPIC.met(tables):
        findings += finding(tables, "torn-transaction", _SHARED, _shared(tables, succeeded), partial(span, tables))
    return Judged(compared=tables.sizes("transactions", "outputs"), findings=findings + _unreadable(tables, succeeded))


CHECK = Check(
    name="acknowledged", claim=CLAIM, run=_judge, needs=(TRANSACTIONAL, LOG, COORDINATOR_LOG, KNOWN_TRANSACTIONS)
)
