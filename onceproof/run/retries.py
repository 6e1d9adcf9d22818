"""Wait for the outputs of inputs that an application keeps in the run's database for a retry (`kept_rows`).

A relay that leases the rows of its outbox is silent until a lease ends. The run waits until none of those inputs has
got its outputs for 65 s. What is still kept when the instances have stopped is recorded, and is not `lost`.
"""

import logging
import time
from functools import cached_property
from pathlib import Path

from onceproof.harness.base.errors import in_a_line
from onceproof.harness.base.text import counted
from onceproof.harness.context import database_scan, databases
from onceproof.harness.context.context import FaultContext
from onceproof.harness.record.events import InputsKept, RetryAwaited, Stalled
from onceproof.run import kept_rows, rest
from onceproof.run.deliveries import Deliveries, required_sinks
from onceproof.run.write_watch import endpoint_of_table, without_prefix

PATIENCE_S = 65.0
_EVERY_S = 1.0
_log = logging.getLogger(__name__)


class Retries:
    """The retries that the application of the run in `folder` may still make."""

    def __init__(self, context: FaultContext, folder: Path, master: str) -> None:
        self._context = context
        self._folder = folder
        self._master = master
        pipeline = context.names.pipeline
        self._url = databases.own_url(context.plan, context.cluster, folder)
        is_promised = bool(context.plan.scenario.outputs) and pipeline.guarantee != "at-most-once"
        writes_later = not rest.follows_from_offsets(pipeline)
        self._may_come = bool(self._url and is_promised and writes_later and required_sinks(pipeline))

    def wait(self) -> None:
        """Wait while kept inputs get their outputs. Raises the failure of the workers if there is one."""
        context = self._context
        pipeline = context.names.pipeline
        if not self._may_come or pipeline.read_after_stop or context.history.events().first(Stalled):
            return
        if pipeline.expectation.reference and pipeline.expectation.counted:
            return  # only the later reference runs show which inputs need outputs
        quiet = rest.Quiet(context, 0.0, self._folder, self._master)
        quiet.quiet_s()
        kept = self._find_kept()
        for inputs in kept:
            says = (
                f"waiting for the outputs of {counted(len(inputs.numbers), 'input')} on {inputs.output}, at most "
                f"{PATIENCE_S:g} s for the next one: {inputs.evidence}"
            )
            context.history.append("harness", RetryAwaited(says=says))
        if kept:
            self._await_outputs(quiet, _count(kept))

    def record(self) -> None:
        """Append `inputs-kept` to the history for what is left, once the instances have stopped."""
        for inputs in self._find_kept() if self._may_come else ():
            self._context.history.append("harness", inputs)

    def _await_outputs(self, quiet: rest.Quiet, waiting: int) -> None:
        ends_at = time.monotonic() + PATIENCE_S
        while self._may_come and time.monotonic() < ends_at:
            self._context.workers.failures.check()
            before = quiet.state
            time.sleep(_EVERY_S)
            quiet.quiet_s()
            if quiet.state != before and 0 < (left := _count(self._find_kept())) < waiting:
                waiting = left
                ends_at = time.monotonic() + PATIENCE_S

    def _find_kept(self) -> list[InputsKept]:
        """Return what is kept now. If that cannot be read, it is nothing, and the question stays open."""
        try:
            kept = self._read_kept()
        except Exception as error:  # outputs that stay unreadable are reported when they are collected
            _log.warning("could not see whether the application keeps inputs for a retry: %s", in_a_line(error))
            return []
        self._may_come = bool(kept)
        return kept

    def _read_kept(self) -> list[InputsKept]:
        pipeline = self._context.names.pipeline
        filled = [table for table, columns in database_scan.column_digests(self._url).items() if columns]
        if not any(self._can_keep(table, sink.name) for table in filled for sink in required_sinks(pipeline)):
            return []
        incomplete = self._deliveries.of_incomplete_sinks()
        tables = database_scan.tables(self._url) if incomplete else []
        return [
            InputsKept(output=output, evidence=kept.evidence, numbers=sorted(kept.numbers))
            for output, inputs in incomplete.items()
            for table in tables
            if self._can_keep(table.name, output)
            for kept in kept_rows.find(without_prefix(pipeline, table.name), table.items, inputs)
        ]

    def _can_keep(self, table: str, output: str) -> bool:
        pipeline = self._context.names.pipeline
        endpoint = endpoint_of_table(pipeline, table)
        return endpoint is None or endpoint.name not in pipeline.alternatives(output)

    @cached_property
    def _deliveries(self) -> Deliveries:
        return Deliveries(self._context, self._folder, self._master)


def _count(kept: list[InputsKept]) -> int:
    return sum(len(inputs.numbers) for inputs in kept)
