"""Select inputs by their source, and values in records by a selector (`harness/model/selector.py`)."""

from collections.abc import Mapping

from pyspark.sql import Column, DataFrame
from pyspark.sql import functions as F

from onceproof.harness.codecs import schema_ids
from onceproof.harness.codecs.codec import Codec
from onceproof.harness.model.numbering import BAIT, STRIDE
from onceproof.harness.model.pipeline import Endpoint, Source
from onceproof.harness.model.selector import Selector
from onceproof.verifiers.spark import values

Schemas = Mapping[int, Codec]


def of_source(inputs: DataFrame, source: Source) -> DataFrame:
    """Return the rows whose `number` is that of an input of a source, or of its bait."""
    return inputs.where(f"number % {BAIT}L div {STRIDE}L = {source.first_number // STRIDE}")


def decoders(endpoint: Endpoint, schemas: Schemas) -> dict[str, values.Decoder]:
    """Return the decoders of a source's or sink's `key` and `value`."""
    codecs = {"key": endpoint.key, "value": endpoint.value}
    known = {part: schema_ids.of_subject(schema_ids.subject(endpoint.location, part), schemas) for part in codecs}
    return {part: values.Decoder(codec, known[part] if codec.registry else {}) for part, codec in codecs.items()}


def text(selector: Selector, endpoint: Endpoint, schemas: Schemas) -> Column:
    """Return what a selector selects in the columns key, value and header, as text; null if there is nothing."""
    if selector.kind not in ("key", "value"):
        return F.expr(f"cast((\n{selector.text if selector.kind == 'sql' else 'header'}\n) AS string)")
    decoder, data = decoders(endpoint, schemas)[selector.kind], F.col(selector.kind)
    if selector.text:
        return values.at_path(decoder, data, selector.text)
    return data.cast("string") if decoder.codec.format == "bytes" else values.as_text(decoder, data)
