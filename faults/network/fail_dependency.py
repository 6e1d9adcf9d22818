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

`answer-lost` loses the response to one write after the other, with a commit after each loss. It prefers writes that it
has not hit yet, whichever connection they come on. It ends when `times` responses are lost and no further kind of
write comes, or after twice as many. Of a server that gets no write for 10 s, it loses the responses to reads.
"""

import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from operator import attrgetter
from typing import Annotated, ClassVar, Literal

from onceproof.faults import _shutdown
from onceproof.faults._cases import plan
from onceproof.faults._recovery import OfAllInstances, Recovery, not_fired, then_recovers
from onceproof.harness.context.dependencies.protocols import Owned
from onceproof.harness.context.fault import Case, FaultContext, FaultTraits, Key, Observed, PlannedFault, Scenario
from onceproof.harness.context.instances import Instances
from onceproof.harness.context.operations.operation import Operation
from onceproof.harness.context.operations.trap import Trap
from onceproof.harness.record.events import Outcome, OutputsDisturbed

# An outage is longer than ten retries of three seconds, and a delay longer than a time-out of ten.
_LASTS_S = {"answer-lost": 1, "outage": 35, "slow": 12, "killed": 3, "paused": 12}
_OF_OUR_SERVERS = ("killed", "paused")
_QUICK = ("answer-lost", "outage")
_ORDER = 232
_FIRST_WRITE_WITHIN_S = 10.0
_NEW_WRITE_WITHIN_S = 2.0


class FailDependencySpec(OfAllInstances):
    """The keys of `fail-dependency`, in addition to those of `RecoverySpec`.

    - `dependency`: the name of the dependency.
    - `mode`: `outage`, `answer-lost`, `slow`, `killed` or `paused`, as described above.
    - `times`: how many responses `answer-lost` loses at least.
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
                    case = of_server(f"dependency-{mode}", _ORDER, keys, quick={} if is_quick else None, does=does)
                    yield replace(case, beside_sweep="none" if mode == "answer-lost" else "each")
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


def lose_each_write(
    times: int, patience_s: float, *, lose: Callable[[Trap, float], bool], goes_on: Callable[[], bool]
) -> bool:
    """Lose responses as the text above says, and return whether any was lost. `lose` waits so long for a trap's hit."""
    taken: list[Operation] = []

    def lose_one(wanted: Callable[[Operation], bool], within_s: float) -> bool:
        trap = Trap(action="drop-response", aims_at=wanted)
        has_hit = lose(trap, within_s)
        if trap.caught is not None:
            taken.append(trap.caught)
        return has_hit

    def is_new_write(operation: Operation) -> bool:
        return operation.is_write and operation not in taken

    lost = 0
    while lost < 2 * times:
        is_lost = lose_one(is_new_write, _NEW_WRITE_WITHIN_S if lost else min(patience_s, _FIRST_WRITE_WITHIN_S))
        if not is_lost and lost < times:
            has_writes = any(operation.is_write for operation in taken)
            is_lost = lose_one(attrgetter("is_write") if has_writes else lambda _: True, patience_s)
        lost += is_lost
        if not (is_lost and goes_on()):
            break
    return lost > 0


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
        return self._strike(Trap(action="close", on_hit=cut), self._recovery.patience_s)

    def delay(self) -> bool:
        self._restore_later(close=False)
        most_ms = round(1000 * (self._recovery.patience_s + self._spec.lasts_s))
        delay = partial(self._proxies.delay_responses, self._links, most_ms, fault=self._recovery.id)
        return self._strike(Trap(action="watch", on_hit=delay), self._recovery.patience_s)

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
        return self._strike(Trap(action="watch", on_hit=self._server.pause), self._recovery.patience_s)

    def lose_responses(self) -> bool:
        patience_s = self._recovery.patience_s
        return lose_each_write(self._spec.times, patience_s, lose=self._lose, goes_on=self._goes_on)

    def _lose(self, trap: Trap, within_s: float) -> bool:
        is_lost = self._strike(trap, within_s)
        self._recovery()
        return is_lost

    def _goes_on(self) -> bool:
        """Wait for the next commit, and return whether it has come."""
        return self._recovery.until(partial(self._has_committed, time.monotonic()), self._recovery.patience_s)

    def _strike(self, trap: Trap, within_s: float) -> bool:
        """Set a trap, and return whether it has acted in time."""
        recovery = self._recovery
        self._tap.set(trap)
        try:
            recovery.until(lambda: trap.hits, within_s)
        finally:
            trap.end()
        if trap.hits:
            recovery.fired()
            recovery.undos.insert(0, partial(self._record, trap.hits[0].at))
        return bool(trap.hits)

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
