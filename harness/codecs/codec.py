"""How the keys or the values of a topic are serialized."""

from dataclasses import dataclass
from typing import Literal

Format = Literal["raw", "bytes", "text", "json", "short", "integer", "long", "float", "double", "avro", "protobuf"]


@dataclass(frozen=True, kw_only=True)
class Codec:
    """A format with its schema. It refers to no file, so a run folder can be checked anywhere."""

    __pydantic_config__ = {"extra": "forbid"}  # noqa: RUF012

    format: Format = "raw"
    """`raw` means that nothing was declared."""
    schema: str = ""
    """Avro, JSON: the schema's JSON. Protobuf: Base64 of a FileDescriptorSet with all imports, dependencies first."""
    message: str = ""
    """Protobuf: the full name of the message."""
    registry: bool = False
    """Whether records have Confluent's wire format (Avro, Protobuf, JSON)."""
