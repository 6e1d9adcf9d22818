"""Read one file of a folder as rows.

    day=3/part-0.jsonl, line 2:  {"key":"k7","amount":5}

    key k7    value {"key":"k7","amount":5,"day":"3"}    at "day=3/part-0.jsonl, line 2"

A line or file that cannot be read is a row too, with a `problem`; a verdict calls it `corrupted`.
"""

import io
import json
from collections.abc import Iterator, Mapping
from itertools import chain
from pathlib import Path
from urllib.parse import unquote

import pyarrow as pa
import pyarrow.parquet as pq

from onceproof.harness.base import files
from onceproof.harness.base.errors import BadInput, UnreadableStore
from onceproof.harness.context.store import StoreChanged
from onceproof.harness.model.outputs import FileFormat
from onceproof.harness.record.rows import Row, as_json, fields_of, key_of, of_fields

_NO_PARTITION_VALUE = "__HIVE_DEFAULT_PARTITION__"
_OTHER_COMPRESSIONS = (".snappy", ".deflate", ".lz4", ".lzo", ".xz", ".zip")


def of_file(folder: Path, path: Path, form: FileFormat, *, live: bool) -> Iterator[Row]:
    """Yield the rows of a file below a folder. Raises UnreadableStore when it is of a kind that cannot be read.

    In a `live` folder a writer may be at work. So an unfinished last line is left out, and a file that cannot be read
    raises StoreChanged.
    """
    relative = path.relative_to(folder)
    named = (each.partition("=") for each in relative.parts[:-1] if "=" in each)
    partition = {unquote(name): unquote(value) for name, _, value in named if value != _NO_PARTITION_VALUE}
    if form == "jsonl" and path.suffix in _OTHER_COMPRESSIONS:
        raise UnreadableStore(f"{relative}: its compression is not known; allowed: none, .gz, .bz2, .zst")
    try:
        files.regular(path)
        if form == "parquet":
            yield from _of_parquet(path, str(relative), partition)
        else:
            yield from _of_lines(path, str(relative), partition, live=live)
        return
    except BadInput:
        why = "not a file"
    except (PermissionError, pa.ArrowNotImplementedError, MemoryError) as error:  # says nothing about the content
        raise UnreadableStore(f"{relative} cannot be read here: {error}") from None
    except (OSError, pa.ArrowException) as error:
        says = str(getattr(error, "strerror", None) or error).replace(str(path), path.name)
        why = f"cannot be read: {says:.200}"
    if live:
        raise StoreChanged(f"{relative}: {why}")
    yield _damaged(str(relative), why)


def _of_lines(path: Path, name: str, partition: Mapping[str, str], *, live: bool) -> Iterator[Row]:
    with path.open("rb") as file:
        codec = {".gz": "gzip", ".bz2": "bz2", ".zst": "zstd"}.get(path.suffix)
        lines = io.BufferedReader(pa.CompressedInputStream(file, codec)) if codec else file
        for number, line in enumerate(lines, 1):
            value, at = line.removeprefix(b"\xef\xbb\xbf").strip(), f"{name}, line {number}"
            if not value:
                continue
            try:
                found = json.loads(value.decode())
            except (ValueError, RecursionError) as error:
                if live and not line.endswith(b"\n"):
                    return
                yield _damaged(at, f"not JSON: {getattr(error, 'msg', None) or type(error).__name__}", value)
                continue
            fields = found if isinstance(found, dict) else {}
            if fields and (more := {each: text for each, text in partition.items() if each not in fields}):
                value = value[:-1] + b"," + as_json(more).encode()[1:]
            yield Row(key=key_of({**partition, **fields}.get("key")), value=value, at=at)


def _of_parquet(path: Path, name: str, partition: Mapping[str, str]) -> Iterator[Row]:
    with path.open("rb") as file:
        parquet = pq.ParquetFile(file, coerce_int96_timestamp_unit="us", page_checksum_verification=True)
        for number, fields in enumerate(chain.from_iterable(map(fields_of, parquet.iter_batches())), 1):
            yield of_fields({**partition, **fields}, f"{name}, row {number}")


def _damaged(at: str, why: str, value: bytes = b"") -> Row:
    return Row(value=value, at=at, problem=f"{at}: {why}")
