"""Send as many episodes again, to a fresh program and without faults.

Episodes may influence each other, as when they use up a finite stock. So a fault is blamed for a difference only if
this control run has none. Of a fault that also shapes the load, it keeps what that names `in_control_run`.

    control/<run>/     its folder; it is not judged by itself
    tables/control/    its episodes, which the verdict of the run reads
"""

import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.load_settings import Replay
from onceproof.harness.episodes import evidence
from onceproof.harness.record import manifest
from onceproof.harness.record.events import FaultNotDone, Stalled, WorkloadFailed
from onceproof.run.episodes.conduct import EpisodeConduct


def add(context: FaultContext, folder: Path, episodes: EpisodeConduct, new_run: Callable[..., Any]) -> None:
    """Add the episodes of a control run to a collected run folder; nothing if that run fails or stalls."""
    of_load = tuple(filter(None, (getattr(spec, "in_control_run", None) for spec in context.plan.scenario.faults)))
    calm = context.plan.scenario.model_copy(update={"faults": of_load[:1], "random": None})
    records, timestamp_ms = episodes.load
    replay = Replay(records=records, began_ms=timestamp_ms, schema_registry=context.workers.processes.schema_registry)
    run = new_run(calm, runs=folder / "control", replay=replay)
    if run.record() or any(map(run.history.events().first, (Stalled, WorkloadFailed, FaultNotDone))):
        return
    shutil.copytree(run.folder / evidence.OF_RUN, folder / evidence.OF_CONTROL)
    manifest.add(folder, folder / evidence.OF_CONTROL)
