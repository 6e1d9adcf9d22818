"""Check the balances against the brokers, so that no record can be in no row.

    offsets of a partition  =  records that were read  +  markers, aborted records and holes, as its batches show
    records of the window   =  the sum of the rows of a balance

The records are counted in the tables as they were written, by none of the code that gives them their rows.
"""

from collections import Counter
from collections.abc import Iterator, Sequence

from pyspark.sql import Row
from pyspark.sql import functions as F

from onceproof.harness.record.balance import PartitionTotal
from onceproof.harness.record.results import Reason
from onceproof.verifiers.reconcile.compare.evidence import AHEAD_MS, Account, Evidence
from onceproof.verifiers.reconcile.compare.places import log_of
from onceproof.verifiers.reconcile.snapshot import COMMITTED, RECORDS, UNSTABLE, Snapshot
from onceproof.verifiers.spark.frames import rows


def check(evidence: Evidence, accounts: Sequence[Account]) -> tuple[list[PartitionTotal], list[Reason]]:
    """Return the totals of each partition, and a reason for each sum that is wrong."""
    snapshot, counts = evidence.snapshot, _counted(evidence)
    read = Counter({(each["input"], each["log"]): each["read"] for each in counts if each["comparison"] is None})
    totals, wrong = [], [it for account in accounts for it in _of_rows(snapshot, account, counts)]
    for inputs in (True, False):
        side = snapshot.side(inputs=inputs)
        for log in (each for each in side.logs if each.gaps is not None):
            assert log.gaps is not None
            (topic, partition), records = side.layout.partition(log.log), read[inputs, log.log]
            rest, name = log.end - log.first - records, "inputs" if inputs else "outputs"
            where = {"topic": topic, "partition": partition, "start": log.first, "end": log.end}
            totals.append(PartitionTotal(side=name, records=records, without_record=rest, **where))  # type: ignore[arg-type]
            if not log.gaps[0] <= rest <= log.gaps[1]:
                least, most = (log.end - log.first - each for each in reversed(log.gaps))
                says = (
                    f"{records:,} records of {topic}/{partition} were read, but its batches hold {least:,} to {most:,}"
                )
                wrong.append(says)
    said = (f"the balance does not add up: {each}" for each in wrong)
    return totals, [Reason(kind="harness-error", code="unbalanced", says=each) for each in said]


def _counted(evidence: Evidence) -> list[Row]:
    snapshot = evidence.snapshot
    inputs, outputs = (
        evidence.table(name, RECORDS).withColumn("input", F.lit(name == "inputs")) for name in ("inputs", "outputs")
    )
    dated = f"timestamp_ms BETWEEN 1 AND {snapshot.now_ms + AHEAD_MS}L AND {evidence.within('timestamp_ms')}"
    distinct = "DISTINCT " * any(each.arrays for each in snapshot.comparisons)
    sums = (
        f"count({distinct}IF(status = {COMMITTED}, place, NULL)) AS read",
        f"count_if(status IN ({COMMITTED}, {UNSTABLE}) AND {dated if snapshot.since_ms or snapshot.until_ms else True})"
        " AS least",
        "count(*) AS most",
    )
    by_log = inputs.unionAll(outputs).groupBy("input", F.expr(log_of("place")).alias("log"), "comparison")
    return rows(by_log.agg(*map(F.expr, sums)))


def _of_rows(snapshot: Snapshot, account: Account, counts: Sequence[Row]) -> Iterator[str]:
    """The inputs of each partition are held against its records, and the outputs of all partitions together."""
    comparison = account.comparison
    mine = {(side, each.log) for side in (True, False) for each in snapshot.logs(comparison, inputs=side)}
    found, least, most = Counter[int](), Counter[int](), Counter[int]()
    for tally in account.tallies:
        found[tally.log or 0 if tally.input else -1] += tally.count
    for each in counts:
        if (each["input"], each["log"]) in mine and each["comparison"] in (None, comparison.number):
            least[each["log"] if each["input"] else -1] += each["least"]
            most[each["log"] if each["input"] else -1] += each["most"]
    for log in sorted({*found, *most}):
        if not least[log] <= found[log] <= most[log]:
            name = comparison.name if log < 0 else snapshot.inputs.layout.name(log)
            yield (
                f"its rows have {found[log]:,} records of {name}, but the examined range has {least[log]:,} to "
                f"{most[log]:,}"
            )
