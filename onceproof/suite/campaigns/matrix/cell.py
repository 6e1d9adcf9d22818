"""A cell of a matrix with its result, as texts and as JSON."""

import json
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Literal

from pydantic import ConfigDict, TypeAdapter

from onceproof.harness.base import files
from onceproof.harness.migration import old_sentences
from onceproof.harness.record import documents
from onceproof.harness.record.campaign import Outcome, Status

COLUMNS = ("scenario", "kafka", "client", "features", "group protocol", "transaction.version in force", "result")
SCHEMA_VERSION = 2


@dataclass(frozen=True, kw_only=True)
class Cell:
    """One case of a matrix, with its result.

    - `scenario`: the name of the scenario.
    - `kafka`: the Kafka release.
    - `client`: the client of the workers.
    - `features`: the levels of the brokers' features, by name.
    - `group_protocol`: the protocol of the consumer group.
    - `effective`: the `transaction.version` that was in force, or null if the case was not run.
    - `result`: `proved`, `refuted`, `not seen` or the verdict. If the case could not be run, this is the reason. It is
      empty if the matrix did not get to the case.
    - `as_expected`: whether the result is the expected one, or null if the case was not run.
    - `seed`: the seed of the run, or null if the case was not run.
    - `expectation`: how the result compares with the scenario's expectation, in words.
    - `report`: the path of the report, relative to the matrix's page. It is empty if the case was not run.
    - `status`: `skipped` if the case cannot be run on this machine, `other-shard` if another shard runs it, and
      `not-run` if no shard ran it. Otherwise it is empty.
    - `shard`: the shard that runs the case instead, such as 2/4.
    - `schema_version`: the version of this document.
    """

    __pydantic_config__ = ConfigDict(extra="forbid")
    scenario: str
    kafka: str
    client: str
    features: Mapping[str, int]
    group_protocol: str
    effective: int | None = None
    result: str = ""
    as_expected: bool | None = None
    seed: int | None = None
    expectation: str = ""
    report: str = ""
    status: Literal["", "skipped", "other-shard", "not-run"] = ""
    shard: str = ""
    schema_version: int = SCHEMA_VERSION


_CELLS = TypeAdapter(list[Cell])


def is_open(cell: Cell) -> bool:
    """Return whether a cell still needs a run. One that is impossible or skipped does not: its reason is its result."""
    return not cell.result or cell.status in ("not-run", "other-shard")


def own(table: Sequence[Cell]) -> list[Cell]:
    """Return the cells that are not left to another shard."""
    return [cell for cell in table if cell.status != "other-shard"]


def columns(cell: Cell) -> tuple[str, ...]:
    """Return a cell as texts, one for each of COLUMNS."""
    features = ", ".join(f"{name}={level}" for name, level in cell.features.items())
    in_force = "" if cell.effective is None else str(cell.effective)
    return cell.scenario, cell.kafka, cell.client, features, cell.group_protocol, in_force, cell.result


def outcomes(table: Sequence[Cell]) -> dict[int, Outcome]:
    """Return the outcome of each cell that is not left to another shard, by its index. Equal cells are numbered."""
    found, seen = {}, Counter[str]()
    for index, cell in enumerate(table):
        name = " ".join(filter(None, columns(cell)[:5]))
        seen[name] += 1
        name += f" ({seen[name]})" * (seen[name] > 1)
        if cell.as_expected is not None:
            status: Status = "passed" if cell.as_expected else "failed"
            told = {"run": str(Path(cell.report).parent) * bool(cell.report), "says": [cell.expectation]}
            found[index] = Outcome(case=name, status=status, headline=cell.result, **told)
        elif cell.status != "other-shard":
            why = [cell.result.removeprefix("skipped: ")] * bool(cell.result)
            found[index] = Outcome(case=name, status="open" if is_open(cell) else "skipped", says=why)
    return found


def write_json(table: Sequence[Cell], path: Path) -> None:
    """Write cells as JSON. The file has its old content or the new one, whenever the process is killed."""
    files.write(path, json.dumps([asdict(cell) for cell in table], indent=1) + "\n")


def read_json(path: Path) -> list[Cell]:
    """Return the cells that a matrix wrote as JSON. Raises BadInput when the file has other content."""
    cells = documents.read_list(path, _CELLS, what="the cases of a matrix")
    for each in cells:
        documents.check_version(str(path), each.schema_version, [SCHEMA_VERSION])
    return [replace(each, status="skipped") if old_sentences.was_skipped(each.result) else each for each in cells]
