"""Check an application and begin or resume its exploration, for the command line and for pytest."""

import hashlib
from collections.abc import Callable
from functools import partial
from pathlib import Path

from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.progress import Progress
from onceproof.harness.cluster.pool import Clusters
from onceproof.harness.model import plan
from onceproof.harness.model.scenario import Scenario
from onceproof.harness.record import exploration
from onceproof.harness.record.exploration import Exploration
from onceproof.suite import batch, battery, preflight, repeat
from onceproof.suite.explore.explorer import Explorer, Limits
from onceproof.suite.explore.trials import Runner


def state_of(file: Path, loaded: Scenario, folder: Path, *, seed: int | None, resume: bool, master: str) -> Exploration:
    """Return a new exploration of `file`, which is `loaded`, or with `resume` the one in the folder if there is one.

    Raises BadInput when the file cannot be explored here, or is not the one that is to be resumed.
    """
    if loaded.app is None:
        raise BadInput(f"{file}: app: missing; allowed: the description of an application, as `onceproof init` writes")
    battery.without_faults(file, brought_by="explore")
    preflight.machine(master)
    preflight.check(loaded, str(file), master)
    preflight.writable(folder)
    digest = hashlib.sha256(plan.make(loaded, 0).to_json().encode()).hexdigest()[:16]
    if not (resume and (folder / exploration.FILE).exists()):
        return Exploration(name=loaded.name, about=loaded.about, seed=1 if seed is None else seed, digest=digest)
    state = exploration.read(folder)
    if state.digest != digest or seed not in (None, state.seed):
        what = "another description or Kafka release" if state.digest != digest else f"the seed {state.seed}"
        raise BadInput(f"--resume: {folder / exploration.FILE} is of {what}; allowed: the same, or no --resume")
    return state


def explore(
    file: Path,
    loaded: Scenario,
    state: Exploration,
    *,
    folder: Path,
    limits: Limits,
    clusters: Clusters,
    progress: Progress,
    say: Callable[[str], None],
    master: str,
) -> Exploration:
    """Go on with an exploration in a folder. Raises BadInput and HarnessError as `Explorer.explore` does."""
    command = partial(repeat.command, runs=folder, source=file)
    options = batch.Options(folder=folder, progress=progress, master=master, command=command)
    return Explorer(Runner(file=file, loaded=loaded, options=options, clusters=clusters), state, limits, say).explore()
