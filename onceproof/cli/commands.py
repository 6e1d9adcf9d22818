"""Commands of the command line that take a run's folder or the machine, and what all commands print.

Each command takes the parsed options and returns the exit status.

Modules that need a Docker engine, Spark or a JVM are imported when a command needs them, so that `--help` and errors
in the input are answered immediately.
"""

from __future__ import annotations

import argparse
import re
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from rich.markup import escape

from onceproof.cli import terminal
from onceproof.harness.base import paths
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.text import counted, shown
from onceproof.harness.record.results import NOT_RECORDED, Results, place_of
from onceproof.report.table import Table

if TYPE_CHECKING:
    from onceproof.report.stored_run import StoredRun

AS_EXPECTED, NOT_AS_EXPECTED, BAD_INPUT, FAILED = 0, 1, 2, 3

_UNPLACED = "inputs_without_an_offset"  # it is rare, and means nothing to most readers


def table(heads: Sequence[str], rows: Iterable[Sequence[str]]) -> None:
    """Print a table with the heads of its columns."""
    terminal.console().print(Table(heads, rows).text())


def report(options: argparse.Namespace) -> int:
    """Write the report of a run's folder again, and print its path."""
    run_folder(options.run, or_examination=True)
    from onceproof.report import report

    say(str(report.write(options.run)))
    return AS_EXPECTED


def images(options: argparse.Namespace) -> int:
    """Build the images for a Kafka version, and print their names."""
    from onceproof.harness.artifacts import images, jars
    from onceproof.harness.cluster import runtimes

    paths.made(paths.home())
    version = jars.release(options.version)
    runtimes.require_engine("images")
    say(f"{images.tag_for_hand(version)}\n{images.TOXIPROXY_IMAGE}\n{images.wire(version)}")
    return AS_EXPECTED


def doctor(_options: argparse.Namespace) -> int:
    """Print what this machine needs, what is missing, and how to get it."""
    from onceproof.cli.install import doctor

    missing = 0
    for check in doctor.checks():
        say(f"{'ok     ' if check.ok else 'MISSING'}  {check.what}" + ("" if check.ok else f": {check.how}"))
        missing += not check.ok
    return NOT_AS_EXPECTED if missing else AS_EXPECTED


def setup(options: argparse.Namespace) -> int:
    """Install what is missing on this machine, or print what would be installed or what is missing."""
    from onceproof.cli.install import setup

    status = setup.setup(dry_run=options.dry_run, no_install=options.no_install, runtime=options.runtime)
    if status == AS_EXPECTED and not options.dry_run:
        say("setup: everything that a run needs is there")
    return status


def servers(options: argparse.Namespace) -> int:
    """Fetch the S3 server and the Iceberg catalog, as the first run that needs them would."""
    from onceproof.harness.cluster.local import server_processes

    if options.dry_run or options.no_install:
        raise BadInput(
            "--servers: cannot be combined with --dry-run or --no-install; `onceproof doctor` says whether the "
            "S3 server and the Iceberg catalog are installed"
        )
    server_processes.fetch(("s3", "catalog"))
    say("setup: the S3 server and the Iceberg catalog are installed")
    return AS_EXPECTED


def clean(options: argparse.Namespace) -> int:
    """Remove what killed or kept runs left on this machine, with `--all` everything that onceproof put there; print it.

    With `--dry-run`, only print what would be removed.
    """
    from onceproof.cli.install import uninstall
    from onceproof.harness.cluster import cleanup

    if options.all and options.dry_run:
        uninstall.remove(say, dry_run=True)
        return AS_EXPECTED
    if not options.dry_run:
        paths.made(paths.clusters_dir())
    removed = cleanup.clean(say, dry_run=options.dry_run)
    if options.all:
        if used := cleanup.in_use():
            raise BadInput(
                f"clean --all: a running process is using {', '.join(used)}, so nothing else is removed; try again "
                "when it has ended"
            )
        uninstall.remove(say, dry_run=False)
        return AS_EXPECTED
    if not removed:
        say("there is nothing to remove" if options.dry_run else "there was nothing to remove")
    elif not options.dry_run:
        say(f"{counted(removed, 'leftover|leftovers was|were')} removed")
    return AS_EXPECTED


def run_folder(folder: Path, *, or_examination: bool = False) -> None:
    """Raise BadInput when there is no such folder, or when `audit` or `reconcile` wrote it and that is not allowed."""
    try:
        there = folder.is_dir()
    except (OSError, ValueError) as error:  # too long, or with a null character
        says = getattr(error, "strerror", None) or error
        raise BadInput(f"{str(folder)[:80]}: no such folder: {says}") from None
    if not there:
        raise BadInput(f"{folder}: no such folder; a run's folder looks like runs/<name>-<seed>-<time>")
    if not or_examination and (folder / "examination.json").exists():
        raise BadInput(
            f"{folder}: `audit` or `reconcile` wrote this folder, and this command cannot read their results; "
            "allowed: the folder of a run, as `onceproof run` writes it"
        )


def print_results(results: Results, run: StoredRun | None = None) -> None:
    """Print a verdict with its findings, its reasons and the counts; with its `run`, also the late requests."""
    from onceproof.harness.record import damage, episode_text, reason_codes
    from onceproof.report import story

    colours = {"valid": "green", "unknown": "yellow", "invalid": "red"}
    headline = escape(shown(f"{results.name}: {results.verdict_line}"))
    expectation = escape(shown(results.expectation))
    said = f"[bold {colours[results.verdict]}]{headline}[/]  ({expectation})"
    terminal.console().print(said, soft_wrap=True)
    if extent := damage.line(results):
        say(f"  {extent}")
    for finding in results.findings:
        say(f"  {finding.line}")
        if run and (late := story.Story.of(run, finding).late_request):
            say(f"    {' '.join(late)}")
        for line in (episode := episode_text.lines(finding)):
            say(f"    {line}")
        for sample in () if episode else list(finding.samples)[:3]:
            where = place_of(sample)
            where += f" on {sample['replica']}" if sample.get("replica") else ""
            where += f" (topic id {sample['topic_id']})" if sample.get("topic_id") else ""
            number = f", input number {sample['number']}" if sample.get("number") is not None else ""
            say(f"    {where}{number}")
            for name in (name for name in ("key", "model", "output", "problem") if name in sample):
                say(f"      {name + ':':<9}{sample[name] or 'none'}")
            if "happened" in sample:
                numbers = ", ".join(map(str, sample["numbers"])) + ", …" * (sample["inputs"] > len(sample["numbers"]))
                say(f"      inputs:  {numbers} ({sample['happened']})")
    for reason in results.reasons:
        say(f"  {reason.line}")
    for cause, advice in story.advice(it.cause for kind in (results.findings, results.reasons) for it in kind).items():
        say(f"  what to do ({cause}): {advice}")
    for code, advice in reason_codes.advice(results.reasons if results.verdict == "unknown" else ()).items():
        say(f"  what to do ({code}): {advice}")
    for limit in {limit.line: limit for limit in results.limits}.values():
        unproved = f"; not proved: {', '.join(limit.classes)}" if limit.classes else ""
        say(f"  {limit.line}{unproved}")
    if older := [check.name for check in results.checks if check.not_recorded]:
        say(f"  not judged: {', '.join(older)}: {NOT_RECORDED}")
    for lint in results.lints or ():
        waived = f" (waived: {lint.waived})" if lint.waived else ""
        say(f"  lint {lint.name} × {lint.count:,}: {lint.says}{waived}")
    shown_counts = run.shown(results.counts) if run else dict(results.counts)
    if not shown_counts.get(_UNPLACED):
        shown_counts.pop(_UNPLACED, None)
    names = ((value, re.sub("s(?=_|$)", "", name) if value == 1 else name) for name, value in shown_counts.items())
    counts = ", ".join(f"{value:,} {name.replace('_', ' ')}" for value, name in names)
    say(counts)


def status(results: Results) -> int:
    """Return the exit status for the results of a run."""
    if any(reason.kind == "harness-error" for reason in results.reasons):
        return FAILED
    return AS_EXPECTED if results.as_expected else NOT_AS_EXPECTED


def line(text: str) -> str:
    """Return a text of others in one line."""
    return " ".join(shown(text).split())


def say(text: str) -> None:
    """Print a line or several, of others too, without markup."""
    terminal.console().print(shown(text), markup=False, soft_wrap=True)
