"""Options with which commands write their results for other programs: JSON, a summary in Markdown, and a badge."""

import argparse
import json
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from onceproof.harness.base import files
from onceproof.report.table import Table, markdown_text

STDOUT = Path("-")


@dataclass(frozen=True, kw_only=True)
class Summary:
    """What a summary and a badge say: a headline, whether it is good, and a table."""

    headline: str
    good: bool
    heads: Sequence[str]
    rows: Sequence[Sequence[str]]
    badge: str = ""  # in place of a headline that is too long for one
    remarks: Sequence[str] = ()  # listed between the headline and the table


def add_json(parser: argparse.ArgumentParser, what: str) -> None:
    """Add the option `--json`; `what` names the document."""
    parser.add_argument(
        "--json", type=Path, metavar="FILE", help=f"write {what} as JSON to this file; with -, print only the JSON"
    )


def add_options(parser: argparse.ArgumentParser, what: str) -> None:
    """Add `--json`, `--summary` and `--badge`."""
    add_json(parser, what)
    parser.add_argument(
        "--summary",
        type=Path,
        metavar="FILE",
        help='append a summary in Markdown to this file, such as "$GITHUB_STEP_SUMMARY"',
    )
    parser.add_argument(
        "--badge",
        type=Path,
        metavar="FILE",
        help="write the result as a status badge (an SVG image, for a README) to this file",
    )


def alone(options: argparse.Namespace) -> bool:
    """Return whether the command prints its JSON, and nothing else."""
    return bool(options.json == STDOUT)


def check(options: argparse.Namespace) -> None:
    """Raise BadInput when a file that is asked for cannot be written."""
    from onceproof.suite.execution import preflight

    for path in (getattr(options, name, None) for name in ("json", "summary", "badge", "junit", "baseline")):
        if isinstance(path, Path) and path != STDOUT:
            preflight.writable_file(path)


def write_json(options: argparse.Namespace, document: Any) -> None:
    """Write the document of a command, if it was asked for."""
    if options.json is None:
        return
    text = json.dumps(document, indent=1) + "\n"
    if alone(options):
        sys.stdout.write(text)
    else:
        options.json.write_text(text, encoding="utf-8")  # it may be a device


def write_summary(options: argparse.Namespace, summary: Summary) -> None:
    """Write the summary and the badge, if they were asked for."""
    if options.summary is not None:
        with options.summary.open("a", encoding="utf-8") as file:
            file.write(markdown(summary))
    if options.badge is not None:
        from onceproof.report.badge import badge

        files.write(options.badge, badge("onceproof", summary.badge or summary.headline, good=summary.good))


def markdown(summary: Summary) -> str:
    """Return a summary in Markdown."""
    blocks = [f"### onceproof: {markdown_text(summary.headline)}"]
    if summary.remarks:
        blocks.append("\n".join(f"- {markdown_text(remark)}" for remark in summary.remarks))
    blocks.append(Table(summary.heads, summary.rows).markdown())
    return "\n\n".join(blocks) + "\n"
