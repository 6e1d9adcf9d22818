"""What `init` prints about the samples before it starts anything, so that the user can see a wrong reading."""

from onceproof.harness.base.text import counted
from onceproof.harness.codecs import avro_schemas, encoders
from onceproof.harness.codecs.codec import Codec
from onceproof.harness.episodes import words
from onceproof.suite.drafting.samples import Samples

_SHOWN_CHARACTERS_MAX = 300
_REQUESTS_SHOWN_MAX = 10
_SCHEMA_FORMATS = {"avro": "Avro", "protobuf": "Protobuf", "json": "JSON"}


def text(samples: Samples) -> str:
    """Return how the samples were read, the first one, and what was left out."""
    if samples.requests:
        listed = (words.shortened(str(request)) for request in samples.requests[:_REQUESTS_SHOWN_MAX])
        heading = f"Your samples for the input {samples.topic} are {counted(len(samples.requests), 'HTTP request')}:"
        return "\n  ".join([heading, *listed, *samples.notes])
    if samples.transactions:
        listed = (words.shortened(str(sample)) for sample in samples.transactions[:_REQUESTS_SHOWN_MAX])
        return "\n  ".join(
            [f"{samples.topic}: {counted(len(samples.transactions), 'transaction')}:", *listed, *samples.notes]
        )
    first = samples.records[0]
    how = f", read as --sample-format {samples.read_as}" if samples.read_as else ""
    lines = [
        f"{samples.topic or samples.stem}: {counted(len(samples.records), 'sample')}{how}. The first is:",
        f"  key      {_show(first.key)}{_encoding(samples.key)}",
        f"  headers  {_show(first.headers or None)}",
        f"  value    {_show(first.value)}{_encoding(samples.value)}",
        *(f"  {note}" for note in samples.notes),
    ]
    return "\n".join(lines)


def _show(part: object) -> str:
    shown = "none" if part is None else encoders.json_text(part)
    return shown if len(shown) <= _SHOWN_CHARACTERS_MAX else f"{shown[:_SHOWN_CHARACTERS_MAX]}…"


def _encoding(codec: Codec) -> str:
    if codec.format in ("raw", "text"):
        return ""
    if codec.format not in _SCHEMA_FORMATS:
        return f"  (sent as a binary {codec.format})"
    name = codec.message
    if codec.format == "avro":
        schema = avro_schemas.parse(codec.schema)
        root = {"type": "union"} if isinstance(schema.root, list) else schema.definition(schema.root)
        name = root.get("name", root["type"])
    kind = f"{_SCHEMA_FORMATS[codec.format]} {name}".strip()
    return f"  (sent as {kind}, {'with' if codec.registry else 'without'} a schema id)"
