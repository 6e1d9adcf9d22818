"""Find the committed records that brokers have deleted from a tiered partition although `retention.bytes` keeps them.

    retention.bytes 600,000      the log start moves to 2,400, and 210,000 bytes are left      lost: 0 to 2,399

The run weighs both tiers whenever a log start advances (`harness/cluster/storage/tiers.py` has the rule).
"""

from dataclasses import replace
from functools import partial

from onceproof.harness.record.events import DeletedEarly
from onceproof.harness.record.results import Cause, Finding
from onceproof.verifiers.evidence.findings import finding, place
from onceproof.verifiers.evidence.tables import PLACE, Tables
from onceproof.verifiers.spark.frames import small

_SAYS = "brokers deleted committed records that retention.bytes requires them to keep"
EARLY_RETENTION = Cause(
    name="early-retention",
    says="The log start offset of a tiered partition advanced until local and remote storage together held less than "
    "`retention.bytes`.",
    advice="This is a bug of Kafka: a new leader may count segments twice if they are in both tiers, and before "
    "4.3.2 it counts all of them twice (KAFKA-20732). Raise retention.bytes by the size of the local log.",
)


def judge(tables: Tables) -> list[Finding]:
    """Return the finding, if there is one. A topic of which a fault deletes records has none."""
    topics = {each.topic for each in tables.snapshot.tiered or ()}
    deleted = {each.traits.topic for each in tables.plan.faults if each.traits.deletes_records}
    early = [it for it in tables.events.of(DeletedEarly) if it.topic in topics and tables.role(it.topic) not in deleted]
    if not early:
        return []
    spans = [(tables.role(each.topic), each.partition, each.first, each.start) for each in early]
    gone = small(tables.spark, spans, "topic string, partition int, due bigint, start bigint")
    visible = tables.log.where("fate = 'visible'").join(gone, ["topic", "partition"])
    within = visible.where("first >= due AND last < start")
    lost = within.selectExpr("topic", "partition", "explode(sequence(first, last)) AS offset").dropDuplicates(PLACE)
    one = min(early, key=lambda each: (each.topic, each.partition, each.start))
    says = (
        f"The log start of {one.topic}/{one.partition} advanced to {one.start}, and both tiers had "
        f"{one.stored_bytes:,} bytes left, although retention.bytes is {one.retention_bytes:,}."
    )
    found = finding(tables, "lost", _SAYS, lost, partial(place, tables))
    return [replace(each, cause=replace(EARLY_RETENTION, says=says)) for each in found]
