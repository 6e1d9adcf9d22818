"""Make a dependency of an application fail, whatever its protocol is.

    [[faults]]
    name = "fail-dependency"
    dependency = "cache"             # a table [dependencies.cache]
    mode = "outage"
    at_s = 3
    lasts_s = 35

`mode` is one of these. The fault counts only with the evidence in brackets.

    outage        connections are closed, and new ones are refused (an instance fails to connect)
    answer-lost   the server responds, and the connection is closed instead (the server has sent a response)
    slow          responses are held for lasts_s (the server has sent a response)
    killed        the server is killed, and started again with its {state} (an instance fails to connect)
    paused        the server is stopped with SIGSTOP (a request arrives)

The last two need a dependency with a `command`. `lasts_s` counts from the evidence, and the failure ends sooner if the
application has given up, as with `fail-output`.

onceproof cannot tell the response to a write from that to a read or a health check. So `answer-lost` loses the first
response, then the second one after the next commit, and so on, `times` times in all.
"""

import threading
import time
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Annotated, Any, ClassVar, Literal

from onceproof.faults._cases import plan
from onceproof.faults._recovery import OfAllInstances, Recovery, not_fired, then_recovers
from onceproof.harness.base.forwarding import Direction
from onceproof.harness.context.dependencies.running import Dependencies
from onceproof.harness.context.fault import Case, FaultContext, Key, Observed, PlannedFault, Scenario
from onceproof.harness.context.instances import Instances
from onceproof.harness.record.events import Connecting, Outcome

# An outage is longer than ten retries of three seconds, and a delay longer than a time-out of ten.
_LASTS_S = {"answer-lost": 1, "outage": 35, "slow": 12, "killed": 3, "paused": 12}
_OF_OUR_SERVERS = ("killed", "paused")
_QUICK = ("answer-lost", "outage")
_ORDER = 232


class FailDependencySpec(OfAllInstances):
    """The keys of `fail-dependency`, in addition to those of `RecoverySpec`.

    - `dependency`: the name of the dependency.
    - `mode`: `outage`, `answer-lost`, `slow`, `killed` or `paused`, as described above.
    - `times`: how many responses `answer-lost` loses.
    """

    dependency: Annotated[str, Key(max_length=200)]
    mode: Literal["outage", "answer-lost", "slow", "killed", "paused"]
    times: Annotated[int, Key(ge=1, le=10)] = 6

    @property
    def says(self) -> str:
        """The fault in words."""
        return f"{self.dependency}: {self.mode}"

    def wrong_dependency(self, dependencies: Mapping[str, Any]) -> str:
        """Return the key that these dependencies do not allow; empty if there is none."""
        if self.dependency not in dependencies:
            return f"dependency: {self.dependency}; allowed: {', '.join(dependencies) or 'one of [dependencies]'}"
        if self.mode in _OF_OUR_SERVERS and not dependencies[self.dependency].command:
            return f"mode: {self.mode}; allowed only if {self.dependency} has a `command`, since it is your server"
        return ""


class FailDependency:
    """A dependency fails for all instances."""

    name: ClassVar = "fail-dependency"
    about: ClassVar = "Cuts off, delays, kills or pauses a server that the application uses, or loses its responses."
    params: ClassVar = FailDependencySpec
    missing = staticmethod(not_fired)

    def cases(self, scenario: Scenario, _observed: Observed, /) -> Iterator[Case]:
        """Yield each failure that a dependency can have."""
        for mode, lasts_s in _LASTS_S.items():
            for name, dependency in scenario.dependencies.items():
                if dependency.command or mode not in _OF_OUR_SERVERS:
                    keys = {"dependency": name, "mode": mode, "at_s": 3, "lasts_s": lasts_s}
                    yield plan(f"dependency-{mode}", _ORDER, keys, subject=name, quick={} if mode in _QUICK else None)

    def inject(self, context: FaultContext, fault: PlannedFault[FailDependencySpec]) -> Recovery:
        """Begin to follow the history."""
        return Recovery(context, fault)

    @then_recovers
    def hold(self, context: FaultContext, fault: PlannedFault[FailDependencySpec], recovery: Recovery) -> str | None:
        """Let the dependency fail, and wait for the recovery."""
        assert isinstance(context.workers, Instances)
        spec = fault.spec
        failure = _Failure(context.workers.dependencies, spec.dependency, recovery)
        if spec.mode == "answer-lost":
            is_met = failure.lose_responses(spec.times)
        else:
            begin = {"outage": failure.cut, "slow": failure.delay, "killed": failure.kill, "paused": failure.pause}
            if is_met := recovery.until(begin[spec.mode](), recovery.patience_s):
                recovery.fired()
                recovery.await_giving_up(spec.lasts_s)
        return None if is_met else f"no instance was seen to use {spec.dependency} within {recovery.patience_s:.0f} s"


class _Failure:
    """The methods that begin a failure return the question whether the application has met it."""

    def __init__(self, dependencies: Dependencies, name: str, recovery: Recovery) -> None:
        self._dependencies = dependencies
        self._proxies = dependencies.proxies
        self._tap = dependencies.taps[name]
        self._name = name
        self._recovery = recovery

    def cut(self) -> Callable[[], bool]:
        self._restore_later(close=True)
        since = time.monotonic()
        self._proxies.break_links([self._name], "cut", fault=self._recovery.id)
        return partial(self._was_refused, since)

    def delay(self) -> Callable[[], bool]:
        self._restore_later(close=False)
        most_s = self._recovery.patience_s + self._recovery.spec.lasts_s
        hold = partial(self._proxies.delay_responses, [self._name], round(1000 * most_s), fault=self._recovery.id)
        return self._before("response", 1, hold)

    def kill(self) -> Callable[[], bool]:
        server = self._dependencies.servers[self._name]
        is_met = self.cut()  # Toxiproxy would accept connections, which a dead server does not
        server.kill()
        self._recovery.undos.append(server.start)
        return is_met

    def pause(self) -> Callable[[], bool]:
        """Stop the server just before a request, since a client that already waits sends nothing more."""
        server = self._dependencies.servers[self._name]
        self._recovery.undos.append(server.resume)
        return self._before("request", 1, server.pause)

    def lose_responses(self, times: int) -> bool:
        """Return whether a response was lost."""
        recovery = self._recovery
        drop = partial(self._proxies.break_links, [self._name], "responses-lost", fault=recovery.id)
        for nth in range(1, times + 1):
            self._restore_later(close=True)
            if not recovery.until(self._before("response", nth, drop), recovery.patience_s):
                return nth > 1
            recovery.fired()
            recovery()
            if nth < times and not recovery.until(partial(self._has_committed, time.monotonic()), recovery.patience_s):
                break
        return True

    def _before(self, direction: Direction, nth: int, action: Callable[[], None]) -> Callable[[], bool]:
        done = threading.Event()

        def act() -> None:
            action()
            done.set()

        self._recovery.undos.append(self._tap.before(direction, nth, act))
        return done.is_set

    def _restore_later(self, *, close: bool) -> None:
        restore = partial(self._proxies.restore_links, [self._name], fault=self._recovery.id, close=close)
        self._recovery.undos.append(restore)

    def _was_refused(self, since: float) -> bool:
        failed = (event for event in self._recovery.of(Connecting) if event.outcome == "no-listener")
        return any(event.dependency == self._name and event.t > since for event in failed)

    def _has_committed(self, since: float) -> bool:
        return any(event.type == "ok" and event.at > since for event in self._recovery.of(Outcome))


FAULT = FailDependency()
