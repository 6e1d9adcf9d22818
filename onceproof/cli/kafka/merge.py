"""The command `onceproof merge`: join the shards of a matrix in one page that begins with what has changed."""

import argparse
from dataclasses import asdict
from pathlib import Path
from typing import Any

from onceproof.cli import commands, machine
from onceproof.cli.command_help import CommandHelp
from onceproof.cli.kafka import changes

_HELP = CommandHelp(
    does="Join the results of several `matrix --shard` runs in one page. First copy the folders of all shards into "
    "one folder.",
    examples={
        "Join the shards, and report what has changed since the previous matrix": (
            "onceproof merge tonight --baseline last.json"
        ),
    },
)


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    merge = subcommands.add_parser(
        "merge",
        help="join the results of `matrix --shard` runs, and optionally compare them with earlier results",
        command_help=_HELP,
    )
    merge.add_argument(
        "folder", type=Path, help="the folder that contains the shards' folders; the summary page is written there"
    )
    changes.add_options(merge)
    machine.add_options(merge, "the cases")
    merge.set_defaults(command=command)


def command(options: argparse.Namespace) -> int:
    """Write the files of a whole matrix from those of its shards, and print what has changed or was not run."""
    from onceproof.suite.campaigns.matrix import baseline, shards
    from onceproof.suite.execution import preflight

    cells = shards.merge(options.folder)
    compared = baseline.Comparison(before=changes.before(options, options.folder), now=cells)
    machine.check(options)
    changes.save(options, preflight.writable(options.folder), compared)
    lines, status = changes.lines(compared), changes.status(compared)
    if any("harness-error" in cell.result for cell in cells if cell.as_expected is False):
        status = commands.FAILED
    machine.write_json(options, [asdict(cell) for cell in cells])
    summary = machine.Summary(
        headline=compared.headline,
        good=status == commands.AS_EXPECTED,
        heads=["what changed, or was not run"],
        rows=[[line] for line in lines[:-1]],
    )
    machine.write_summary(options, summary)
    if not machine.alone(options):
        commands.say("\n".join([f"matrix: {options.folder / 'matrix.html'}", *lines]))
    return status
