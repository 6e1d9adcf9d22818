"""Check that the partitions' logs hold what the transaction coordinators decided, from the log alone.

    torn-transaction    a marker ends a transaction in a partition although its coordinator decided nothing about it,
                        or something else (KAFKA-19446); or batches before it have an epoch that the decision excludes
    hung-transaction    a decision has no marker in one of its partitions, or a batch belongs to no transaction that any
                        coordinator knows and no marker follows (KAFKA-14561)
    zombie-write        a marker has a lower coordinator epoch than an earlier one of its coordinator; or a committed
                        transaction holds batches of an older epoch than its own (KIP-98)
    lost, duplicate     a producer's sequence numbers in a partition have a gap, or repeat (KIP-98)

    coordinator of worker-0: commit of producer 4000, epoch 7, in output/3
      output/3: [0..9 epoch 6] commit 7                          with transaction version 2 (KIP-890)
      output/3: [0..9 epoch 6] commit 7 [11..15 epoch 7] commit 7 …                torn-transaction: output/3 offset 16
      output/3: [0..9 epoch 6]                                                     hung-transaction: output/3 offset 0

`verifiers/markers` has the rules for markers, which are those of an audit. What the log cannot show is a late EndTxn
that the coordinator obeys (KAFKA-17754): the log is consistent then.
"""

from collections.abc import Iterable
from dataclasses import replace
from functools import partial
from typing import Any

from pyspark.sql import Column, DataFrame
from pyspark.sql import functions as F

from onceproof.verifiers.evidence import (
    incomplete_partitions,
    sent_batches,
    sequence_numbers,
    suspects,
    transaction_logs,
    zombie_writes,
)
from onceproof.verifiers.evidence.check import (
    COORDINATOR_LOG,
    COORDINATORS_TOPIC,
    LOG,
    Check,
    Finding,
    Judged,
    Sample,
    Tables,
    explained,
    finding,
    place,
)
from onceproof.verifiers.evidence.tables import PLACE
from onceproof.verifiers.markers import findings as markers
from onceproof.verifiers.markers import matching
from onceproof.verifiers.spark.frames import among

CLAIM = (
    "each marker in a partition matches a PrepareCommit or PrepareAbort of its coordinator, and no marker is missing"
)


def _judge(tables: Tables) -> Judged:
    matched = transaction_logs.matched(tables)
    tally = matching.tally(matched)
    own = _own(tables, matched) if tally.anomalies else matched  # speed
    found = markers.judge(transaction_logs.logs(tables), own, tally, samples_max=tables.samples_max)
    findings = [replace(each, samples=explained(tables, each.cls, each.samples)) for each in found.findings]
    return Judged(
        compared={**tables.sizes("batches"), "spans": tally.spans, "decisions": tally.decisions},
        findings=findings + _sequences(tables),
        reasons=found.reasons,
        limits=found.limits,
    )


def _own(tables: Tables, matched: DataFrame) -> DataFrame:
    """Return the matching without the hung transactions that other checks explain.

    `transactions` reports those that the brokers know of. And the marker of a decision may be in what was not read of
    a partition, unless batches wait for it.
    """

    def within(places: Iterable[tuple[str, int]]) -> Column:
        return among("concat(topic, '/', partition)", (f"{topic}/{partition}" for topic, partition in places))

    reported = within((each.topic, each.partition) for each in tables.snapshot.open_transactions or ())
    unread = within((tables.topic(role), partition) for role, partition in incomplete_partitions.incomplete(tables))
    nothing_waits = F.get_json_object("sample", "$.timestamp_ms").isNull()
    return matched.where(~(F.col("kind").isin("hung", "open") & (reported | (unread & nothing_waits))))


def _sequences(tables: Tables) -> list[Finding]:
    """Return the findings of gaps and repetitions in sequence numbers (rule of KIP-98, of every idempotent producer).

    Outputs that are lost or duplicate already, and partitions that are incomplete, are left out, and so is a batch that
    is a zombie's by its epoch. Another broker may accept a gap behind a batch that it never acknowledged, so the proof
    by the client protocol counts only visible repetitions; `written` finds the acknowledged batches that are missing.
    """
    narrower = bool(tables.snapshot.narrower)
    data = tables.log.where("producer_id >= 0 AND control IS NULL" + " AND fate = 'visible'" * narrower).join(
        F.broadcast(incomplete_partitions.frame(tables)), ["topic", "partition"], "left_anti"
    )
    data = data.join(F.broadcast(tables.starts), ["topic", "partition"]).where("first >= start")
    wrong = tables.unless_empty(
        sequence_numbers.out_of_sequence(data.withColumn("known", F.expr(sequence_numbers.FROM_THE_FIRST)))
    )
    if wrong is None or sent_batches.rewritten(tables):
        return []
    late = zombie_writes.by_epoch(tables)
    if late is not None:
        wrong = wrong.join(F.broadcast(late.select(*PLACE)), PLACE, "left_anti")
    suspected = suspects.suspects(tables)
    if suspected is not None:
        if not tables.pipeline.expectation.placed:  # a lost output may have been in any partition
            wrong = wrong.join(F.broadcast(suspected.select("topic").distinct()), "topic", "left_anti")
        mine = ["topic", "number"]
        there = tables.outputs.select(*mine, "partition").unionAll(suspects.expected(tables).select(*mine, "partition"))
        lanes = there.join(suspected.select(*mine), mine, "left_semi").select("topic", "partition").distinct()
        wrong = wrong.join(F.broadcast(lanes), ["topic", "partition"], "left_anti")
    return [
        each
        for cls, says in sequence_numbers.SEQUENCES.items()
        if cls == "duplicate" or not narrower
        for each in finding(tables, cls, says, wrong.where(F.col("cls") == cls), partial(_sequence, tables))
    ]


def _sequence(tables: Tables, row: Any) -> Sample:
    return {**place(tables, row), **sequence_numbers.of_sequence(row)}


CHECK = Check(
    name="coordinator",
    claim=CLAIM,
    run=_judge,
    needs=(LOG, COORDINATOR_LOG, COORDINATORS_TOPIC),
    by_presence=_sequences,
)
