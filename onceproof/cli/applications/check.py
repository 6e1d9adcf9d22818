"""`onceproof check FILE…`: say of each scenario whether it can be run, without a cluster.

    $ onceproof check chaos/orders.toml chaos/payments.toml
    chaos/orders.toml: ok
    onceproof: chaos/payments.toml: cluster.features: Kafka 4.3.1: Unsupported feature: transaction.versoin. …

`onceproof run` refuses the same in the same words (`preflight`). With `--run`, the pipeline then runs for some seconds
without its faults.
"""

import argparse
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

from onceproof.cli import commands, scenarios
from onceproof.cli.applications import app, lint, smoke_run
from onceproof.cli.command_help import CommandHelp
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.text import shown
from onceproof.harness.model.applications import origins
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.model.scenarios.scenario import Scenario

_HELP = CommandHelp(
    does="Find the mistakes in descriptions and scenarios, without starting a cluster. With --run, also run one of "
    "them without faults, and say how much its verdicts can prove.",
    examples={
        "Check a description": "onceproof check app.toml",
        "Run it without faults, and leave the cluster up for the next command": "onceproof check app.toml --run --keep",
    },
    headings={
        "what to check": "scenarios --run",
        "the cluster, with --run": "--kafka --runtime --keep --allow-writes --allow-commands --spark-master",
        "output, with --run": "--runs --quiet",
    },
)


def add(subcommands: Any) -> None:
    """Add the command to the parser."""
    check = subcommands.add_parser(
        "check", help="validate scenario files; with --run, try one without faults", command_help=_HELP
    )
    check.add_argument(
        "scenarios", type=Path, nargs="+", help="TOML files, folders of them, or names that `onceproof list` shows"
    )
    check.add_argument(
        "--run",
        action="store_true",
        help="run one scenario without faults; say which kinds of error a test of it can detect, and warn of the "
        "application's Kafka requests that could lose or duplicate records after a failure",
    )
    smoke_run.add_options(check, quiet="with --run: print the result only")
    check.set_defaults(command=run)


def run(options: argparse.Namespace) -> int:
    """Print a line for each scenario, and return 0 if all of them can be run, otherwise 2."""
    from onceproof.suite.execution import preflight

    if getattr(options, "run", False):
        return _run_once(options)
    for name in (each for each in ("kafka", "keep") if getattr(options, each, None)):
        raise BadInput(f"--{name}: allowed only with --run")
    loaded: list[tuple[Path, Scenario]] = []
    refused = False
    for path in options.scenarios:
        try:
            files = scenarios.find(path)
        except BadInput as error:
            refused = _refuse(error)
            continue
        for file in files:
            try:
                loaded.append((file, scenario.load(file)))
            except BadInput as error:
                refused = _refuse(error)
    if loaded:
        preflight.machine(options.spark_master)
    for file, each in loaded:
        try:
            preflight.check(each, str(file))
            _analyse(each, file, options.spark_master)
            sys.stdout.write(f"{file}: ok\n")
            for warning in preflight.warnings(each):
                sys.stdout.write(f"{file}: warning: {shown(warning)}\n")
            for hint in origins.hints(each.description):
                sys.stdout.write(f"{file}: hint: {hint}\n")
        except BadInput as error:
            refused = _refuse(error)
    return commands.BAD_INPUT if refused else commands.AS_EXPECTED


def _run_once(options: argparse.Namespace) -> int:
    """Return 0 if a run without faults is valid and has no lint that is not waived."""
    options.scenario, *others = options.scenarios
    if others:
        raise BadInput(f"--run: {len(options.scenarios)} scenarios were given; allowed: one")
    results, folder = smoke_run.run(options, smoke_run.load(options))
    if results.classes:
        app.print_level(results)
    else:
        commands.print_results(replace(results, lints=None))
    held = results.lints is not None and lint.print_lints(results) and results.verdict == "valid"
    commands.say(f"verdict: {results.verdict_line}; report: {folder / 'report.html'}")
    if commands.status(results) == commands.FAILED:
        return commands.FAILED
    return commands.AS_EXPECTED if held else commands.NOT_AS_EXPECTED


def _analyse(each: Scenario, file: Path, master: str) -> None:
    """Let Spark analyse the SQL of a workload that is not registered. Raises BadInput when it does not accept it."""
    if not each.needs_analysis:
        return
    from onceproof.verifiers.evidence.sql_analysis import analyse
    from onceproof.verifiers.spark.session import session

    try:
        analyse(session(master), each)
    except BadInput as error:
        raise BadInput(f"{file}: {error}") from None


def _refuse(error: BadInput) -> bool:
    sys.stderr.write(f"onceproof: {error}\n")
    return True
