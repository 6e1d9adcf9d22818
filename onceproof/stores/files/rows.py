"""Read one file of a folder, or one object, as rows.

    day=3/part-0.jsonl, line 2:  {"key":"k7","amount":5}

    key k7    value {"key":"k7","amount":5,"day":"3"}    at "day=3/part-0.jsonl, line 2"

A line or file that cannot be read is a row too, with a `problem`; a verdict calls it `corrupted`.

Empty lines are skipped. Times in Avro and Parquet are read in UTC, to the microsecond, and bytes as Base64.
"""

import io
import json
import lzma
from collections.abc import Iterable, Iterator, Mapping
from itertools import chain
from pathlib import Path
from typing import IO, Any
from urllib.parse import unquote

import pyarrow as pa
import pyarrow.parquet as pq

from onceproof.harness.base import limits
from onceproof.harness.context.store import Row, StoreChanged, UnreadableStore
from onceproof.harness.model.applications.outputs import FileFormat
from onceproof.harness.record.rows import as_json, fields_of, key_of
from onceproof.stores.files import avro_rows, contents

_NO_PARTITION_VALUE = "__HIVE_DEFAULT_PARTITION__"
# These say nothing about the content.
_OF_THE_READER = (PermissionError, NotImplementedError, MemoryError, OverflowError, RecursionError)


def of_file(folder: Path, path: Path, form: FileFormat, *, live: bool) -> Iterator[Row]:
    """Yield the rows of a file below a folder. Raises UnreadableStore when it is of a kind that cannot be read.

    In a `live` folder a writer may be at work. So an unfinished last line is left out, and a file that cannot be read
    raises StoreChanged.
    """
    name = str(relative := path.relative_to(folder))
    named = (each.partition("=") for each in relative.parts[:-1] if "=" in each)
    partition = {unquote(field): unquote(value) for field, _, value in named if value != _NO_PARTITION_VALUE}
    why = "not a file"
    try:
        if path.is_file() or not path.exists():  # a pipe would never open
            with path.open("rb") as file:
                yield from _of_content(file, name, form, partition, live=live)
            return
    except _OF_THE_READER as error:
        raise UnreadableStore(f"{name} cannot be read here: {error}") from None
    except (OSError, EOFError, lzma.LZMAError, pa.ArrowException) as error:
        says = str(getattr(error, "strerror", None) or error).replace(str(path), path.name)
        why = f"cannot be read: {says:.200}"
    if live:
        raise StoreChanged(f"{name}: {why}")
    yield _damaged(name, name, why)


def _of_content(
    file: IO[bytes], name: str, form: FileFormat, partition: Mapping[str, str], *, live: bool
) -> Iterator[Row]:
    content, compressed = contents.unpacked(file)
    with content:
        if other := contents.other_than(form, content.peek(), name):
            raise UnreadableStore(f"{name}: {other}")
        if form == "jsonl":
            yield from _of_lines(limits.lines(content), name, partition, live=live)
        elif form == "avro":
            yield from _of_records(avro_rows.records(content), name, partition)
        else:
            whole = io.BytesIO(content.read()) if compressed else content
            parquet = pq.ParquetFile(whole, coerce_int96_timestamp_unit="us", page_checksum_verification=True)
            yield from _of_records(chain.from_iterable(map(fields_of, parquet.iter_batches())), name, partition)


def _of_lines(lines: Iterable[bytes], name: str, partition: Mapping[str, str], *, live: bool) -> Iterator[Row]:
    for number, line in enumerate(lines, 1):
        value, at = line.removeprefix(b"\xef\xbb\xbf").strip(), f"{name}, line {number}"
        if exceeded := limits.exceeded(line):
            raise UnreadableStore(f"{at} {exceeded}")
        if not value:
            continue
        try:
            found = json.loads(value.decode())
        except (ValueError, RecursionError) as error:
            if live and not line.endswith(b"\n"):
                return
            yield _damaged(name, at, f"not JSON: {getattr(error, 'msg', None) or type(error).__name__}", value)
            continue
        fields = found if isinstance(found, dict) else {}
        if fields and (more := {each: text for each, text in partition.items() if each not in fields}):
            value = value[:-1] + b"," + as_json(more).encode()[1:]
        yield Row(key=key_of({**partition, **fields}.get("key")), value=value, at=at, file=name)


def _of_records(records: Iterable[Any], name: str, partition: Mapping[str, str]) -> Iterator[Row]:
    for number, record in enumerate(records, 1):
        fields = {**partition, **record} if isinstance(record, dict) else partition
        value = as_json(fields if isinstance(record, dict) else record).encode()
        yield Row(key=key_of(fields.get("key")), value=value, at=f"{name}, row {number}", file=name)


def _damaged(name: str, at: str, why: str, value: bytes = b"") -> Row:
    return Row(value=value, at=at, problem=f"{at}: {why}", file=name)
