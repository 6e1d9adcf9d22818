"""Replace the instances of an application with its next version (`[app.next]`), under load.

    [[faults]]
    name = "deploy"
    at_s = 4
    how = "rolling"                  # default: one after the other; or "at-once": all end before any starts
    back = false                     # default; true: after `lasts_s`, the first version is deployed again

Each instance gets SIGTERM, and SIGKILL if it still runs after `stop_s`. Its replacement keeps the same number,
`{state}` folder and transactional id. A rolling deploy moves on to the next instance when the replacement has
committed, or has had enough time to commit. The fault ends when all instances have recovered. The new version stays
deployed.
"""

import time
from collections.abc import Iterator, Sequence
from functools import partial
from typing import ClassVar, Literal

from onceproof.faults._cases import plan
from onceproof.faults._recovery import Recovery, RecoverySpec, not_fired, then_recovers
from onceproof.harness.context import groups
from onceproof.harness.context.fault import Case, FaultContext, Observed, Pipeline, PlannedFault, Scenario
from onceproof.harness.context.instances import Instances
from onceproof.harness.record.events import Deployed, Outcome

_EXIT_MARGIN_S, _EVERY_S = 10.0, 0.05
_IDLE_S = 5.0  # for so long an instance must have no partitions, before no commit of it is waited for


class DeploySpec(RecoverySpec):
    """The keys of `deploy`, in addition to those of `RecoverySpec`.

    - `how`: whether the instances are replaced one by one (`rolling`) or all together (`at-once`).
    - `back`: whether to roll back to the first version, in the same way, after the next version has run for `lasts_s`.
    """

    how: Literal["rolling", "at-once"] = "rolling"
    back: bool = False

    @property
    def hits_all(self) -> bool:
        """It replaces every instance that has a next version."""
        return True

    @property
    def says(self) -> str:
        """The fault in words."""
        return f"deploy, {self.how}" + ", and back" * self.back

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:  # noqa: ARG002
        """Return the key that this pipeline cannot have; empty if there is none."""
        return "" if pipeline.deployable else "name: deploy: allowed only with a table [app.next], or `next` in a stage"


class Deploy:
    """The instances are replaced by another version."""

    name: ClassVar = "deploy"
    about: ClassVar = (
        "Replaces an application's instances with its next version, one by one or all at once, and can roll back."
    )
    params: ClassVar = DeploySpec
    missing = staticmethod(not_fired)

    def cases(self, _scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield each kind of deploy, for an application that has a next version."""
        fields = {"suits": bool(observed.pipeline.deployable), "alone": True}
        does = "The instances were replaced by the next version, one after the other."
        yield plan("deploy-rolling", 30, {"how": "rolling", "at_s": 3}, does=does, **fields)
        does = "All instances were replaced by the next version at once."
        yield plan("deploy-at-once", 30, {"how": "at-once", "at_s": 3}, quick=None, does=does, **fields)
        back = {"how": "rolling", "at_s": 3, "back": True, "lasts_s": 3}
        does = "The next version was deployed, and rolled back."
        yield plan("deploy-rollback", 30, back, quick=None, does=does, **fields)

    def inject(self, context: FaultContext, fault: PlannedFault[DeploySpec]) -> Recovery:
        """Begin to follow the history."""
        return Recovery(context, fault)

    @then_recovers
    def hold(self, context: FaultContext, fault: PlannedFault[DeploySpec], recovery: Recovery) -> str | None:
        """Replace the instances, and wait for the recovery."""
        pipeline, spec = context.names.pipeline, fault.spec
        workers = [
            it for it in context.workers.incarnations.workers if pipeline.stage_of(it).name in pipeline.deployable
        ]
        if not _have_committed(recovery, workers):
            return "the first version had not committed anything"
        recovery.fired()
        versions: list[Literal["first", "next"]] = ["next", "first"] if spec.back else ["next"]
        for version in versions:
            recovery.idle(spec.lasts_s if version == "first" else 0)
            for some in [workers] if spec.how == "at-once" else [[each] for each in workers]:
                _replace(recovery, some, version)
                _have_committed(recovery, some)
            groups.learn(context)
        return None


def _replace(recovery: Recovery, workers: Sequence[int], version: Literal["first", "next"]) -> None:
    context, instances, app = recovery.context, recovery.context.workers, recovery.context.plan.scenario.app
    assert isinstance(instances, Instances)
    assert app is not None
    incarnations, deadline = instances.incarnations, time.monotonic() + app.stop_s + _EXIT_MARGIN_S
    for worker in workers:
        incarnations.keep_down(worker)
        recovery.undos.append(partial(incarnations.release, worker))
        incarnations.leave(worker)
    for worker in workers:
        while incarnations.process(worker).running and time.monotonic() < deadline:
            recovery.idle(_EVERY_S)
        if incarnations.process(worker).running:
            instances.kill(worker)
        incarnations.process(worker).wait(_EXIT_MARGIN_S)
        (instances.on_next.add if version == "next" else instances.on_next.discard)(worker)
        role, last = f"worker-{worker}", incarnations.number(worker)
        context.note(Deployed(fault=recovery.id, role=role, incarnation=last, version=version))
    recovery.follow()
    recovery()


def _have_committed(recovery: Recovery, workers: Sequence[int]) -> bool:
    """Wait until each of these instances has committed or has no work. Return whether any has committed."""
    context, deadline, busy_at = recovery.context, time.monotonic() + recovery.patience_s, time.monotonic()
    since = {f"worker-{each}": context.workers.incarnations.number(each) for each in workers}
    while True:
        commits = context.history.events().of(Outcome, type="ok")
        silent = set(workers) - {each.worker for each in commits if each.incarnation >= since.get(each.source, 0)}
        if any(map(recovery.has_work, silent)):
            busy_at = time.monotonic()
        if not silent or time.monotonic() > min(deadline, busy_at + _IDLE_S):
            return len(silent) < len(workers)
        recovery.idle(4 * _EVERY_S)


FAULT = Deploy()
