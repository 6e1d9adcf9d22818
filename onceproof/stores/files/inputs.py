"""Write the inputs of a run as lines of a file."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.stores.input_store import Stored


class InputFile:
    """A file with a value on each line, to which whole lines are appended."""

    def __init__(self, source: Mapping[str, Any]) -> None:
        self._path, self._where = Path(source["path"]), source["where"]
        self._lines: list[bytes] = []

    def write(self, number: int, record: Any, _timestamp_ms: int, stored: Stored, /) -> None:
        """Take a line, which `flush` appends."""
        if record.value is None or b"\n" in record.value or b"\r" in record.value:
            raise BadInput(
                f"{self._where}.value: input {number}: this value cannot be written as a line; allowed for a file: a "
                "value of one line"
            )
        self._lines.append(record.value + b"\n")
        stored(0, number, True)

    def flush(self) -> None:
        """Append the lines."""
        with self._path.open("ab") as file:
            file.write(b"".join(self._lines))
        self._lines.clear()
