"""Say what is visible of each transaction: outputs that were read although it was aborted, and torn transactions.

`checks/atomicity.py` has the rules, with examples.
"""

from functools import reduce

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.model.pipelines.numbering import BAIT
from onceproof.harness.record.events import AtPhase, WentOn
from onceproof.verifiers.evidence import fingerprints, incomplete_partitions, non_transactional
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.check import COORDINATOR_LOG
from onceproof.verifiers.evidence.fingerprints import SPAN
from onceproof.verifiers.evidence.tables import PLACE, TRANSACTION, Tables
from onceproof.verifiers.spark.frames import is_empty, small

# Batches and manifests are joined by buckets of this many offsets, so that a join on a range is one on equal buckets.
_BUCKET = 4096
_CALLED = {"worker": "int", "incarnation": "int", "transaction": "bigint", "called": "double"}
_CLOCK_S = 0.001  # the observer's times are rounded to this


@cached
def aborted(tables: Tables) -> DataFrame | None:
    """Return outputs that a read_committed reader read although it must not; None if there are none.

    Columns: topic, partition, offset, number (a row for each reader's number if the two differ).
    """
    hidden = tables.log.where("fate != 'visible'").selectExpr("topic", "partition", "first", "last")
    offsets = hidden.selectExpr("topic", "partition", "explode(sequence(first, last)) AS offset")
    found = _seen_too_soon(tables, hidden)
    if _near_hidden(tables, hidden):  # speed: otherwise no output is in a hidden batch
        found.append(tables.outputs.join(F.broadcast(offsets), PLACE, "left_semi"))
    found += [_made_of_hidden(tables, offsets, each.name) for each in tables.pipeline.traced]
    if tables.pipeline.sources[0].load or tables.plan.scenario.load.aborted:  # speed: there is no bait otherwise
        found.append(tables.outputs.where(f"number >= {BAIT}"))
    if tables.pipeline.claim.transactional:
        found += _never_committed(tables)
    seen = [each.select(*PLACE, "number") for each in found]
    everything = reduce(DataFrame.unionAll, seen).distinct() if seen else None
    # Without the coordinators' log, the check `protection` would not report them.
    outside = non_transactional.outputs(tables) if COORDINATOR_LOG.met(tables) else None
    if everything is not None and outside is not None:  # outputs that are in no transaction were not aborted
        everything = everything.join(outside.select(*PLACE), PLACE, "left_anti")
    return None if everything is None else tables.unless_empty(everything)


def _seen_too_soon(tables: Tables, hidden: DataFrame) -> list[DataFrame]:
    """Return what the live observer read in batches that are not visible, or before commit was called.

    In the latter case another client made the transaction visible before its own worker completed it. Both times come
    from the monotonic clock of one machine. The observer takes its time after it has received the record, so that time
    cannot be too early.
    """
    if tables.observed is None:
        return []
    spans = hidden.selectExpr("*", *(f"cast(NULL AS {kind}) AS {name}" for name, kind in _CALLED.items()))
    if tables.pipeline.claim.transactional:
        called = tables.transactions.where("event = 'invoke'").groupBy(*TRANSACTION).agg(F.expr("min(t) AS called"))
        own = told_parts(tables).join(tables.hash_join_side(called), TRANSACTION)
        spans = spans.unionByName(own.drop("records"))
    seen = tables.unless_empty(_sighted(tables, spans).where(f"called IS NULL OR at + {_CLOCK_S} < called"))
    if seen is None:
        return []
    early = tables.outputs.join(F.broadcast(seen), [*PLACE, *TRANSACTION], "left_semi")
    return [tables.observed.join(seen.where("called IS NULL"), PLACE, "left_semi"), early]


def _sighted(tables: Tables, spans: DataFrame) -> DataFrame:
    """Return the offsets of `spans` that the live observer read, and when (`at`), one row for each offset.

    `spans` has topic, partition, first and last; its further columns are kept.
    """
    seen = fingerprints.sightings(tables)
    assert seen is not None
    cut = spans.selectExpr("*", _buckets("first", "last", SPAN, "span")).selectExpr(
        "*",
        f"cast(greatest(first - span * {SPAN}, 0) AS int) AS low",
        f"cast(least(last - span * {SPAN}, {SPAN - 1}) AS int) AS high",
    )
    asked = cut.selectExpr("*", f"shiftleft(shiftrightunsigned(-1L, {SPAN - 1} - high + low), low) AS asked")
    both = seen.join(tables.hash_join_side(asked), ["topic", "partition", "span"])
    bits = f"filter(sequence(0, {SPAN - 1}), bit -> getbit(seen & asked, bit) = 1)"
    return both.selectExpr("*", f"explode(transform({bits}, bit -> bit + span * {SPAN})) AS offset")


def _made_of_hidden(tables: Tables, hidden: DataFrame, middle: str) -> DataFrame:
    """Return outputs made from an aborted record of the intermediate topic, which its reader must not have read."""
    there = hidden.where(F.col("topic") == middle).select(
        F.col("partition").alias("intermediate_partition"), F.col("offset").alias("intermediate_offset")
    )
    return tables.outputs.join(F.broadcast(there), ["intermediate_partition", "intermediate_offset"], "left_semi")


def _near_hidden(tables: Tables, hidden: DataFrame) -> bool:
    """Return whether any contiguous range of outputs overlaps a batch that is not visible."""
    spans = hidden.selectExpr("topic", "partition", "first AS h_first", "last AS h_last", _buckets("first", "last"))
    contiguous_ranges = fingerprints.output_ranges(tables).selectExpr(
        "topic", "partition", "first", "last", _buckets("first", "last")
    )
    near = contiguous_ranges.join(tables.hash_join_side(spans), ["topic", "partition", "bucket"])
    return not is_empty(near.where("h_first <= last AND first <= h_last"))  # speed: the answer may be yes too often


def _never_committed(tables: Tables) -> list[DataFrame]:
    """Return visible outputs of transactions whose worker never called commit."""
    wrong = given_up(tables)
    ranges = fingerprints.output_ranges(tables)
    if is_empty(ranges.join(tables.hash_join_side(wrong), TRANSACTION, "left_semi")):  # speed
        return []
    return [tables.outputs.join(F.broadcast(wrong), TRANSACTION, "left_semi")]


@cached
def given_up(tables: Tables) -> DataFrame:
    """Return transactions whose worker never called commit: worker, incarnation, transaction.

    The worker aborted them, or ended before it called commit, or was stopped at the phase before-commit and never
    continued. (A worker that reported the call twice had called it before that phase.) If events of a process are
    missing, its call of commit may be among them.
    """
    ended = tables.transactions.groupBy(*TRANSACTION).agg(
        F.expr("count_if(event = 'invoke') AS invoked"), F.expr("coalesce(max(type = 'fail'), false) AS failed")
    )
    stayed = small(tables.spark, _stayed(tables), "worker int, incarnation int, transaction bigint")
    stayed = ended.join(F.broadcast(stayed), TRANSACTION, "left_semi").where("invoked = 1")
    untold = small(tables.spark, sorted(tables.untold), "worker int, incarnation int")
    silent = ended.where("invoked = 0").unionAll(stayed).select(*TRANSACTION)
    silent = silent.join(F.broadcast(untold), ["worker", "incarnation"], "left_anti").select(*TRANSACTION)
    return tables.gathered(silent.unionAll(ended.where("failed").select(*TRANSACTION)).distinct())


def _stayed(tables: Tables) -> list[tuple[int, int, int]]:
    """Return transactions whose worker was stopped at the phase before-commit and never continued."""
    on = {(*each.process, each.fault) for each in tables.events.of(WentOn)}
    return [
        (each.worker, each.incarnation, each.transaction)
        for each in tables.events.of(AtPhase, phase="before-commit")
        if (*each.process, each.fault) not in on
    ]


@cached
def torn(tables: Tables) -> DataFrame | None:
    """Return the parts of torn transactions; None if there is no torn transaction.

    Columns: worker, incarnation, transaction, topic, partition, first, last, records, visible.
    """
    return tables.unless_empty(_parts_in_log(tables).where("seen > 0 AND seen < all").drop("seen", "all"))


@cached
def seen(tables: Tables) -> DataFrame:
    """Return the transactions of which a record is visible: worker, incarnation, transaction.

    These are the transactions that the headers of outputs name, and those with a visible part in their manifest, which
    may lie in the intermediate topic.
    """
    headers = fingerprints.output_ranges(tables).select(*TRANSACTION)
    parts = _parts_in_log(tables).where("seen > 0").select(*TRANSACTION)
    return tables.gathered(headers.unionAll(parts).distinct())


@cached
def _parts_in_log(tables: Tables) -> DataFrame:
    """Return `told_parts` with the number of their records that are visible, and two sums over their transaction.

    Further columns: visible (records of the part), seen (visible records of the transaction), all (its records).
    """
    parts = told_parts(tables)
    in_log = tables.log.where("control IS NULL").selectExpr(  # speed: no output has the offset of a marker
        "topic",
        "partition",
        "first AS b_first",
        "last AS b_last",
        "producer_id",
        "fate",
        _buckets("first", "last"),
    )
    there = f"least(last, b_last, (bucket + 1) * {_BUCKET} - 1) - greatest(first, b_first, bucket * {_BUCKET}) + 1"
    part = [*TRANSACTION, "topic", "partition"]
    visible = (
        tables.hash_join_side(parts.selectExpr("*", _buckets("first", "last")))
        .join(in_log, ["topic", "partition", "bucket"])
        .where("b_first <= last AND first <= b_last")
        .groupBy(*part, "producer_id")
        .agg(
            F.expr(f"sum(CASE WHEN fate = 'visible' THEN {there} ELSE 0 END) AS visible"),
            F.expr("max(b_first <= first) AS its_own"),
        )
        .where("its_own")
        .drop("its_own", "producer_id")
    )
    judged = parts.join(tables.hash_join_side(visible), part, "left").selectExpr(
        "* EXCEPT (visible)", "coalesce(visible, 0L) AS visible"
    )
    together = f"OVER (PARTITION BY {', '.join(TRANSACTION)})"
    sums = f"sum(least(visible, records)) {together} AS seen", f"sum(records) {together} AS all"
    return tables.gathered(judged.selectExpr("*", *sums))


@cached
def told_parts(tables: Tables) -> DataFrame:
    """Return those of `all_parts` that are in complete partitions."""
    holes = tables.hash_join_side(incomplete_partitions.frame(tables))
    return tables.gathered(all_parts(tables).join(holes, ["topic", "partition"], "left_anti"))


def all_parts(tables: Tables) -> DataFrame:
    """Return the part of each manifest in each partition, if its offsets are known and not below the log start.

    Columns: worker, incarnation, transaction, topic, partition, records, first, last.
    """
    told = tables.transactions.selectExpr(*TRANSACTION, "explode(outputs) AS (at, span)")
    parts = told.select(
        *TRANSACTION,
        tables.role_of(F.substring_index("at", "/", 1)).alias("topic"),
        F.expr("cast(substring_index(at, '/', -1) AS int) AS partition"),
        F.expr("span[0] AS records"),
        F.expr("span[1] AS first"),
        F.expr("span[2] AS last"),
    ).distinct()
    return (
        parts.join(tables.hash_join_side(tables.starts), ["topic", "partition"]).where("first >= start").drop("start")
    )


def _buckets(first: str, last: str, size: int = _BUCKET, name: str = "bucket") -> str:
    """Return Spark SQL for one row for each bucket of `size` offsets that the range from `first` to `last` touches."""
    return f"explode(sequence({first} div {size}, {last} div {size})) AS {name}"


def torn_outputs(tables: Tables) -> DataFrame | None:
    """Return the visible outputs of torn transactions; None if there is no torn transaction."""
    parts = torn(tables)
    if parts is None:
        return None
    return tables.outputs.join(parts.select(*TRANSACTION).distinct(), TRANSACTION, "left_semi")
