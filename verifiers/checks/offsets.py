"""Check that committed offsets and visible outputs agree, for each transaction and at rest.

    offset-divergence    an output is visible although its input is at or above the group's committed offset;
                         or although the offset of its input was first committed in another transaction;
                         or an offset is committed by a transaction that was given up or has no other effect;
                         or a committed offset is below an earlier one of its partition;
                         or the last committed offset is beyond the end of the log

    committed offset of input/3: 44      the output of input/3 offset 44 is visible: its offset was never committed
    committed offset of input/3: 46      but input/3 ends at 45
    transaction 9: the outputs of inputs 40..49 are visible, but its commit of offset 50 was aborted; transaction 10 has
                         committed 60: nothing is lost, but if the worker had died between the two transactions, inputs
                         40..49 would have been processed again
    offsets committed by one worker, in the order of the log: 50 by transaction 8, 60 by 9, 50 by 10, 70 by 11: if the
                         worker had died after transaction 10, inputs 50..59 would have been processed again

If outputs and offsets are in one transaction, there is no excuse for any of these. A committed offset whose
transaction still has to be ended on its partition is late, not missing: the run has not come to rest. (One cause has
one class: inputs below the committed offset without an output are `lost`, an offset committed by a zombie is a
`zombie-write`, a log that lost its end is `input-lost`.)

The output of a join of two streams, or of a window, may be in a later transaction than its input's offset.

Outputs may be ahead of their offsets under at-least-once, which allows their repetition. So may those of an application
without transactions that has crashed for good: it was stopped between a write and its commit.
"""

from functools import partial
from typing import Any

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.record.events import WorkloadFailed
from onceproof.verifiers.evidence import (
    causes,
    fingerprints,
    input_ledger,
    intermediate,
    membership,
    suspects,
    unprotected_writes,
    visibility,
    zombie_writes,
)
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.check import (
    COMMITTED,
    COORDINATOR_LOG,
    COORDINATORS_TOPIC,
    KNOWN_TRANSACTIONS,
    LOG,
    OFFSETS_TOPIC,
    Check,
    Finding,
    Judged,
    Reason,
    Sample,
    Tables,
    explained,
    finding,
    place,
    position,
    rows,
    source,
)
from onceproof.verifiers.evidence.membership import BUCKET
from onceproof.verifiers.evidence.tables import PLACE, TRANSACTION, over_earlier
from onceproof.verifiers.spark.frames import is_empty

CLAIM = "committed offsets and visible outputs cover the same inputs, for each transaction and at the end of the run"
_CLASS = "offset-divergence"
_SAYS = (
    "outputs or committed offsets disagree: outputs are visible beyond the committed offset, or offsets were "
    "committed without visible outputs, went back, or lie beyond the end of the log"
)
_OWN = ["source_partition", *TRANSACTION]


def _judge(tables: Tables) -> Judged:
    compared, above = tables.sizes("commits", "outputs", "transactions"), _above(tables)
    if not tables.gone_from("__consumer_offsets"):
        above += _apart(tables) if tables.pipeline.sends_positions else []
        above += _without_outputs(tables) + _back(tables) if tables.pipeline.commits_in_transactions else []
    return Judged(compared=compared, findings=_with_beyond(tables, above), reasons=_open(tables))


def _at_rest(tables: Tables) -> list[Finding]:
    """Return what the group's last offsets show. Without their log, they may wait for a transaction to be ended."""
    final = OFFSETS_TOPIC.met(tables) or tables.transactions_ended
    return _with_beyond(tables, _above(tables) if final else [])


def _with_beyond(tables: Tables, above: list[Finding]) -> list[Finding]:
    """Return these findings and the committed offsets beyond the end of the log, as one finding."""
    beyond = explained(tables, _CLASS, _beyond_end(tables))
    if not beyond and not above:
        return []
    count = len(beyond) + sum(each.count for each in above)
    samples = [*beyond, *(sample for each in above for sample in each.samples)]
    return [Finding(cls=_CLASS, count=count, says=_SAYS, samples=samples[: tables.samples_max])]


def _open(tables: Tables) -> list[Reason]:
    """Return a reason if a committed offset waits for the marker of its transaction: it may still be aborted."""
    still = rows(tables.all_commits.where("fate = 'open'").select("log", "offset").orderBy("log", "offset"))
    if not still:
        return []
    first = f"the first at __consumer_offsets/{still[0]['log']} offset {still[0]['offset']}"
    says = f"{len(still)} committed offsets are in transactions that are open, {first}"
    partitions = sorted({("__consumer_offsets", each["log"]) for each in still})
    return [Reason(kind="stalled", code="open-transaction", says=says, partitions=partitions)]


def _above(tables: Tables) -> list[Finding]:
    """Return the finding of outputs whose inputs are at or above the group's committed offset."""
    suspected = suspects.suspects(tables)
    if suspected is None or _may_be_ahead(tables):
        return []
    wrong = (
        tables.with_progress(suspected, "from_p", "from_o")
        .where("progress = 'pending'")
        .where(~F.col("from_p").isin(*zombie_writes.moved(tables)))
    )
    due = wrong.select(*causes.KEY, F.col("from_p").alias("p"), F.col("from_o").alias("o"), "position")
    # In a chain another service wrote the output, so an open commit of any transaction may cover the input.
    whose = ["source_partition"] if len(tables.pipeline.stages) > 1 else _OWN
    pending = _positions(tables, "fate = 'open'").groupBy(*whose).agg(F.max("position").alias("coming"))
    outputs = causes.standing(tables).join(due, causes.KEY).join(pending, whose, "left")
    outputs = outputs.where("NOT coalesce(source_offset < coming, false)")
    return finding(tables, _CLASS, _SAYS, outputs, partial(_output, tables))


def _may_be_ahead(tables: Tables) -> bool:
    crashed = tables.events.first(WorkloadFailed) is not None and not tables.pipeline.claim.transactional
    return tables.pipeline.guarantee == "at-least-once" or crashed


def _apart(tables: Tables) -> list[Finding]:
    """Return the finding of otherwise correct outputs that were written in another transaction than their offset.

    The commit that first moved the committed offset beyond an input must be in the transaction of its outputs. If it
    is in an earlier one, a failure between the two loses the output; in a later one, it duplicates the output.
    """
    if not COORDINATOR_LOG.met(tables):
        return _apart_by_metadata(tables)
    found = []
    for stage in membership.stages(tables):
        pieces, setters = stage.pieces, _unexplained(tables, membership.setters(tables, stage.reads))
        misplaced = unprotected_writes.in_wrong_transaction(tables)
        if misplaced is not None:
            pieces = pieces.join(misplaced, [*TRANSACTION, "tx"], "left_anti")
        wrong = _mismatched(tables, pieces, tables.gathered(setters)).select(*_PART)
        if tables.input_topic not in stage.reads:  # those of the input are suspects
            wrong = wrong.unionAll(_uncovered(tables, stage).select(*_PART))
        if is_empty(wrong):  # speed: what follows finds nothing then
            continue
        found += finding(tables, _CLASS, _SAYS, _each(stage.outputs, wrong), partial(_output, tables))
    return found


def _apart_by_metadata(tables: Tables) -> list[Finding]:
    """Return the same for tables of version 5, where only headers and commit metadata name the transactions.

    They lack the commits of a chain's second service.
    """
    if tables.pipeline.traced:
        return []
    own = _positions(tables, "fate IN ('visible', 'open')").groupBy(*_OWN).agg(F.max("position").alias("position"))
    wrong = (
        suspects.fitting(tables)
        .join(tables.hash_join_side(own), _OWN, "left")
        .where("source_offset >= coalesce(position, 0)")
    )
    named = wrong.withColumnsRenamed({"source_partition": "p", "source_offset": "o"})
    return finding(tables, _CLASS, _SAYS, named, partial(_output, tables))


def _unexplained(tables: Tables, commits: DataFrame) -> DataFrame:
    """Return the commits that no other finding names: theirs are not the transactions that outputs should be in."""
    unprotected = unprotected_writes.offsets(tables) if COORDINATOR_LOG.met(tables) else None
    for found in (unprotected, zombie_writes.all_offsets(tables), _alone(tables)):
        if found is not None:
            commits = commits.join(found.select("log", "offset"), ["log", "offset"], "left_anti")
    torn = visibility.torn(tables)
    return commits if torn is None else commits.join(torn.select(*TRANSACTION).distinct(), TRANSACTION, "left_anti")


def _mismatched(tables: Tables, pieces: DataFrame, setters: DataFrame) -> DataFrame:
    """Return the parts of pieces whose offset was first committed in another transaction.

    Offsets that were committed outside of any transaction, or in one that no decision of a coordinator ended, are
    findings of other checks.
    """
    spread = f"explode(sequence({{}} div {BUCKET}, {{}} div {BUCKET})) AS bucket"
    cut = pieces.selectExpr("*", spread.format("source_first", "source_last"))
    told = setters.selectExpr(
        *("source_partition", "before", "position", "tx AS set_by", "offset AS set_at"),
        spread.format("before", "(position - 1)"),
    )
    both = cut.join(tables.hash_join_side(told), ["source_partition", "bucket"]).where(
        "source_first < position AND before <= source_last AND set_by != tx"
    )
    if tables.pipeline.emits_later:
        own = membership.commits(tables).groupBy("tx").agg(F.max("offset").alias("own_at"))
        both = both.join(tables.hash_join_side(own), "tx").where("own_at < set_at")
    return both.where(f"greatest(source_first, before) div {BUCKET} = bucket").drop("bucket")


_PART = ("topic", "partition", "first", "source_first", "source_last", "before", "position")


def _uncovered(tables: Tables, stage: membership.Stage) -> DataFrame:
    """Return the parts of a stage's pieces whose input is at or above the committed offset of its group."""
    last = "max_by(position, offset) FILTER (WHERE fate = 'visible')"
    coming = "max(position) FILTER (WHERE fate = 'open')"
    reached = tables.all_commits.where(F.col("topic").isin(*stage.reads))
    reached = reached.groupBy(F.col("partition").alias("source_partition")).agg(
        F.expr(f"greatest({last}, {coming}) AS reach")
    )
    both = stage.pieces.join(tables.hash_join_side(reached), "source_partition", "left")
    return both.where("source_last >= coalesce(reach, 0)").selectExpr(
        "*", "coalesce(reach, 0L) AS before", "source_last + 1 AS position"
    )


def _each(outputs: DataFrame, parts: DataFrame) -> DataFrame:
    """Return the outputs in these parts of pieces, with the place of their input as p and o."""
    first, last = "greatest(source_first, before)", "least(source_last, position - 1)"
    places = parts.selectExpr(
        "topic",
        "partition",
        "position",
        f"explode(sequence({first} + first - source_first, {last} + first - source_first)) AS offset",
    )
    return outputs.withColumnsRenamed({"source_partition": "p", "source_offset": "o"}).join(places, PLACE)


def _positions(tables: Tables, which: str) -> DataFrame:
    """Return offsets that transactions committed, with their partition named as in the outputs: source_partition."""
    return tables.commits.where(which).withColumnRenamed("partition", "source_partition")


def _without_outputs(tables: Tables) -> list[Finding]:
    """Return the finding of offsets that were committed by transactions without visible outputs."""
    return finding(tables, _CLASS, _SAYS, _alone(tables), partial(position, tables))


@cached
def _alone(tables: Tables) -> DataFrame | None:
    """Return offsets that were committed by transactions without visible outputs; None if there are none.

    The manifest of these transactions, of every service of a chain, lists records of which none is visible; or they
    were given up, and no header names them. Where inputs of theirs have no output at the end, those inputs are `lost`,
    and there is no finding here.
    """
    had = visibility.told_parts(tables).select(*TRANSACTION)
    without = had.join(tables.hash_join_side(visibility.seen(tables)), TRANSACTION, "left_anti")
    headers = fingerprints.output_ranges(tables).select(*TRANSACTION)
    given_up = visibility.given_up(tables).join(tables.hash_join_side(headers.distinct()), TRANSACTION, "left_anti")
    visible = tables.all_commits.where("fate = 'visible'")
    wrong = visible.join(tables.hash_join_side(without.unionAll(given_up)), TRANSACTION, "left_semi")
    wrong, suspected = _but_zombies(tables, wrong), suspects.suspects(tables)
    if suspected is not None:
        mine = ["topic", "partition", *TRANSACTION]
        spans = (
            tables.transactions.join(wrong.select(*mine, F.col("position").alias("reach")), TRANSACTION)
            .groupBy(*mine, "reach")
            .agg(F.max(F.col("sources")[tables.partition_index.cast("string")]).alias("span"))
        )
        # A worker that was killed before it called commit left no source ranges: it read up to its committed offset.
        reached = "from_o >= coalesce(span[0], 0) AND from_o < coalesce(span[1], reach)"
        inside = F.expr(f"from = topic AND from_p = partition AND {reached}")
        missing = intermediate.read_of(tables, suspected.where("missing"))
        wrong = wrong.join(spans.join(missing, inside).select(*mine), mine, "left_anti")
    return tables.unless_empty(wrong)


def _back(tables: Tables) -> list[Finding]:
    """Return the finding of committed offsets that are below an earlier one of their partition, of every group.

    If the workers had died at that moment, the inputs between the two offsets would have been processed again. What a
    transaction did again is a finding itself, and so are the outputs of one whose inputs are above the last offset.
    """
    rewinds = f"count_if({unprotected_writes.is_rewind(tables)}) OVER (PARTITION BY topic, partition ORDER BY offset)"
    earlier = over_earlier(("topic", "partition", "rewinds"), "offset")
    told = _unexplained(tables, tables.all_commits.where("fate = 'visible'").selectExpr("*", f"{rewinds} AS rewinds"))
    wrong = told.selectExpr("*", f"max(position) {earlier} AS high").where("position < high")
    suspected = suspects.suspects(tables)
    if suspected is not None:
        again = tables.outputs.join(suspected.select(*causes.KEY), causes.KEY, "left_semi")
        wrong = wrong.join(again.select(*TRANSACTION).distinct(), TRANSACTION, "left_anti")
    return finding(tables, _CLASS, _SAYS, wrong, partial(position, tables), order=("topic", "partition", "offset"))


def _but_zombies(tables: Tables, wrong: DataFrame) -> DataFrame:
    """Return the committed offsets in `wrong` that no zombie committed."""
    late = zombie_writes.all_offsets(tables)
    return wrong if late is None else wrong.join(late, ["log", "offset"], "left_anti")


def _output(tables: Tables, row: Any) -> Sample:
    return {
        **place(tables, row),
        "number": row["number"],
        "position": row["position"],
        "input": source(tables, row["p"], row["o"]),
    }


def _beyond_end(tables: Tables) -> list[Sample]:
    """Return the partitions whose committed offset is beyond the end of the log, unless the log lost its end."""
    ends = {(each.topic, each.partition): each.high_watermark for each in tables.snapshot.partitions}
    lost = input_ledger.lost(tables)
    partitions = [] if lost is None else rows(lost.select("partition").distinct())
    short = {(each.location, at) for each, at in (tables.pipeline.source_at(row["partition"]) for row in partitions)}
    committed = sorted((each.topic, each.partition, each.offset) for each in tables.snapshot.positions)
    return [
        {"topic": topic, "partition": partition, "offset": ends[topic, partition], "position": position}
        for topic, partition, position in committed
        if position > ends[topic, partition] and (topic, partition) not in short
    ]


CHECK = Check(
    name="offsets",
    claim=CLAIM,
    run=_judge,
    needs=(LOG, COMMITTED, KNOWN_TRANSACTIONS, OFFSETS_TOPIC, COORDINATORS_TOPIC),
    by_presence=_at_rest,
)
