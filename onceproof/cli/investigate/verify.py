"""The command `onceproof verify`: judge a run's folder again, here or on storage that executors share."""

from __future__ import annotations

import argparse
import tempfile
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Any

from onceproof.cli import commands, machine, values
from onceproof.cli.command_help import CommandHelp
from onceproof.cli.examine import audit, reconciled
from onceproof.cli.investigate import known_bugs
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.progress import Progress

if TYPE_CHECKING:
    from onceproof.verifiers.spark.storage import Storage

_WRITTEN = ("results.json", "report.html", "manifest.json", "examination.json")
_HELP = CommandHelp(
    does="Judge the folder of a run, an audit or a reconciliation again, and rewrite its results and its report. This "
    "needs no cluster.",
    examples={
        "Judge the latest run again": "onceproof verify runs/latest",
        "Also apply a check that you wrote": "onceproof verify runs/latest --check chaos/checks.py:SEQUENCES",
    },
)


def add(subcommands: Any) -> None:
    """Add the command to the parser of the command line."""
    verify = subcommands.add_parser(
        "verify", help="judge the folder of a run, audit or reconciliation again, without a cluster", command_help=_HELP
    )
    verify.add_argument("run", type=values.place, help="the folder or its URI, such as s3a://bucket/runs/copy-1")
    values.add_spark_master(verify, "that judges")
    verify.add_argument(
        "--storage",
        type=values.uri,
        metavar="URI",
        help="copy the run's folder to this shared storage, so that remote Spark executors can read it; without "
        "this option, they need the folder at the same path as on this machine",
    )
    machine.add_json(verify, "the run with its results")
    verify.add_argument(
        "--check",
        action="append",
        default=[],
        metavar="FILE.py:NAME",
        help="also run this check that you wrote in Python; name it here even if the run used it, since for "
        "safety verify loads no Python file that only the run's folder names",
    )
    verify.add_argument(
        "--workload",
        metavar="FILE.py:NAME",
        help="the Python file and name of your own workload; needed only for a run that onceproof 0.1.0 (commit "
        "1034e51) recorded",
    )
    verify.add_argument("--report-only", action="store_true", help="keep the verdict, and only write the report again")
    verify.add_argument(
        "--known-bugs",
        action="store_true",
        help="say which problems of a built-in workload's run are known bugs or limits of Kafka, and which are new",
    )
    verify.set_defaults(command=command)


def command(options: argparse.Namespace) -> int:
    """Judge a run's folder again, print the verdict, and write its report."""
    if getattr(options, "report_only", False):
        others = options.storage or options.check or options.workload or options.json or known_bugs.asked(options)
        if not isinstance(options.run, Path) or others:
            raise BadInput("--report-only: allowed only with a folder on this machine, and with no other option")
        return commands.report(options)
    if isinstance(options.run, Path):
        commands.run_folder(options.run, or_examination=True)
        if (options.run / "examination.json").exists() and not (options.run / "tables").is_dir():
            allowed = "the folder of a run, or one with tables/"
            raise BadInput(
                f"{options.run}: `audit` or `reconcile` wrote this folder without tables/ (the copy of the "
                f"records), so it cannot be judged again; allowed: {allowed}"
            )
    elif options.storage:
        raise BadInput(
            f"--storage: cannot be combined with {options.run}, which is already a URI that Spark's executors "
            "read in place; allowed only with a local folder"
        )
    from onceproof.suite.execution import preflight

    machine.check(options)
    preflight.machine(options.spark_master)
    if isinstance(options.run, Path) and not options.storage:
        return _judge(options, options.run, None)
    from onceproof.verifiers.spark.storage import Storage

    if not isinstance(options.run, Path):
        return _judge_stored(options, Storage(options.spark_master, options.run))
    folder = options.run.resolve()
    if not (folder / "tables").is_dir():
        raise BadInput(
            f"{folder}: no tables/ in this folder, so there are no records to judge; allowed: a run's folder with "
            "tables"
        )
    storage = Storage(options.spark_master, f"{options.storage}/{folder.name}")
    with Progress(quiet=machine.alone(options)) as progress:
        progress.say(f"copying the run folder to {storage.uri}")
        storage.put(folder)
    status = _judge(options, folder, storage)
    storage.put_files(folder, _present(folder))
    return status


def _judge_stored(options: argparse.Namespace, storage: Storage) -> int:
    """Judge a run folder on storage; it is on this machine meanwhile, and results and report are copied back."""
    from onceproof.verifiers.spark import jvm as spark_jvm

    with tempfile.TemporaryDirectory(dir=spark_jvm.folder(), ignore_cleanup_errors=True) as parent:
        folder = Path(parent, storage.uri.rpartition("/")[2])
        with Progress(quiet=machine.alone(options)) as progress:
            progress.say(f"copying {storage.uri} to this machine")
            storage.fetch(folder)
        status = _judge(options, folder, storage)
        storage.put_files(folder, _present(folder))
        return status


def _judge(options: argparse.Namespace, folder: Path, storage: Storage | None) -> int:
    """Judge a folder on this machine, write its report, and print the verdict; return the exit status."""
    from onceproof.harness.record import manifest
    from onceproof.report import report
    from onceproof.report.documents import JudgedRun
    from onceproof.report.stored_run import StoredRun
    from onceproof.suite import auditing
    from onceproof.verifiers.judge import judge

    told = problem = ""
    run = StoredRun(folder)
    samples_max = known_bugs.samples_max(options, folder)
    with Progress(quiet=machine.alone(options)) as progress:
        try:
            results = judge(
                folder,
                master=options.spark_master,
                checks=options.check,
                say=progress.far,
                at=storage,
                workload=options.workload,
                samples_max=samples_max,
            )
        except OSError as error:  # such as a full disk: what was found is not recorded, so it is no verdict
            commands.say(commands.line(f"{folder.absolute().name}: unknown: harness-error: {error}"))
            return commands.FAILED
        try:
            told = str(report.write(run))
        except Exception as error:  # the verdict does not depend on the report
            problem = commands.line(f"the report was not written: {type(error).__name__}: {error}")
    recognised = known_bugs.recognise(folder, results) if known_bugs.asked(options) else None
    results = results.abridged()
    if told and storage is not None and not isinstance(options.run, Path):
        told = f"{storage.uri}/{Path(told).name}"
    if not machine.alone(options) and manifest.of_audit(folder):
        audit.print_audit(auditing.outcome(folder, results), problem or f"report: {told}")
    elif not machine.alone(options) and manifest.of_reconciliation(folder):
        reconciled.print_results(folder, results, problem or f"report: {told}")
    elif not machine.alone(options):
        commands.print_results(results, run)
        known_bugs.show(recognised)
        commands.say(problem or f"report: {told}")
    document = asdict(JudgedRun(folder=str(options.run), report=told, results=results))
    machine.write_json(options, document | ({} if recognised is None else {"recognised": [*map(asdict, recognised)]}))
    return commands.status(results)


def _present(folder: Path) -> list[str]:
    return [name for name in _WRITTEN if (folder / name).exists()]
