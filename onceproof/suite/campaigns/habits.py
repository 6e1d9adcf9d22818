"""Read the habits of the workers from a run without faults, or from the calm beginning of a run."""

import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pyarrow.dataset as ds

from onceproof.harness.context.store import Opened, Serving
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.record import memberships
from onceproof.harness.record.campaign import Habits
from onceproof.harness.record.transaction_tracker import TransactionTracker
from onceproof.run.run import Run
from onceproof.suite.execution.finished_run import FinishedRun

_QUERIES_MIN = 50  # a client may make a few while it starts
_IDLE_MAX_S = 12.0
_EVERY_S = 0.2
_ASSIGNING = {memberships.CONSUMER, memberships.STREAMS, memberships.SHARE}


def of_run(finished: FinishedRun) -> Habits:
    """Return what a run has shown. An application that has committed nothing has shown only its time-outs."""
    run = finished.run
    tracker = run.workers.tracker if finished.results.counts.get("committed") else None
    return _shown(run, tracker, written(run.folder, run.plan.scenario) if tracker else None)


def of_calm_load(run: Run) -> Habits:
    """Return what a run of episodes shows before its first fault. Raises HarnessError.

    That a server gets no requests takes longer to see, so it is given as long as a run without faults would last.
    """
    work = run.plan.scenario.workload
    ends_at = time.monotonic() + min(work.records / work.records_per_s, _IDLE_MAX_S)
    outputs = [sink.name for sink in run.names.pipeline.sinks if not sink.compared or _has_rows(run, sink.name)]
    while True:
        shown = _shown(run, run.workers.tracker, outputs)
        is_idle = shown.idle_dependencies or len(shown.queried or ()) < len(run.plan.scenario.http_outputs)
        if not is_idle or time.monotonic() > ends_at or run.context.aborted.wait(_EVERY_S):
            return shown


def _has_rows(run: Run, output: str) -> bool:
    assert run.episodes is not None
    return output in run.episodes.outputs_reached or run.context.stores[output].size() > 0


def _shown(run: Run, tracker: TransactionTracker | None, outputs: list[str] | None) -> Habits:
    workers = run.workers
    scenario = run.plan.scenario
    return Habits(
        session_s=workers.session_timeout_s if scenario.app else scenario.workload.session_timeout_ms / 1000,
        transaction_s=workers.transaction_timeout_s,
        lock_s=workers.tracker.locks.lock_s if workers.tracker else 0.0,
        written=outputs,
        idle_dependencies=run.dependencies.idle() if tracker and scenario.dependencies else None,
        queried=_queried(run.context.stores) if scenario.http_outputs else None,
        **(of_requests(tracker) if tracker else {}),
    )


def _queried(stores: Mapping[str, Opened]) -> list[str]:
    calls = {name: store.calls() for name, store in stores.items() if isinstance(store, Serving)}
    return [name for name, of_store in calls.items() if sum(call.method == "GET" for call in of_store) >= _QUERIES_MIN]


def of_requests(tracker: TransactionTracker) -> dict[str, Any]:
    """Return the habits that the requests of an application show, by their names."""
    assigned = not _ASSIGNING.isdisjoint(tracker.memberships.protocols.values())
    return {
        "sends_offsets": tracker.profile.sends_offsets,
        "in_group": tracker.profile.has_session,
        "assigned": assigned,
    }


def written(folder: Path, loaded: Scenario) -> list[str]:
    """Return the outputs that got a record in the run with this folder. An internal one is taken to have."""

    def has_rows(path: Path) -> bool:
        return path.is_dir() and ds.dataset(path).count_rows() > 0

    outputs, sinks = folder / "tables" / "outputs.parquet", loaded.pipeline.sinks
    return [each.name for each in sinks if not each.compared or has_rows(outputs / f"topic={each.name}")]
