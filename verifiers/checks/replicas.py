"""Check that all replicas hold the same log.

    replica-divergence    after quiesce, with the ISR full, replicas of a partition hold different batches below the
                          high watermark

    broker1 output/0: [0..9 crc a] [10..19 crc b]      broker2 output/0: [0..9 crc a] [10..19 crc c]

The check compares the first and last offset, producer id and epoch, base sequence and CRC of each batch, from the log
start up to the high watermark. A batch whose bytes do not have the CRC of its header is a different batch. A replica
outside of the ISR may lag, so it is not compared, and the verdict is `unknown` at best.

On an aged cluster these are the batches as they were written. What the cleaner has left of them on each replica must
then give a read_committed consumer the last value of each key that was committed, and no record that was aborted:
`verifiers/served` has the classes `aborted-read`, `lost`, `returned-key` and `hung-transaction` for that.
Each replica's `.txnindex` must list exactly the transactions that its markers abort. Committed records that brokers
have deleted from a tiered partition before `retention.bytes` allowed it are `lost` (`evidence/early_deletions.py`).
"""

from collections.abc import Mapping

from pyspark.sql import functions as F

from onceproof.harness.record.snapshot import PartitionSnapshot
from onceproof.verifiers.evidence import (
    early_deletions,
    fingerprints,
    indexed_aborts,
    replica_divergence,
    served_records,
)
from onceproof.verifiers.evidence.check import LOG, Check, Judged, Need, Reason, Tables, finding
from onceproof.verifiers.evidence.fingerprints import Fingerprint
from onceproof.verifiers.spark.frames import small

CLAIM = (
    "all replicas of a judged partition hold the same batches below the high watermark or, if it is compacted, the "
    "same last values"
)


def _held(logs: Mapping[tuple[str, int, str], fingerprints.Log], each: PartitionSnapshot) -> set[Fingerprint]:
    """Return the different fingerprints among a partition's replicas. A replica without batches has `NOTHING`."""
    found = (logs.get((each.topic, each.partition, broker)) for broker in each.isr)
    return {log.batches if log else fingerprints.NOTHING for log in found}  # speed


def _judge(tables: Tables) -> Judged:
    judged = _of_batches(tables)
    if tables.snapshot.indexed is not None:
        compared = {**judged.compared, "transaction indexes": len(tables.snapshot.indexed)}
        findings, reasons = indexed_aborts.judge(tables)
        judged = Judged(compared=compared, findings=[*judged.findings, *findings], reasons=[*judged.reasons, *reasons])
    if tables.snapshot.compacted is None:
        return judged
    findings, reasons, keys = served_records.judge(tables)
    return Judged(
        compared={**judged.compared, "keys": keys},
        findings=[*judged.findings, *findings, *early_deletions.judge(tables)],
        reasons=[*judged.reasons, *reasons],
    )


def _of_batches(tables: Tables) -> Judged:
    compared, logs = tables.sizes("replicas", "batches"), fingerprints.logs(tables)
    reasons = [
        Reason(
            kind="stalled",
            code="replica-out-of-sync",
            says=f"the replica of {each.name} on {broker} is not in the ISR at the end of the run, so it may lack "
            "records that the leader has",
            partitions=[each.place],
        )
        for each in tables.snapshot.partitions
        for broker in each.replicas
        if broker not in each.isr
    ]
    if reasons and tables.plan.scenario.cluster.bootstrap:
        says = "they are not in the ISR, or followers do not serve consumers (KIP-392)"
        says, places = f"{len(reasons)} replicas were not compared: {says}", {each.partitions[0] for each in reasons}
        reasons = [Reason(kind="indeterminate", code="replicas-not-compared", says=says, partitions=sorted(places))]
    differ = [
        each for each in tables.snapshot.partitions if len(_held(logs, each)) != 1
    ]  # speed: the batches themselves decide
    if not differ:  # speed: what follows finds nothing then
        return Judged(compared=compared, reasons=reasons)
    judged = small(
        tables.spark,
        [
            (each.topic, each.partition, broker, each.start, each.high_watermark, len(each.isr))
            for each in differ
            for broker in each.isr
        ],
        "topic string, partition int, broker string, start bigint, high bigint, replicas int",
    )
    held = tables.batches.join(F.broadcast(judged), ["topic", "partition", "broker"])
    wrong = replica_divergence.different(held.where("last >= start AND first < high"))
    findings = finding(
        tables,
        "replica-divergence",
        replica_divergence.SAYS,
        wrong,
        replica_divergence.sample,
        order=("topic", "partition", "first"),
    )
    return Judged(compared=compared, findings=findings, reasons=reasons)


_FETCHED = Need(
    says="only leaders were read, so replicas cannot be compared",
    met=lambda it: not it.snapshot.narrower,
    essential=True,
    internal=True,
)
CHECK = Check(name="replicas", claim=CLAIM, run=_judge, needs=(LOG, _FETCHED))
