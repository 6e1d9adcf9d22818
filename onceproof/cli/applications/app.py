"""The command `onceproof app check`: run an application without faults, and say how far its outputs can be judged.

    onceproof app check orders.toml

Exit status: 0 if the run is valid, 1 if not, 2 for bad input.
"""

import argparse
from pathlib import Path
from typing import Any

from onceproof.cli import commands, values
from onceproof.cli.applications import smoke_run
from onceproof.cli.command_help import CommandHelp
from onceproof.cli.examine import clusters
from onceproof.harness.base.errors import BadInput
from onceproof.harness.record.results import Results

_MISSING = {
    0: 'to reach level 1, say in [outputs.TOPIC] where an output has the id of its input: input = "json: $.PATH", '
    '"key", …',
    1: 'for level 2, add a table [model] with what is right: sql = "SELECT number, … FROM inputs"',
}
_APP_HELP = CommandHelp(
    does="Check an application without faults. The only subcommand is `check`, which is another spelling of "
    "`onceproof check --run`.",
    examples={
        "Run the application once without faults": "onceproof app check app.toml",
    },
)
_CHECK_HELP = CommandHelp(
    does="Run an application once without faults, and say which kinds of error, such as lost records, a test of it "
    "can detect. This is another spelling of `onceproof check --run`.",
    examples={
        "Check the application on another release of Kafka": "onceproof app check app.toml --kafka 4.1.x",
    },
)


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    app = subcommands.add_parser(
        "app",
        help="`app check`: run an application once without faults, and say which kinds of error, such as lost records, "
        "a test of it can detect",
        command_help=_APP_HELP,
    )
    what = app.add_subparsers(required=True, metavar="COMMAND")
    check = what.add_parser(
        "check",
        help="run an application without faults, and say which kinds of error, such as lost records, a test of it can "
        "detect",
        command_help=_CHECK_HELP,
    )
    check.add_argument("scenario", type=Path, help="a TOML file with an [app] table")
    smoke_run.add_options(check, quiet="print the result only")
    clusters.add_allow_writes(check)
    values.add_runtime(check)
    check.set_defaults(command=command, parser=check)


def command(options: argparse.Namespace) -> int:
    """Run the application, print its level and what each class rests on, and return the exit status."""
    loaded = smoke_run.load(options)
    if loaded.app is None:
        raise BadInput(f"{options.scenario}: app: missing; allowed: a scenario with a table [app]")
    results, folder = smoke_run.run(options, loaded)
    print_level(results)
    commands.say(f"verdict: {results.verdict_line}; report: {folder / 'report.html'}")
    return commands.AS_EXPECTED if results.verdict == "valid" else commands.NOT_AS_EXPECTED


def print_level(results: Results) -> None:
    """Print how far each class was judged, and what was found."""
    if not results.classes:
        commands.say(f"the run was not judged: {'; '.join(reason.says for reason in results.reasons)}")
        return
    commands.say(f"level {results.level}")
    commands.table(("class", "how far it was judged"), sorted(results.classes.items()))
    commands.say("`proved` means that this run would have shown every anomaly of that class, had there been any.")
    if results.level in _MISSING:
        commands.say(_MISSING[results.level])
    for said in (results.findings, results.reasons):
        for each in said:
            commands.say(each.summary)
    for limit in results.limits:
        commands.say(limit.line if limit.kind else limit.says)
