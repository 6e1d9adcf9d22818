"""List every scenario with its pipeline, its faults, what it shows, the expected verdict, and its duration.

onceproof list                                      prints it on the terminal
onceproof list --page FILE --runs runs/all-…       writes it as a page, with the results of that folder's runs
"""

import itertools
import re
import statistics
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

from onceproof.harness.base import paths
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model import registry
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.events import FaultMissed, FaultTarget
from onceproof.report import archive
from onceproof.report.table import Table

if TYPE_CHECKING:
    from onceproof.report.stored_run import StoredRun

_COLUMNS = ("scenario", "what it shows", "pipeline", "faults", "expected", "s")
_CLUSTER_PHASES = ("up", "down")
_SECONDS = re.compile(r"^\| (\S+) \|.*\| (\d+) \|$", re.MULTILINE)
_HEAD = """# Catalogue

These are the scenarios that come with onceproof. You can run each of them by its name, as in `onceproof run NAME`.
The column `s` shows how many seconds one run and its verdict take, not counting the start of the cluster. It is the
median if the scenario ran more than once, and empty if it was not measured.
`onceproof list --page FILE --runs FOLDER` writes this page.
"""
_ERRORS_HEAD = """
## Errors of fenced workers

In these scenarios, a worker is paused at a phase of its transaction and is then fenced. The column `past` says what
happened during the pause. With `session`, the group assigned the worker's partitions to another worker. With
`transaction`, the coordinator aborted its transaction. If the column is empty, another producer took over its
transactional id. The table shows the first error that the worker then got, under its client's name for that error,
and the number of runs in which it occurred.
"""


@dataclass(frozen=True, kw_only=True)
class Entry:
    """One scenario, as texts. `folder` is relative to the scenarios' folder."""

    folder: str
    name: str
    pipeline: str
    faults: str
    expected: str
    about: str


def entries() -> list[Entry]:
    """Return an entry for every scenario that comes with onceproof, folder by folder."""
    found = []
    root = paths.scenarios_dir()
    for path in sorted(root.rglob("*.toml"), key=lambda path: (path.parent != root, path)):
        each = scenario.load(path)
        faults = [fault.name for fault in each.faults] + (["random faults"] if each.random else [])
        found.append(
            Entry(
                folder=str(path.parent.relative_to(root)),
                name=each.name,
                pipeline=each.workload.name or "its own",
                faults=", ".join(faults) or "none",
                expected=", ".join(each.expect.findings) or each.expect.expected_verdict,
                about=" ".join(each.about.split()),
            )
        )
    return found


@dataclass(frozen=True, kw_only=True)
class Measured:
    """The durations of a folder's runs, and the errors of their fenced workers.

    `seconds` maps a scenario to a median; `met` maps (scenario, phase, time-outs passed, first error) to a number of
    runs.
    """

    seconds: Mapping[str, float] = field(default_factory=dict)
    met: Mapping[tuple[str, ...], int] = field(default_factory=dict)


def measured(folder: Path) -> Measured:
    """Return the measurements of the runs in a folder that were as expected, with all of their faults.

    Raises BadInput when the folder has no run, or a damaged one.
    """
    from onceproof.report.stored_run import StoredRun  # which is slow to load for `onceproof list`

    if not (runs := list(archive.runs(folder))):
        raise BadInput(f"--runs {folder}: it has no runs; allowed: a folder that `onceproof run` or pytest wrote")
    seconds: dict[str, list[float]] = defaultdict(list)
    met: Counter[tuple[str, ...]] = Counter()
    for run in (each for each in runs if each.as_expected):
        if (stored := StoredRun(run.folder)).events.first(FaultMissed) is None:
            met.update(_errors_met(run.name, stored))
            if phases := archive.phases(run.folder):
                seconds[run.name].append(sum(took for name, took in phases.items() if name not in _CLUSTER_PHASES))
    return Measured(seconds={name: statistics.median(each) for name, each in seconds.items()}, met=met)


def of_page(page: str) -> Measured:
    """Return the measurements in a page of the catalogue."""
    scenarios, _, errors = page.partition("\n## Errors of fenced workers\n")
    rows = [found[0][2:-2].split(" | ") for found in _SECONDS.finditer(errors)]
    return Measured(
        seconds={name: float(seconds) for name, seconds in _SECONDS.findall(scenarios)},
        met={tuple(row[:-1]): int(row[-1]) for row in rows},
    )


def _errors_met(name: str, run: "StoredRun") -> Iterator[tuple[str, ...]]:
    """Yield (scenario, phase, time-outs passed, first error) for each fault of a run that fenced a worker."""
    for planned in run.plan.faults:
        spec, target = planned.spec.model_dump(), run.events.first(FaultTarget, fault=planned.id)
        if spec.get("fenced") and target is not None:
            errors = run.events.errors_met(target, target.at)
            phase = spec["when"]["phase"] if spec["when"] else "any"
            yield name, phase, " and ".join(spec.get("past", ())), f"`{errors[0]}`" if errors else "no error"


def page(measured: Measured) -> str:
    """Return the catalogue in Markdown."""
    from onceproof.suite.hunt.known import KNOWN  # which is slow to load for `onceproof list`

    took = {name: f"{seconds:.0f}" for name, seconds in measured.seconds.items()}
    parts = [_HEAD]

    def add(head: str, columns: Sequence[str], rows: Iterable[Sequence[str]]) -> None:
        parts.extend([head, Table(columns, rows).markdown(text=str).rstrip()])

    for folder, mine in itertools.groupby(entries(), lambda each: each.folder):
        rows = ((e.name, e.about, e.pipeline, e.faults, e.expected, took.get(e.name, "")) for e in mine)
        add(f"\n## {'Main scenario' if folder == '.' else folder}\n", _COLUMNS, rows)
    pipelines = ((name, registry.workload(name).about) for name in registry.names("workload"))
    add("\n## Pipelines\n", ("pipeline", "description"), pipelines)
    faults = ((name, registry.fault(name).about) for name in registry.names("fault"))
    add("\n## Faults\n", ("fault", "description"), faults)
    known = ((each.name, each.kind, each.about, each.scenario) for each in KNOWN)
    add("\n## What a hunt recognises\n", ("name", "kind", "description", "scenario"), known)
    if measured.met:
        errors = ((*row, str(runs)) for row, runs in sorted(measured.met.items()))
        add(_ERRORS_HEAD, ("scenario", "phase", "past", "first error", "runs"), errors)
    return "\n".join(parts) + "\n"
