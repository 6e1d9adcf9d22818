"""The page of a matrix: what has changed, what was not run, what is still unexpected, and then every cell."""

from collections.abc import Sequence
from pathlib import Path
from urllib.parse import quote

from onceproof.harness.base import files
from onceproof.harness.base.grouping import grouped
from onceproof.harness.record.campaign import CampaignRecord
from onceproof.report import campaign_page, pages
from onceproof.report.table import Link, Row, Table
from onceproof.suite.campaigns.matrix.baseline import Comparison
from onceproof.suite.campaigns.matrix.cell import COLUMNS, Cell, columns, outcomes, own
from onceproof.suite.shrinking import rates

NAME = "onceproof matrix"


def write_page(table: Sequence[Cell], folder: Path, before: Sequence[Cell] | None = None) -> Path:
    """Write matrix.html, with each cell linked to its report, and return its path. `before` is the baseline."""
    compared = Comparison(before=before, now=table)
    changed = [cell for change in compared.changes for cell in change.now]
    still = [cell for cell in table if cell.as_expected is False and cell not in changed]
    not_run = [
        (reason, len(cells), Table((*COLUMNS[:5], "baseline"), ([*columns(e)[:5], compared.kept(e)] for e in cells)))
        for reason, cells in compared.not_run.items()
    ]
    text = (
        pages.environment()
        .get_template("matrix.html.j2")
        .render(
            style=pages.text("style.css"),
            compared=compared,
            changes=_changes(compared),
            not_run=not_run,
            still=_table(still) if still and before is not None else None,
            cells=_table(own(table)),
            of_other_shards=len(table) - len(own(table)),
            bounds=bounds(table),
        )
    )
    files.write(page := folder / "matrix.html", text)
    return page


def write_junit(table: Sequence[Cell], folder: Path) -> None:
    """Write junit.xml with a test case for each cell; a cell that was not run is a skipped test case."""
    record = CampaignRecord(kind="matrix", name=NAME, outcomes={e.case: e for e in outcomes(table).values()})
    files.write(folder / campaign_page.JUNIT, campaign_page.junit(record))


def _changes(compared: Comparison) -> Table:
    rows: list[Row] = []
    for change in compared.changes:
        if not change.now:
            rows.append(Row([*change.kind, change.before, "not there", ""]))
        for cell in change.now:
            texts = [*columns(cell)[:5], change.before]
            rows.append(Row([*texts, _result(cell), cell.expectation], "missed" if cell.as_expected is False else ""))
    return Table((*COLUMNS[:5], "before", "now", "expectation"), rows)


def _table(cells: Sequence[Cell]) -> Table:
    return Table((*COLUMNS, "expectation"), map(_row, cells))


def _result(cell: Cell) -> Link:
    return Link(cell.result or "not run", quote(cell.report))


def _row(cell: Cell) -> Row:
    html_class = {None: "skipped", True: "met", False: "missed"}[cell.as_expected]
    return Row([*columns(cell)[:-1], _result(cell), cell.expectation], html_class)


def bounds(table: Sequence[Cell]) -> list[str]:
    """Return a line for each kind of cell of a bug that was run several times: in how many of its runs it was proved.

    A bug that was proved in no run has a rate below a bound, with 95% confidence.
    """
    kinds = grouped((columns(cell)[:5], cell.result) for cell in table if cell.as_expected is not None)
    lines = []
    for kind, results in kinds.items():
        proved = results.count("proved")
        judged = proved + results.count("refuted") + results.count("not seen")
        if judged < 2:
            continue
        if proved:
            says = f"proved in {rates.said(proved, judged)}"
        else:
            word = "not seen" if "not seen" in results else "refuted"
            says = f"{word} in {judged} runs: the rate is below {rates.upper_bound(judged):.0%} with 95% confidence"
        lines.append(f"{'  '.join(filter(None, kind))}: {says}")
    return lines
