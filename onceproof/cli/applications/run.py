"""The command `onceproof run`: run a scenario, or all scenarios of a folder."""

from __future__ import annotations

import argparse
import secrets
import sys
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

from onceproof.cli import commands, machine, scenarios, values
from onceproof.cli.command_help import CommandHelp
from onceproof.harness.artifacts import jars
from onceproof.harness.artifacts.clients import DEFAULT_KAFKA
from onceproof.harness.base.errors import Unavailable
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.model.scenarios.scenario import Scenario

if TYPE_CHECKING:
    from onceproof.harness.record.results import Results
    from onceproof.suite.execution.finished_run import FinishedRun, Line
    from onceproof.suite.execution.runner import Runner

_HELP = CommandHelp(
    does="Run a scenario with its faults on a real cluster, and print its verdict and the path of its report. The "
    "exit status is 0 only if each verdict is the one that its scenario expects.",
    examples={
        "Run a scenario of the catalogue": "onceproof run copy-broker-killed",
        "Run your application five times, under random faults": (
            "onceproof run app.toml --faults random --count 5 --seed 1"
        ),
    },
    headings={
        "what to run": "scenario --seed --count --secrets --dry-run",
        "faults": "--faults --no-faults --twin",
        "the cluster and its clients": (
            "--kafka --adjacent --feature --client --group-protocol --runtime --keep --allow-writes --allow-commands"
        ),
        "judging": "--mode --spark-master",
        "output": "--runs --summary --json --badge --quiet",
    },
)


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    run = subcommands.add_parser("run", help="run a scenario", command_help=_HELP)
    run.add_argument("scenario", type=Path, help="a TOML file, a folder of them, or a name that `onceproof list` shows")
    run.add_argument(
        "--seed",
        type=values.seed,
        metavar="N",
        help="seed of the first run, incremented for each later run (default: random)",
    )
    run.add_argument(
        "--kafka",
        metavar="VERSION",
        help=f"{values.KAFKA} (default: the scenario's, or {DEFAULT_KAFKA})",
    )
    run.add_argument(
        "--adjacent",
        action="store_true",
        help="if the scenario upgrades or downgrades brokers, make it switch between the --kafka release and "
        "the release before that",
    )
    run.add_argument(
        "--client",
        type=values.client,
        metavar="CLIENT",
        help="the client library: librdkafka or java, optionally with a version, as in java==3.9.2",
    )
    run.add_argument(
        "--feature",
        type=values.level,
        action=values.Features,
        default={},
        metavar="NAME=LEVEL",
        help="the level of a broker feature, such as transaction.version=1",
    )
    run.add_argument("--group-protocol", choices=["classic", "consumer"], help="protocol of the consumer group")
    run.add_argument(
        "--twin",
        action="store_true",
        help="run the scenario for comparison without the faults that hit single Kafka requests (such as a "
        "delayed EndTxn), and expect the verdict `valid`",
    )
    run.add_argument("--faults", choices=["random"], help="add random faults, which the seed determines")
    run.add_argument(
        "--no-faults",
        action="store_true",
        help="leave out all faults; such a run can find errors, but its verdict is at best `unknown: vacuous`, "
        "since no failure was tested",
    )
    run.add_argument("--count", type=values.positive, default=1, metavar="N", help="run each scenario N times")
    run.add_argument(
        "--mode",
        choices=["full", "ledger"],
        default="full",
        help="how onceproof learns which input records were written: `full` reads the input topic back; "
        "`ledger` is cheaper, and trusts the producer's acknowledgements (default: full)",
    )
    run.add_argument(
        "--secrets",
        type=Path,
        metavar="FILE",
        help="when you repeat a stored scenario whose secrets are masked as ***, take the secrets from this "
        "original scenario file",
    )
    run.add_argument(
        "--dry-run", action="store_true", help="check the scenario, print its schedule of faults, and run nothing"
    )
    run.add_argument("--keep", action="store_true", help=values.KEEP)
    run.add_argument("--runs", type=Path, default=Path("runs"), help="where to put the run's folder (default: runs)")
    run.add_argument("--quiet", action="store_true", help="print the verdict only")
    machine.add_options(run, "the runs with their results")
    values.add_spark_master(run)
    run.set_defaults(command=command)


def command(options: argparse.Namespace) -> int:
    """Run a scenario, or all scenarios in a folder, and print each verdict with the path of its report."""
    from onceproof.report.documents import JudgedRun
    from onceproof.report.stored_run import StoredRun
    from onceproof.suite.execution import index_page, repeat
    from onceproof.suite.execution.runner import by_cluster

    files = scenarios.find(options.scenario)
    options.kafka = options.kafka and jars.release(options.kafka)  # once, for all scenarios
    source = options.secrets and scenario.load(scenarios.find_one(options.secrets))
    whole = {path: repeat.with_secrets(scenario.load(path), source, where=str(path)) for path in files}
    loaded = {path: scenarios.with_options(each, options) for path, each in whole.items()}
    runner = scenarios.runner(options, options.runs)
    skipped = _check(runner, loaded, dry_run=options.dry_run)
    loaded = {path: each for path, each in loaded.items() if path not in skipped}
    for why in skipped.values():
        sys.stderr.write(f"skipped: {why}\n")
    seed = secrets.randbelow(1_000_000) if options.seed is None else options.seed
    runs = by_cluster((each, seed + number) for number in range(options.count) for each in loaded.values())
    if options.dry_run:
        for each, seed in runs:
            commands.say(plan.make(each, seed).to_json().rstrip())
        return commands.AS_EXPECTED

    def named_command(each: Scenario, seed: int) -> str:
        file = options.secrets or next(path for path, one in loaded.items() if one is each)
        return repeat.command(each, seed, runs=options.runs, source=file, faults=runner.faults, mode=runner.mode)

    judged: list[JudgedRun] = []
    lines: list[Line] = []

    def done(finished: FinishedRun) -> None:
        results, line, report = finished.results, finished.line, finished.run.folder / "report.html"
        lines.append(line)
        judged.append(
            JudgedRun(
                folder=str(report.parent),
                report=str(report) if report.exists() else "",
                results=results,
                seconds=line.phases,
            )
        )
        if machine.alone(options):
            return
        commands.print_results(results, StoredRun(report.parent))
        commands.say(f"report: {report}")
        commands.say(
            f"seconds of each phase: {', '.join(f'{name} {spent:g}' for name, spent in line.phases.items())}; "
            f"total: {line.seconds:.1f}"
        )

    if len(runs) > 1:
        runner.folder /= datetime.now(UTC).strftime("all-%Y%m%dT%H%M%S")
    runner.mode, runner.faults, runner.command = options.mode, not options.no_faults, named_command
    with runner:
        runner.each(runs, done)
    if len(runs) > 1:
        page = index_page.write_page(lines, runner.folder)
        if not machine.alone(options):
            seconds = sum(line.seconds for line in lines)
            took = f", in {seconds:,.0f} s, {seconds / len(lines):.1f} s for each" if lines else ""
            commands.say(f"{_met(lines)}{took}: {page}")
    if skipped and not machine.alone(options):
        commands.say(f"skipped: {', '.join(whole[path].name for path in skipped)}")
    machine.write_json(options, [asdict(each) for each in judged])
    machine.write_summary(options, _summary(lines, [run.results for run in judged]))
    return max((commands.status(each.results) for each in judged), default=commands.AS_EXPECTED)


def _check(runner: Runner, loaded: Mapping[Path, Scenario], *, dry_run: bool) -> dict[Path, Unavailable]:
    """Return the scenarios that this machine cannot run, with why. Raises as `Runner.check` does if none is left."""
    runner.check({})
    skipped = {}
    for path, each in loaded.items():
        try:
            runner.check({str(path): each}, dry_run=dry_run)
        except Unavailable as error:
            skipped[path] = error
    if len(skipped) == len(loaded):
        raise next(iter(skipped.values()))
    return skipped


def _met(lines: Sequence[Line]) -> str:
    return f"{sum(line.as_expected for line in lines)} of {len(lines)} runs as expected"


def _summary(lines: Sequence[Line], results: Sequence[Results]) -> machine.Summary:
    from onceproof.harness.record import damage

    headlines = list(map(damage.headline, results))
    return machine.Summary(
        headline=headlines[0] if len(lines) == 1 else _met(lines),
        badge=lines[0].headline if len(lines) == 1 else "",
        good=all(line.as_expected for line in lines),
        heads=("scenario", "seed", "verdict", "expectation", "faults", "seconds"),
        rows=[
            (
                line.scenario,
                str(line.seed),
                headline,
                line.expectation,
                ", ".join(line.faults),
                f"{line.seconds:.0f}",
            )
            for line, headline in zip(lines, headlines, strict=True)
        ],
    )
