"""The operations of a connection whose protocol is encrypted or unknown."""

import re
from collections.abc import Iterator

from onceproof.harness.base.forwarding import Direction
from onceproof.harness.context.operations.operation import Operation

_FIRST_WORD = re.compile(rb"[A-Za-z]{3,20}\b")


class CoarseReader:
    """It takes the first bytes after a response for a request, which may be a write. Only their size shows.

    Requests are told apart by their first word, or by their exact size if they have none.
    """

    def __init__(self) -> None:
        self._is_answered = True

    def read(self, direction: Direction, data: bytes) -> Iterator[Operation]:
        """Yield the request that these bytes begin, if they do."""
        begins = direction == "request" and self._is_answered
        self._is_answered = direction == "response"
        if begins:
            word = _FIRST_WORD.match(data)
            label = f"a request of under {1 << len(data).bit_length():,} bytes"
            yield Operation(label, is_write=True, shape=word[0].decode() if word else str(len(data)), is_coarse=True)
