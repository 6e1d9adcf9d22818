"""The command `onceproof lint`: what is unsafe in what the clients of a pipeline ask the brokers for.

    onceproof lint SCENARIO          run its pipeline for some seconds without a fault, and look at the requests

Exit status: 0 if no request breaks a rule that is not waived, 1 if one does or if the run failed, 2 for bad input.
"""

import argparse
from pathlib import Path
from typing import Any

from onceproof.cli import commands
from onceproof.cli.applications import smoke_run
from onceproof.cli.command_help import CommandHelp
from onceproof.harness.record.results import Results

_FAILED = ("stalled", "unplanned-failure", "interrupted", "workload-error", "harness-error")
_HELP = CommandHelp(
    does="Run an application once without faults, and warn of Kafka requests that could lose or duplicate records "
    "after a failure. `onceproof check --run` gives these warnings too.",
    examples={
        "Check the requests of an application": "onceproof lint app.toml",
    },
)


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    lint = subcommands.add_parser(
        "lint",
        help="run an application once without faults, and warn of Kafka requests that could lose or duplicate records "
        "after a failure",
        command_help=_HELP,
    )
    lint.add_argument("scenario", type=Path, help="a TOML file, or a name that `onceproof list` shows")
    smoke_run.add_options(lint, quiet="print the lints only")
    lint.set_defaults(command=command)


def command(options: argparse.Namespace) -> int:
    """Run the pipeline of a scenario without its faults, print the lints, and return the exit status."""
    results, folder = smoke_run.run(options, smoke_run.load(options))
    held = print_lints(results)
    commands.say(f"verdict: {results.verdict_line}; report: {folder / 'report.html'}")
    return commands.AS_EXPECTED if held else commands.NOT_AS_EXPECTED


def print_lints(results: Results) -> bool:
    """Print the lints of a run, and return whether they have all run and found nothing that is not waived."""
    failures = [reason for reason in results.reasons if reason.kind in _FAILED]
    _print(results, failed=bool(failures))
    for reason in results.reasons if results.lints is None else failures:
        commands.say(f"{reason.kind}: {reason.says}")
    return results.lints is not None and all(each.waived for each in results.lints) and not failures


def _print(results: Results, *, failed: bool) -> None:
    if results.lints is None:
        commands.say(
            "the lints did not run, so nothing is known about unsafe use of Kafka: no requests were recorded, "
            "or the run ended before it was judged"
        )
    elif results.lints:
        rows = ((each.name, each.kip, f"{each.count:,}", each.says) for each in results.lints)
        commands.table(("lint", "source", "requests", "what can go wrong"), rows)
        for each in results.lints:
            if each.waived:
                commands.say(f"{each.name} is waived: {each.waived}")
    elif failed:
        commands.say(
            "no lint warnings so far: the run failed, but the Kafka requests that were sent until then show no "
            "unsafe pattern"
        )
    else:
        commands.say("no lint warnings: no request that the application sent breaks a rule for using Kafka safely")
