"""The runs that an analysis is about: on what each one ran, and what it counts as.

held        valid, although it could have shown an anomaly
broke       an anomaly that the scenario does not ask for, or the bug that it reproduces
stalled     the pipeline stopped making progress, so its safety was not decided
expected    the anomaly that a negative control asks for
unexpected  a negative control that showed something else, or nothing
undecided   any other run; it is evidence neither way
"""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from copy import copy
from dataclasses import dataclass, field
from functools import cached_property
from itertools import takewhile
from pathlib import Path
from typing import Literal

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.plans import traits
from onceproof.harness.record import exploration
from onceproof.harness.record.results import Reason
from onceproof.report.stored_run import StoredRun
from onceproof.suite.campaigns.matrix import cell as matrix_cell
from onceproof.suite.campaigns.matrix.cell import Cell
from onceproof.suite.campaigns.soak import totals as soak
from onceproof.suite.execution.finished_run import Line

Outcome = Literal["held", "broke", "stalled", "expected", "unexpected", "undecided"]
_DEPTH_MAX = 4  # the folder of all nights, a night, a shard, a run


@dataclass(frozen=True, kw_only=True)
class Setup:
    """What a run ran on. A part is empty if the run does not record it, as for the client of an application."""

    kafka: str
    client: str = ""
    transaction_version: str = ""


class Run(StoredRun):
    """A run with a verdict. `id` is its path below the folder that is analysed."""

    def __init__(self, path: Path, id: str) -> None:
        super().__init__(path)
        self.id = id

    @property
    def for_a_look(self) -> StoredRun:
        """Itself if its story may be told; or else a copy, so that the histories of all runs do not stay in memory."""
        return self if self.outcome in ("broke", "stalled") else copy(self)

    @cached_property
    def setup(self) -> Setup:
        """Its brokers and client. In the run of an application, the recorded client is only that of the harness."""
        versions, scenario = self.results.versions, self.plan.scenario
        kafka = " → ".join([versions.get("kafka") or "of an unrecorded release", *traits.upgrades(scenario.faults)])
        if scenario.app is not None:
            return Setup(kafka=kafka)
        client = versions.get("workers' client", "").rpartition(" with ")[2] or scenario.workload.client
        client = client.replace("Java ", "Java client ")
        client += " on the consumer protocol" * (scenario.workload.group_protocol == "consumer")
        return Setup(kafka=kafka, client=client, transaction_version=versions.get("transaction.version", ""))

    @property
    def stalls(self) -> list[Reason]:
        """The reasons that say that the pipeline stopped making progress."""
        return [each for each in self.results.reasons if each.kind in ("stalled", "workload-error")]

    @property
    def outcome(self) -> Outcome:
        """What it counts as."""
        judged = self.results
        if judged.result:
            return "broke" if judged.result == "proved" else "held"
        if not judged.issue and judged.as_expected and judged.verdict != "valid":
            return "expected"
        if not judged.issue and self.plan.scenario.expect.expected_verdict != "valid":
            return "undecided" if judged.verdict == "unknown" else "unexpected"
        if judged.findings:
            return "broke"
        if self.stalls:
            return "stalled"
        return "held" if judged.verdict == "valid" and not judged.issue else "undecided"

    @property
    def tested(self) -> str:
        """What is equal in the runs of one application, or of one workload."""
        scenario = self.plan.scenario
        return scenario.workload.name if scenario.app is None else f"{scenario.app.command} {scenario.about}"


@dataclass(kw_only=True)
class Evidence:
    """What a folder has.

    `removed` are the runs of a soak whose folders are gone, and `audited` those whose audit alone was invalid.
    `explored` has the cells of explorations, by the folder of the run that decided each. `without_verdict` has why a
    run or a cell of a matrix has no verdict, by its name.
    """

    runs: list[Run] = field(default_factory=list)
    removed: list[Line] = field(default_factory=list)
    audited: list[Line] = field(default_factory=list)
    explored: dict[Path, list[exploration.Cell]] = field(default_factory=dict)
    without_verdict: dict[str, str] = field(default_factory=dict)

    def having(self, *outcomes: Outcome) -> list[Run]:
        """Return the runs that count as one of these. A run whose audit was invalid has not held."""
        doubted = {Path(each.folder or "").name for each in self.audited}
        found = (each for each in self.runs if each.outcome in outcomes)
        return [each for each in found if each.outcome != "held" or each.path.name not in doubted]

    @property
    def removed_held(self) -> list[Line]:
        """The removed runs that count as held."""
        valid = (each for each in self.removed if each.as_expected and each.verdict == "valid")
        return [each for each in valid if each not in self.audited]

    def subject(self, run: Run) -> str:
        """Return the name of what a run tests. The runs of a battery append their plans to that of the application."""
        if run.plan.scenario.app is None:
            return f"the workload {run.plan.scenario.workload.name}"
        names = [each.results.name.split("-") for each in self.runs if each.tested == run.tested]
        same = takewhile(lambda parts: len(set(parts)) == 1, zip(*names, strict=False))
        common = "-".join(parts[0] for parts in same)
        return re.sub(r"-(no-faults|shared)\b.*", "", common) or run.results.name


def read(folder: Path) -> Evidence:
    """Return the runs in a folder and below it. Raises BadInput when none has a verdict, or an index is damaged."""
    found, lines, cells = Evidence(), list[Line](), list[Cell]()
    for each in _folders(folder, _DEPTH_MAX):
        if (each / "plan.json").exists():
            _add_run(found, each, each.relative_to(folder).as_posix())
        if (each / "soak.json").exists():
            lines += soak.read(each / "soak.json").lines
        if (each / exploration.FILE).exists():
            for cell in exploration.read(each).cells:
                found.explored.setdefault(each / cell.run, []).append(cell)
        with suppress(BadInput):  # most folders are not those of a matrix
            cells += matrix_cell.read_json(each / "matrix.json")
    found.without_verdict |= _not_run(cells)
    kept = {each.path.name for each in found.runs}
    found.removed = [each for each in lines if Path(each.folder or "").name not in kept]
    found.audited = [each for each in lines if each.audit == "invalid" and each.verdict != "invalid"]
    if not found.runs and not found.removed:
        first = "".join(f"; {name}: {why}" for name, why in list(found.without_verdict.items())[:1])
        raise BadInput(f"{folder}: there is no run with a verdict in this folder{first}")
    return found


def _folders(folder: Path, depth: int) -> Iterator[Path]:
    """Yield a folder and those below it, but none inside a run. Links are left out, since `latest` is another run."""
    yield folder
    if depth and not (folder / "plan.json").exists():
        for each in sorted(folder.glob("*/")):
            if each.is_dir() and not each.is_symlink():
                yield from _folders(each, depth - 1)


def _add_run(evidence: Evidence, folder: Path, id: str) -> None:
    if not (folder / "results.json").exists():
        evidence.without_verdict[id] = "it ended before it was judged"
        return
    run = Run(folder, id)
    try:
        _ = run.results, run.plan
    except BadInput as error:
        evidence.without_verdict[id] = str(error).replace(f"{folder}/", "")
    else:
        evidence.runs.append(run)


def _not_run(cells: Sequence[Cell]) -> dict[str, str]:
    """Return why cells have a run in no matrix and in no shard of one, by their names."""

    def name(cell: Cell) -> str:
        return ", ".join(filter(None, matrix_cell.columns(cell)[:5]))

    ran = {name(each) for each in cells if each.report}
    return {
        name(each): "the matrix did not get to it" if matrix_cell.is_open(each) else each.result
        for each in sorted(cells, key=matrix_cell.is_open, reverse=True)
        if name(each) not in ran
    }
