"""Answer a worker's request with an error, or close its connection, before or after the broker has carried it out.

    [[faults]]
    name = "answer-with"
    at_s = 2
    target = "worker-0"              # default
    api = "Produce"
    answer = "NOT_ENOUGH_REPLICAS_AFTER_APPEND"      # or "close", or a state such as "fenced"
    effect = "applied"               # default: "refused"; with "close" also "late"
    partitions = "all"               # default; or "one"
    requests = 1                     # default; 0: every one, for lasts_s or with until_given_up = true

You can choose only an answer that a real broker can give to that API, and the fault hits only requests whose version
can get it. The fault ends when the workers have committed again.
"""

import time
from collections.abc import Iterator
from contextlib import suppress
from typing import ClassVar

from onceproof.faults._recovery import Recovery, not_fired, then_recovers
from onceproof.faults.requests import _answer_cases
from onceproof.faults.requests._answers import CLOSE, AnswerWithSpec
from onceproof.faults.requests._requests import GIVE_UP_MARGIN_S, GIVE_UP_MAX_S, IN_FLIGHT_S, give_up_s, wire
from onceproof.harness.cluster.admin_api.admin import AdminError
from onceproof.harness.cluster.network.request_proxy import Action
from onceproof.harness.context.fault import Case, Events, FaultContext, Observed, PlannedFault, Scenario, topology
from onceproof.harness.record.events import (
    Assigned,
    AtPhase,
    Began,
    Exited,
    Outcome,
    RequestAnswered,
    RequestDropped,
    RequestEvent,
    RequestLost,
    RequestMatched,
)
from onceproof.harness.record.refusals import error_name

_CLOSES: dict[str, Action] = {"refused": "close", "applied": "drop-response", "late": "late"}
_BACKGROUND = ("Fetch", "Heartbeat", "ConsumerGroupHeartbeat", "StreamsGroupHeartbeat")
_QUIET_S = 4.0  # longer than the default interval of heartbeats
_COMMITS = 5  # that go by without the request before it counts as not sent
_ANSWER_S = 5.0
_OPEN_S = 0.5  # for another request of the transaction to open it at its coordinator
_REJOIN_S = 1.0
_SETTLES_S = 0.1  # for requests on other connections, and for the markers of a late EndTxn


class AnswerWith:
    """Requests get an answer that the request proxy chooses."""

    name: ClassVar = "answer-with"
    about: ClassVar = (
        "Answers a request with any error that a broker can return, before or after the request takes effect."
    )
    params: ClassVar = AnswerWithSpec
    needs: ClassVar = frozenset({"links"})

    def wired(self, spec: AnswerWithSpec) -> list[str]:
        """Return the links that must lead through the request proxy."""
        return topology.worker_links(spec.worker)

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield each answer that the requests of an exploration can get."""
        for worker in observed.sent:
            yield from _answer_cases.of_worker(scenario, observed, worker)

    def inject(self, context: FaultContext, fault: PlannedFault[AnswerWithSpec]) -> Recovery:
        """Give the request proxy its rule."""
        recovery, spec = Recovery(context, fault), fault.spec
        if not recovery.left_out:
            action = "hold" if spec.state else _CLOSES[spec.effect] if spec.answer == CLOSE else "answer"
            _rule(recovery, spec, action)
        return recovery

    @then_recovers
    def hold(self, _context: FaultContext, fault: PlannedFault[AnswerWithSpec], recovery: Recovery) -> str | None:
        """Wait until the requests have been answered, and the workers have recovered."""
        spec = fault.spec
        if spec.provoke == "restart":
            recovery.context.workers.incarnations.leave(spec.worker)
        elif spec.provoke == "rebalance" and not recovery.rebalance():
            return f"the group of {spec.target} has no other instance as a member"
        kind: type[RequestEvent] = RequestAnswered
        if spec.state or spec.answer == CLOSE:
            kind = RequestDropped if spec.effect == "applied" else RequestMatched
        if not _await_request(recovery, spec, kind):
            return f"{spec.target} sent no {spec.api} that can get this answer"
        recovery.fired()
        if spec.state:
            return _with_state(recovery, spec)
        if spec.effect == "late":
            return _deliver_late(recovery, spec)
        if spec.api in _BACKGROUND:  # the application learns of the answer at its next poll
            told = time.monotonic()
            recovery.wait((Outcome, Exited), lambda each: each.source == spec.target and each.at > told, _QUIET_S)
        if spec.until_given_up:
            asks_s = give_up_s(recovery.context)
            later = time.monotonic() + IN_FLIGHT_S
            recovery.wait((Began, Exited), lambda each: each.source == spec.target and each.at > later, asks_s)
        elif spec.requests == 0:
            recovery.idle(spec.lasts_s)
        elif spec.requests > 1:
            recovery.wait(kind, lambda _: len(_own(recovery, kind)) >= spec.requests, recovery.patience_s)
        return None

    def missing(self, fault: PlannedFault[AnswerWithSpec], events: Events) -> str | None:
        """Return a message unless a request got the answer."""
        return not_fired(fault, events)


def _rule(recovery: Recovery, spec: AnswerWithSpec, action: Action) -> None:
    entries = spec.entries
    answer = None
    if action == "answer":
        answer = {
            "error": entries[0].code,
            "applied": spec.effect == "applied",
            "at_partitions": entries[0].scope != "request",
            "one_partition": spec.partitions == "one",
            "versions": [version for each in entries for version in each.all_versions],
            "only": entries[0].only,
        }
    recovery.rule(recovery.id, [spec.worker], action=action, api=spec.api, requests=spec.requests, answer=answer)


def _own(recovery: Recovery, kind: type[RequestEvent]) -> list[RequestEvent]:
    return [each for each in recovery.of(kind) if each.fault == recovery.id]


def _await_request(recovery: Recovery, spec: AnswerWithSpec, kind: type[RequestEvent]) -> bool:
    """Wait until a request is taken. A worker that goes on for a while without sending one is not waited for."""
    deadline = time.monotonic() + recovery.patience_s
    old = recovery.context.workers.incarnations.number(spec.worker) if spec.provoke == "restart" else 0
    while not recovery.wait(kind, lambda each: each.fault == recovery.id, _ANSWER_S / 10):
        begun = [each.at for each in recovery.of(Began) if each.source == spec.target and each.incarnation > old]
        if time.monotonic() > deadline or (len(begun) > _COMMITS and time.monotonic() - begun[0] > _QUIET_S):
            return False
    return True


def _with_state(recovery: Recovery, spec: AnswerWithSpec) -> str | None:
    """Create the state while a request is held, and deliver it."""
    context = recovery.context
    if spec.state == "fenced":
        context.cluster.patient_admin.fence([context.workers.transactional_id(spec.worker)])
    elif spec.state == "unknown-member":
        recovery.remove_members([spec.worker])
    elif spec.state == "rebalancing":
        began = time.monotonic()
        if recovery.rebalance() and spec.api != "Heartbeat":
            recovery.wait(Assigned, lambda each: each.worker == spec.worker and each.at > began, _REJOIN_S)
    elif problem := _time_out(recovery, spec):
        return problem
    wire(context).release(recovery.id)
    codes = {each.code for each in spec.entries if each.state == spec.state}
    answered: RequestEvent | None = recovery.wait(
        (RequestAnswered, RequestLost), lambda each: each.fault == recovery.id, _ANSWER_S
    )
    if isinstance(answered, RequestAnswered) and codes.intersection(answered.errors):
        return None
    errors = ", ".join(map(error_name, answered.errors)) if isinstance(answered, RequestAnswered) else "nothing"
    return f"in the state {spec.state}, the broker answered that {spec.api} with {errors or 'success'}"


def _time_out(recovery: Recovery, spec: AnswerWithSpec) -> str | None:
    """Pause the worker, which would abort by itself, until the coordinator has aborted the transaction."""
    workers = recovery.context.workers

    def state_within(seconds: float, *, ongoing: bool) -> bool:
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            with suppress(AdminError):
                described = recovery.context.cluster.admin.transaction(workers.transactional_id(spec.worker))
                if (described.state == "Ongoing") == ongoing and not described.state.startswith("Prepare"):
                    return True
            recovery.idle(0.1)
        return False

    if workers.transaction_timeout_s > GIVE_UP_MAX_S:
        return f"its transactions time out only after {workers.transaction_timeout_s:g} s"
    if not state_within(_OPEN_S, ongoing=True):
        return f"no transaction was open at the coordinator when {spec.api} came"
    recovery.suspend(spec.worker)
    aborted = state_within(workers.transaction_timeout_s + GIVE_UP_MARGIN_S, ongoing=False)
    return None if aborted else "the transaction did not time out"


def _deliver_late(recovery: Recovery, spec: AnswerWithSpec) -> str | None:
    """Deliver the request when the next transaction has either its records or its offsets; offsets, after its own.

    A transaction that a late EndTxn has cut in two shows only if the rest is not committed, so its worker is killed.
    """
    proxy, stop = wire(recovery.context), f"{recovery.id}/late"
    phase = "offsets-sent" if spec.api == "TxnOffsetCommit" else "partly-written"
    recovery.stop_at(stop, phase)
    reached = recovery.wait(AtPhase, lambda each: each.fault == stop, recovery.patience_s)
    recovery.idle(_SETTLES_S)
    proxy.release(recovery.id)
    answered = recovery.wait(RequestAnswered, lambda each: each.fault == recovery.id, _ANSWER_S)
    recovery.idle(_SETTLES_S)
    if reached and spec.api == "EndTxn":
        recovery.kill()
    return None if reached and answered else f"the request was not answered at {phase} of a later transaction"


FAULT = AnswerWith()
