"""Print what a reconciliation has found, and write its JSON."""

from __future__ import annotations

import argparse
import re
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

from onceproof.cli import commands, machine
from onceproof.cli.examine import clusters
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.text import counted

if TYPE_CHECKING:
    from onceproof.harness.judge.id_fields import Match
    from onceproof.harness.record.balance import Items
    from onceproof.harness.record.results import Results

_INCIDENTS_MAX, _RANGES_MAX = 10, 3


def print_results(folder: Path, results: Results, last_line: str) -> None:
    """Print the verdict of a folder, its balances, its findings and its incidents."""
    from onceproof.harness.record import examination

    examined = examination.read(folder)
    commands.say(f"reconciliation: {results.headline}")
    commands.say(
        ", ".join(counted(count, re.sub(r"^(\w+)s\b", r"\1|\1s", unit)) for unit, count in results.counts.items())
    )
    for balance in examined.balances:
        print_table((f"balance of {balance.output}", "inputs", "outputs"), balance.lines)
    if items := [(each.cls, *(f"{it:,}" for it in each.numbers)) for each in examined.items if any(each.numbers)]:
        print_table(("ledger", "new", "open", "repaired", "acknowledged"), [(f"{a}:", *rest) for a, *rest in items])
    clusters.print_outcome(results.findings, results.reasons, results.limits, examined.window)
    for each in examined.incidents[:_INCIDENTS_MAX]:
        ranges = ", ".join(it.line for it in each.ranges[:_RANGES_MAX]) + ", …" * (len(each.ranges) > _RANGES_MAX)
        commands.say(f"incident: {each.when}: {each.cls}, {counted(each.inputs, 'input')}: {ranges}")
        if each.pattern:
            commands.say(f"  {each.pattern}: {each.says}")
    if more := len(examined.incidents[_INCIDENTS_MAX:]):
        commands.say(f"the report has {counted(more, 'further incident')}")
    for table in sorted(folder.glob("*.parquet")):
        commands.say(f"all {table.stem} records: {table}")
    commands.say(last_line)


def print_table(heads: Sequence[str], rows: Sequence[Sequence[str]]) -> None:
    """Print rows of some words and numbers below their heads."""
    lines = [heads, *((f"  {words}", *numbers) for words, *numbers in rows)]
    widths = [max(len(line[column]) for line in lines) for column in range(len(heads))]
    for words, *numbers in lines:
        commands.say("  ".join([words.ljust(widths[0]), *map(str.rjust, numbers, widths[1:])]))


def _still_open(items: Sequence[Items]) -> str:
    earlier = [f"{each.open - each.new:,} {each.cls}" for each in items if each.open > each.new]
    return f" (still open: {', '.join(earlier)})" if earlier else ""


def report(options: argparse.Namespace, folder: Path, results: Results, label: str) -> None:
    """Report a pass that came to a verdict, as the options say. `label` precedes a verdict that stands alone."""
    from onceproof.harness.record import examination
    from onceproof.report.documents import ReconciliationDocument

    examined, page = examination.read(folder), str(folder / "report.html")
    parts = {name: getattr(examined, name) for name in ("window", "balances", "incidents", "lags", "totals", "items")}
    machine.write_json(
        options, asdict(ReconciliationDocument(folder=str(folder), report=page, results=results, **parts))
    )
    if label:
        commands.say(
            f"{label}{results.headline}{_still_open(examined.items)}" + f"; {page}" * (results.verdict != "valid")
        )
    elif options.quiet and not machine.alone(options):
        commands.say(f"reconciliation: {results.headline}")
    elif not machine.alone(options):
        print_results(folder, results, f"report: {page}")


def print_ids(matches: Sequence[Match]) -> NoReturn:
    """Print the selectors that match, and raise BadInput, since there is no verdict without one."""
    if not matches:
        allowed = (
            "where a record has its id; in a sample of the records, no key, header or field had the same values in "
            "inputs and outputs"
        )
        raise BadInput(f"reconcile: --id: missing; allowed: {allowed} (binary values need their --format)")
    commands.say("in a sample of the records, inputs and outputs match with these options:")
    width = max(len(each.options) for each in matches)
    for each in matches:
        commands.say(f"  {commands.line(each.options):<{width}}  {each.says}")
    raise BadInput(f"reconcile: --id: missing; allowed: where a record has its id, such as {matches[0].options}")
