"""A text file, perhaps compressed with gzip, read in pieces of bounded size."""

import gzip
import io
import zlib
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import TextIO

from onceproof.harness.base import encodings
from onceproof.harness.base.errors import BadInput
from onceproof.workloads.load_files.record import RECORD_BYTES_MAX

# JSON needs up to six characters for a byte, as kcat does for binary data; the envelope has room besides.
ROW_CHARACTERS_MAX = 6 * RECORD_BYTES_MAX + 6_000
TOO_LONG = f"more than {ROW_CHARACTERS_MAX} characters; allowed: records of at most {RECORD_BYTES_MAX} bytes"
_GZIP = b"\x1f\x8b"
_UNREADABLE = (OSError, EOFError, zlib.error, ValueError)


class TextFile:
    """An open text file. Line breaks are kept, and bytes that are not UTF-8 become surrogates, which `fields` handles.

    The methods raise BadInput when the file cannot be read on, as when gzip data is cut off.
    """

    def __init__(self, name: str, stream: TextIO) -> None:
        self._name, self._stream = name, stream

    def where(self, line: int) -> str:
        """Return the name of a line, from 1, for messages."""
        return f"{self._name} line {line}"

    def lines(self) -> Iterator[str]:
        """Yield each line. Raises BadInput at one that is too long for a record, without reading the rest of it."""
        number = 1
        while line := self._read(self._stream.readline, ROW_CHARACTERS_MAX + 1, number):
            if len(line) > ROW_CHARACTERS_MAX:
                raise BadInput(f"{self.where(number)}: {TOO_LONG}")
            yield line
            number += 1

    def piece(self, characters: int, *, line: int) -> str:
        """Return the next characters, none at the end. `line` is the line that the reader has reached."""
        return self._read(self._stream.read, characters, line)

    def _read(self, read: Callable[[int], str], characters: int, line: int) -> str:
        try:
            return read(characters)
        except _UNREADABLE as error:
            raise BadInput(f"{self.where(line)}: cannot be read from here on: {error}") from None


@contextmanager
def opened(path: Path) -> Iterator[TextFile]:
    """Open a text file; its first bytes decide compression and encoding. Raises BadInput when it cannot be read."""
    with ExitStack() as stack:
        try:
            file = stack.enter_context(path.open("rb"))
            data = stack.enter_context(gzip.GzipFile(fileobj=file)) if file.peek().startswith(_GZIP) else file
            codec = encodings.detected(data.read(encodings.HEAD_BYTES))
            data.seek(0)
        except _UNREADABLE as error:
            raise BadInput(f"{path}: cannot be read: {getattr(error, 'strerror', None) or error}") from None
        # A strict decoder would fail for a whole buffer, and so at the wrong line.
        errors = "surrogatepass" if codec == "utf-16" else "surrogateescape"
        yield TextFile(path.name, stack.enter_context(io.TextIOWrapper(data, codec, errors, newline="")))
