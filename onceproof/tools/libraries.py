"""Explore a copier for each client library, and write the table of the results (`make clients`).

    python -m onceproof.tools.libraries PAGE [NAME ...] [--newest] [--runs FOLDER] [--resume] [--keep]

The rows of libraries that are not explored stay, so the table can be filled a few libraries at a time. Exit status: 0
if the analysis explains every finding of this call, 1 otherwise, 2 for bad input, 3 if the harness failed.
"""

import argparse
import sys
from collections.abc import Sequence
from contextlib import chdir, closing
from pathlib import Path

from onceproof.cli import commands
from onceproof.harness.base import paths
from onceproof.harness.cluster.pool import Clusters
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.exploration import Exploration
from onceproof.suite.campaigns.explore import start
from onceproof.suite.campaigns.explore.explorer import Explorer, Limits
from onceproof.suite.campaigns.shared_runs.trials import CellRunner
from onceproof.suite.execution import preflight
from onceproof.suite.execution.runner import Runner
from onceproof.tools import library_releases, library_table, table_script
from onceproof.tools.library_table import NAMES
from onceproof.tools.marked_table import MarkedTable


@table_script.with_statuses
def main(arguments: Sequence[str]) -> int:
    """Explore what the arguments name, and return the exit status."""
    parser = table_script.parser("libraries", __doc__, NAMES, runs="runs/clients")
    parser.add_argument("--newest", action="store_true", help="use each library's newest release, not the pinned one")
    parser.add_argument("--resume", action="store_true", help="go on with the explorations that are there")
    options = parser.parse_args(arguments)
    table_script.require_known(options.names, NAMES, "library")
    page, folder = MarkedTable(options.page, "clients"), preflight.writable(options.runs).absolute()
    explained = True
    with closing(Clusters(keep=options.keep)) as clusters:
        for name in options.names or NAMES:
            state = _explore(name, folder / name, clusters, options)
            explained &= library_table.is_explained(name, state)
            page.write(library_table.table({name: state}, page.read()))
    return commands.AS_EXPECTED if explained else commands.NOT_AS_EXPECTED


def _explore(name: str, folder: Path, clusters: Clusters, options: argparse.Namespace) -> Exploration:
    place, file = paths.applications_dir() / "clients" / name, Path("app.toml")
    if options.newest:
        library_releases.newest(place, folder / "copier")
        place = folder / "copier"
    with chdir(place), Runner(folder=folder, quiet=False, source=file, shared_clusters=clusters) as runner:
        loaded = scenario.load(file)
        state = start.checked_state(runner, file, loaded, seed=None, resume=options.resume)
        Explorer(CellRunner(file=file, loaded=loaded, runner=runner), state, Limits(), commands.say).explore()
    commands.say(f"{name}: {state.summary}; {state.runs} runs in {state.seconds:.0f} s")
    return state


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
