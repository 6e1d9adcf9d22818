"""Compare the results of a matrix with a baseline, the cells of an earlier one, and make the next baseline.

    baseline          now           is          next baseline
    valid             invalid       changed     invalid
    valid             not run       not known   valid
    not run, or none  unexpected    changed     unexpected

Cells are compared by kind: scenario, minor line of Kafka, client, features and group protocol. So 4.3.2 is compared
with 4.3.1, and of several runs of one kind each different result counts once.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

from onceproof.harness.base.grouping import grouped
from onceproof.suite.campaigns.matrix.cell import Cell, columns, is_open, own, read_json, write_json

Kind = tuple[str, ...]


@dataclass(frozen=True, kw_only=True)
class Change:
    """A kind of cell with its earlier results in words, and its cells that have a result now."""

    kind: Kind
    before: str
    now: Sequence[Cell]

    @property
    def line(self) -> str:
        """The change in one line."""
        return f"changed: {'  '.join(filter(None, self.kind))}: {self.before} → {in_words(self.now) or 'not there'}"


@dataclass(frozen=True, kw_only=True)
class Comparison:
    """The cells of a matrix, which may be unfinished, beside those of its baseline. `before` is None without one."""

    before: Sequence[Cell] | None
    now: Sequence[Cell]

    @cached_property
    def _earlier(self) -> Mapping[Kind, Sequence[Cell]]:
        return _by_kind(self.before or ())

    @cached_property
    def changes(self) -> Sequence[Change]:
        """The kinds whose results have changed, and those that are new or no longer there."""
        found, kinds = [], _by_kind(self.now)
        for kind in {**self._earlier, **kinds}:
            earlier, cells = self._earlier.get(kind, ()), kinds.get(kind, ())
            was, now = _compared(earlier), _compared(cells)
            if self.before is None or (earlier and not was):
                changed, before = any(cell.as_expected is False for cell in cells), "no result"
            else:
                gone = was.keys() - now.keys() and not any(map(is_open, cells))  # an open cell might still have it
                changed, before = bool(gone or now.keys() - was.keys()), in_words(earlier) or "not there"
            if changed:
                found.append(Change(kind=kind, before=before, now=[*now.values()]))
        return found

    @cached_property
    def not_run(self) -> Mapping[str, Sequence[Cell]]:
        """The cells that should have been run and were not, by the reason."""
        waiting = filter(is_open, own(self.now))
        return grouped((cell.result or "not run: the matrix did not get to them", cell) for cell in waiting)

    def kept(self, cell: Cell) -> str:
        """Return the results that the baseline has for the kind of a cell, in words; empty if it has none."""
        return in_words(self._earlier.get(_kind(cell), ()))

    @property
    def headline(self) -> str:
        """How many results have changed, and for how many cells that is not known."""
        changed, not_run = len(self.changes), sum(map(len, self.not_run.values()))
        results = {0: "no result", 1: "1 result"}.get(changed, f"{changed} results")
        if self.before is None:
            says = f"{results} {'are' if changed > 1 else 'is'} unexpected"
        else:
            says = f"{results} {'have' if changed > 1 else 'has'} changed"
        if not not_run:
            return says
        cells = own(self.now)
        missing = f"{not_run} of {len(cells)} cases {'was' if not_run == 1 else 'were'} not run"
        if all(cell.as_expected is None for cell in cells) and not changed:
            return missing
        return f"{says}, and {missing}" if changed else f"{missing}; of the others, {says}"

    @property
    def next_baseline(self) -> list[Cell]:
        """The cells that have a result. A kind with open cells keeps its earlier results too."""
        found: list[Cell] = []
        for kind, cells in _by_kind(self.now).items():
            judged = [cell for cell in cells if not is_open(cell)]
            if len(judged) < len(cells):
                seen = _results(judged)
                judged += [old for result, old in _results(self._earlier.get(kind, ())).items() if result not in seen]
            found += judged or cells
        return found


def read(file: Path, folder: Path) -> list[Cell] | None:
    """Return the baseline of the matrix in a folder; None if it has none. Raises BadInput for a damaged one.

    That is `file` as it was when the matrix began, since it has been updated if the matrix is resumed or merged again.
    """
    found = next((each for each in (folder / "before.json", file) if each.exists()), None)
    return (read_json(found) if found else []) or None


def update(file: Path, folder: Path, compared: Comparison) -> None:
    """Write the next baseline to `file`, and the one that it replaces into the matrix's folder."""
    write_json(compared.before or (), folder / "before.json")
    write_json(compared.next_baseline, file)


def changes(before: Sequence[Cell], now: Sequence[Cell]) -> list[str]:
    """Return a line for each kind of cell whose result has changed, or that is new or no longer there."""
    return [each.line for each in Comparison(before=before, now=now).changes]


def unexpected(now: Sequence[Cell]) -> str:
    """Return a line that counts the cells that are not as expected, changed or not; empty if there are none."""
    wrong = sum(cell.as_expected is False for cell in now)
    return f"{wrong} of {len(now)} results are not as expected" if wrong else ""


def in_words(cells: Sequence[Cell]) -> str:
    """Return each different result of some cells, with a release that had it."""
    return ", ".join(f"{result} ({cell.kafka})" for result, cell in sorted(_results(cells).items()))


def _kind(cell: Cell) -> Kind:
    return columns(replace(cell, kafka=f"{cell.kafka.rpartition('.')[0]}.x"))[:5]


def _by_kind(cells: Sequence[Cell]) -> dict[Kind, list[Cell]]:
    return grouped((_kind(cell), cell) for cell in cells)


def _compared(cells: Sequence[Cell]) -> dict[str, Cell]:
    """As `_results`. Whether a bug is `refuted` or `not seen` depends on its scenario, and is no change of Kafka."""
    return {"refuted" if result == "not seen" else result: cell for result, cell in _results(cells).items()}


def _results(cells: Sequence[Cell]) -> dict[str, Cell]:
    """Return each different result with a cell that has it. Reasons for skipping are alike: one may name free space."""
    return {"skipped" if cell.status == "skipped" else cell.result: cell for cell in cells if not is_open(cell)}
