"""Check an application and begin or resume its exploration, for the command line and for pytest."""

import hashlib
from pathlib import Path

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.record import exploration
from onceproof.harness.record.exploration import Exploration
from onceproof.suite.campaigns.description import without_faults
from onceproof.suite.execution.runner import Runner

_DIGESTED_VERSION = 4  # of the plans whose digests stored explorations have


def checked_state(runner: Runner, file: Path, loaded: Scenario, *, seed: int | None, resume: bool) -> Exploration:
    """Return a new exploration of `file`, which is `loaded`, or with `resume` the one in the runner's folder, if any.

    Raises BadInput when the file cannot be explored here, or is not the one that is to be resumed.
    """
    if loaded.app is None:
        raise BadInput(f"{file}: app: missing; allowed: the description of an application, as `onceproof init` writes")
    without_faults(file, brought_by="explore")
    runner.check({str(file): loaded})
    folder = runner.folder
    planned = plan.make(loaded, 0)
    # Up to 0.4.0, the digest was that of a plan with the secrets of its commands, variables and URLs.
    texts = planned.to_json(_DIGESTED_VERSION), planned.to_json(_DIGESTED_VERSION, hide=str)
    digests = [hashlib.sha256(each.encode()).hexdigest()[:16] for each in texts]
    if not (resume and (folder / exploration.FILE).exists()):
        return Exploration(name=loaded.name, about=loaded.about, seed=1 if seed is None else seed, digest=digests[0])
    state = exploration.read(folder)
    if state.digest not in digests or seed not in (None, state.seed):
        what = "another description or Kafka release" if state.digest not in digests else f"the seed {state.seed}"
        raise BadInput(
            f"--resume: {folder / exploration.FILE} belongs to {what}; allowed: the same as before, or no --resume"
        )
    return state
