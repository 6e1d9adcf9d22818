"""Run the examples of frameworks, and write the table of their verdicts (`make frameworks`).

    python -m onceproof.cli.frameworks docs/frameworks.md [NAME ...] [--runs FOLDER] [--resume]

The table replaces what the page has between its two marker lines. It has every result in the folder of the runs, so it
can be filled a few frameworks at a time. Exit status: 0 if every run of this call was as expected, 1 otherwise, 2 for
bad input.
"""

import argparse
import json
import re
import sys
from collections.abc import Sequence
from contextlib import chdir
from functools import partial
from pathlib import Path

from onceproof.cli import commands, scenarios
from onceproof.harness.base import files, paths
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.progress import Progress
from onceproof.harness.model import scenario
from onceproof.suite import batch, battery, frameworks, preflight, repeat
from onceproof.suite.frameworks import EXAMPLES, Cell

_BEGIN, _END = "<!-- make frameworks: begin -->\n", "<!-- make frameworks: end -->\n"
_TABLE = re.compile(f"(?<={_BEGIN}).*(?={_END})", re.DOTALL)
_MASTER = "local[2]"


def main(arguments: Sequence[str]) -> int:
    """Run what the arguments name, and return the exit status."""
    parser = argparse.ArgumentParser(prog="python -m onceproof.cli.frameworks", description=__doc__.splitlines()[0])
    parser.add_argument("page", type=Path, help="the Markdown file with the table")
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"of {', '.join(EXAMPLES)} (default: all)")
    parser.add_argument("--runs", type=Path, default=Path("runs/frameworks"), help="parent of the runs' folders")
    parser.add_argument("--resume", action="store_true", help="leave out the runs that have a result there")
    options = parser.parse_args(arguments)
    try:
        if unknown := [name for name in options.names if name not in EXAMPLES]:
            raise BadInput(f"{unknown[0]}: no such framework; allowed: {', '.join(EXAMPLES)}")
        if not (options.page.is_file() and _TABLE.search(options.page.read_text())):
            raise BadInput(f"{options.page}: allowed: a file with the lines {_BEGIN.strip()} and {_END.strip()}")
        folder = preflight.writable(options.runs).absolute()
        return _fill(options.page.absolute(), options.names or list(EXAMPLES), folder, resume=options.resume)
    except BadInput as error:
        sys.stderr.write(f"{error}\n")
        return commands.BAD_INPUT


def _fill(page: Path, names: Sequence[str], folder: Path, *, resume: bool) -> int:
    stored = folder / "table.json"
    entries: dict[str, str] = json.loads(stored.read_text()) if stored.exists() else {}
    done, status = set(entries if resume else ()), commands.AS_EXPECTED
    for name in names:
        cells = [cell for cell in EXAMPLES[name].cells() if cell.key not in done]
        with chdir(paths.applications_dir() / EXAMPLES[name].folder):
            for cell, tried in zip(cells, _run(name, cells, folder / name), strict=True):
                entries[cell.key] = frameworks.entry(cell, tried)
                done.add(cell.key)
                status = status if cell.as_expected(tried) else commands.NOT_AS_EXPECTED
        files.write(stored, json.dumps(entries, indent=1) + "\n")
        files.write(page, _TABLE.sub(lambda _: f"\n{frameworks.table(entries)}\n", page.read_text()))
    commands.say(frameworks.table(entries))
    return status


def _run(name: str, cells: Sequence[Cell], folder: Path) -> list[battery.Tried]:
    """Run cells on one cluster, from the folder of their descriptions."""
    if not cells:
        return []
    folder.mkdir(exist_ok=True)
    plans = []
    for cell in cells:
        [(_, path)] = battery.write(Path(cell.file), folder, [cell.plan])
        plans.append((cell.key, loaded := scenario.load(path)))
        preflight.check(loaded, str(path), _MASTER)
    scenarios.prepare([(loaded.cluster.version, loaded.workload.client)])
    with Progress(quiet=True) as progress:
        how = batch.Options(folder=folder, progress=progress, command=partial(repeat.command, runs=folder))
        return battery.battery(name, plans, seed=1, options=how, say=commands.say).tried


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
