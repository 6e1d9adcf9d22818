"""One pipeline of `onceproof reconcile` or `onceproof watch`: its passes, its state, and its metrics.

It imports Spark, so a command imports it only when it runs.
"""

import argparse
import sys
import time
from collections import Counter
from contextlib import ExitStack, suppress
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

from onceproof.cli import commands, machine
from onceproof.cli.examine import reconcile_options, reconciled
from onceproof.harness.base import files
from onceproof.harness.base.errors import BadInput, HarnessError, in_a_line
from onceproof.harness.base.progress import Progress
from onceproof.harness.base.redaction import without_passwords
from onceproof.harness.record import examination
from onceproof.harness.record.results import Results
from onceproof.report import prometheus
from onceproof.suite.execution import preflight
from onceproof.suite.reconciling import Reconciler, prepared
from onceproof.verifiers.reconcile.explain.findings import totals
from onceproof.verifiers.reconcile.increments.state import State
from onceproof.verifiers.reconcile.read.reading import Options


class WatchedPipeline:
    """The next increment is `due` at this time of the monotonic clock. `label` precedes what it prints."""

    def __init__(self, options: argparse.Namespace, progress: Progress, label: str = "") -> None:
        self._options, self._progress, self._label = options, progress, label
        self._held, self.due = ExitStack(), 0.0
        self._state: State | None = None
        self.metrics = prometheus.Metrics(pipeline=",".join(options.output or ()), name=reconcile_options.name(options))

    def close(self) -> None:
        """Let go of the state."""
        self._held.close()

    def reconcile(self) -> int:
        """Make a pass, report it, and return the exit status. Whatever it raises sets `up` to 0."""
        self.due = time.monotonic() + (self._options.every or 0)
        try:
            return self._reconcile()
        except BaseException:
            self.metrics = replace(self.metrics, up=False)
            with suppress(OSError):
                self._write_metrics()
            raise

    def try_again(self) -> int:
        """As `reconcile`, but a failure is only printed."""
        try:
            return self.reconcile()
        except BrokenPipeError:
            raise
        except Exception as error:
            said = str(error) if isinstance(error, BadInput | HarnessError) else in_a_line(error, without_passwords)
            sys.stderr.write(f"onceproof: {self._label}{commands.line(said)}; the next pass tries again\n")
            return commands.BAD_INPUT if isinstance(error, BadInput) else commands.FAILED

    def _reconcile(self) -> int:
        options, reconciler = self._options, self._prepared()
        self.metrics = replace(self.metrics, pipeline=",".join(each.location for each in reconciler.wanted.sinks))
        if options.file is None and not options.id:
            reconciled.print_ids(reconciler.ids())
        if options.state is None and not options.every:
            folder, results = reconciler.whole()
            self.metrics = replace(self.metrics, totals=Counter(totals(results.findings)) + self._earlier_totals())
            status = self._report(folder, results)
        else:
            state = self._state = self._state or self._hold(reconciler)
            with reconciler.increment(state) as (folder, results):
                self.metrics = replace(self.metrics, totals=state.stored.totals, changes=state.stored.changes)
                status = self._report(folder, results)
        if options.keep:
            reconciler.prune(options.keep, but=folder)
        return status

    def _prepared(self) -> Reconciler:
        """The clients' properties are read anew for each pass, since secrets are rotated."""
        options = self._options
        if options.bootstrap is None:
            raise BadInput("reconcile: --bootstrap: missing; allowed: HOST:PORT")
        if options.prometheus is not None:
            preflight.writable_file(options.prometheus)
        machine.check(options)
        if self._state is None:  # which belongs to one description
            self._tables = reconcile_options.tables(options)
        return prepared(
            self._tables,
            where=str(options.file or "reconcile"),
            source=(options.bootstrap, options.command_config),
            target=(options.output_bootstrap, options.output_command_config),
            options=Options(
                since_ms=options.since,
                until_ms=options.until,
                wait_s=options.wait,
                max_lag_s=options.max_lag,
                began_ms=options.began,
                accept=options.accept,
                payloads=not options.no_payloads,
                retention_only=options.retention_only,
                erased=options.erased,
                erased_after_s=options.erased_after or 0,
                notes=reconcile_options.notes(options),
            ),
            runs=options.runs,
            master=options.spark_master,
            progress=self._progress,
            command=options.line,
        )

    def _hold(self, reconciler: Reconciler) -> State:
        options = self._options
        with ExitStack() as stack:
            path = options.state or Path(stack.enter_context(TemporaryDirectory(prefix=".state-", dir=options.runs)))
            state = stack.enter_context(reconciler.state(path, options.horizon))
            self._held = stack.pop_all()
        return state

    def _report(self, folder: Path, results: Results) -> int:
        examined = examination.read(folder)
        self.metrics = replace(self.metrics, up=True, last=(examined, results, time.time()))
        self._write_metrics()
        reconciled.report(self._options, folder, results, self._label)
        sys.stdout.flush()
        is_open = self._options.fail_on_open and any(each.open for each in examined.items)
        return commands.status(results) or (commands.NOT_AS_EXPECTED if is_open else commands.AS_EXPECTED)

    def _earlier(self) -> str:
        """Return what an earlier process has written to the file for Prometheus."""
        path = self._options.prometheus
        return str(path.read_text(encoding="utf-8", errors="replace")) if path and path.is_file() else ""

    def _earlier_totals(self) -> Counter[str]:
        return Counter(prometheus.totals_in(self._earlier(), self.metrics))

    def _write_metrics(self) -> None:
        if self._options.prometheus is not None:
            earlier = prometheus.as_down(self._earlier()) if self.metrics.last is None else ""
            files.write(self._options.prometheus, earlier or prometheus.text([self.metrics]))
