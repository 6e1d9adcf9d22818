"""The commands `onceproof replay` and `onceproof shrink`: repeat the plan of a run, and make it smaller."""

from __future__ import annotations

import argparse
import json
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

from onceproof.cli import commands, scenarios, values
from onceproof.cli.command_help import CommandHelp
from onceproof.harness.model.scenarios import scenario

if TYPE_CHECKING:
    from onceproof.suite.execution.runner import Runner
_REPLAY_HELP = CommandHelp(
    does="Repeat a failed run with the same faults, and say how often it fails again. The exit status is 1 if it "
    "never does.",
    examples={
        "Repeat the latest run": "onceproof replay runs/latest",
        "Supply the secrets that the run's folder does not store": "onceproof replay runs/latest --scenario app.toml",
    },
)
_SHRINK_HELP = CommandHelp(
    does="Find the fewest faults that reproduce a failed run, and write them as a scenario that you can run.",
    examples={
        "Search for at most half an hour": "onceproof shrink runs/latest --minutes 30 --output shrunk.toml",
    },
)


def add(subcommands: Any) -> None:
    """Add both commands to the parser of the command line."""
    replay = subcommands.add_parser(
        "replay",
        help="repeat a failed run with the same faults, and say how often it fails again",
        command_help=_REPLAY_HELP,
    )
    shrink = subcommands.add_parser(
        "shrink", help="find the fewest faults that reproduce a failed run", command_help=_SHRINK_HELP
    )
    for each in (replay, shrink):
        each.add_argument("run", type=Path, help="the folder of a run that has a finding")
        each.add_argument(
            "--class",
            dest="cls",
            metavar="CLASS",
            help="the class of finding to reproduce, such as duplicate or lost (default: the class of the run's "
            "first finding; findings of the class `unprotected` come last)",
        )
        each.add_argument(
            "--scenario",
            type=Path,
            metavar="FILE",
            help="the run's scenario file, to supply the secrets that its folder does not store",
        )
        each.add_argument(
            "--runs", type=Path, default=Path("runs"), help="where to put the runs' folder (default: runs)"
        )
        each.add_argument("--quiet", action="store_true", help="print one line for each run, and the result")
        values.add_spark_master(each)
    replay.add_argument(
        "--failures", type=values.positive, default=3, metavar="N", help="stop after this many failures (default: 3)"
    )
    replay.add_argument(
        "--count", type=values.positive, default=12, metavar="N", help="stop after this many runs (default: 12)"
    )
    replay.add_argument("--json", action="store_true", help="print the result as JSON")
    replay.set_defaults(command=replay_command)
    shrink.add_argument(
        "--count", type=values.positive, default=100, metavar="N", help="stop after this many runs (default: 100)"
    )
    shrink.add_argument(
        "--minutes", type=values.positive, default=60, metavar="M", help="stop after this many minutes (default: 60)"
    )
    shrink.add_argument(
        "--output",
        type=Path,
        metavar="FILE",
        help="write the smallest failing scenario to this file (default: shrunk.toml in the runs' folder)",
    )
    shrink.set_defaults(command=shrink_command)


def replay_command(options: argparse.Namespace) -> int:
    """Repeat the plan of a run, and print how often it failed again; exit status 1 if it never did."""
    from onceproof.suite.shrinking import rates
    from onceproof.suite.shrinking.replay import Replayer, Trials

    planned, seed, cls, runner = _prepared(options, "replay")
    trials = Trials(scenario=planned, cls=cls)
    with runner:
        play = Replayer(runner, cls=cls, seed=seed, say=runner.progress.say if options.json else commands.say)
        trials.until(play, failures=options.failures, runs=options.count)
    if options.json:
        interval = list(rates.interval(trials.failures, trials.runs)) if trials.runs else None
        commands.say(
            json.dumps(
                {
                    "schema_version": 1,
                    "class": cls,
                    "seed": seed,
                    "failures": trials.failures,
                    "runs": trials.runs,
                    "proved_nothing": trials.nothing,
                    "interval": interval,
                    "last_failure": None if play.last_failure is None else str(play.last_failure),
                },
                indent=1,
            )
        )
    else:
        commands.say(trials.says + (f"\nreport: {play.last_failure / 'report.html'}" if play.last_failure else ""))
    return commands.AS_EXPECTED if trials.failures else commands.NOT_AS_EXPECTED


def shrink_command(options: argparse.Namespace) -> int:
    """Shrink the plan of a run, and write the smallest one; exit status 1 if it was not proved to be the smallest."""
    from onceproof.suite.execution import preflight
    from onceproof.suite.shrinking import certificate
    from onceproof.suite.shrinking import relevant_faults as cone
    from onceproof.suite.shrinking.replay import Replayer
    from onceproof.suite.shrinking.shrink import Bounds, shrink

    if options.output:
        preflight.writable_file(options.output)
    planned, seed, cls, runner = _prepared(options, "shrink")
    folder, play = runner.folder, Replayer(runner, cls=cls, seed=seed, say=commands.say)
    with runner:
        done = shrink(
            planned,
            cls=cls,
            cones=cone.of(options.run, cls),
            play=play,
            bounds=Bounds(runs=options.count, minutes=options.minutes),
            say=commands.say,
        )
    output = options.output or folder / "shrunk.toml"
    certificate.write(done, seed=seed, scenario_file=output, certificate_file=folder / "certificate.json")
    faults = len(done.smallest.scenario.faults)
    commands.say(
        f"{faults} of {len(planned.faults)} faults are left after {done.runs} runs; the smallest scenario "
        f"that still fails: {done.smallest.says}"
    )
    commands.say(f"scenario: {output}\ncertificate: {folder / 'certificate.json'}")
    if play.last_failure:
        commands.say(f"report: {play.last_failure / 'report.html'}")
    if done.interrupted:
        raise KeyboardInterrupt
    return commands.AS_EXPECTED if done.proved else commands.NOT_AS_EXPECTED


def _prepared(options: argparse.Namespace, what: str) -> tuple[scenario.Scenario, int, str, Runner]:
    """Return the plan to repeat, its seed, the class of anomaly, and a runner with a new folder."""
    from onceproof.suite.execution import preflight
    from onceproof.suite.shrinking import replay

    commands.run_folder(options.run)
    explicit = None if options.scenario is None else scenario.load(scenarios.find_one(options.scenario))
    planned, seed = replay.plan_of(options.run, explicit=explicit)
    cls = replay.class_of(options.run, options.cls)
    runner = scenarios.runner(options, options.runs, source=options.scenario or "")
    runner.check({planned.name: planned})
    runner.folder = preflight.writable(options.runs / datetime.now(UTC).strftime(f"{what}-%Y%m%dT%H%M%S"))
    return planned, seed, cls, runner
