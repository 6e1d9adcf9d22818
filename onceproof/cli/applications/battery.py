"""The command `onceproof battery`: one pipeline or application under each fault that an expert would try.

    onceproof battery orders.toml --quick    the plans that hit instances, outputs and inputs, in minutes
    onceproof battery orders.toml            about thirty plans in a few runs, and a page
    onceproof battery orders.toml --last-failed    the plans that failed in the last battery
    onceproof battery orders.toml --print    the scenario of each plan, and nothing else

Exit status: 0 if every plan was valid and no request broke a rule, 1 otherwise, 2 for bad input.
"""

import argparse
import shlex
import sys
from pathlib import Path
from typing import Any

from onceproof.cli import campaigns, commands, scenarios, terminal, values
from onceproof.cli.command_help import CommandHelp
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.line_width import fitted

_RUNS = Path("runs/battery")
_HELP = CommandHelp(
    does="Run an application under each fault that an expert would try, and say which faults made it lose or repeat "
    "records. A plan is a named set of faults with their timing, such as `kill-worker`. The exit status is 0 only "
    "if every plan that was tried passed.",
    examples={
        "Try the quick plans, and stop after a run with a finding": "onceproof battery app.toml --quick",
        "After a fix, repeat the plans that failed": "onceproof battery app.toml --last-failed --keep",
        "Try all plans on another release of Kafka, and write a report for CI": (
            "onceproof battery app.toml --kafka 4.1.x --junit battery.xml"
        ),
    },
    headings={
        "what to try": "scenario --quick --only --last-failed --first --seed --resume --print",
        "the cluster": "--kafka --runtime --jobs --keep --allow-writes --allow-commands --spark-master",
        "output": "--runs --summary --junit --json --badge --quiet --verbose",
    },
)


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    battery = subcommands.add_parser(
        "battery",
        help="test an application under each standard fault that fits it, such as crashes and lost responses",
        command_help=_HELP,
    )
    battery.add_argument(
        "scenario",
        type=Path,
        help="the TOML file that describes your application and has no faults, or a scenario name that `onceproof "
        "list` shows",
    )
    battery.add_argument(
        "--quick",
        action="store_true",
        help="begin with the sweep, skip broker faults and long waits, and stop after the first finding",
    )
    battery.add_argument(
        "--only",
        action="append",
        default=[],
        metavar="PLAN",
        help="run only this plan, in a run that it shares with no other plan; may be repeated",
    )
    battery.add_argument(
        "--last-failed",
        action="store_true",
        help="run only the plans that failed in the last battery of the --runs folder, or all if there are none",
    )
    battery.add_argument(
        "--first",
        action="store_true",
        help="start no further run after the application has failed under one plan",
    )
    battery.add_argument(
        "--print",
        action="store_true",
        help="print each plan as a scenario file, and run nothing",
    )
    battery.add_argument("--kafka", metavar="VERSION", help=f"{values.KAFKA} (default: the scenario's)")
    battery.add_argument("--seed", type=values.seed, metavar="N", help="seed of the first run (default: 1)")
    battery.add_argument("--runs", type=Path, default=_RUNS, help=f"where to put the runs' folders (default: {_RUNS})")
    battery.add_argument("--resume", action="store_true", help="continue the interrupted battery in the --runs folder")
    campaigns.add_options(battery, "the outcomes")
    battery.add_argument("--keep", action="store_true", help=values.KEEP)
    battery.add_argument(
        "--verbose", action="store_true", help="at a terminal, print each phase and fault, as it is done into a pipe"
    )
    battery.add_argument(
        "--quiet",
        action="store_true",
        help="print only one line for each plan, and the path of the summary page",
    )
    battery.set_defaults(command=command)


def command(options: argparse.Namespace) -> int:
    """Execute a battery, and print and write its page."""
    from onceproof.cli.applications import battery_board
    from onceproof.suite.campaigns.battery import plans
    from onceproof.suite.campaigns.battery.strategy import BatteryStrategy
    from onceproof.suite.campaigns.description import Description

    if options.quick and (options.only or options.print):
        other = "--only" if options.only else "--print"
        raise BadInput(
            f"--quick: cannot be combined with {other}, which gives each plan a run of its own; allowed: one of the two"
        )
    if options.last_failed and (other := next(filter(vars(options).get, ("only", "print", "resume")), "")):
        raise BadInput(f"--last-failed: cannot be combined with --{other}; allowed: one of the two")
    file = scenarios.find_one(options.scenario)
    if options.print:
        description = Description(file)
        wanted = plans.wanted(description.loaded, options.only)
        for each in wanted:
            description.under(each)
        commands.say("\n".join(map(description.text, wanted)).rstrip())
        return commands.AS_EXPECTED
    runner = scenarios.runner(options, options.runs, source=file)
    names = ("seed", "kafka", "only", "quick", "first", "resume", "last_failed")
    chosen = {name: getattr(options, name) for name in names}
    strategy = BatteryStrategy(runner, file, say=campaigns.say(options), **chosen)
    console = terminal.console()
    has_board = console.is_interactive and sys.stdout.isatty() and not (options.verbose or runner.quiet)
    if has_board:
        runner.progress = board = battery_board.Board(strategy.journal.folder, console, strategy.course)
        strategy.journal.say = board.tell
    with campaigns.told_if_interrupted(options, strategy.journal):
        done = strategy.execute()
    record = strategy.journal.record
    next_step = []
    if record.wrong:
        next_step = [f"after a fix: {_next_command(options, '--last-failed')}"]
    elif record.repeats:
        with_all_plans = _next_command(options, *(["--quick"] if record.is_quick else []))
        next_step = [f"only the failed plans were repeated, and the fix may fail others; next: {with_all_plans}"]
    if has_board:
        commands.say("\n".join([*battery_board.conclusion(record), *next_step]))
        details = []
    else:
        details = [done.page(brief=True).partition("\n")[2], *[fitted(done.left_line)] * options.quick, *next_step]
    status = commands.AS_EXPECTED if done.held else commands.NOT_AS_EXPECTED
    return campaigns.conclude(options, strategy.journal, record.model_dump(mode="json"), details, status)


def _next_command(options: argparse.Namespace, *choice: str) -> str:
    """Return a battery with this choice of plans, and with the given options that say where and on what."""
    words = ["onceproof", "battery", str(options.scenario), *choice, "--keep"]
    if options.runs != _RUNS:
        words += ["--runs", str(options.runs)]
    for name in ("kafka", "runtime", "seed"):
        if (value := getattr(options, name, None)) is not None:
            words += [f"--{name}", str(value)]
    words += [f"--allow-{name}" for name in ("writes", "commands") if getattr(options, f"allow_{name}", False)]
    return shlex.join(words)
