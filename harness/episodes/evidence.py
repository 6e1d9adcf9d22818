"""Store the episodes of a run in its folder, and read them.

tables/episodes/standard.json     the samples, and the effects that each episode must have
tables/episodes/copies.parquet    the episodes that were sent
tables/episodes/effects.parquet   the effects that they had when the run was at rest
tables/episodes/outputs/*.jsonl   the rows and records as they were written, if the description has invariants
tables/control/                   the same of the control run, if one was needed
"""

import json
import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from itertools import zip_longest
from pathlib import Path
from typing import Any

from pydantic import ConfigDict, TypeAdapter

from onceproof.harness.codecs.encoders import json_text
from onceproof.harness.episodes import untouched
from onceproof.harness.episodes.cells import text_of_bytes
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.effect import LINKS, SHARED, Effect
from onceproof.harness.episodes.reading import Effects
from onceproof.harness.episodes.standard import Standard
from onceproof.harness.record import documents, tables
from onceproof.harness.record.tables import COPIES, EPISODE_EFFECTS
from onceproof.harness.record.written import Written

SCHEMA_VERSION = 1
OF_RUN = "tables/episodes"
OF_CONTROL = "tables/control"
EFFECTS_FILE = "effects.parquet"
COPIES_FILE = "copies.parquet"
OUTPUTS = "outputs"
_STANDARD_FILE = "standard.json"


@dataclass(frozen=True, kw_only=True)
class Summary:
    """The content of standard.json. `samples` has each step in words, and the rest is of the final `Effects`."""

    __pydantic_config__ = ConfigDict(extra="forbid")
    first_id: int
    samples: list[str]
    repeats_a_key: bool
    standard: Standard
    tables: list[str]
    highest_ids: list[int]
    unread: Sequence[str] = ()
    schema_version: int = SCHEMA_VERSION


_SUMMARY = TypeAdapter(Summary)


def write(
    folder: Path,
    summary: Summary,
    copies: Iterable[Copy],
    effects: Effects,
    waives: Callable[[str], bool] = lambda _: False,
) -> None:
    """Write the three files into a new folder, without the `untouched` rows."""
    standard, effects = untouched.left_out(summary.standard, effects, waives)
    summary = replace(summary, standard=standard)
    folder.mkdir(parents=True)
    (folder / _STANDARD_FILE).write_text(json.dumps(asdict(summary)) + "\n")
    tables.write_rows(map(vars, copies), COPIES, folder / COPIES_FILE)
    tables.write_rows(_rows(effects), EPISODE_EFFECTS, folder / EFFECTS_FILE)


def write_outputs(folder: Path, outputs: Iterable[Written], redact: Callable[[str], str]) -> None:
    """Add a file for each output, which has the name of its view in a query."""
    (folder / OUTPUTS).mkdir()
    for output in outputs:
        with (folder / OUTPUTS / f"{view_of(output.name)}.jsonl").open("a") as file:
            file.writelines(f"{redact(json_text(_without_bytes(item)))}\n" for item in output.items)


def view_of(output: str) -> str:
    """Return the name of an output in a query."""
    return re.sub(r"[^A-Za-z0-9]", "_", output).lstrip("_")[:200]


def _without_bytes(value: Any) -> Any:
    if isinstance(value, Mapping):
        return {name: _without_bytes(member) for name, member in value.items()}
    if isinstance(value, list):
        return list(map(_without_bytes, value))
    return text_of_bytes(value) if isinstance(value, bytes) else value


def numbered_rows(effects: Sequence[Effect], unordered: Iterable[str]) -> Iterator[dict[str, Any]]:
    """Yield the effects of an episode as rows. `nth` is the place of a record among those of its key, or else 0."""
    seen = Counter[tuple[str, str]]()
    for effect in effects:
        if effect.key and effect.output != LINKS and effect.output not in unordered:
            seen[effect.output, effect.key] += 1
        yield {**effect._asdict(), "nth": seen[effect.output, effect.key]}


def _rows(effects: Effects) -> Iterator[dict[str, Any]]:
    for episode, of_episode in effects.of_episodes.items():
        for row, place in zip_longest(numbered_rows(of_episode, effects.tables), effects.places.get(episode, ())):
            partition, offset = place or (None, None)
            yield {"episode": episode, **row, "partition": partition, "offset": offset}
    for effect in effects.shared.elements():
        yield {"episode": SHARED, **effect._asdict(), "nth": 0}


def read_summary(folder: Path) -> Summary:
    """Read standard.json. Raises BadInput if it is missing or damaged."""
    path = folder / _STANDARD_FILE
    raw = documents.read(path, schema_version=SCHEMA_VERSION, missing="a run with episodes has this file")
    return documents.parse(path, raw, _SUMMARY)


def read_copies(paths: Iterable[Path]) -> list[Copy]:
    """Read files of the table `copies`."""
    rows = (row for path in paths for part in tables.parts(path) for row in part.to_pylist())
    return list(map(copy_of_row, rows))


def copy_of_row(row: Mapping[str, Any]) -> Copy:
    """Return a row of that table. Earlier ones lack the columns about calls."""
    return Copy(**{name: value for name, value in row.items() if value is not None})
