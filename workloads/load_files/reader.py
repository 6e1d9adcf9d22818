"""Reads a load file in the format that its name gives."""

from collections.abc import Generator
from contextlib import closing
from pathlib import Path
from typing import get_args

from onceproof.harness.base import files
from onceproof.harness.base.errors import BadInput
from onceproof.workloads.load_files import csv_rows, json_rows
from onceproof.workloads.load_files.fields import Row
from onceproof.workloads.load_files.layouts import Converter, Format, Layout, Options
from onceproof.workloads.load_files.record import FileRecord, check_size


def records(
    path: Path, *, layout: Layout = "auto", key_field: str = "", timestamp_field: str = ""
) -> Generator[FileRecord, None, None]:
    """Yield the records of a file in its order. Closing the iterator closes the file.

    - `layout`: `records` if each row is an envelope, `values` if it is the value. With `auto`, a table has envelopes
      if it has a column `value`, and JSON if its first object has `key` and `value`, or has `value` or `payload` and
      only an envelope's fields.
    - `key_field`, `timestamp_field`: the field of a plain value, such as `customer.id`, that gives key or timestamp.

    The iteration raises BadInput, with the line or row, at the first row that cannot be sent, and if there is none.
    """
    if layout not in get_args(Layout):
        raise BadInput(f"{path}: layout {layout!r} is unknown; allowed: {', '.join(get_args(Layout))}")
    form, file_rows = rows(path)
    converter = Converter(Options(format=form, layout=layout, key_field=key_field, timestamp_field=timestamp_field))
    record = None
    with closing(file_rows):
        for row in file_rows:
            try:
                record = converter.record(row)
                check_size(record)
            except ValueError as error:
                raise BadInput(f"{row.where}: {error}") from None
            except RecursionError:
                raise BadInput(f"{row.where}: {json_rows.TOO_DEEP}") from None
            yield record
    if record is None:
        raise BadInput(f"{path}: no records; allowed: at least one{', below a header row' if form == 'csv' else ''}")


def rows(path: Path) -> tuple[Format, Generator[Row, None, None]]:
    """Return the format that a file's name gives, and its rows. Raises BadInput."""
    name = path.name.lower()
    try:
        if not (name.endswith(".parquet") and path.is_dir()):
            files.regular(path)
    except (OSError, ValueError) as error:  # a ValueError: a null character in the name
        raise BadInput(f"{path}: cannot be read: {getattr(error, 'strerror', None) or error}") from None
    if name.endswith(".parquet"):
        from onceproof.workloads.load_files import parquet_rows  # pyarrow takes more memory than all the rest

        return "parquet", parquet_rows.of_path(path)
    match Path(name.removesuffix(".gz")).suffix:
        case ".jsonl" | ".ndjson":
            return "json", json_rows.of_lines(path)
        case ".json":
            return "json", json_rows.of_document(path)
        case ".csv":
            return "csv", csv_rows.of_file(path, default_delimiter=",")
        case ".tsv":
            return "csv", csv_rows.of_file(path, default_delimiter="\t")
    raise BadInput(f"{path}: unknown format; allowed: .jsonl, .ndjson, .json, .csv, .tsv, each also with .gz; .parquet")
