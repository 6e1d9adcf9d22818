"""Find committed offsets and outputs that are outside of the transaction in which the pipeline claims to put them."""

from functools import reduce

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.verifiers.evidence import membership
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.tables import TRANSACTION, Tables, over_earlier


def is_rewind(tables: Tables) -> str:
    """Return the SQL condition for a commit that the fault `rewind-group` may have made, since no worker has."""
    rewinds = any(fault.traits.repeats_inputs == "rewound" for fault in tables.plan.faults)
    return "(NOT transactional AND worker IS NULL)" if rewinds else "false"


@cached
def offsets(tables: Tables) -> DataFrame | None:
    """Return visible committed offsets that are not in the transaction of their outputs, as `membership.commits`.

    None if there are none.
    """
    if not tables.pipeline.commits_in_transactions:
        return None
    commits = membership.commits(tables)
    apart = _apart(tables) if tables.pipeline.sends_positions else None
    # A commit that leaves the position where it is, as a consumer's at its beginning, does nothing to any input.
    last = f"last(IF(fate = 'visible', position, NULL), true) {over_earlier(('topic', 'partition'), 'offset')}"
    moves = commits.selectExpr("*", f"coalesce({last}, 0L) AS last").where("position != last")
    outside = moves.where(f"NOT transactional AND NOT ({is_rewind(tables)} AND position < last)").drop("last")
    if apart is not None:
        alone = apart.where("NOT shared").select("log", "offset")
        outside = outside.unionByName(commits.join(alone, ["log", "offset"], "left_semi"))
    return tables.unless_empty(outside)


@cached
def _apart(tables: Tables) -> DataFrame | None:
    """Return committed offsets whose worker put the outputs of the same transaction into another one; None without any.

    Columns: log, offset (of the commit), worker, incarnation, transaction, tx, other (the transaction of the outputs),
    and `shared`: whether some of its outputs are in the transaction of the commit.
    """
    return tables.unless_empty(
        reduce(DataFrame.unionAll, (_apart_in(tables, each) for each in membership.stages(tables)))
    )


def _apart_in(tables: Tables, stage: membership.Stage) -> DataFrame:
    of_outputs = stage.pieces.select(*TRANSACTION, F.col("tx").alias("other")).distinct()
    mine = membership.commits(tables).where("fate = 'visible'").select("log", "offset", *TRANSACTION, "tx")
    shared = F.expr("max(tx = other) OVER (PARTITION BY log, offset)")
    both = mine.join(tables.hash_join_side(of_outputs), TRANSACTION).withColumn("shared", shared)
    return both.where("tx != other")


@cached
def in_wrong_transaction(tables: Tables) -> DataFrame | None:
    """Return what workers put into another transaction than the offsets and other outputs of the same transaction.

    Columns: worker, incarnation, transaction, and tx (the other transaction). None if there is nothing.
    """
    apart = _apart(tables) if tables.pipeline.sends_positions else None
    if apart is None:
        return None
    return tables.unless_empty(apart.where("shared").select(*TRANSACTION, F.col("other").alias("tx")).distinct())
