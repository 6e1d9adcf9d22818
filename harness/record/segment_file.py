"""The headers of the batches in a segment file, for what runs without Spark. It reads message format 2."""

import os
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

# Base offset, length, leader epoch, attributes, last offset delta, highest timestamp, and the number of records.
_HEADER = struct.Struct(">qii5xhi8xq14xi")
_PREFIX, _DELETE_HORIZON = 12, 0x40


class StoredBatch(NamedTuple):
    """A batch of `size` bytes, `at` a place in its file. It is `as_written` unless a cleaner has changed it."""

    first: int
    last: int
    leader_epoch: int
    as_written: bool
    path: Path
    at: int
    size: int
    timestamp_ms: int


def batches(path: Path) -> Iterator[StoredBatch]:
    """Yield the complete batches of a segment. Raises OSError."""
    with path.open("rb") as file:
        size, at = os.fstat(file.fileno()).st_size, 0
        while at + _HEADER.size <= size:
            header = os.pread(file.fileno(), _HEADER.size, at)
            first, length, epoch, attributes, delta, timestamp_ms, records = _HEADER.unpack(header)
            if _PREFIX + length < _HEADER.size or at + _PREFIX + length > size:
                return
            as_written = records == delta + 1 and not attributes & _DELETE_HORIZON
            yield StoredBatch(first, first + delta, epoch, as_written, path, at, _PREFIX + length, timestamp_ms)
            at += _PREFIX + length
