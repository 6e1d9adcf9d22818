"""Give the examples of sinks into lakes a battery each, and write the table of the results (`make lakes`).

    python -m onceproof.tools.lakes docs/results/lakes.md [NAME ...] [--newest] [--runs FOLDER] [--keep]
    python -m onceproof.tools.lakes docs/results/lakes.md --batteries FOLDER ...        takes batteries that have run

The rows of other sinks stay, so the table can be filled a few sinks at a time. Exit status: 0 if each sink of this call
holds or fails as it is known to, 1 otherwise, 2 for bad input, 3 if the harness failed.
"""

import argparse
import sys
from collections.abc import Iterator, Sequence
from contextlib import chdir, closing
from pathlib import Path

from onceproof.cli import commands
from onceproof.harness.base import paths
from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster.pool import Clusters
from onceproof.suite.campaigns.battery.strategy import BatteryStrategy
from onceproof.suite.execution import preflight
from onceproof.suite.execution.runner import Runner
from onceproof.tools import lake_table, library_releases, table_script
from onceproof.tools.lake_table import SINKS, SinkResults
from onceproof.tools.marked_table import MarkedTable


@table_script.with_statuses
def main(arguments: Sequence[str]) -> int:
    """Run or read what the arguments name, and return the exit status."""
    parser = table_script.parser("lakes", __doc__, SINKS, runs="runs/lakes")
    parser.add_argument("--newest", action="store_true", help="use each sink's newest release, not the pinned one")
    parser.add_argument("--batteries", type=Path, nargs="+", metavar="FOLDER", help="read these, and run nothing")
    options = parser.parse_args(arguments)
    found: list[SinkResults] = []
    table_script.require_known(options.names, SINKS, "sink")
    if options.batteries and (options.names or options.newest):
        raise BadInput(
            "--batteries: cannot be combined with a NAME or --newest, since nothing is run; allowed: one of the two"
        )
    page = MarkedTable(options.page, "lakes")
    for each in [lake_table.read(each) for each in options.batteries] if options.batteries else _batteries(options):
        found.append(each)
        page.write(lake_table.table(lake_table.merged(found), page.read()))
    commands.say(page.read().strip())
    if unexpected := [name for name, each in lake_table.merged(found).items() if not each.as_expected]:
        commands.say(f"not as expected: {', '.join(unexpected)}")
    return commands.NOT_AS_EXPECTED if unexpected else commands.AS_EXPECTED


def _batteries(options: argparse.Namespace) -> Iterator[SinkResults]:
    runs = preflight.writable(options.runs).absolute()
    with closing(Clusters(keep=options.keep)) as clusters:
        for name in options.names or SINKS:
            sink, folder = SINKS[name], runs / name
            place, file = paths.applications_dir() / sink.folder, Path(sink.file)
            if options.newest:
                library_releases.with_newest(place / file, folder / "example", sink.package, sink.revision)
                place = folder / "example"
            with chdir(place):
                runner = Runner(folder=folder, quiet=False, source=file, shared_clusters=clusters)
                BatteryStrategy(runner, file, say=commands.say).execute()
            yield lake_table.read(folder)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
