"""Check that no producer and no group member writes after its successor has taken over.

    zombie-write    by epoch: a committed batch, or a committed offset, that comes after a batch or marker of a higher
                    epoch of the same producer id in its partition (KIP-98); by group: an offset that an incarnation
                    commits after its successor has committed, with no assignment back in between (KIP-447)

By epoch, the log alone decides. By group, the log gives the order of the committed offsets, and the workers reported
the order of the assignments when they happened:

    input/3 assigned to              worker-0.1, then worker-1.1
    committed offsets in the log     worker-0.1: 500   worker-1.1: 1000   worker-0.1: 1000      the third is a zombie's
    if input/3 had been assigned to worker-0.1 again after worker-1.1, there would be no zombie

A zombie's outputs are not reported as anything else: the inputs that its successor processed too are not `duplicate`.
The finding counts them instead, as `inputs` and `surplus`.
"""

from functools import partial
from typing import Any

from onceproof.verifiers.evidence import repeats, zombie_writes
from onceproof.verifiers.evidence.check import (
    KNOWN_TRANSACTIONS,
    LOG,
    OFFSETS_TOPIC,
    Check,
    Finding,
    Judged,
    Reason,
    Sample,
    Tables,
    finding,
    place,
    position,
    rows,
)

CLAIM = "no producer epoch and no group member committed anything after its successor had taken over"


def _by_epoch(tables: Tables) -> list[Finding]:
    if (late := zombie_writes.by_epoch(tables)) is None:
        return []
    says = "committed batches come after a batch or marker of a higher epoch of the same producer id"
    found = finding(tables, "zombie-write", says, late, partial(_batch, tables))
    return repeats.counted(tables, found, zombie_writes.in_batches(tables, late))


def _judge(tables: Tables) -> Judged:
    findings, positions = _by_epoch(tables), zombie_writes.late_offsets(tables)
    if positions is not None:
        says = (
            "offsets were committed by a producer with an older epoch, or by a group member that had lost the "
            "partition to a successor"
        )
        found = finding(
            tables, "zombie-write", says, positions, partial(position, tables), order=("partition", "offset")
        )
        findings += repeats.counted(tables, found, zombie_writes.beside_offsets(tables, positions))
    return Judged(compared=tables.sizes("batches", "commits"), findings=findings, reasons=_unassigned(tables))


def _unassigned(tables: Tables) -> list[Reason]:
    """Return a reason if workers committed offsets of a partition that no worker was assigned, by the history."""
    groups = {each.group for each in tables.pipeline.stages}
    if tables.pipeline.wiring.assignment != "group" or any(each.group in groups for each in tables.pipeline.neighbours):
        return []  # or another service has them
    owners = set(map(tuple, rows(tables.commits.select("partition", *zombie_writes.OWNER).distinct())))
    committed = {partition for partition, *_ in owners}
    told = {(partition, *owner) for partition, each in zombie_writes.assignments(tables).items() for _, owner in each}
    if missing := sorted(committed - zombie_writes.assignments(tables).keys()):
        says = f"no worker reported that the group assigned it partition {', '.join(map(str, missing))} of the input"
    elif silent := sorted({each for each in owners if each[1] is not None} - told):
        names = ", ".join(f"worker-{worker}.{incarnation} (partition {of})" for of, worker, incarnation in silent)
        says = f"{names} committed offsets without having reported an assignment of the partition"
    else:
        return []
    return [
        Reason(
            kind="indeterminate",
            code="assignment-not-reported",
            says=f"{says}, so commits by members that did not own the partition cannot be detected",
        )
    ]


def _batch(tables: Tables, row: Any) -> Sample:
    return {
        **place(tables, row),
        "producer_id": row["producer_id"],
        "producer_epoch": row["producer_epoch"],
        "highest_epoch_before": row["highest"],
    }


CHECK = Check(
    name="zombies", claim=CLAIM, run=_judge, needs=(LOG, KNOWN_TRANSACTIONS, OFFSETS_TOPIC), by_presence=_by_epoch
)
