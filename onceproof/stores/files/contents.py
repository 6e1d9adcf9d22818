"""Tell by its first bytes how a file is compressed, and what it has. Names are the writer's choice, and may mislead."""

import codecs
import io
import lzma
import re
from typing import IO, cast

import pyarrow as pa

from onceproof.harness.model.applications.outputs import FileFormat

_HEAD_BYTES = 512
_COMPRESSIONS = {
    "gzip": rb"\x1f\x8b|\x78[\x01\x5e\x9c\xda]",  # or zlib, as in Hadoop's .deflate
    "bz2": rb"BZh[1-9]",
    "zstd": rb"\x28\xb5\x2f\xfd|[\x50-\x5f]\x2a\x4d\x18",
    "lz4": rb"\x04\x22\x4d\x18",
    "xz": rb"\xfd7zXZ\0",
}
_FORMATS: dict[FileFormat, bytes] = {"parquet": rb"PAR1", "avro": rb"Obj\x01", "jsonl": rb'(\xef\xbb\xbf)?\s*\{\s*"'}
_OTHERS = {
    "it is ORC": rb"ORC",
    "it is Arrow": rb"ARROW1",
    "it is a sequence file": rb"SEQ[\x01-\x06]",
    "it is encrypted Parquet": rb"PARE",
    "it is a ZIP archive": rb"PK\x03\x04",
    "it is UTF-16": rb"\xff\xfe|\xfe\xff",
    "it is JSON with values over several lines": rb'\s*(\{\r?\n\s*"|\[\r?\n\s*\{|\[\s*\{\r?\n)',
}
# These have no first bytes of their own.
_OTHER_SUFFIXES = dict.fromkeys(
    (".snappy", ".lz4", ".lzo", ".lzo_deflate", ".deflate", ".br"), "its compression is not known"
)
_OTHER_SUFFIXES |= dict.fromkeys((".csv", ".tsv"), "it is CSV")
_ALLOWED = "allowed: JSON lines, Avro or Parquet, plain or in gzip, bzip2, Zstandard, xz or frames of LZ4"


def unpacked(file: IO[bytes]) -> tuple[io.BufferedReader, bool]:
    """Return the content of a file that can seek, and whether it was compressed."""
    head = file.read(_HEAD_BYTES)
    file.seek(0)
    codec = next((name for name, first in _COMPRESSIONS.items() if re.match(first, head)), None)
    stream: object = file
    if codec:
        stream = lzma.LZMAFile(file) if codec == "xz" else pa.CompressedInputStream(file, codec)  # noqa: SIM115
    return io.BufferedReader(cast("io.RawIOBase", stream)), codec is not None


def other_than(form: FileFormat, head: bytes, name: str) -> str:
    """Return what a file is, and what is allowed, if it is not of a format. One that is damaged may be of any."""
    if other := next((says for says, first in _OTHERS.items() if re.match(first, head)), ""):
        return f"{other}; {_ALLOWED}"
    if found := next((each for each, first in _FORMATS.items() if re.match(first, head)), ""):
        return "" if found == form else f'its format is not {form}; allowed for it: the format "{found}"'
    if re.match(rb'(\xef\xbb\xbf)?\s*([\[{"]|[-0-9.eE]*\s*(\n|$))', head) and not name.endswith((".csv", ".tsv")):
        return ""
    other = next((says for suffix, says in _OTHER_SUFFIXES.items() if name.endswith(suffix) and head), "")
    if not other and form == "jsonl" and not _is_text(head[:_HEAD_BYTES]):
        other = "it is not text, and its compression is not known"
    return other and f"{other}; {_ALLOWED}"


def _is_text(head: bytes) -> bool:
    try:
        codecs.getincrementaldecoder("utf-8")().decode(head)
    except UnicodeDecodeError:
        return False
    return True
