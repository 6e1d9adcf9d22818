"""Begin the load before the application starts, so that its first batch has rows, as it does in production.

A fault with the trait `backlog` asks for that. An application may rightly begin at the end of its input, as Spark does
by default, and it then owes nothing for the backlog. Its first Fetch shows this, and the run begins again without one.

Share groups, pipelines of several stages, and inputs in files or tables get no backlog.
"""

from collections.abc import Iterator
from contextlib import contextmanager

from onceproof.harness.base.errors import HarnessError
from onceproof.harness.context.context import FaultContext
from onceproof.harness.model.plans.plan import Plan
from onceproof.harness.record.events import Event


class BacklogSkipped(HarnessError):
    """The application has begun behind inputs that were sent before it started."""


def is_wanted(plan: Plan) -> bool:
    """Return whether the faults of a plan ask for a backlog, and the run can have one.

    Only the Fetches of a topic show where an application begins. A later stage might miss what an earlier one writes
    before both are ready, a file of inputs might end before the first commit, and a fault at a phase counts
    transactions from when the instances are ready.
    """
    scenario, pipeline = plan.scenario, plan.scenario.pipeline
    early = [each.traits.backlog for each in plan.faults if each.traits.before_load]
    if scenario.app is None or not early or not all(early) or any(each.spec.first_stops for each in plan.faults):
        return False
    if any(step.when == "after-start" for step in scenario.setup):
        return False
    loaded = [each for each in pipeline.sources if not each.preloaded]
    lasting = all(each.traits.log and not scenario.loads[each.name].from_file for each in loaded)
    return lasting and len(pipeline.stages) == 1 and not pipeline.stages[0].share


@contextmanager
def watched(context: FaultContext) -> Iterator[None]:
    """End the waits of a block with BacklogSkipped if the first Fetch of an input partition is not at its beginning."""
    tracker, watching = context.workers.tracker, True
    assert tracker is not None

    def look(_event: Event | None = None) -> None:
        if watching and any(tracker.first_fetches.copy().values()):
            context.workers.failures.end(BacklogSkipped("the application begins at the end of its input"))

    context.history.listen(look)
    try:
        yield
        look()
        context.workers.failures.check()
    finally:
        watching = False
