"""The records of an export before they are decoded, and what the user says about reading them."""

from collections.abc import Sequence
from dataclasses import dataclass

from onceproof.workloads.load_files.record import FileRecord

LINE_FORMATS = ("lines", "key,value", "headers,value", "headers,key,value")
FORMATS = ("records", "base64", "values", *LINE_FORMATS)


@dataclass(frozen=True, kw_only=True)
class Reading:
    """The options for one file. `format` is one of `FORMATS`, or empty if the content decides.

    `with_schema` has `key` and `value` if the user gives their schemas.
    """

    format: str = ""
    separator: str = ""
    key_field: str = ""
    key_format: str = ""
    with_schema: frozenset[str] = frozenset()


@dataclass(frozen=True, kw_only=True)
class Exported(FileRecord):
    """A record with its place in Kafka, as far as the export gives it."""

    topic: str = ""
    partition: str = ""
    offset: int | None = None


@dataclass(frozen=True, kw_only=True)
class Export:
    """The records of a file, the one of `FORMATS` in which they were read, and sentences for the user."""

    records: Sequence[Exported]
    format: str
    notes: Sequence[str] = ()
