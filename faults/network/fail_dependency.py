"""Make a dependency of an application fail, whatever its protocol is.

    [[faults]]
    name = "fail-dependency"
    dependency = "cache"             # a table [dependencies.cache]; an HTTP output; or database, s3 or catalog
    mode = "outage"
    at_s = 3
    lasts_s = 35

`mode` is one of these:

    outage        connections are closed, and new ones are refused
    answer-lost   the server responds, and the connection is closed instead
    slow          responses are held for lasts_s
    killed        the server is killed, and started again with its files
    paused        the server is frozen

The last two need a server that the run has started. Each failure begins at a request or a response of an instance, and
does not count without one. It ends sooner than `lasts_s` if the application has given up, as with `fail-output`.

onceproof cannot tell the response to a write from that to a read or a health check. So `answer-lost` loses up to two
series of `times` responses, with a commit after each loss. The first series goes one response further in a connection
each time. If the application repeats up to six requests on a connection, such as a ping, an update and a commit, each
of them loses a response. That series may be left out where no connection carries 60 responses in two seconds. The
second series counts over all connections, so it reaches short ones too: it loses the next response, then the second
one, and so on. Which requests it hits depends on timing.
"""

import threading
import time
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Annotated, ClassVar, Literal

from onceproof.faults import _shutdown
from onceproof.faults._cases import plan
from onceproof.faults._recovery import OfAllInstances, Recovery, not_fired, then_recovers
from onceproof.harness.base.forwarding import Direction
from onceproof.harness.context.dependencies.protocols import Owned
from onceproof.harness.context.dependencies.tap import Tap
from onceproof.harness.context.fault import Case, FaultContext, FaultTraits, Key, Observed, PlannedFault, Scenario
from onceproof.harness.context.instances import Instances
from onceproof.harness.record.events import Outcome, OutputsDisturbed

# An outage is longer than ten retries of three seconds, and a delay longer than a time-out of ten.
_LASTS_S = {"answer-lost": 1, "outage": 35, "slow": 12, "killed": 3, "paused": 12}
_OF_OUR_SERVERS = ("killed", "paused")
_QUICK = ("answer-lost", "outage")
_ORDER = 232
_STEP_WITHIN_S = 2.0
_Arm = Callable[[Callable[[], None]], Callable[[], None]]


class FailDependencySpec(OfAllInstances):
    """The keys of `fail-dependency`, in addition to those of `RecoverySpec`.

    - `dependency`: the name of the dependency.
    - `mode`: `outage`, `answer-lost`, `slow`, `killed` or `paused`, as described above.
    - `times`: how many responses `answer-lost` loses in each series.
    - `terminate`: whether all instances get SIGTERM after `lasts_s`, while the failure goes on.
    """

    dependency: Annotated[str, Key(max_length=200)]
    mode: Literal["outage", "answer-lost", "slow", "killed", "paused"]
    times: Annotated[int, Key(ge=1, le=10)] = 6
    terminate: bool = False

    @property
    def says(self) -> str:
        """The fault in words."""
        return f"{self.dependency}: {self.mode}{', and SIGTERM' if self.terminate else ''}"

    def wrong_dependency(self, is_owned: Mapping[str, bool]) -> str:
        """Return the key that these dependencies do not allow; empty if there is none."""
        if self.dependency not in is_owned:
            return f"dependency: {self.dependency}; allowed: {', '.join(is_owned) or 'one of [dependencies]'}"
        if self.mode in _OF_OUR_SERVERS and not is_owned[self.dependency]:
            return f"mode: {self.mode}; allowed for {self.dependency}, which no run may stop: outage, answer-lost, slow"
        return _shutdown.problem(self.mode) if self.terminate else ""


class FailDependency:
    """A dependency fails for all instances."""

    name: ClassVar = "fail-dependency"
    about: ClassVar = "Cuts off, delays, kills or pauses a server that the application uses, or loses its responses."
    params: ClassVar = FailDependencySpec
    missing = staticmethod(not_fired)

    def traits(self, spec: FailDependencySpec, /) -> FaultTraits:
        """Return which dependency needs links."""
        return FaultTraits(dependency=spec.dependency)

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield each failure that a dependency can have, unless another fault has that plan for an output in it."""
        for name, is_owned in scenario.fallible_dependencies.items():
            sinks = map(observed.pipeline.sink, scenario.outputs_in(name))
            covered = {mode for sink in sinks for mode in sink.traits.modes}
            is_declared = name in (*scenario.dependencies, *(observed.queried or ()))
            # A server of the run that holds no output may be used only now and then, as for checkpoints.
            suits = is_declared or bool(scenario.outputs_in(name))
            is_idle = name in (observed.idle_dependencies or ())
            skipped = f"the application sent nothing to {name} during the load" if is_idle else ""
            of_server = partial(plan, subject=name, suits=suits, skipped=skipped)
            for mode, lasts_s in _LASTS_S.items():
                if mode not in covered and (is_owned or mode not in _OF_OUR_SERVERS):
                    keys = {"dependency": name, "mode": mode, "at_s": 3, "lasts_s": lasts_s}
                    is_quick = is_declared and mode in _QUICK
                    does = f"The dependency {name} was made to fail for a while ({mode})."
                    yield of_server(f"dependency-{mode}", _ORDER, keys, quick={} if is_quick else None, does=does)
            if "outage" not in covered and observed.pipeline.guarantee != "at-most-once":
                keys = {"dependency": name, "mode": "outage", **_shutdown.KEYS}
                does = f"The instances got SIGTERM while {name} could not be reached."
                yield of_server("dependency-outage@shutdown", _ORDER, keys, quick=None, does=does)

    def inject(self, context: FaultContext, fault: PlannedFault[FailDependencySpec]) -> Recovery:
        """Begin to follow the history."""
        return Recovery(context, fault)

    @then_recovers
    def hold(self, _context: FaultContext, fault: PlannedFault[FailDependencySpec], recovery: Recovery) -> str | None:
        """Let the dependency fail, and wait for the recovery."""
        spec = fault.spec
        failure = _Failure(spec, recovery)
        begin = {
            "answer-lost": failure.lose_responses,
            "outage": failure.cut,
            "slow": failure.delay,
            "killed": failure.kill,
            "paused": failure.pause,
        }
        if not begin[spec.mode]():
            return f"no instance was seen to use {spec.dependency} within {recovery.patience_s:.0f} s"
        if spec.mode != "answer-lost":
            recovery.await_giving_up(spec.lasts_s)
        if spec.terminate:
            _shutdown.end_all(recovery)
        return None


def lose_in_series(
    tap: Tap, times: int, patience_s: float, *, lose: Callable[[_Arm, float], bool], goes_on: Callable[[], bool]
) -> bool:
    """Lose responses by their step on a busy connection, then by a count over all. Return whether any was lost."""
    has_lost = False
    for step in range(1, times + 1):
        if lose(partial(tap.before_step, step), _STEP_WITHIN_S):
            has_lost = True
            if not goes_on():
                return True
        elif not has_lost:  # no connection is busy
            break
    for nth in range(1, times + 1):
        if not lose(partial(tap.before, "response", nth), patience_s):
            break
        has_lost = True
        if nth < times and not goes_on():
            break
    return has_lost


class _Failure:
    """The public methods begin a failure, and return whether the application has met it."""

    def __init__(self, spec: FailDependencySpec, recovery: Recovery) -> None:
        assert isinstance(recovery.context.workers, Instances)
        dependencies = recovery.context.workers.dependencies
        self._server = dependencies.servers[spec.dependency]
        self._proxies = dependencies.links.proxies
        self._links = dependencies.links.names[spec.dependency]
        self._tap = dependencies.links.taps[spec.dependency]
        self._spec = spec
        self._recovery = recovery

    def cut(self) -> bool:
        self._restore_later(close=True)
        cut = partial(self._proxies.break_links, self._links, "cut", fault=self._recovery.id)
        return self._strike_at("request", cut, drops=True)

    def delay(self) -> bool:
        self._restore_later(close=False)
        most_ms = round(1000 * (self._recovery.patience_s + self._spec.lasts_s))
        delay = partial(self._proxies.delay_responses, self._links, most_ms, fault=self._recovery.id)
        return self._strike_at("response", delay)

    def kill(self) -> bool:
        assert isinstance(self._server, Owned)  # `wrong_dependency`
        if not self.cut():  # Toxiproxy would accept connections, which a dead server does not
            return False
        self._server.kill()
        self._recovery.undos.append(self._server.revive)
        return True

    def pause(self) -> bool:
        assert isinstance(self._server, Owned)
        self._recovery.undos.append(self._server.resume)
        return self._strike_at("request", self._server.pause)

    def lose_responses(self) -> bool:
        patience_s = self._recovery.patience_s
        return lose_in_series(self._tap, self._spec.times, patience_s, lose=self._lose, goes_on=self._goes_on)

    def _lose(self, arm: _Arm, within_s: float) -> bool:
        """Close the connections in place of the response that `arm` chooses, and return whether that has come."""

        def drop() -> None:
            self._restore_later(close=True)
            self._proxies.break_links(self._links, "responses-lost", fault=self._recovery.id)

        is_lost = self._strike(arm, drop, within_s)
        self._recovery()
        return is_lost

    def _goes_on(self) -> bool:
        """Wait for the next commit, and return whether it has come."""
        return self._recovery.until(partial(self._has_committed, time.monotonic()), self._recovery.patience_s)

    def _strike_at(self, direction: Direction, action: Callable[[], None], *, drops: bool = False) -> bool:
        """Act before the next request or response, and return whether that has come."""
        return self._strike(partial(self._tap.before, direction, 1), action, self._recovery.patience_s, drops=drops)

    def _strike(self, arm: _Arm, action: Callable[[], None], within_s: float, *, drops: bool = False) -> bool:
        """Give an action to the tap through `arm`, and return whether it was done in time."""
        recovery = self._recovery
        done = threading.Event()
        began = 0.0

        def act() -> None:
            nonlocal began
            began = time.monotonic()
            action()
            done.set()
            if drops:
                raise ConnectionAbortedError

        cancel = arm(act)
        try:
            recovery.until(done.is_set, within_s)
        finally:
            cancel()  # it waits for an action that has begun
        if not done.is_set():
            return False
        recovery.fired()
        recovery.undos.insert(0, partial(self._record, began))
        return True

    def _record(self, began: float) -> None:
        context = self._recovery.context
        names = [self._spec.dependency, *context.plan.scenario.outputs_in(self._spec.dependency)]
        mode = self._spec.mode
        context.note(OutputsDisturbed(fault=self._recovery.id, outputs=names, mode=mode, since=began, reached=began))

    def _restore_later(self, *, close: bool) -> None:
        restore = partial(self._proxies.restore_links, self._links, fault=self._recovery.id, close=close)
        self._recovery.undos.append(restore)

    def _has_committed(self, since: float) -> bool:
        return any(event.type == "ok" and event.at > since for event in self._recovery.of(Outcome))


FAULT = FailDependency()
