"""How large and how deep a call of a service, an upstream's answer, and a line of a file or of an export may be.

Beyond a limit, what an application has written is not wrong: it cannot be judged.
"""

import json
import re
from collections.abc import Iterator
from typing import IO

BYTES_MAX = 64 << 20
DEPTH_MAX = 500  # as in Json.java, which would call a deeper value corrupted
RECORDS_MAX = 1_000_000  # in one call
_STRING = re.compile(rb'"(?:[^"\\]++|\\.)*+"?', re.DOTALL)
_BEGINS_NESTED = re.compile(rb"(?:\xef\xbb\xbf)?\s*+[\[{]")
_PIECE_BYTES = 1 << 20


def too_large(limit: int = BYTES_MAX) -> str:
    """Return what is said of something with more bytes than a limit."""
    return f"is too large; allowed: {limit:,} bytes"


def exceeded(data: bytes) -> str:
    """Return which limit these bytes exceed, as the end of a sentence; empty if none. Only JSON has a depth."""
    if len(data) <= DEPTH_MAX:
        return ""
    if len(data) > BYTES_MAX:
        return too_large()
    return f"is nested too deeply; allowed: {DEPTH_MAX} levels of JSON" if _too_deep(data) else ""


def lines(file: IO[bytes]) -> Iterator[bytes]:
    """Yield each line. One that is too large is cut off where that shows, and the caller must not go on."""
    return iter(lambda: file.readline(BYTES_MAX + 1), b"")


def _too_deep(data: bytes) -> bool:
    if not _BEGINS_NESTED.match(data) or data.count(b"[") + data.count(b"{") <= DEPTH_MAX:
        return False
    import numpy as np  # here, since few values get this far

    bare = _STRING.sub(b'""', data)
    steps = np.zeros(256, np.int8)
    steps[list(b"[{")], steps[list(b"]}")] = 1, -1
    depth = start = 0  # `start` is where the outermost value begins
    for at in range(0, len(bare), _PIECE_BYTES):
        depths = depth + steps[np.frombuffer(bare[at : at + _PIECE_BYTES], np.uint8)].cumsum()
        beyond = np.flatnonzero(depths > DEPTH_MAX)
        end = int(beyond[0]) if len(beyond) else len(depths)
        if len(outside := np.flatnonzero(depths[:end] <= 0)):
            start = at + int(outside[-1]) + 1
        if len(beyond):
            return _begins_json(bare[start : at + end + 1])
        depth = int(depths[-1])
    return False


def _begins_json(data: bytes) -> bool:
    """Return whether nothing but its early end keeps a text from being JSON. Other texts may have any brackets."""
    try:
        json.loads(data.decode("latin-1"), parse_int=str)
    except json.JSONDecodeError as error:
        return error.pos == len(data)
    return True
