"""Store the episodes of a run in its folder as they were read, without secrets, and read them.

tables/episodes/standard.json      the samples, how they were renamed, and the descriptions of all outputs
tables/episodes/moments.parquet    what the outputs held while the standard was measured
tables/episodes/copies.parquet     the episodes that were sent
tables/episodes/outputs.parquet    what the outputs held when the run was at rest
tables/control/                    the same of the control run, if one was needed

Each verdict derives the standard and the effects from these. Release 0.6.0 stored the derived ones instead: a
`Summary` as standard.json, effects.parquet, and outputs/*.jsonl if the description had invariants.
"""

import json
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, fields, replace
from decimal import Decimal
from itertools import pairwise, zip_longest
from pathlib import Path
from typing import Any

from pydantic import ConfigDict, TypeAdapter

from onceproof.harness.base.errors import BadInput, in_a_line
from onceproof.harness.episodes import numbers, standard, words
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.copy_table import CopyTable
from onceproof.harness.episodes.effect import LINKS
from onceproof.harness.episodes.fields import Call, Step, repeats_a_key
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import EffectReader
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.episodes.secrecy import Secrecy
from onceproof.harness.episodes.standard import Moments, Standard
from onceproof.harness.record import documents, written_table
from onceproof.harness.record.item_texts import text_of_object
from onceproof.harness.record.written import Written
from onceproof.harness.record.written_table import IsBackdrop

SCHEMA_VERSION = 2
OF_RUN = "tables/episodes"
OF_CONTROL = "tables/control"
COPIES_FILE = "copies.parquet"
OUTPUTS_FILE = "outputs.parquet"
MOMENTS_FILE = "moments.parquet"
STANDARD_FILE = "standard.json"
EFFECTS_FILE = "effects.parquet"  # this and the next are of version 1
OUTPUTS = "outputs"


@dataclass(frozen=True, kw_only=True)
class Summary:
    """The standard of a run. `samples` has each step in words, and the rest is of the final `Effects`."""

    __pydantic_config__ = ConfigDict(extra="forbid")
    first_id: int
    samples: list[str]
    repeats_a_key: bool
    standard: Standard
    tables: list[str]
    highest_ids: list[int]
    unread: Sequence[str] = ()
    schema_version: int = 1


@dataclass(frozen=True, kw_only=True)
class Measurement:
    """All that a standard is derived from. The episodes in the `moments` have numbers below `episodes`."""

    renaming: Renaming
    began_s: float
    moments: Moments
    episodes: int
    is_late: bool = False

    def derive(self, promises: Promises) -> tuple[EffectReader, Standard]:
        """Return a reader that has learned from the moments, and their standard."""
        reader = EffectReader(self.renaming, self.moments.before, promises, began_s=self.began_s)
        derived = standard.of_moments(reader, self.moments, steps=len(self.renaming.steps), episodes=self.episodes)
        return reader, replace(derived, is_late=self.is_late)


@dataclass(frozen=True, kw_only=True)
class Evidence:
    """A stored run without its final items. `outputs` describes them, and their episodes are below `episodes`.

    A folder of version 1 has no `reader`, since its effects are masked already.
    """

    summary: Summary
    reader: EffectReader | None = None
    outputs: Sequence[Written] = ()
    episodes: int = 0


@dataclass(frozen=True, kw_only=True)
class _Document:
    """The content of standard.json. In `moments`, a table or a topic is its index in `outputs_of_moments`."""

    __pydantic_config__ = ConfigDict(extra="forbid")
    schema_version: int = SCHEMA_VERSION
    first_id: int
    samples: list[str]
    steps: list[Step]
    renamed: list[tuple[str, str]]
    began_s: float
    is_late: bool
    moments: dict[str, Any]
    outputs_of_moments: list[Written]
    episodes_of_moments: int
    outputs: list[Written]
    episodes: int
    highest_ids: list[int]


_SUMMARY = TypeAdapter(Summary)
_DOCUMENT = TypeAdapter(_Document)


def write(
    folder: Path,
    measurement: Measurement,
    look: Sequence[Written],
    *,
    own_copies: Sequence[Copy],
    load: CopyTable,
    episodes: int,
    is_backdrop: IsBackdrop = lambda _: (),
) -> None:
    """Write the four files into a new folder. The episodes in the `look` have numbers below `episodes`."""
    renaming = measurement.renaming
    hide = Secrecy(renaming.steps).hide
    of_moments: list[Written] = []
    moments = {field.name: getattr(measurement.moments, field.name) for field in fields(Moments)}
    document = _Document(
        first_id=renaming.first_id,
        samples=[words.of_step(step) for step in renaming.steps],
        steps=[replace(step, record=_packed(step.record, []), call=_bare(step.call)) for step in renaming.steps],
        renamed=sorted(renaming.fields),
        began_s=measurement.began_s,
        is_late=measurement.is_late,
        moments=_packed(moments, of_moments),
        outputs_of_moments=list(map(written_table.description, of_moments)),
        episodes_of_moments=measurement.episodes,
        outputs=list(map(written_table.description, look)),
        episodes=episodes,
        highest_ids=_highest_ids(look, is_backdrop),
    )
    folder.mkdir(parents=True)
    (folder / STANDARD_FILE).write_text(json.dumps(_DOCUMENT.dump_python(document), default=sorted) + "\n")
    written_table.write(folder / MOMENTS_FILE, _named_by_index(of_moments), hide)
    written_table.write(folder / OUTPUTS_FILE, look, hide, is_backdrop)
    load.write(folder / COPIES_FILE, own_copies)


def read(folder: Path, promises: Promises) -> Evidence:
    """Read a folder, and derive its standard. Raises BadInput if a file is missing or damaged."""
    path = folder / STANDARD_FILE
    raw = documents.read(path, schema_version=SCHEMA_VERSION, older=[1], missing="a run with episodes has this file")
    if raw["schema_version"] == 1:
        stored = documents.parse(path, raw, _SUMMARY)
        return Evidence(summary=replace(stored, standard=_without_repeats(stored, promises)))
    document = documents.parse(path, raw, _DOCUMENT)
    described = document.outputs_of_moments
    numbered = written_table.read(folder / MOMENTS_FILE, _named_by_index(described))
    of_moments = [replace(output, name=own.name) for output, own in zip(numbered, described, strict=True)]
    try:
        steps = [replace(step, record=_unpacked(step.record, [])) for step in document.steps]
        measurement = Measurement(
            renaming=Renaming(steps, document.renamed, document.first_id),
            began_s=document.began_s,
            moments=Moments(**_unpacked(document.moments, of_moments)),
            episodes=document.episodes_of_moments,
            is_late=document.is_late,
        )
        reader, derived = measurement.derive(promises)
    except (ValueError, TypeError, LookupError, AttributeError, ArithmeticError) as error:
        raise BadInput(f"{path}: no standard follows from it and {MOMENTS_FILE}: {in_a_line(error)}") from error
    summary = Summary(
        first_id=document.first_id,
        samples=document.samples,
        repeats_a_key=repeats_a_key(steps),
        standard=derived,
        tables=sorted(output.name for output in document.outputs if output.is_table),
        highest_ids=document.highest_ids,
        unread=sorted(output.name for output in document.outputs if output.is_partial),
    )
    return Evidence(summary=summary, reader=reader, outputs=document.outputs, episodes=document.episodes)


def _without_repeats(summary: Summary, promises: Promises) -> Standard:
    """Version 1 measured each beginning once. A record in it is a repeat if a longer one has that less often."""
    beginnings = [list(effects) for effects in summary.standard.beginnings]
    for longer, shorter in pairwise(reversed(beginnings)):
        for record in set(shorter).intersection(longer):
            is_state = record.output in (LINKS, *summary.tables, *promises.latest)
            may_repeat = not is_state and promises.guarantee(record.output) == "at-least-once"
            while may_repeat and shorter.count(record) > longer.count(record):
                del shorter[len(shorter) - 1 - shorter[::-1].index(record)]
    return replace(summary.standard, beginnings=beginnings)


def read_copies(paths: Iterable[Path]) -> list[Copy]:
    """Read files of the table `copies`."""
    return list(CopyTable(paths))


def _highest_ids(look: Sequence[Written], is_backdrop: IsBackdrop) -> list[int]:
    tables = []
    for table in (output for output in look if output.is_table):
        rows = zip_longest(table.items, is_backdrop(table))
        tables.append(replace(table, items=[row for row, is_left_out in rows if not is_left_out]))
    return sorted(set(numbers.highest_ids(tables)))


def _bare(call: Call | None) -> Call | None:
    """Return a call without the sample of its file, which names the variables that have secrets."""
    return call and replace(call, sample=None)


def _named_by_index(outputs: Sequence[Written]) -> list[Written]:
    """Return the outputs of several moments under names that differ, such as `3 orders`."""
    return [replace(output, name=f"{index} {output.name}") for index, output in enumerate(outputs)]


def _packed(value: Any, outputs: list[Written]) -> Any:
    """Return nested data as plain JSON with tags, such as {"$bytes": "ff"}. Add its tables and topics to `outputs`."""
    if isinstance(value, Written):
        outputs.append(value)
        return {"$output": len(outputs) - 1}
    if isinstance(value, dict):
        members = {name: _packed(member, outputs) for name, member in value.items()}
        is_plain = all(isinstance(name, str) and not name.startswith("$") for name in members)
        return members if is_plain else {"$pairs": [[name, member] for name, member in members.items()]}
    if isinstance(value, list | tuple):
        return [_packed(member, outputs) for member in value]
    if isinstance(value, bytes):
        return {"$bytes": value.hex()}
    if isinstance(value, Decimal):
        return {"$decimal": str(value)}
    return value if isinstance(value, str | int | float | None) else text_of_object(value)


def _unpacked(value: Any, outputs: Sequence[Written]) -> Any:
    match value:
        case {"$output": index}:
            return outputs[index]
        case {"$bytes": digits}:
            return bytes.fromhex(digits)
        case {"$decimal": digits}:
            return Decimal(digits)
        case {"$pairs": pairs}:
            return {name: _unpacked(member, outputs) for name, member in pairs}
        case dict():
            return {name: _unpacked(member, outputs) for name, member in value.items()}
        case list():
            return [_unpacked(member, outputs) for member in value]
    return value
