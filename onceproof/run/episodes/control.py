"""Send as many episodes again, to a fresh program and without faults.

This control run shows whether a fault is to blame (`harness/episodes/blame.py`), and it measures the histories that
doubts ask for. Of a fault that also shapes the load, it keeps what that names `in_control_run`.

    control/<run>/     its folder; it is not judged by itself
    tables/control/    its episodes, which the verdict of the run reads
"""

import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from onceproof.harness.cluster.network import topology
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.load_settings import Replay
from onceproof.harness.episodes import evidence
from onceproof.harness.episodes.histories import History
from onceproof.harness.record import manifest
from onceproof.harness.record.apis import Api
from onceproof.harness.record.events import FaultNotDone, Stalled, WorkloadFailed

_RULE = "withheld-records"
_FETCHES: Sequence[Api] = ("Fetch", "ShareFetch")
_LONGEST_POLL_S = 10.0  # a Fetch that is already waiting at its broker would still get records


@dataclass(frozen=True, kw_only=True)
class Wanted:
    """A control run with so many `records` of this timestamp. It `decides_blame`, or only measures the `histories`."""

    records: int
    timestamp_ms: int
    histories: Sequence[History]
    decides_blame: bool


def add(context: FaultContext, folder: Path, wanted: Wanted, new_run: Callable[..., Any]) -> None:
    """Add the episodes of a control run to a collected run folder; nothing if that run fails or stalls.

    A program may fail on a history that it never meets, so a run without these follows then.
    """
    of_load = tuple(filter(None, (getattr(spec, "in_control_run", None) for spec in context.plan.scenario.faults)))
    calm = context.plan.scenario.model_copy(update={"faults": of_load[:1], "random": None})
    registry = context.workers.processes.schema_registry
    attempts = [wanted.histories, ()] if wanted.histories and wanted.decides_blame else [wanted.histories]
    for histories in attempts:
        replay = Replay(
            records=wanted.records, began_ms=wanted.timestamp_ms, schema_registry=registry, histories=histories
        )
        run = new_run(calm, runs=folder / "control", replay=replay)
        if not run.record() and not any(map(run.history.events().first, (Stalled, WorkloadFailed, FaultNotDone))):
            shutil.copytree(run.folder / evidence.OF_RUN, folder / evidence.OF_CONTROL)
            manifest.add(folder, folder / evidence.OF_CONTROL)
            return


@contextmanager
def withholding_records(context: FaultContext) -> Iterator[None]:
    """Let no Fetch of the program reach a broker meanwhile."""
    wire = context.cluster.wire
    assert wire is not None  # the requests of an application are recorded
    links = topology.all_worker_links(context.plan.scenario.workload.workers, context.cluster.brokers)
    try:
        for api in _FETCHES:
            wire.rule(f"{_RULE}/{api}", links=links, action="withhold", api=api, requests=0)
        context.aborted.wait(_LONGEST_POLL_S)
        yield
    finally:
        for api in _FETCHES:
            wire.release(f"{_RULE}/{api}")
