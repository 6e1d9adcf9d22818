"""Print what a reconciliation has found, and write its files for other programs."""

from __future__ import annotations

import argparse
import time
from collections.abc import Mapping
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING

from onceproof.cli import clusters, commands, machine
from onceproof.harness.base import files
from onceproof.harness.base.text import counted

if TYPE_CHECKING:
    from onceproof.harness.record.examination import Examination
    from onceproof.harness.record.results import Results

_INCIDENTS_MAX, _RANGES_MAX = 10, 3


def print_results(folder: Path, results: Results, last_line: str) -> None:
    """Print the verdict of a folder, its balances, its findings and its incidents."""
    from onceproof.harness.record import examination

    examined = examination.read(folder)
    commands.say(f"reconciliation: {results.headline}")
    commands.say(", ".join(counted(count, unit.removesuffix("s")) for unit, count in results.counts.items()))
    for balance in examined.balances:
        lines = [
            (f"balance of {balance.output}", "inputs", "outputs"),
            *((f"  {a}", b, c) for a, b, c in balance.lines),
        ]
        widths = [max(len(line[column]) for line in lines) for column in range(3)]
        for words, inputs, outputs in lines:
            commands.say(f"{words:<{widths[0]}}  {inputs:>{widths[1]}}  {outputs:>{widths[2]}}")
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


class Reporter:
    """Reports each pass as the options say. `pipeline` names it to Prometheus."""

    def __init__(self, options: argparse.Namespace, pipeline: str) -> None:
        self._options, self._pipeline = options, pipeline
        self._last: tuple[Examination, Results, float] | None = None

    def report(self, folder: Path, results: Results, totals: Mapping[str, int]) -> None:
        """Report a pass that came to a verdict. `totals` has what it and the passes before it found."""
        from onceproof.harness.record import examination
        from onceproof.report.documents import ReconciliationDocument

        options, examined, report = self._options, examination.read(folder), str(folder / "report.html")
        parts = {name: getattr(examined, name) for name in ("window", "balances", "incidents", "lags")}
        machine.write_json(
            options, asdict(ReconciliationDocument(folder=str(folder), report=report, results=results, **parts))
        )
        self._last = examined, results, time.time()
        self.metrics(totals, up=True)
        if options.quiet and not machine.alone(options):
            commands.say(f"reconciliation: {results.headline}")
        elif not machine.alone(options):
            print_results(folder, results, f"report: {report}")

    def metrics(self, totals: Mapping[str, int], *, up: bool) -> None:
        """Write the file for Prometheus, if it was asked for."""
        from onceproof.report import prometheus

        if self._options.prometheus is not None:
            files.write(self._options.prometheus, prometheus.metrics(self._pipeline, self._last, totals=totals, up=up))
