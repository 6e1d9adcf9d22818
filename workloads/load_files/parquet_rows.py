"""The rows of a Parquet file, or of a folder of them as Spark writes one, each as an object."""

from collections.abc import Generator, Iterator
from pathlib import Path
from urllib.parse import unquote

import pyarrow as pa
import pyarrow.parquet as pq

from onceproof.harness.base import files
from onceproof.harness.base.errors import BadInput
from onceproof.workloads.load_files import arrow_types
from onceproof.workloads.load_files.arrow_types import Conversion
from onceproof.workloads.load_files.fields import Field, Members, Row

# Few rows, since each may have a megabyte, and the metadata does not tell: a dictionary stores a repeated value once.
_BATCH_ROWS = 16
_BUFFER_BYTES = 65_536
_NULL_PARTITION = "__HIVE_DEFAULT_PARTITION__"


def of_path(path: Path) -> Generator[Row, None, None]:
    """Yield each row; of a folder, file by file in the order of their names. Raises BadInput with the row.

    A subfolder such as `day=1` gives its rows a text column. Names that begin with `_` or `.` are left out.
    """
    if not path.is_dir():
        yield from _of_file(path, path.name, ())
        return
    for part in sorted(each.relative_to(path) for each in path.rglob("*") if not each.is_dir()):
        if not any(name.startswith(("_", ".")) for name in part.parts):
            pairs = (folder.split("=", 1) for folder in part.parent.parts if "=" in folder)
            partition = tuple((name, None if text == _NULL_PARTITION else unquote(text)) for name, text in pairs)
            yield from _of_file(path / part, f"{path.name}/{part}", partition)


def _of_file(path: Path, name: str, partition: Members) -> Iterator[Row]:
    number = 0
    try:
        files.regular(path)
        with _opened(path) as file:
            columns = [(each.name, arrow_types.conversion(each.type)) for each in file.schema_arrow]
            number = 1
            for batch in _batches(file):
                views = [array.view(column.view) for array, (_, column) in zip(batch.columns, columns, strict=True)]
                for values in zip(*views, strict=True):
                    where = f"{name} row {number}"
                    content = (
                        (title, _field(where, title, column, value))
                        for (title, column), value in zip(columns, values, strict=True)
                    )
                    yield Row(where, (*content, *partition))
                    number += 1
    except (OSError, ValueError, pa.ArrowException) as error:
        where = f"{name} row {number}: cannot be read from here on" if number else f"{path}: cannot be read as Parquet"
        raise BadInput(f"{where}: {' '.join(str(error).split())}") from None


def _opened(path: Path) -> pq.ParquetFile:
    """Open a file so that it is read page by page, and not a row group at a time."""
    metadata = pq.read_metadata(path)
    # Spark's INT96 timestamps have microseconds. Read as nanoseconds, a date such as 9999-12-31 would wrap around.
    unit = "us" if b"org.apache.spark.version" in (metadata.metadata or {}) else "ns"
    return pq.ParquetFile(
        path, metadata=metadata, buffer_size=_BUFFER_BYTES, pre_buffer=False, coerce_int96_timestamp_unit=unit
    )


def _batches(file: pq.ParquetFile) -> Iterator[pa.RecordBatch]:
    """Yield batches that do not span row groups, since pyarrow cannot join two dictionaries in a nested column."""
    for group in range(file.num_row_groups):
        yield from file.iter_batches(_BATCH_ROWS, row_groups=[group], use_threads=False)


def _field(where: str, title: str, column: Conversion, value: pa.Scalar) -> Field:
    try:
        return column.field(value.as_py())
    except OverflowError:
        raise BadInput(f"{where}: column {title}: a time out of range; allowed: the years 1 to 9999") from None
    except ValueError as error:
        raise BadInput(f"{where}: column {title}: {error}") from None
