"""The command `onceproof analysis`: write up the runs of a folder."""

import argparse
from pathlib import Path
from typing import Any

from onceproof.cli import commands
from onceproof.cli.command_help import CommandHelp
from onceproof.harness.base.errors import BadInput

_HELP = CommandHelp(
    does="Write one report on the runs in a folder, such as those of a battery, a matrix or a soak. The report "
    "explains each finding, in Markdown and in HTML.",
    examples={
        "Write the report beside the runs": "onceproof analysis runs/battery",
        "Choose its title and its folder": (
            "onceproof analysis runs/battery --title 'Shop under faults' --output report"
        ),
    },
)


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    analysis = subcommands.add_parser(
        "analysis",
        help="write one report on a series of runs, such as those of `battery`, `matrix` or `soak`",
        command_help=_HELP,
    )
    analysis.add_argument("folder", type=Path, help="the folder of the runs")
    analysis.add_argument(
        "--title", default="", help="the title of the report (default: a line that sums up what the runs found)"
    )
    analysis.add_argument(
        "--output",
        type=Path,
        metavar="FOLDER",
        help="where to write analysis.md and analysis.html (default: the folder of the runs)",
    )
    analysis.set_defaults(command=command)


def command(options: argparse.Namespace) -> int:
    """Write the analysis of the runs in a folder, and print its path."""
    from onceproof.suite.analysis import page, runs
    from onceproof.suite.execution import preflight

    if not options.folder.is_dir():
        raise BadInput(
            f"{options.folder}: no such folder; give a folder of runs, such as the one that `onceproof matrix` makes"
        )
    evidence = runs.read(options.folder)
    commands.say(str(page.write(evidence, preflight.writable(options.output or options.folder), title=options.title)))
    return commands.AS_EXPECTED
