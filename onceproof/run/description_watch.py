"""Compare an application with its description until the first fault (`harness/judge/contradictions.py`).

What shows that the description is wrong ends the run. Anything else is shown as a hint once it has lasted, and is added
to the message of a wait that fails.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from onceproof.harness.base.errors import DeadlineError, DependencyError, HarnessError, WorkloadError
from onceproof.harness.cluster.admin_api.admin import AdminError
from onceproof.harness.cluster.network import topology
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.logged_errors import tail
from onceproof.harness.judge import contradictions
from onceproof.harness.judge.contradictions import Contradiction, Seen
from onceproof.harness.record.events import FaultBegins, Sent, WorkloadFailed

_HINT_AFTER_S = 10.0
_OF_HABITS = ("app.assignment", "app.group", "app.position")
_BEGINS = "the description does not fit the run"


class Contradicted(WorkloadError):
    """The description is wrong, so that the run shows nothing of its program, and is not judged."""

    def __init__(self, found: Contradiction, then: str = "") -> None:
        super().__init__(f"{_BEGINS}: {found.says}{then}")


def is_undisturbed(context: FaultContext) -> bool:
    """Return whether this is the run of an application, in which no fault has begun."""
    return context.plan.scenario.app is not None and context.history.events().first(FaultBegins) is None


def note(context: FaultContext, found: Contradiction) -> None:
    """Record a contradiction with which no run is valid. The run is still judged, and its findings stay."""
    context.history.append("harness", WorkloadFailed(reason=f"{_BEGINS}: {found.says}", code="wrong-description"))


class DescriptionWatch:
    """`look` is called again and again while the instances run."""

    def __init__(self, context: FaultContext, say: Callable[[str], None]) -> None:
        self._context, self._say = context, say
        self._since: dict[Contradiction, float] = {}
        self._said: set[str] = set()
        self._over = False

    def look(self) -> None:
        """Let the run end with a contradiction that has lasted, or show its hint."""
        self._over = self._over or not is_undisturbed(self._context)
        now, found = time.monotonic(), [] if self._over else _found(self._context)
        self._since = {each: self._since.get(each, now) for each in found}
        for each, since in self._since.items():
            if each.ends_after_s is not None and now - since >= each.ends_after_s:
                self._context.workers.failures.end(Contradicted(each))
            elif each.ends_after_s is None and now - since >= _HINT_AFTER_S and each.key not in self._said:
                self._said.add(each.key)
                self._say(self._context.plan.scenario.redaction.text(f"hint: {each.says}"))


@contextmanager
def explained(context: FaultContext) -> Iterator[None]:
    """Add what contradicts the description to a wait that fails in the block, or to the program's crash."""
    try:
        yield
    except (Contradicted, DependencyError):
        raise
    except HarnessError as error:
        failures = context.workers.failures
        crashed = error is failures.fatal or str(error) in failures.crashes
        if crashed or isinstance(error, DeadlineError | WorkloadError):
            # What a program has not done yet says nothing if it has crashed.
            found = [each for each in _found(context) if not (crashed and each.key in _OF_HABITS)]
            if sure := next((each for each in found if each.ends_after_s is not None), None):
                raise Contradicted(sure, f"; it ended so: {error}") from error
            error.args = ("; ".join([str(error), *(each.says for each in found[:1])]),)
        raise


def conclude(context: FaultContext) -> None:
    """Look once more, when all inputs are processed. Raises Contradicted if the outputs have gone elsewhere."""
    for each in _found(context):
        if each.key == "app.names" or each.key.startswith("outputs."):
            if each.ends_after_s is not None:
                raise Contradicted(each)
            note(context, each)


def _found(context: FaultContext) -> list[Contradiction]:
    scenario, tracker = context.plan.scenario, context.workers.tracker
    if scenario.app is None or tracker is None or not is_undisturbed(context):
        return []
    with suppress(AdminError, OSError, KeyError):  # a broker is slow, or an instance is yet to be started
        if not tracker.usage.connected:
            return list(filter(None, [_of_log(context)]))
        pipeline = context.names.pipeline
        seen = Seen(
            app=scenario.app,
            pipeline=pipeline,
            usage=tracker.usage,
            there=context.cluster.admin.topics() if tracker.usage.named - set(pipeline.on_cluster) else (),
            groups=frozenset[str]().union(*tracker.profile.groups.copy().values()),
            loaded=context.history.events().first(Sent) is not None,
        )
        found = contradictions.of_requests(seen, short=not scenario.inputs)
        return list(filter(None, [*found, contradictions.of_no_offsets(seen)]))
    return []


def _of_log(context: FaultContext) -> Contradiction | None:
    app, incarnations = context.plan.scenario.app, context.workers.incarnations
    assert app is not None
    if app.compose or not context.names.pipeline.on_cluster:  # a project has the brokers at an address of its own
        return None
    given = ",".join(context.cluster.bootstrap(topology.lane_of_worker(each)) for each in incarnations.workers)
    ports = {app.port or 0, *(int(each.rpartition(":")[2]) for each in given.split(","))}
    return contradictions.of_log(
        app, "\n".join(tail(incarnations.process(it).log) for it in incarnations.workers), ports
    )
