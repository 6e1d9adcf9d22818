"""What `matrix` and `merge` do with a baseline: its options, the last lines that they print, and their exit status."""

import argparse
from pathlib import Path

from onceproof.cli import commands
from onceproof.harness.record.campaign import Result
from onceproof.suite.campaigns.matrix import baseline
from onceproof.suite.campaigns.matrix.baseline import Comparison
from onceproof.suite.campaigns.matrix.cell import Cell, own, read_json


def add_options(parser: argparse.ArgumentParser) -> None:
    """Add `--against` and `--baseline`."""
    either = parser.add_mutually_exclusive_group()
    either.add_argument(
        "--against",
        type=Path,
        metavar="FILE",
        help="compare with the --json file of an earlier matrix; exit with status 1 if a case differs",
    )
    either.add_argument(
        "--baseline",
        type=Path,
        metavar="FILE",
        help="compare the results with the earlier ones in this JSON file, if it exists, and then store the new "
        "results in it; a case that was not run keeps its old result",
    )


def before(options: argparse.Namespace, folder: Path) -> list[Cell] | None:
    """Return the cells with which the matrix in a folder is compared; None if there are none. Raises BadInput."""
    if options.baseline:
        return baseline.read(options.baseline, folder)
    return read_json(options.against) if options.against else None


def save(options: argparse.Namespace, folder: Path, compared: Comparison) -> None:
    """Write the files of a matrix, and then the baseline: a change is on the page before the baseline hides it."""
    from onceproof.suite.campaigns.matrix import strategy as matrix

    matrix.write(compared.now, folder, compared.before)
    if options.baseline:
        baseline.update(options.baseline, folder, compared)


def lines(compared: Comparison) -> list[str]:
    """Return what has changed, what was not run, how much is unexpected, and the headline."""
    found = [change.line for change in compared.changes]
    found += [
        f"{reason} ({len(cells)} {'case' if len(cells) == 1 else 'cases'})"
        for reason, cells in compared.not_run.items()
    ]
    return [*found, *filter(None, [baseline.unexpected(own(compared.now))]), compared.headline]


def result(compared: Comparison) -> Result:
    """Return whether a matrix has passed beside its baseline: nothing has changed, and that is known of every cell."""
    return "failed" if compared.changes else "incomplete" if compared.not_run else "passed"


def status(compared: Comparison) -> int:
    """Return 1 if a result has changed, and otherwise 3 if that is not known of every cell."""
    return {"failed": commands.NOT_AS_EXPECTED, "passed": commands.AS_EXPECTED}.get(result(compared), commands.FAILED)
