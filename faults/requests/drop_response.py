"""Let a request take effect, and then close the connection instead of delivering the response.

    [[faults]]
    name = "drop-response"
    target = "worker-0"              # a worker's requests, or a broker's; with `peer` only those to that broker
    api = "EndTxn"
    requests = 1                     # default: the first; 0: every one until the fault is healed
    until_given_up = false           # default; true, with requests = 0: until the worker stops asking
    client = ""                      # default: any; or how the client id begins, such as "worker-0-"
    when = { worker = 0, phase = "before-commit", count = 12 }

If the request is `EndTxn`, the worker cannot know whether its transaction was committed. With `requests = 1`, the fault
ends as soon as one response is dropped. Otherwise it continues for `lasts_s` after the first dropped response.
"""

import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, ClassVar

from pydantic import model_validator

from onceproof.faults._cases import at, for_services, plan
from onceproof.faults.requests._requests import IN_FLIGHT_S, RequestSpec, await_one, give_up_s, links, make_rule, wire
from onceproof.harness.base.waits import awaiting
from onceproof.harness.context.fault import (
    Case,
    Chance,
    DeadlineError,
    Events,
    FaultContext,
    Keys,
    Observed,
    PlannedFault,
    Scenario,
    Undo,
)
from onceproof.harness.record.events import Began, Exited, RequestDropped


class DropResponseSpec(RequestSpec):
    """The further key of `drop-response`.

    - `until_given_up`: whether the fault continues after `lasts_s`, until the worker has begun another transaction or
      has ended. This needs `requests = 0` and a worker as the target. onceproof waits until 5 s after the worker's
      transaction time-out, and for 70 s at most, which is longer than clients wait for a commit by default.
    """

    until_given_up: bool = False

    @model_validator(mode="after")
    def _of_a_worker(self) -> "DropResponseSpec":
        if self.until_given_up and (self.requests or not self.target.startswith("worker-")):
            raise ValueError("until_given_up: allowed only with requests = 0 and a worker as the target")
        return self


class DropResponse:
    """The responses to some requests are dropped with their connections."""

    name: ClassVar = "drop-response"
    about: ClassVar = "Lets a request take effect, and then drops its response and closes the connection."
    params: ClassVar = DropResponseSpec
    needs: ClassVar = frozenset({"links"})

    def wired(self, spec: RequestSpec) -> list[str]:
        """Return the links that must lead through the request proxy."""
        return links(spec)

    def cases(self, _scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield a lost acknowledgement of a share group, and a commit that is left in doubt."""
        keys: Keys = {"target": "worker-0", "api": "ShareAcknowledge", "at_s": 3}
        does = "The response to an acknowledgement of a share group was dropped."
        yield from for_services(
            plan("lose-acknowledgement", 110, keys, does=does), observed, lambda part: part.share_stages
        )
        keys = {"target": "worker-0", "api": "EndTxn", "requests": 0, "until_given_up": True}
        keys |= {"when": at("before-commit"), "lasts_s": 2}
        gives_up_s = min(68, observed.transaction_s + 7)
        does = "The responses to the commit of a transaction were dropped until its client gave up."
        yield from for_services(plan("drop-response@before-commit", 130, keys, waits_s=gives_up_s, does=does), observed)

    def inject(self, context: FaultContext, fault: PlannedFault[RequestSpec]) -> Undo:
        """Give the request proxy its rule; the returned function ends the rule."""
        make_rule(context, fault, "drop-response")
        return lambda: wire(context).release(fault.id)

    def hold(self, context: FaultContext, fault: PlannedFault[DropResponseSpec], _undo: Undo) -> None:
        """Wait until a response was dropped, and for `lasts_s` more if there can be several.

        Raises DeadlineError when no response is dropped within 60 s.
        """
        await_one(context, fault, RequestDropped)
        first = time.monotonic()
        if fault.spec.requests != 1:
            context.aborted.wait(fault.spec.lasts_s)
        if fault.spec.until_given_up:
            what = f"{fault.spec.target} to stop repeating the {fault.spec.api} that gets no response"
            left_s = max(0.0, first + give_up_s(context) - time.monotonic())
            with suppress(DeadlineError), awaiting(what, left_s, is_planned=True):  # it may ask until it is answered
                context.wait(
                    what,
                    (Began, Exited),
                    lambda event: event.source == fault.spec.target and event.at > first + IN_FLIGHT_S,
                    deadline_s=left_s,
                )

    def draw(self, chance: Chance) -> Mapping[str, Any] | None:
        """Return keys that drop the answer to a worker's commit, or to its acknowledgement in a share group.

        None if the pipeline has neither, or if every worker is already hit.
        """
        if chance.workload.claim.acknowledges:
            member = chance.worker()
            return None if member is None else {"target": f"worker-{member}", "api": "ShareAcknowledge"}
        wiring = chance.workload.wiring
        worker = chance.worker() if chance.workload.claim.transactional and wiring.transactional else None
        if worker is None:
            return None
        when = chance.at(worker, "before-commit")
        return {"target": f"worker-{worker}", "api": "EndTxn", "when": when}

    def missing(self, fault: PlannedFault[RequestSpec], events: Events) -> str | None:
        """Return a message unless a response was dropped."""
        if events.first(RequestDropped, fault=fault.id):
            return None
        return f"no response to a {fault.spec.api} request of {fault.spec.target} was dropped"


FAULT = DropResponse()
