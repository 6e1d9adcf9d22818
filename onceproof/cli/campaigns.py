"""What the commands of campaigns share: their options, and their last lines."""

from __future__ import annotations

import argparse
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any

from onceproof.cli import commands, machine, values

if TYPE_CHECKING:
    from onceproof.suite.campaigns.journal import Journal

_ROWS_MAX = 100  # a longer summary has only the cases that did not pass


def add_options(parser: argparse.ArgumentParser, what: str) -> None:
    """Add the options that all campaigns have; `what` names the document of `--json`."""
    machine.add_options(parser, what)
    parser.add_argument("--junit", type=Path, metavar="FILE", help="also write the JUnit report to this file")
    values.add_jobs(parser)
    values.add_spark_master(parser)


def say(options: argparse.Namespace) -> Callable[[str], None]:
    """Return what prints a line, unless the command prints only its JSON."""
    return (lambda _: None) if machine.alone(options) else commands.say


@contextmanager
def told_if_interrupted(options: argparse.Namespace, journal: Journal) -> Iterator[None]:
    """Tell what a campaign has found so far if a signal ends it, as the time-out of a CI job does."""
    try:
        yield
    except KeyboardInterrupt:
        _tell(options, journal, ())
        raise


def conclude(options: argparse.Namespace, journal: Journal, document: Any, details: Iterable[str], status: int) -> int:
    """Write the files that were asked for, print the details between two headlines, and return the exit status.

    That is the command's own `status`, unless that is 0 although something was found.
    """
    machine.write_json(options, document)
    _tell(options, journal, details)
    return status or (commands.NOT_AS_EXPECTED if journal.record.result in ("failed", "undecided") else status)


def _tell(options: argparse.Namespace, journal: Journal, details: Iterable[str]) -> None:
    from onceproof.report import campaign_page

    record = journal.record
    listed = [each for each in record.outcomes.values() if each.status != "passed" or len(record.outcomes) <= _ROWS_MAX]
    summary = machine.Summary(
        headline=record.headline,
        good=record.result == "passed",
        heads=campaign_page.heads(record),
        rows=[campaign_page.cells(each) for each in (*record.unexplained, *record.examining, *listed)][
            : 10 * _ROWS_MAX
        ],
        badge=f"{record.kind} {record.result}",
        remarks=[limit.line for limit in record.limits],
    )
    machine.write_summary(options, summary)
    if getattr(options, "junit", None):
        options.junit.write_text(campaign_page.junit(record), encoding="utf-8")  # it may be a device
    say(options)("\n".join(campaign_page.text(record, journal.folder, details)))
