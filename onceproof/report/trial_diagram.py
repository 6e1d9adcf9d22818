"""The operations of a trial of the sweep as a sequence diagram, with a lane for each server."""

from collections.abc import Iterator

from onceproof.harness.record.events import SeenOperation, TrialEnded
from onceproof.report import sequence
from onceproof.report.scene import Scene
from onceproof.report.steps import KAFKA, Step

_SOME_INSTANCE = "an instance"
_CALLER = "the caller"
_FATES = {
    "withhold": "never delivered",
    "hold": "held, and delivered later",
    "close": "lost on its way; the connection is closed",
    "answer": "an error; it has no effect",
    "drop-response": "delivered, but the response is lost",
    "keep-response": "delivered, but the response is kept back",
}


def trial_of(scene: Scene) -> TrialEnded | None:
    """Return the trial that the first sample of a finding is about; None if it is about none."""
    told = next((sample.get("trial") for sample in scene.samples), None)
    episode = told["episode"] if isinstance(told, dict) else None
    return next((event for event in scene.run.events.of(TrialEnded) if episode in event.episodes), None)


def steps_of(trial: TrialEnded, start: float) -> list[Step]:
    """Return its operations and what was done to the instances, in seconds since a run's `start`."""
    return sorted(_steps(trial, start), key=lambda step: step.at)


def of_trial(trial: TrialEnded, start: float) -> sequence.Diagram:
    """Return its diagram."""
    return sequence.of_steps(steps_of(trial, start), about=f"The operations of the trial {trial.trial}")


def _steps(trial: TrialEnded, start: float) -> Iterator[Step]:
    yield from (Step(at=moment.at - start, says=moment.says) for moment in trial.moments)
    for operation in trial.operations:
        yield Step(
            at=operation.at - start,
            says=operation.label,
            who=_SOME_INSTANCE if operation.worker is None else f"worker-{operation.worker}",
            whom=_lane(operation),
            answer=_FATES.get(operation.action, ""),
            failed=bool(operation.action),
            notable=operation.is_write,
        )


def _lane(operation: SeenOperation) -> str:
    return operation.server or (_CALLER if operation.worker is None else KAFKA)
