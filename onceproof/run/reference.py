"""Run an application twice more without faults, on the load of a run, for `[model] reference = "fault-free"`.

    reference/<run>/                       the folders of the two runs; they are not judged
    tables/reference-1.parquet, -2         their outputs, which the verdict of the run takes as its model

They follow the run, since only then it is known how many inputs its faults have made it send.

They send no bait. Their keys and values are compared by structure after decoding; without a format, objects and arrays
are read as JSON.
"""

import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pyarrow.dataset as ds

from onceproof.harness.base.errors import WorkloadError
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.load_settings import Replay
from onceproof.harness.model.pipelines.numbering import STRIDE
from onceproof.harness.record import manifest
from onceproof.harness.record.events import KeysRetired, Stalled
from onceproof.harness.record.tables import REFERENCES


def add(context: FaultContext, folder: Path, new_run: Callable[..., Any], master: str) -> None:
    """Add the outputs of two reference runs to a collected run folder.

    `new_run` makes a `Run` of a scenario, `runs` and `replay`. Raises WorkloadError when one of them fails or
    does not come to rest.
    """
    from onceproof.verifiers.collect import schemas

    calm = context.plan.scenario.model_copy(update={"faults": (), "random": None})
    sent = ds.dataset(sorted(map(str, folder.glob("ledger/sent-*.parquet")))).count_rows(ds.field("number") < STRIDE)
    processes = context.workers.processes
    retired = {each.topic: each.keys for each in context.history.events().of(KeysRetired)}
    replay = Replay(
        records=sent, began_ms=processes.began_ms, schema_registry=processes.schema_registry, retired=retired
    )
    for name in REFERENCES:
        run = new_run(calm, runs=folder / "reference", replay=replay)
        failed = run.record()
        says = (
            failed.reasons[0].says if failed else next((each.reason for each in run.history.events().of(Stalled)), "")
        )
        if says:
            raise WorkloadError(f"the reference run {run.folder} gives no model: {says}")
        shutil.copytree(run.folder / "tables" / "outputs.parquet", folder / "tables" / name)
        manifest.add(folder, folder / "tables" / name)
    if written := schemas.store(context.names.pipeline, processes.schema_registry, folder, master):
        manifest.add(folder.resolve(), written)
