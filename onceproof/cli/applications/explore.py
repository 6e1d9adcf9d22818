"""The command `onceproof explore`: each answer that a broker may give at each request, and each interruption.

    onceproof explore orders.toml                   every cell once, and a map of them
    onceproof explore orders.toml --minutes 60      and then pairs of faults, until the time is up
    onceproof explore orders.toml --only EndTxn     the cells of one request

Exit status: 0 if nothing was found and no request broke a rule, 1 otherwise, 2 for bad input.
"""

import argparse
from contextlib import suppress
from pathlib import Path
from typing import Any

from onceproof.cli import campaigns, commands, scenarios, values
from onceproof.cli.command_help import CommandHelp
from onceproof.harness.model.scenarios import scenario

_MINUTES_MIN, _MINUTES_MAX = 1, 10_000
_HELP = CommandHelp(
    does="Test an application's error handling. Each case is one Kafka request with one fault, such as an error "
    "response or a kill of the process that sent it.",
    examples={
        "Try every case": "onceproof explore app.toml",
        "Try only the faults at EndTxn, and stop at the first finding": (
            "onceproof explore app.toml --only EndTxn --first"
        ),
    },
)


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    explore = subcommands.add_parser(
        "explore", help="test an application against each error that a broker may return", command_help=_HELP
    )
    explore.add_argument("scenario", type=Path, help="the description of an application (a TOML file without faults)")
    patterns: dict[str, Any] = {"action": "append", "default": [], "metavar": "PATTERN"}
    explore.add_argument(
        "--only",
        **patterns,
        help="try only the cases (a Kafka request and a fault at it) that match, such as EndTxn or '*:SIGKILL'; may be "
        "repeated",
    )
    explore.add_argument(
        "--skip",
        **patterns,
        help="skip the cases (a Kafka request and a fault at it) that match, such as '*:late' for requests that arrive "
        "late; may be repeated",
    )
    explore.add_argument(
        "--minutes",
        type=_minutes,
        metavar="N",
        help="start no run after N minutes; if every single fault has been tried sooner, the time left over is spent "
        "on pairs of faults",
    )
    explore.add_argument(
        "--first",
        action="store_true",
        help="stop at the first finding (such as a lost record), unless a known gap in Kafka's protocol explains it",
    )
    explore.add_argument(
        "--resume", action="store_true", help="continue the interrupted exploration in the --runs folder"
    )
    explore.add_argument("--kafka", metavar="VERSION", help=f"{values.KAFKA} (default: the scenario's)")
    explore.add_argument(
        "--seed",
        type=values.seed,
        metavar="N",
        help="seed for the order of the cases and for the input records (default: 1)",
    )
    explore.add_argument(
        "--runs", type=Path, help="where to put the runs and the summary page (default: runs/explore/NAME)"
    )
    campaigns.add_options(explore, "the cases")
    explore.add_argument("--keep", action="store_true", help=values.KEEP)
    explore.add_argument(
        "--quiet", action="store_true", help="print a line for each run and finding, but not for each case"
    )
    explore.set_defaults(command=command)


def _minutes(text: str) -> float:
    with suppress(ValueError):
        if _MINUTES_MIN <= float(text) <= _MINUTES_MAX:
            return float(text)
    raise argparse.ArgumentTypeError(f"{text:.40}; allowed: {_MINUTES_MIN} to {_MINUTES_MAX}")


def command(options: argparse.Namespace) -> int:
    """Explore an application, and print what was found."""
    from onceproof.report import campaign_page
    from onceproof.suite.campaigns.explore import start
    from onceproof.suite.campaigns.explore.explorer import Explorer, Limits
    from onceproof.suite.campaigns.shared_runs.trials import CellRunner

    file = scenarios.find_one(options.scenario)
    loaded = scenarios.on_release(scenario.load(file), options.kafka)
    runner = scenarios.runner(options, options.runs or Path("runs/explore") / loaded.name, source=file)
    state = start.checked_state(runner, file, loaded, seed=options.seed, resume=options.resume)
    limits = Limits(only=options.only, skip=options.skip, minutes=options.minutes, first=options.first)
    explorer = Explorer(CellRunner(file=file, loaded=loaded, runner=runner), state, limits, campaigns.say(options))
    with campaigns.told_if_interrupted(options, explorer.journal), runner:
        explorer.explore()
    details = campaign_page.findings(explorer.journal.record)
    status = commands.AS_EXPECTED if state.held else commands.NOT_AS_EXPECTED
    return campaigns.conclude(options, explorer.journal, state.model_dump(mode="json"), details, status)
