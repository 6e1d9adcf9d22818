"""Read the records of an Avro object container file.

fastavro decodes the blocks. They are unpacked here, since it needs further packages for Snappy and Zstandard.
"""

import bz2
import io
import json
import lzma
import zlib
from collections.abc import Callable, Iterator
from functools import partial
from typing import IO, Any

import fastavro
import pyarrow as pa
from fastavro.read import HEADER_SCHEMA, LOGICAL_READERS
from fastavro.schema import SchemaParseException, UnknownType

from onceproof.harness.record.rows import date_text, time_text

_SYNC_BYTES, _CRC_BYTES = 16, 4
_NANOSECONDS = {"millis": 10**6, "micros": 10**3, "nanos": 1}
_OURS = "onceproof-"


def _time(nanoseconds: int, value: int, *_: object) -> str:
    return time_text(value * nanoseconds // 1000)


# Python's own dates end with the year 9999.
_TIMES: dict[tuple[str, str], Callable[..., str]] = {("int", "date"): lambda days, *_: date_text(days)} | {
    ("long", f"{zone}timestamp-{unit}"): partial(_time, nanoseconds)
    for zone in ("", "local-")
    for unit, nanoseconds in _NANOSECONDS.items()
}
LOGICAL_READERS.update({f"{kind}-{_OURS}{name}": read for (kind, name), read in _TIMES.items()})


def _snappy(block: bytes) -> bytes:
    """Its length comes first, as a varint, and a checksum last."""
    digits = next(count for count, byte in enumerate(block, 1) if byte < 0x80 or count == len(block))
    length = sum((byte & 0x7F) << 7 * place for place, byte in enumerate(block[:digits]))
    data: bytes = pa.decompress(block[:-_CRC_BYTES], length, "snappy", asbytes=True)
    if zlib.crc32(data) != int.from_bytes(block[-_CRC_BYTES:]):
        raise ValueError("a block has the wrong checksum")
    return data


_CODECS: dict[str, Callable[[bytes], bytes]] = {
    "null": bytes,
    "deflate": partial(zlib.decompress, wbits=-15),
    "snappy": _snappy,
    "zstandard": lambda block: pa.CompressedInputStream(pa.BufferReader(block), "zstd").read(),
    "bzip2": bz2.decompress,
    "xz": lzma.decompress,
}


def records(file: io.BufferedReader) -> Iterator[Any]:
    """Yield each record. Raises NotImplementedError for what is not known, and OSError for what is damaged."""
    try:
        header: Any = fastavro.schemaless_reader(file, HEADER_SCHEMA)
        if header["magic"] != b"Obj\1":
            raise ValueError("it does not begin with Avro's header")
        codec, schema = header["meta"].get("avro.codec", b"null").decode(), _of_block(header["meta"]["avro.schema"])
        if codec not in _CODECS:
            raise NotImplementedError(f"its codec is {codec:.40}; allowed: {', '.join(_CODECS)}")
        while file.peek(1):
            count, block = _long(file), file.read(max(0, _long(file)))
            if file.read(_SYNC_BYTES) != header["sync"]:
                raise ValueError("a block is cut off")
            if count > 0:
                yield from _decoded(count, _CODECS[codec](block), schema)
    except (EOFError, ValueError, LookupError, StopIteration, zlib.error, lzma.LZMAError) as error:
        raise OSError(str(error) or "it is cut off") from None


def _of_block(text: bytes) -> Any:
    """Return the schema of an array of the file's records."""

    def with_our_times(node: dict[str, Any]) -> dict[str, Any]:
        ours = (str(node.get("type")), str(node.get("logicalType"))) in _TIMES
        return node | {"logicalType": _OURS + node["logicalType"]} if ours else node

    items = json.loads(text, object_hook=with_our_times)
    try:
        return fastavro.parse_schema({"type": "array", "items": items}, _ignore_default_error=True)
    except (SchemaParseException, UnknownType) as error:
        raise NotImplementedError(f"its schema is not understood: {error}") from None


def _long(file: IO[bytes]) -> int:
    number: Any = fastavro.schemaless_reader(file, "long")
    return int(number)


def _decoded(count: int, data: bytes, schema: Any) -> Any:
    array = io.BytesIO()
    fastavro.schemaless_writer(array, "long", count)
    array.write(data + b"\0")
    array.seek(0)
    return fastavro.schemaless_reader(array, schema)
