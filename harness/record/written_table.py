"""Store outputs as the rows of one Parquet file, each with a description that has all else, and read them again."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain, groupby, islice, repeat
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq

from onceproof.harness.base.errors import BadInput, in_a_line
from onceproof.harness.record import tables
from onceproof.harness.record.item_texts import ItemTexts, each_text
from onceproof.harness.record.tables import EPISODE_OUTPUTS
from onceproof.harness.record.written import Written

Hide = Callable[[Mapping[str, Any]], Mapping[str, Any]]
IsBackdrop = Callable[[Written], Iterable[bool]]
_ROWS_AT_ONCE = 8_192
_REPEATING = ["output", "partition"]


def description(output: Written) -> Written:
    """Return an output without its rows or records."""
    return replace(output, items=(), places=(), marks=())


def write(path: Path, outputs: Iterable[Written], hide: Hide, is_backdrop: IsBackdrop = lambda _: ()) -> None:
    """Write the table `episode_outputs`. `hide` takes the secrets out of an item."""
    position = 0
    schema = EPISODE_OUTPUTS.arrow
    with pq.ParquetWriter(path, schema, use_dictionary=_REPEATING, write_statistics=_REPEATING) as writer:
        for output in outputs:
            texts = each_text(output.items if isinstance(output.items, ItemTexts) else map(hide, output.items))
            places = chain(output.places, repeat((None, None)))
            marks = chain(output.marks, repeat(None))
            in_backdrop = chain(is_backdrop(output), repeat(False))
            while contents := list(islice(texts, _ROWS_AT_ONCE)):
                count = len(contents)
                some_places = list(islice(places, count))
                columns = {
                    "output": [output.name] * count,
                    "position": range(position, position + count),
                    "partition": [partition for partition, _ in some_places],
                    "offset": [offset for _, offset in some_places],
                    "mark": list(islice(marks, count)),
                    "backdrop": list(islice(in_backdrop, count)),
                    "content": contents,
                }
                writer.write_table(pa.table(columns, schema))
                position += count


def read(path: Path, described: Sequence[Written]) -> list[Written]:
    """Return the outputs with these descriptions, without the backdrop. Raises BadInput if the file is damaged."""
    EPISODE_OUTPUTS.check([path])
    try:
        return of_batches((batch for part in tables.parts(path) for batch in part.to_batches()), described)
    except (OSError, ValueError) as error:
        raise BadInput(f"{path}: damaged: {in_a_line(error)}") from None


def of_batches(batches: Iterable[pa.RecordBatch], described: Sequence[Written]) -> list[Written]:
    """Return the same of rows of that table, which are in their order. Raises ValueError."""
    parts: dict[str, list[Written]] = {output.name: [] for output in described}
    for batch in batches:
        for part, _ in split(batch, described):
            parts[part.name].append(part)
    return [_joined(output, parts[output.name]) for output in described]


def split(batch: pa.RecordBatch, described: Sequence[Written]) -> Iterator[tuple[Written, pa.RecordBatch]]:
    """Yield the part of each output that some rows have, with its rows, and without the backdrop. Raises ValueError."""
    by_name = {output.name: output for output in described}
    batch = batch.filter(pc.invert(batch["backdrop"].fill_null(False)))
    first = 0
    for name, same in groupby(strings(batch["output"])):
        rows = batch.slice(first, len(list(same)))
        first += len(rows)
        if name not in by_name or rows["content"].null_count:
            raise ValueError(f"a row of the output {name!r:.80} has no content, or standard.json lacks that output")
        has_places = not rows["offset"].null_count
        places = list(zip(integers(rows["partition"]), integers(rows["offset"]), strict=True)) if has_places else []
        marks = [] if rows["mark"].null_count else integers(rows["mark"])
        yield replace(by_name[name], items=ItemTexts(strings(rows["content"])), places=places, marks=marks), rows


def strings(column: pa.Array) -> list[Any]:
    """Return the values of a column of texts. In older releases of PyArrow, `to_pylist` takes ten times as long."""
    values: list[Any] = column.to_numpy(zero_copy_only=False).tolist()
    return values


def integers(column: pa.Array) -> list[int]:
    """Return the same of a column of integers without nulls."""
    values: list[int] = column.to_numpy().tolist()
    return values


def _joined(output: Written, parts: Sequence[Written]) -> Written:
    return replace(
        output,
        items=ItemTexts([text for part in parts for text in each_text(part.items)]),
        places=[place for part in parts for place in part.places],
        marks=[mark for part in parts for mark in part.marks],
    )
