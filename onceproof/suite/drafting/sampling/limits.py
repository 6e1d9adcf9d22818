"""How many samples there may be, how large and how deep. A run sends hundreds of copies of each."""

from collections.abc import Sequence
from typing import TypeVar

from onceproof.harness.base.errors import BadInput
from onceproof.harness.codecs import encoders
from onceproof.suite.drafting.sampling import json_text
from onceproof.workloads.sample_load import Content

SAMPLES_MAX = 40
_BYTES_MAX = 5_000_000
_FIELDS_MAX = 250_000
_DEPTH_MAX = 100  # code that walks a sample may take several of Python's 1,000 frames for a level
_TOO_DEEP = f"arrays or objects are nested too deeply; allowed in a sample: {_DEPTH_MAX} levels"
_Record = TypeVar("_Record")


def few(records: Sequence[_Record]) -> Sequence[_Record]:
    """Return the first records. They are consecutive, since a later one may need an earlier one."""
    return records[:SAMPLES_MAX]


def check_bytes(total_bytes: int, source: str) -> None:
    """Raise BadInput if the samples are too large to decode."""
    if total_bytes > _BYTES_MAX:
        raise BadInput(
            f"{source}: the samples have {total_bytes:,} bytes; allowed: {_BYTES_MAX:,}, so give --sample a file with "
            "fewer or smaller records"
        )


def check_contents(records: Sequence[Content], source: str) -> None:
    """Raise BadInput if the samples are too deep, have too many fields, or cannot be written as JSON."""
    field_count = 0
    for number, record in enumerate(records, 1):
        try:
            field_count += _count_fields(record.key) + _count_fields(record.value)
            if field_count > _FIELDS_MAX:
                raise ValueError(
                    f"the samples up to this one have {field_count:,} fields and array elements; allowed: "
                    f"{_FIELDS_MAX:,}, so give --sample a file with fewer or smaller records"
                )
            encoders.json_text(vars(record))
        except ValueError as error:
            raise BadInput(f"{source}, sample {number}: {error}") from None


def _count_fields(part: object) -> int:
    if isinstance(part, str) and json_text.is_document(part) and not json_text.document_end(part.lstrip()):
        raise ValueError(_TOO_DEEP)
    count = 0
    level = [part]
    for _ in range(_DEPTH_MAX + 1):
        below: list[object] = []
        for node in level:
            if isinstance(node, dict | list):
                below += node.values() if isinstance(node, dict) else node
        if not below:
            return count
        count += len(below)
        level = below
    raise ValueError(_TOO_DEEP)
