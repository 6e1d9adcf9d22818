"""Give records their ids and digests: the columns of `snapshot.RECORDS` that come from keys, values and headers."""

import re
from dataclasses import dataclass

from pyspark.errors import AnalysisException
from pyspark.sql import Column, DataFrame
from pyspark.sql import functions as F

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.applications.selector import Selector
from onceproof.harness.model.pipelines.pipeline import Endpoint
from onceproof.harness.model.scenarios.reconciliation import EXPLODE, selects_many
from onceproof.verifiers.collect import selection
from onceproof.verifiers.collect.selection import Schemas
from onceproof.verifiers.reconcile.snapshot import DELETE, PLAIN, TOMBSTONE, UNDECODABLE
from onceproof.verifiers.spark import values

_READABLE = r"IF(is_valid_utf8(id) AND id NOT RLIKE '[\\x00-\\x08\\x0b\\x0c\\x0e-\\x1f]', id, '0x' || hex(binary(id)))"
_MILLISECONDS = "coalesce(try_cast(time AS bigint), unix_millis(try_cast(time AS timestamp)))"


@dataclass(frozen=True, kw_only=True)
class Selectors:
    """Where the records of a source or sink have their id, their content, and as rows their time.

    With `changes` the last record of an id counts, so that it matters which ones are deletes.
    """

    id: Selector | None
    content: Selector | None = None
    time: Selector | None = None
    changes: bool = False

    @property
    def column(self) -> str:
        """The column of a row that is its id; empty if the id is anything else."""
        named = re.fullmatch(r"\$\.(\w+)", self.id.text, re.ASCII) if self.id and self.id.kind == "value" else None
        return named[1] if named else ""

    @property
    def header(self) -> str:
        """The name of the header that they read; empty if there is none."""
        return next((each.text for each in (self.id, self.content) if each and each.kind == "header"), "")


def identified(
    frame: DataFrame, endpoint: Endpoint, at: Selectors, schemas: Schemas, *, keys: bool, hashed: bool
) -> DataFrame:
    """Add id, digest, grouping and kind. A record with several ids becomes a row for each.

    `grouping` is null without `keys`, and `hashed` puts a hash in the place of each id. Raises BadInput for wrong SQL.
    """
    try:
        frame = (
            frame.withColumn("id", F.lit(None).cast("string"))
            if at.id is None
            else _ids(frame, endpoint, at.id, schemas)
        )
        content = F.col("value") if at.content is None else selection.text(at.content, endpoint, schemas)
        if at.time is not None:
            frame = frame.withColumn("time", selection.text(at.time, endpoint, schemas))
            frame = frame.withColumn("timestamp_ms", F.expr(_MILLISECONDS))
        nameless = F.col("id").isNull()
        deletes = _deletes(endpoint, schemas) if at.changes and endpoint.traits.log else F.lit(False)
        kind = F.when(F.col("value").isNull(), TOMBSTONE).when(~nameless & deletes, DELETE).when(~nameless, PLAIN)
        return frame.withColumns(
            {
                "digest": F.when(nameless, F.xxhash64("key", "value")).otherwise(F.xxhash64(content)),
                "grouping": F.xxhash64("key") if keys else F.lit(None).cast("bigint"),
                "kind": kind.when(_undecodable(endpoint, at.id, schemas), UNDECODABLE).otherwise(PLAIN),
                **({"id": F.expr("'sha256:' || substring(sha2(id, 256), 1, 32)")} if hashed else {}),
            }
        )
    except AnalysisException as error:
        raise BadInput(
            f"the id of {endpoint.location}: Spark cannot evaluate the expression that selects a record's id: "
            f"{str(error).splitlines()[0][:300]}"
        ) from None


def _ids(frame: DataFrame, endpoint: Endpoint, selector: Selector, schemas: Schemas) -> DataFrame:
    if selector.kind == "sql" and selects_many(selector):  # a record whose array is empty must stay
        frame = frame.withColumn("id", F.expr(EXPLODE.sub("explode_outer(", selector.text, count=1)))
        return frame.withColumn("id", F.col("id").cast("string")).withColumn("id", F.expr(_READABLE))
    text = selection.text(selector, endpoint, schemas)
    # speed: the reader of a lake's table has the column, so its JSON need not be parsed
    frame = frame.withColumn("id", F.coalesce("field", text) if "field" in frame.columns else text)
    if selects_many(selector):  # a single match has no brackets
        array = "from_json(IF(startswith(id, '['), id, '[' || id || ']'), 'array<string>')"
        return frame.withColumn("id", F.explode_outer(F.expr(array)))
    is_text = selector.kind in ("key", "value") and selector.text
    return frame if is_text else frame.withColumn("id", F.expr(_READABLE))


def _deletes(endpoint: Endpoint, schemas: Schemas) -> Column:
    """Return whether a value is a delete of Debezium: in its envelope, or flattened, and with or without a schema."""
    text = values.as_json(selection.decoders(endpoint, schemas)["value"], F.col("value"))
    fields = "op: string, after: string, before: string, source: string, __deleted: string"
    parsed = F.from_json(text, f"struct<{fields}, payload: struct<{fields}>>")

    def says(event: Column) -> Column:
        enveloped = event["after"].isNull() & F.coalesce(event["before"], event["source"]).isNotNull()
        return (enveloped & (event["op"] == "d")) | (event["__deleted"] == "true")

    return says(parsed) | says(parsed["payload"])


def _undecodable(endpoint: Endpoint, selector: Selector | None, schemas: Schemas) -> Column:
    if selector is None or selector.kind not in ("key", "value"):
        return F.lit(False)
    decoder, data = selection.decoders(endpoint, schemas)[selector.kind], F.col(selector.kind)
    refused = values.problem(decoder, data).isNotNull()
    if selector.text and decoder.codec.format in ("raw", "text"):
        return refused | (data.isNotNull() & F.get_json_object(data.cast("string"), "$").isNull())
    return refused
