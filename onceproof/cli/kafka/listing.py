"""The command `onceproof list`: what there is, and what has been run.

    onceproof list [WORD] [--json]     scenarios, workloads, faults, checks and systems
    onceproof list --runs [FOLDER]     the runs of a folder with their verdicts, the newest last

On a terminal they are tables. Elsewhere each entry is a line that is never cut, with tabs between its columns.
"""

import argparse
import json
import sys
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from onceproof.cli import commands
from onceproof.cli.command_help import CommandHelp
from onceproof.harness.base.errors import BadInput

Row = Mapping[str, str]
_LIST_HELP = CommandHelp(
    does="List the scenarios, workloads, faults, checks, stores and systems that you can use. With --runs, list the "
    "runs of a folder instead.",
    examples={
        "List the entries that contain a word": "onceproof list zombie",
        "List the runs in the folder `runs`, with their verdicts": "onceproof list --runs",
    },
)
_RUNS_HELP = CommandHelp(
    does="List the runs of a folder with their verdicts. This is another spelling of `onceproof list --runs`.",
    examples={
        "List the runs of a battery": "onceproof runs --runs runs/battery",
    },
)


def add(subcommands: Any) -> None:
    """Add both commands to the parser of the command line."""
    listing = subcommands.add_parser(
        "list", help="list scenarios, workloads, faults, checks, stores and systems, or runs", command_help=_LIST_HELP
    )
    listing.add_argument("word", nargs="?", default="", metavar="WORD", help="list only entries that contain this word")
    listing.add_argument("--json", action="store_true", help="print the entries as JSON")
    listing.add_argument("--page", type=Path, metavar="FILE", help="write the catalogue to this Markdown file instead")
    listing.add_argument(
        "--runs",
        type=Path,
        nargs="?",
        const=Path("runs"),
        metavar="FOLDER",
        help="list the runs in this folder with their verdicts (give no search word); with --page, take the "
        "catalogue's durations from these runs",
    )
    listing.set_defaults(command=list_all)
    runs = subcommands.add_parser("runs", help="list the runs of a folder with their verdicts", command_help=_RUNS_HELP)
    runs.add_argument("--runs", type=Path, default=Path("runs"), help="the folder (default: runs)")
    runs.add_argument("--json", action="store_true", help="print the runs as JSON")
    runs.set_defaults(command=list_runs)


def list_all(options: argparse.Namespace) -> int:
    """Print what can be run, or write the catalogue's page."""
    from onceproof.suite import catalogue
    from onceproof.suite.execution import preflight

    if options.page:
        preflight.writable_file(options.page)
        measured = catalogue.measured(options.runs) if options.runs else catalogue.Measured()
        options.page.write_text(catalogue.page(measured), encoding="utf-8")
        return 0
    if options.runs and not options.word:
        return list_runs(options)
    word = options.word.lower()
    found = [each for each in _entries() if any(word in text.lower() for text in each.values())]
    if not found:
        raise BadInput(f"list {options.word!r:.60}: no entry contains this word; `onceproof list` shows everything")
    _print(found, ("kind", "name", "pipeline", "faults", "expected", "about"), as_json=options.json)
    return 0


def _entries() -> Iterable[Row]:
    """Yield a row for each scenario, workload, fault, check, store, kind of dependency and system."""
    from onceproof.harness.model import registry
    from onceproof.suite import catalogue

    for each in catalogue.entries():
        name = f"{each.folder}/{each.name}".removeprefix("./")
        told = {"pipeline": each.pipeline, "faults": each.faults, "expected": each.expected, "about": each.about}
        yield {"kind": "scenario", "name": name, **told}
    for kind in ("workload", "fault", "check", "store", "dependency", "system"):
        for name in registry.names(kind):
            part = registry.part(kind, name)
            yield {"kind": kind, "name": name, "about": part.claim if kind == "check" else part.about}


def list_runs(options: argparse.Namespace) -> int:
    """Print the runs of a folder, and of the folders of batches in it."""
    from onceproof.report import archive

    if not options.runs.is_dir():
        raise BadInput(f"--runs {options.runs}: no such folder; `onceproof run` makes it")
    found = sorted(archive.runs(options.runs), key=lambda each: each.began)
    rows = [
        {
            "name": each.name,
            "seed": each.seed,
            "began": each.began,
            "folder": str(each.folder),
            "verdict": each.headline,
        }
        for each in found
    ]
    _print(rows, ("began", "name", "seed", "verdict", "folder"), as_json=options.json)
    return 0


def _print(rows: Sequence[Row], columns: Sequence[str], *, as_json: bool) -> None:
    if as_json:
        sys.stdout.write(json.dumps([dict(each) for each in rows], indent=1) + "\n")
    elif sys.stdout.isatty():
        shown = [name for name in columns if any(each.get(name) for each in rows)]
        commands.table(shown, ([each.get(name, "") for name in shown] for each in rows))
    else:
        for each in rows:
            sys.stdout.write("\t".join(" ".join(each.get(name, "").split()) for name in columns) + "\n")
