"""The scenarios that a command line names: their files, and what its options change in them."""

import argparse
from pathlib import Path
from typing import TYPE_CHECKING

from onceproof.cli import machine
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model import registry
from onceproof.harness.model.scenarios.scenario import Expect, Scenario
from onceproof.harness.model.spec import RandomSpec
from onceproof.suite.execution.lookup import adjacent, find, find_one, on_release

if TYPE_CHECKING:
    from onceproof.suite.execution.runner import Runner

__all__ = ["find", "find_one", "on_release", "runner", "twin", "with_options", "with_random"]


def runner(options: argparse.Namespace, folder: Path, *, source: str | Path = "") -> "Runner":
    """Return a runner with `--spark-master`, `--quiet`, and any `--keep` and `--jobs`.

    It is also quiet if the command prints its JSON. Raises BadInput when a file that is asked for cannot be written.
    """
    from onceproof.suite.execution import sharing
    from onceproof.suite.execution.runner import Runner
    from onceproof.verifiers.spark import kept_jvm

    machine.check(options)
    keep, quiet = (
        getattr(options, "keep", False),
        options.quiet or getattr(options, "json", None) in (True, machine.STDOUT),
    )
    kept_jvm.allow(keep=keep)
    jobs = getattr(options, "jobs", 1) or sharing.default_jobs()
    return Runner(
        folder=folder, master=options.spark_master, keep=keep, suspends=True, quiet=quiet, source=source, jobs=jobs
    )


def with_options(loaded: Scenario, options: argparse.Namespace) -> Scenario:
    """Return the scenario with the options of the command line applied."""
    if options.faults == "random":
        loaded = with_random(loaded)
    if options.twin:
        loaded = twin(loaded)
    if getattr(options, "adjacent", False):
        loaded = adjacent(loaded, options.kafka or loaded.newest_release)
    else:
        loaded = on_release(loaded, options.kafka)
    cluster = {"features": {**loaded.cluster.features, **options.feature}}
    work = {
        "client": options.client or loaded.workload.client,
        "group_protocol": options.group_protocol or loaded.workload.group_protocol,
    }
    return loaded.model_copy(
        update={
            "cluster": loaded.cluster.model_copy(update=cluster),
            "workload": loaded.workload.model_copy(update=work),
        }
    )


def twin(loaded: Scenario) -> Scenario:
    """Return the twin of a scenario: without its faults on single requests, and expected to be valid.

    Raises BadInput when the scenario has no such fault.
    """
    from onceproof.harness.context.fault import Wired

    faults = tuple(each for each in loaded.faults if not isinstance(registry.fault(each.name), Wired))
    if len(faults) == len(loaded.faults):
        raise BadInput(
            f"--twin: the scenario {loaded.name} has no fault on single requests to leave out (such as a delayed "
            "EndTxn), so this option would change nothing; run it without --twin"
        )
    return loaded.model_copy(update={"faults": faults, "expect": Expect(verdict="valid"), "bug": None})


def with_random(scenario: Scenario) -> Scenario:
    """Return the scenario with faults drawn from the seed, unless it already has some."""
    return scenario if scenario.random else scenario.model_copy(update={"random": RandomSpec()})
