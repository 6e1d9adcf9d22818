"""An output whose rows are known by running programs. Each look starts them, so a run's looks are a second apart."""

import math
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from typing import IO, TYPE_CHECKING, Annotated, Any

from pydantic import Field

from onceproof.harness.context.store import HarnessError, Place, Row, StoreSpec, UnreadableStore, WorkloadError
from onceproof.harness.record.rows import key_of
from onceproof.stores.exported.program import Program, ProgramFailed

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

PAUSE_S = 1.0
_FAILING_S = 30.0  # a store may be busy, or be made by the first write
Lines = Iterator[tuple[bytes, dict[str, Any]]]


class ExportSpec(StoreSpec):
    """The limits of one reading. Beyond them the verdict is `unknown`.

    - `timeout_s`: how many seconds reading the rows may take.
    - `output_mb`: the largest total size of the rows as JSON, in MiB. The rows are kept in a temporary file.
    """

    timeout_s: Annotated[float, Field(gt=0, le=86_400, strict=False)] = 300.0
    output_mb: Annotated[int, Field(ge=1, le=1 << 20, strict=False)] = 4096


def plain_rows(lines: Lines) -> Iterator[Row]:
    """Yield each line as a row, whose field `key` is its key."""
    return (Row(key=key_of(fields.get("key")), value=line) for line, fields in lines)


@dataclass(frozen=True, kw_only=True)
class Export:
    """How an output is read. `programs` print its rows together, and `prepare` are run before the instances start.

    `fresh` is whether the run's own folder has it, so that it cannot have the rows of an earlier run.
    """

    programs: Callable[[], Sequence[Program]]
    prepare: Callable[[], Sequence[Program]]
    rows: Callable[[Lines], Iterator[Row]] = plain_rows
    fresh: bool = False
    after_stop: bool = False


class ExportedOutput:
    """`Provided` and `Readable`."""

    def __init__(self, export: Export, place: Place) -> None:
        self._export, self._place = export, place
        self._turn = threading.Lock()
        self._looked_at, self._failing_since = -math.inf, math.inf

    def create(self) -> None:
        """Prepare it. Raises WorkloadError when that fails, or it has rows, which would count as this run's."""
        try:
            for each in self._export.prepare():
                with tempfile.TemporaryFile() as ignored:
                    each.run(ignored)
            with suppress(ProgramFailed):  # the application may be the one that makes it
                if not self._export.fresh and (count := sum(1 for _ in self._rows())):
                    own = (
                        f"a separate place for each run, such as {{store:{self._place.name}}}, or a `prepare` setting "
                        "that empties it"
                    )
                    raise WorkloadError(f"it has rows before the run begins ({count:,}); allowed: {own}")
        except HarnessError as error:
            raise WorkloadError(f"outputs.{self._place.name}: {error}") from None

    def address(self, _worker: int) -> str:
        """Return its name in the store."""
        return self._place.location

    def remove(self) -> None:
        """Leave it as it is: the store is the user's."""

    def size(self) -> int:
        """Return the number of rows. Raises while they cannot be read, since 0 would look like an output at rest."""
        if self._export.after_stop and self._running:
            return 0
        try:
            return sum(1 for _ in self._look())
        except HarnessError as error:
            raise type(error)(f"outputs.{self._place.name}: {error}") from None

    def read(self, _spark: "SparkSession") -> Iterator[Row]:
        """Run the programs to their end, and return the rows."""
        if self._export.after_stop and self._running:
            raise HarnessError(
                f"outputs.{self._place.name} cannot be read before the instances have stopped, because it has "
                "after_stop = true; remove that key if the store can be read while your application runs"
            )
        return self._look()

    @property
    def _running(self) -> bool:
        return self._place.run is not None and self._place.run.running()

    def _look(self) -> Iterator[Row]:
        with self._turn:
            if self._running:
                time.sleep(max(0.0, self._looked_at + PAUSE_S - time.monotonic()))
            try:
                rows, self._failing_since = self._rows(), math.inf
            except ProgramFailed as error:
                self._failing_since = min(self._failing_since, time.monotonic())
                if self._running and time.monotonic() < self._failing_since + _FAILING_S:
                    raise
                raise UnreadableStore(str(error)) from None
            finally:
                self._looked_at = time.monotonic()
            return rows

    def _rows(self) -> Iterator[Row]:
        rows = self._printed()
        next(rows)  # runs the programs; from here on the generator closes its files, also if it is dropped
        return rows

    def _printed(self) -> Iterator[Row]:
        """Yield an empty row once all programs have succeeded, and then their rows."""
        with ExitStack() as files:
            printed: list[tuple[Program, IO[bytes]]] = []
            for each in self._export.programs():
                printed.append((each, files.enter_context(tempfile.TemporaryFile())))
                each.run(printed[-1][1])
            yield Row(value=None)
            for each, file in printed:
                yield from self._export.rows(each.objects(file))
