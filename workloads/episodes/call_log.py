"""The responses that the senders of a run have got, and the reads that are to be made when the program is at rest.

They may hold tokens, so the file lies in the run's folder `state`, which is deleted when the run ends.
"""

import json
from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass
from decimal import Decimal
from pathlib import Path
from typing import Any

from onceproof.harness.codecs.encoders import json_text

FILE = "calls.jsonl"


@dataclass(frozen=True, kw_only=True)
class Entry:
    """A call of the episode `mark` (`Renaming.mark`): the `read` to make, or the `status` and `content` of a response.

    A read is `shared` if it is the same in each episode. A response `is_repeated` if it may be that to a retry.
    """

    source: str
    name: str
    position: int
    mark: int
    read: Mapping[str, Any] | None = None
    is_shared: bool = False
    status: int = 0
    content: Mapping[str, Any] | None = None
    is_repeated: bool = False


class CallLog:
    """The file in the folder `state`. Several processes append to it, each line in one write."""

    def __init__(self, state: Path) -> None:
        self._path = state / FILE
        self._read_bytes = 0

    def append(self, entry: Entry) -> None:
        """Add an entry."""
        with self._path.open("ab", buffering=0) as file:
            file.write(f"{json_text(asdict(entry))}\n".encode())

    def new_entries(self) -> Iterator[Entry]:
        """Yield the entries that were completed since the last call."""
        if not self._path.exists():
            return
        with self._path.open("rb") as file:
            file.seek(self._read_bytes)
            for line in file:
                if not line.endswith(b"\n"):
                    return
                self._read_bytes += len(line)
                yield Entry(**json.loads(line, parse_float=Decimal))
