"""Say which records of a chain's intermediate topic were made of which inputs.

The outputs of a chain name both their input and the record of the intermediate topic that they were made of. Of an
input without an output, only a manifest of the first service tells which record that was, and only if its transaction
read and wrote as many records of a partition, without a gap:

    manifest: read input/0 offsets 100..109, wrote 10 records to middle/0 at offsets 207..216
    input/0 offset 103 has no output                                        middle/0 offset 210 was made of it
"""

from functools import reduce

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.verifiers.evidence import visibility
from onceproof.verifiers.evidence.tables import TRANSACTION, Tables


def read_of(tables: Tables, inputs: DataFrame) -> DataFrame:
    """Return the places at which these inputs were read: their own, and those of the records made of them.

    `inputs` has from_p and from_o, their partition index and offset. Columns of the result: from (the name of the
    topic on the cluster), from_p, from_o.
    """
    first = tables.of_source("from_p", lambda each: each.first_index)
    topic = tables.of_source("from_p", lambda each: each.location)
    places = inputs.select(topic.alias("from"), (F.col("from_p") - first).alias("from_p"), "from_o")
    return reduce(DataFrame.unionAll, (_made_of(tables, places, each.name) for each in tables.pipeline.traced), places)


def _made_of(tables: Tables, places: DataFrame, middle: str) -> DataFrame:
    read = tables.transactions.selectExpr(*TRANSACTION, "explode(sources) AS (p, span)").distinct()
    made = visibility.told_parts(tables).where(F.col("topic") == middle).join(read, TRANSACTION)
    made = made.where("cast(p AS int) = partition AND records = last - first + 1 AND records = span[1] - span[0]")
    inside = F.expr("from_p = partition AND from_o >= span[0] AND from_o < span[1]")
    return places.join(tables.hash_join_side(made), inside).select(
        F.lit(tables.topic(middle)).alias("from"), "from_p", F.expr("first + from_o - span[0] AS from_o")
    )
