"""Find gaps and repetitions in the sequence numbers of idempotent producers (KIP-98), for a run and for an audit."""

from typing import Any

from pyspark.sql import DataFrame

from onceproof.verifiers.evidence.findings import Sample

# What stands for `known` of `out_of_sequence` in a run: its producers give no batch up but in a transaction that is
# aborted. There a batch may overtake a refused one, and the client then gives its transaction up.
FROM_THE_FIRST = "start = 0 AND fate != 'aborted'"
SEQUENCES = {
    "lost": "batches are missing: the sequence numbers of a producer have a gap",
    "duplicate": "batches were appended twice: the sequence numbers of a producer repeat",
}


def out_of_sequence(data: DataFrame) -> DataFrame:
    """Return the batches whose sequence number is not the next one of their producer id and epoch in their partition.

    `data` has the batches of idempotent producers in one replica of each partition, without markers, and `known`:
    whether the broker knew the producer, so that the first batch of an epoch must have the number 0. Without that, it
    takes any number. Added columns: offset, expected (null for the first batch), and cls ("lost" for a gap, "duplicate"
    for a repetition). Sequence numbers start again from 0 after 2^31 - 1.
    """
    lane = "OVER (PARTITION BY topic, partition, producer_id, producer_epoch ORDER BY first)"
    next_one = "pmod(sequence + last - first + 1, 2147483648)"
    behind = "pmod(expected - sequence, 2147483648) < 1073741824"
    return (
        data.selectExpr("*", f"lag({next_one}) {lane} AS expected")
        .where("sequence != expected OR expected IS NULL AND sequence != 0 AND known")
        .selectExpr("*", f"IF({behind}, 'duplicate', 'lost') AS cls", "first AS offset")
    )


def of_sequence(row: Any) -> Sample:
    """Return what a row of `out_of_sequence` says of the producer and of its sequence numbers."""
    return {
        "producer_id": row["producer_id"],
        "producer_epoch": row["producer_epoch"],
        "sequence": row["sequence"],
        "expected_sequence": row["expected"] or 0,
    }
