"""Run the pipeline of a scenario once for some seconds, without its faults: what `check --run` does."""

import argparse
import secrets
from pathlib import Path

from onceproof.cli import scenarios, values
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.model.scenarios.scenario import Expect, Scenario
from onceproof.harness.record.results import Results

_RECORDS_MAX = 10_000


def add_options(command: argparse.ArgumentParser, *, quiet: str) -> None:
    """Add the options of such a command; `quiet` says what it prints with --quiet."""
    command.add_argument("--kafka", metavar="VERSION", help=f"{values.KAFKA} (default: the scenario's)")
    command.add_argument("--keep", action="store_true", help=values.KEEP)
    command.add_argument(
        "--runs", type=Path, default=Path("runs"), help="where to put the run's folder (default: runs)"
    )
    command.add_argument("--quiet", action="store_true", help=quiet)
    values.add_spark_master(command)


def run(options: argparse.Namespace, loaded: Scenario, *, command: str = "") -> tuple[Results, Path]:
    """Run a scenario without its faults, and return its results and its folder.

    `command` repeats that (default: `repeat.command`). Raises BadInput when the scenario cannot be run.
    """
    bare = without_faults(loaded, kafka=options.kafka)
    runner = scenarios.runner(options, options.runs, source=options.scenario)
    runner.command = (lambda *_: command) if command else None
    runner.check({str(options.scenario): bare})
    with runner:
        finished = runner.run(bare, secrets.randbelow(1_000_000))
    return finished.results, finished.run.folder


def without_faults(loaded: Scenario, *, kafka: str | None) -> Scenario:
    """Return a short scenario of the same pipeline, without faults, whose requests are recorded."""
    work = loaded.workload.model_copy(update={"records": min(loaded.workload.records, _RECORDS_MAX)})
    return scenarios.on_release(loaded, kafka).model_copy(
        update={
            "workload": work,
            "faults": (),
            "random": None,
            "bug": None,
            "collect": loaded.collect.model_copy(update={"requests": True}),
            "expect": Expect(),
        }
    )


def load(options: argparse.Namespace) -> Scenario:
    """Return the scenario that a command's option names. Raises BadInput when there is none."""
    return scenario.load(scenarios.find_one(options.scenario))
