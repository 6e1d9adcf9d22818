"""Delay requests of one API or lose their responses, again and again, at moments and for times that the seed chooses.

    [[faults]]
    name = "late-requests"
    path = "brokers"                 # or "clients", "controllers"
    api = "WriteTxnMarkers"
    how = ["reset", "answer-lost"]   # default
    delay_max_s = 1                  # default
    at_s = 0
    lasts_s = 20

For each request that is hit, the seed chooses one of the values in `how`:

    reset         the sender's connection is reset, so it retries at once; the request still arrives, later
    answer-lost   the request takes effect, and the connection is closed in place of the answer
    held          the request and all retries wait for half of `delay_max_s` or more, and then arrive in any order
    answer-held   the request takes effect, and its answer waits that long

A proxy, a load balancer or a congested route can do each of these things. No request is changed, copied or made up, and
the requests of one connection keep their order. After `lasts_s`, no further request is hit, but the last delay runs to
its end.
"""

import random
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Annotated, ClassVar, Literal

from onceproof.faults.requests._requests import wire
from onceproof.harness.cluster.network.request_proxy import Action
from onceproof.harness.context.fault import (
    DeadlineError,
    Events,
    FaultContext,
    FaultSpec,
    FaultTraits,
    Ingredient,
    Key,
    PlannedFault,
    Undo,
    topology,
)
from onceproof.harness.record.apis import AnyApi
from onceproof.harness.record.events import FaultTarget, RequestMatched

How = Literal["reset", "answer-lost", "held", "answer-held"]
Path = Literal["clients", "brokers", "controllers"]
ACTIONS: Mapping[How, Action] = {
    "reset": "late",
    "answer-lost": "drop-response",
    "held": "hold",
    "answer-held": "hold-response",
}


class LateRequestsSpec(FaultSpec):
    """The keys of `late-requests`.

    - `path`: which requests are hit: those that the workers send (`clients`), those between `brokers`, or those that
      any node sends to the `controllers`.
    - `api`: the API of the requests that are hit. Brokers send each other `Fetch`, `WriteTxnMarkers`,
      `WriteShareGroupState` and, to verify a transaction, `AddPartitionsToTxn`. Controllers receive `Fetch`, and the
      APIs that are listed here from `Vote` on.
    - `how`: what may happen to a request, as described above.
    - `delay_max_s`: the longest delay, in seconds. The pause before the next request is hit lasts up to half as long.
    """

    path: Path
    api: AnyApi
    how: Annotated[tuple[How, ...], Key(strict=False, min_length=1)] = ("reset", "answer-lost")
    delay_max_s: Annotated[float, Key(ge=0.05, le=120)] = 1.0


class LateRequests:
    """Requests of one API are late, or lose their answers."""

    name: ClassVar = "late-requests"
    about: ClassVar = (
        "Delays random requests of clients, brokers or controllers until after their retries, or loses their responses."
    )
    params: ClassVar = LateRequestsSpec
    needs: ClassVar = frozenset({"links"})
    ingredients: ClassVar = (Ingredient(slot="requests"),)

    def wired(self, spec: LateRequestsSpec) -> list[str]:
        """Return the links of the path."""
        if spec.path == "clients":
            return topology.all_worker_links(len(topology.LANES) - 1)
        if spec.path == "brokers":
            return topology.among_brokers()
        return topology.to_controllers()

    def traits(self, spec: LateRequestsSpec, /) -> FaultTraits:
        """Return that it delays requests, which on other paths than the clients' takes the links of nodes."""
        return FaultTraits(delays_requests=True, needs=() if spec.path == "clients" else ("node-links",))

    def inject(self, context: FaultContext, fault: PlannedFault[LateRequestsSpec]) -> Undo:
        """Record the target; the requests are taken in `hold`."""
        context.note(
            FaultTarget(fault=fault.id, role=fault.spec.path, node=f"each {fault.spec.api}", api=fault.spec.api)
        )
        return lambda: None

    def hold(self, context: FaultContext, fault: PlannedFault[LateRequestsSpec], _undo: Undo) -> None:
        """Take one request after the other until `lasts_s` has passed."""
        spec, end = fault.spec, time.monotonic() + fault.spec.lasts_s
        dice = random.Random(f"{context.plan.seed} {spec.path} {spec.api} {spec.how}")
        of_workers = topology.all_worker_links(context.plan.scenario.workload.workers, context.cluster.brokers)
        links = of_workers if spec.path == "clients" else self.wired(spec)
        while (left_s := end - time.monotonic()) > 0 and not context.aborted.is_set():
            how, since = dice.choice(spec.how), len(context.history)
            share = {"reset": dice.random(), "answer-lost": 0.0}.get(how, dice.uniform(0.5, 1))
            wire(context).rule(fault.id, links=links, action=ACTIONS[how], api=spec.api, requests=int(how != "held"))
            try:
                with suppress(DeadlineError):
                    context.wait(
                        spec.api, RequestMatched, lambda each: each.fault == fault.id, deadline_s=left_s, since=since
                    )
                    context.aborted.wait(share * spec.delay_max_s)
            finally:
                wire(context).release(fault.id)
            context.aborted.wait(min(dice.uniform(0, spec.delay_max_s / 2), end - time.monotonic()))

    def missing(self, fault: PlannedFault[LateRequestsSpec], events: Events) -> str | None:
        """Return a message unless a request was taken."""
        taken = events.first(RequestMatched, fault=fault.id)
        return None if taken else f"no {fault.spec.api} request was sent on the path of {fault.spec.path}"


FAULT = LateRequests()
