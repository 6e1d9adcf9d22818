"""The command `onceproof soak`: run many plans with random faults, and summarise them."""

import argparse
from pathlib import Path
from typing import Any

from onceproof.cli import campaigns, commands, scenarios, values
from onceproof.cli.command_help import CommandHelp
from onceproof.cli.kafka import hunt
from onceproof.harness.base import paths
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.scenarios import scenario

_COUNT = 50
_HELP = CommandHelp(
    does="Run scenarios many times with random faults. With --hunt, generate the scenarios too, and search a Kafka "
    "release for unknown bugs.",
    examples={
        "Make 50 runs with consecutive seeds": "onceproof soak --count 50",
        "Search the latest release of Kafka for half an hour": "onceproof soak --hunt --kafka latest --minutes 30",
    },
)


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    soak = subcommands.add_parser(
        "soak", help="run scenarios many times with random faults, or hunt for bugs in Kafka", command_help=_HELP
    )
    soak.add_argument("scenarios", type=Path, nargs="*", help="TOML files or folders (default: scenarios/soak)")
    length = soak.add_mutually_exclusive_group()
    length.add_argument("--count", type=values.positive, metavar="N", help=f"number of runs (default: {_COUNT})")
    length.add_argument(
        "--hours",
        type=values.hours,
        metavar="H",
        help="keep starting runs for this many hours, and stop at the first finding; each run is judged while "
        "the next run executes",
    )
    soak.add_argument(
        "--seed",
        type=values.seed,
        metavar="N",
        default=1,
        help="seed of the first run, incremented for each later run (default: 1)",
    )
    soak.add_argument(
        "--runs",
        type=Path,
        metavar="FOLDER",
        default=Path("runs/soak"),
        help="where to put the runs' folders (default: runs/soak)",
    )
    soak.add_argument(
        "--resume",
        type=Path,
        metavar="FOLDER",
        help="continue the interrupted soak in this folder",
    )
    hunt.add_options(soak)
    soak.add_argument("--quiet", action="store_true", help="print one line for each run, and the summary")
    campaigns.add_options(soak, "the soak")
    soak.set_defaults(command=command)


def command(options: argparse.Namespace) -> int:
    """Execute a soak, and print and write its summary."""
    from onceproof.suite.campaigns.soak import totals
    from onceproof.suite.campaigns.soak.strategy import SoakStrategy

    if getattr(options, "hunt", False):
        return hunt.command(options)
    if given := next((name for name in hunt.OPTIONS if getattr(options, name, None) is not None), None):
        raise BadInput(f"--{given.replace('_', '-')}: allowed only with --hunt")
    wanted = options.scenarios or [paths.scenarios_dir() / "soak"]
    loaded = [scenarios.with_random(scenario.load(file)) for path in wanted for file in scenarios.find(path)]
    before = totals.read(options.resume / "soak.json") if options.resume else None
    runner = scenarios.runner(options, options.resume or options.runs)
    checked = list(zip(loaded, runner.refusals(loaded), strict=True))
    loaded, skipped = [each for each, why in checked if not why], {each.name: why for each, why in checked if why}
    say = campaigns.say(options)
    for name, why in skipped.items():
        say(f"{name}: skipped: {why}")
    length = {"runs": options.count or _COUNT, "hours": options.hours}
    strategy = SoakStrategy(runner, loaded, seed=options.seed, say=say, done=before, **length)
    strategy.soak.skipped = skipped
    with campaigns.told_if_interrupted(options, strategy.journal), runner:
        done = strategy.execute()
    status = commands.AS_EXPECTED if done.held else commands.NOT_AS_EXPECTED
    return campaigns.conclude(options, strategy.journal, done.document(), [done.summary()], status)
