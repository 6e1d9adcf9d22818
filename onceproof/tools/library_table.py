"""The client libraries of `applications/clients`, what is known of their findings, and the table of them."""

import fnmatch
import re
import tomllib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from onceproof.harness.base.grouping import grouped
from onceproof.harness.record.exploration import WORDS, Cell, Exploration, Status
from onceproof.report.table import Table

NAMES = ("java", "librdkafka", "franz-go", "sarama", "kafka-python", "aiokafka", "kafkajs")
_COLUMNS: tuple[Status, ...] = ("safe", "crashed", "unsafe", "hole", "hung", "not-reached")
_HEADS = ("safe", "exited and recovered", "unsafe", "hole of the protocol", "hung", "not reached")
_OPEN: tuple[Status, ...] = ("undecided", "untried")


@dataclass(frozen=True, kw_only=True)
class Explanation:
    """An entry of `libraries.toml`; its head explains the keys."""

    libraries: Sequence[str]
    statuses: Sequence[Status]
    cells: Sequence[str]
    section: str

    def covers(self, library: str, cell: Cell) -> bool:
        """Return whether this explains a finding of a library."""
        mine = library in self.libraries and cell.status in self.statuses
        return mine and any(fnmatch.fnmatchcase(cell.id, each) for each in self.cells)


@cache
def explanations() -> tuple[Explanation, ...]:
    """Return what is known, in the order in which it is tried on a finding."""
    text = Path(__file__).with_name("libraries.toml").read_text(encoding="utf-8")
    return tuple(Explanation(**each) for each in tomllib.loads(text)["explanations"])


def section(library: str, cell: Cell) -> str:
    """Return the title of the section of the analysis that explains a finding; empty if there is none."""
    return next((each.section for each in explanations() if each.covers(library, cell)), "")


def is_explained(library: str, state: Exploration) -> bool:
    """Return whether an exploration is complete, and each of its findings is explained."""
    complete = bool(state.cells) and not any(each.status in _OPEN for each in state.cells)
    return complete and all(section(library, each) for each in state.failed)


def table(states: Mapping[str, Exploration], before: str = "") -> str:
    """Return the numbers of cells of each library, and its findings by their explanations, in Markdown.

    A library that is not among `states` keeps the rows that it has in the tables `before`.
    """
    old_counts, old_findings = (
        [tuple(row[2:-2].split(" | ")) for row in each.splitlines()[2:]]
        for each in before.strip().partition("\n\n")[::2]
    )
    kept = dict(zip(NAMES, old_counts, strict=False))
    rows: list[tuple[str, ...]] = []
    for name in NAMES:
        if state := states.get(name):
            counts = [sum(each.status == status for each in state.cells) for status in _COLUMNS]
            left = len(state.cells) - sum(counts)
            title = state.about.partition(" with ")[2].rstrip(".") + (f" (**{left} cases open**)" if left else "")
            rows.append((title, f"version {state.transaction_version}", *map(str, counts)))
        else:
            rows.append(kept.get(name, (name, "not run", *[""] * len(_HEADS))))
    found: list[tuple[str, ...]] = []
    for name in NAMES:
        found += _findings(name, states[name]) if name in states else [row for row in old_findings if row[0] == name]
    rules = ["---"] * 2 + ["--:"] * len(_HEADS)
    numbers = Table(("library", "transactions", *_HEADS), rows).markdown(text=str, rules=rules)
    findings = Table(("library", "finding", "outcome", "cases"), found).markdown(text=str, rules=["---"] * 4)
    return f"{numbers}\n{findings}"


def _findings(library: str, state: Exploration) -> Iterator[tuple[str, ...]]:
    groups = grouped((section(library, each), each) for each in state.failed)
    for title, cells in groups.items():
        link = f"[{title}](#{anchor(title)})" if title else "**not explained**"
        outcomes = sorted({word for each in cells for word in each.classes or [WORDS[each.status]]})
        yield library, link, ", ".join(outcomes), ", ".join(f"`{each.id}`" for each in cells)
    if state.unexplained:
        headlines = ", ".join(sorted({each.headline for each in state.unexplained}))
        yield library, f"shared runs that no case repeated alone: {len(state.unexplained)}", headlines, ""


def anchor(title: str) -> str:
    """Return the anchor of a heading."""
    return re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")
