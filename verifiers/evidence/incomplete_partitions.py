"""Find the partitions that the tables do not hold completely; there a missing record proves nothing.

`checks/completeness.py` has the rules, with examples.
"""

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.record.snapshot import PartitionSnapshot
from onceproof.verifiers.evidence import fingerprints
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.tables import Tables
from onceproof.verifiers.spark.frames import small


def incomplete(tables: Tables) -> dict[tuple[str, int], str]:
    """Return the incomplete partitions: (the workload's own name of the topic, partition) → the problem, in words."""
    return {(tables.role(each.topic), each.partition): f"{each.name}: {says}" for each, _, says in problems(tables)}


@cached
def problems(tables: Tables) -> list[tuple[PartitionSnapshot, str, str]]:
    """Return each incomplete partition with the code of its problem, and that in words."""
    return [(each, *problem) for each in tables.snapshot.partitions if (problem := _problem(tables, each))]


def _problem(tables: Tables, each: PartitionSnapshot) -> tuple[str, str] | None:
    """Return why the tables do not hold a partition completely; None if they do."""
    role, partition = tables.role(each.topic), each.partition
    length, offsets = each.end - each.start, _offsets(tables, each)
    index = tables.input_index(each.topic, partition)
    between = index is None and role not in tables.pipeline.compared
    if index is None and each.start > (deleted_to(tables, role, partition) if between else 0):
        return "unexplained-deletion", f"it starts at {each.start}: somebody deleted records that no fault deleted"
    if answer := next((it.answer for it in tables.snapshot.unserved or () if it.place == each.place), ""):
        says = (
            f"its high watermark is {each.high_watermark}, but its leader answers a Fetch from {each.end} with {answer}"
        )
        return "incomplete-partition", says
    if each.end != each.high_watermark:
        return "lso-behind", f"the LSO {each.end} is below the high watermark {each.high_watermark}"
    if (skipped := gaps(tables, each)) < 0 or (skipped and each.topic not in (tables.snapshot.uncompacted or ())):
        hint = "; gaps are accepted only if the broker reports cleanup.policy=delete" * bool(tables.snapshot.narrower)
        return "incomplete-partition", (
            f"{length} offsets, but the log's batches account for {sum(offsets.values())}"
        ) + hint
    if between or (index is not None and not tables.full):
        return None  # the topic was not read, so there is no count of records to compare
    read = ("outputs", role, partition) if index is None else ("inputs", "input", index)
    seen = fingerprints.contents(tables).get(read, fingerprints.NOTHING).rows
    if seen != offsets["visible"]:
        return "incomplete-partition", (
            f"{offsets['visible']} records are visible in the log, but the reader saw {seen}"
        )
    return None


def gaps(tables: Tables, each: PartitionSnapshot) -> int:
    """Return the number of offsets of a partition that no batch of its leader has."""
    return each.end - each.start - sum(_offsets(tables, each).values())


def _offsets(tables: Tables, each: PartitionSnapshot) -> dict[str, int]:
    log = fingerprints.logs(tables).get((each.topic, each.partition, each.leader or ""))
    return log.offsets if log else dict.fromkeys(fingerprints.FATES, 0)


def deleted_to(tables: Tables, role: str, partition: int) -> int:
    """Return the highest low watermark that a fault's delete-records returned; 0 if no fault deleted any record."""
    marks = tables.deletes_of(role)
    return max((mark.low_watermark for mark in marks if mark.partition == partition), default=0)


def frame(tables: Tables) -> DataFrame:
    """Return the incomplete partitions as a frame: topic, partition, and `hole`, which is true in every row."""
    return small(tables.spark, list(incomplete(tables)), "topic string, partition int").withColumn("hole", F.lit(True))


def of_inputs(tables: Tables) -> DataFrame:
    """Return the incomplete partitions of the sources as a frame: partition (index), hole."""
    indexes = [tables.input_index(tables.topic(role), partition) for role, partition in incomplete(tables)]
    found = small(tables.spark, [(each,) for each in indexes if each is not None], "partition int")
    return found.withColumn("hole", F.lit(True))
