"""Run the examples of frameworks, and write the table of their verdicts (`make frameworks`).

    python -m onceproof.tools.frameworks docs/results/frameworks.md [NAME ...] [--runs FOLDER] [--resume] [--keep]

The table replaces what the page has between its two marker lines. It has every result in the folder of the runs, so it
can be filled a few frameworks at a time. Exit status: 0 if every run of this call was as expected, 1 otherwise, 2 for
bad input, 3 if the harness failed.
"""

import json
import sys
from collections.abc import Sequence
from contextlib import chdir, closing
from pathlib import Path

from onceproof.cli import commands
from onceproof.harness.base import files, paths
from onceproof.harness.cluster.pool import Clusters
from onceproof.harness.record.campaign import Outcome
from onceproof.suite.campaigns.battery import plans as battery
from onceproof.suite.campaigns.campaign import outcome_of
from onceproof.suite.execution import preflight, repeat
from onceproof.suite.execution.runner import Runner
from onceproof.tools import framework_table, table_script
from onceproof.tools.framework_table import EXAMPLES, Cell
from onceproof.tools.marked_table import MarkedTable


@table_script.with_statuses
def main(arguments: Sequence[str]) -> int:
    """Run what the arguments name, and return the exit status."""
    parser = table_script.parser("frameworks", __doc__, EXAMPLES, runs="runs/frameworks")
    parser.add_argument("--resume", action="store_true", help="leave out the runs that have a result there")
    options = parser.parse_args(arguments)
    table_script.require_known(options.names, EXAMPLES, "framework")
    page = MarkedTable(options.page, "frameworks")
    folder = preflight.writable(options.runs).absolute()
    cells = [cell for name in options.names or EXAMPLES for cell in EXAMPLES[name].cells()]
    with closing(Clusters(keep=options.keep)) as clusters:
        return _fill(page, cells, folder, clusters, resume=options.resume)


def _fill(page: MarkedTable, cells: Sequence[Cell], folder: Path, clusters: Clusters, *, resume: bool) -> int:
    stored = folder / "table.json"
    entries: dict[str, str] = json.loads(stored.read_text()) if stored.exists() else {}
    done, status = set(entries if resume else ()), commands.AS_EXPECTED
    for cell in cells:
        if cell.key in done:
            continue
        tried = _run(cell, folder / cell.folder, clusters)
        entries[cell.key] = framework_table.entry(cell, tried)
        done.add(cell.key)
        status = status if cell.as_expected(tried) else commands.NOT_AS_EXPECTED
        commands.say(f"{cell.key}: {entries[cell.key]}, in {tried.seconds:.0f} s")
        files.write(stored, json.dumps(entries, indent=1) + "\n")
        page.write(framework_table.table(entries))
    commands.say(framework_table.table(entries))
    return status


def _run(cell: Cell, folder: Path, clusters: Clusters) -> Outcome:
    """Run a cell from the folder of its description."""
    folder.mkdir(exist_ok=True)
    runner = Runner(folder=folder, source=cell.file, shared_clusters=clusters)
    with chdir(paths.applications_dir() / cell.folder), runner:
        [(_, path)] = battery.write(Path(cell.file), folder, [cell.plan])
        loaded = repeat.load(path, cell.file)
        runner.check({str(path): loaded})
        return outcome_of(cell.plan, runner.run(loaded, 1))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
