"""The command `onceproof trace`: the story of one record, or of one transactional id."""

import argparse
import json
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Any

from onceproof.cli import commands, values
from onceproof.cli.command_help import CommandHelp

if TYPE_CHECKING:
    from onceproof.report.trace import Story

_PLACE = r"([A-Za-z0-9._-]{1,249})/([0-9]{1,6}):([0-9]{1,18})"
_HELP = CommandHelp(
    does="Show, in the order of time, what happened to one record or to the transactions of one producer in a run. "
    "This needs only the run's folder.",
    examples={
        "Follow an input that a finding names": "onceproof trace runs/latest --input 1358",
        "Follow the output at offset 106 of partition 0 of the topic `copies`": (
            "onceproof trace runs/latest --output copies/0:106"
        ),
    },
)


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    trace = subcommands.add_parser(
        "trace", help="show what happened to one record or transaction in a run", command_help=_HELP
    )
    trace.add_argument("run", type=Path, help="a run's folder")
    what = trace.add_mutually_exclusive_group(required=True)
    what.add_argument(
        "--input",
        type=values.number,
        metavar="N",
        help="trace the input record with this number; onceproof numbers the inputs that it sends, and findings "
        "name them by number",
    )
    what.add_argument(
        "--output", type=_place, metavar="TOPIC/P:OFFSET", help="trace the output at this topic, partition and offset"
    )
    what.add_argument("--key", metavar="KEY", help="trace the first inputs that have this key")
    what.add_argument(
        "--transactional-id",
        metavar="ID",
        help="trace the transactions of this transactional.id; give the full id, as the brokers see it",
    )
    trace.add_argument("--json", action="store_true", help="print the traces and their steps as JSON")
    trace.set_defaults(command=command)


def _place(text: str) -> tuple[str, int, int]:
    found = values.matched(_PLACE, text, "a place such as output/3:19", shown=80)
    return found[1], int(found[2]), int(found[3])


def command(options: argparse.Namespace) -> int:
    """Print the stories that were asked for."""
    from onceproof.report import trace
    from onceproof.report.stored_run import StoredRun

    commands.run_folder(options.run)
    folder = StoredRun(options.run).whole()
    if options.input is not None:
        stories = [trace.of_input(folder, options.input)]
    elif options.output is not None:
        stories = [trace.of_output(folder, *options.output)]
    elif options.key is not None:
        stories = trace.of_key(folder, options.key.encode())
    else:
        stories = [trace.of_transactional_id(folder, options.transactional_id)]
    commands.say(json.dumps([asdict(each) for each in stories], indent=1) if options.json else _text(stories))
    return commands.AS_EXPECTED


def _text(stories: Sequence["Story"]) -> str:
    lines: list[str] = []
    for story in stories:
        lines.append(story.title)
        for step in story.steps:
            at = "" if step.at is None else f"{step.at:.3f} s"
            lines.append(f"  {step.witness:<12} {at:>10}  {step.says}")
    return "\n".join(lines)
