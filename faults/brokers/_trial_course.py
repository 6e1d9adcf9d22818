"""The course of one trial of the sweep of brokers.

    the worker waits ─▶ roles are spread ─▶ the rare state ─▶ one transaction, with the fault ─▶ the worker waits

The worker is the run's only one, so whatever is sent between its two waits belongs to that transaction.
"""

import time
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from itertools import permutations
from typing import TypeVar

from onceproof.faults.brokers import _rare_states, _slow_loading
from onceproof.faults.brokers._node import strike_node
from onceproof.faults.brokers._roles import WORKER, Roles
from onceproof.faults.requests._requests import wire
from onceproof.harness.cluster import last_epochs
from onceproof.harness.cluster.network.request_proxy import Action
from onceproof.harness.context import dead_letters
from onceproof.harness.context.fault import FaultContext, FaultSpec, PlannedFault, When, until
from onceproof.harness.model.plans.broker_trials import AMONG_BROKERS, NTH_MAX, BrokerTrial, Request, Strike
from onceproof.harness.model.spec import Phase
from onceproof.harness.record.events import AtPhase, RequestAnswered, RequestDropped, RequestEvent, RequestMatched

FIRST_STOP = "/first"
_DEADLINE_S = 20.0
_OFTEN_S = 0.02
_BACKLOG_S = 0.3  # of load, so that the transaction has several batches
_LOCK_MARGIN_S = 0.5
R = TypeVar("R", bound=RequestEvent)


class Course:
    """`run` raises DeadlineError when the worker or the cluster does not go on. `undo` gets all that must be undone.

    `has_begun` says whether the situation was there, and `missed` why the fault has not struck in it.
    """

    def __init__(
        self,
        context: FaultContext,
        fault: PlannedFault[FaultSpec],
        trial: BrokerTrial,
        undo: ExitStack,
        *,
        log_records: int | None = None,
    ) -> None:
        self._context = context
        self._fault = fault
        self._trial = trial
        self._undo = undo
        self._log_records = log_records
        self._roles = Roles(context)
        self._new_topic: _rare_states.NewTopic | None = None
        self._since = len(context.history)
        self._pending: Strike | None = None
        self._recorded: dict[str, Request] = {}  # by the names of their rules
        self.has_begun = False
        self.missed = f"the transaction had no {trial.strike.request.name}" if trial.strike else ""

    def run(self) -> None:
        """Bring about the situation, and let the transaction meet its fault."""
        trial = self._trial
        waiting_at = self._begin_at_last_epoch() if trial.state == "at the last epoch" else self._begin()
        end = self._add_stop("/end", "polled", count=2)
        if trial.aborts or trial.times_out:  # up to here, it is like one that commits
            open_transaction = self._add_stop("/open", "before-commit")
            self._go(waiting_at)
            waiting_at = self._await_stop(open_transaction)
        self._since = len(self._context.history)
        self.has_begun = True
        if trial.strike:
            self._arm(trial.strike)
        else:
            self._record()
        if trial.times_out:
            self._let_time_out()
        self._go(waiting_at, abort=trial.aborts)
        if self._new_topic and not trial.strike:
            self._await("a refused Produce", lambda: bool(self._events(RequestAnswered)))
            self._new_topic.finish()
        self._await("the worker's next transaction", lambda: self._has_reached(end))
        self._await("the brokers to complete the transaction", self._is_complete)

    def requests(self) -> list[Request]:
        """Return the requests of a trial without a fault, in their order, and the first two of each kind."""
        seen = Counter[Request]()
        numbered = []
        for event in self._events(RequestMatched):
            if request := self._recorded.get(event.fault):
                seen[request] += 1
                numbered.append(request._replace(nth=seen[request]))
        return [request for request in numbered if request.nth <= NTH_MAX]

    def _begin(self) -> str:
        """Return the stop at which the worker waits before the transaction.

        The transaction before it lets the clients find the brokers. In a new topic it is aborted before it writes.
        """
        trial = self._trial
        is_first = trial.state == "in a new topic"
        first = self._await_stop(self._fault.id + FIRST_STOP if is_first else self._add_stop("/spread", "polled"))
        self._roles.spread()
        if trial.strike and trial.state == "with a loading coordinator":
            coordinator = trial.strike.request.receiver
            log = self._roles.partition(coordinator)
            _slow_loading.fill(self._context, log, self._roles.brokers[coordinator], self._log_records)
        self._context.aborted.wait(_BACKLOG_S)
        begin = self._add_stop("/begin", "polled", count=1 if is_first else 2)
        self._go(first, abort=is_first)
        self._await_stop(begin)
        self._await("the brokers to complete the previous transaction", self._is_complete)
        if is_first:
            self._new_topic = _rare_states.NewTopic(self._context, self._roles, f"{self._fault.id}/metadata")
            self._undo.callback(self._new_topic.finish)
            self._new_topic.begin()
        return begin

    def _begin_at_last_epoch(self) -> str:
        incarnations = self._context.workers.incarnations
        try:
            _rare_states.stop_before_last_epoch(self._context)
            self._roles.spread()
            begin = self._add_stop("/begin", "polled")
        finally:
            incarnations.release(WORKER)
        self._await_stop(begin)
        self._await("the worker to have the last epoch", lambda: self._transaction_epoch() == last_epochs.LAST_EPOCH)
        return begin

    def _record(self) -> None:
        pairs = permutations(self._roles.brokers, 2)
        among_brokers = [Request(api, receiver, sender) for sender, receiver in pairs for api in AMONG_BROKERS]
        for request in (*self._roles.possible_requests(), *among_brokers):
            rule = f"{self._fault.id}/{len(self._recorded)}"
            self._recorded[rule] = request
            self._add_rule(rule, request, "pass", requests=0)

    def _arm(self, strike: Strike) -> None:
        is_held = not strike.follows_response or self._trial.state == "with a loading coordinator"
        self._add_rule(self._fault.id, strike.request, "hold" if is_held else "keep-response", requests=1)
        self._pending = strike

    def _add_rule(self, name: str, request: Request, action: Action, *, requests: int) -> None:
        proxy, links = wire(self._context), [self._roles.link(request)]
        proxy.rule(name, links=links, action=action, api=request.api, requests=requests, skip=request.nth - 1)
        self._undo.callback(proxy.release, name)

    def _await(self, what: str, has_happened: Callable[[], bool]) -> None:
        """Wait for something, and strike on the way if the request comes."""
        deadline_s, abort = self._context.patient(_DEADLINE_S), self._context.check_aborted

        def is_due() -> bool:
            return self._pending is not None and bool(self._events(RequestMatched, self._fault.id))

        until(what, lambda: is_due() or has_happened(), deadline_s=deadline_s, every_s=_OFTEN_S, abort=abort)
        if self._pending and is_due():
            strike, self._pending = self._pending, None
            self._strike(strike)
            self._await(what, has_happened)

    def _strike(self, strike: Strike) -> None:
        context, rule = self._context, self._fault.id
        self.missed = f"{strike.request.receiver} did not respond to {strike.request.name}"
        if self._trial.state == "with a loading coordinator":
            if not self._deliver_while_loading(strike.request):
                self.missed = f"{strike.request.receiver} had loaded its log before the request came"
                return
        elif strike.follows_response:
            self._await(f"the response to {strike.request.name}", lambda: bool(self._events(RequestDropped, rule)))
        killed = self._roles.node(strike.victim) if strike.victim and strike.kills else ""
        if killed:
            self._undo.callback(context.node_control.start, killed)
            strike_node(context, self._fault, killed, context.node_control.kill, str(strike.victim))
        elif strike.victim and self._new_topic:
            self._new_topic.move_leader()
        elif strike.victim:
            self._roles.move(strike.victim)
        if self._new_topic:
            self._new_topic.finish()
        wire(context).release(rule)
        self.missed = ""

    def _deliver_while_loading(self, request: Request) -> bool:
        """Move a coordinator away and back, deliver the held request, and return whether it has met the loading."""
        rule = self._fault.id
        log, broker = self._roles.partition(request.receiver), self._roles.brokers[request.receiver]
        is_loading = partial(_slow_loading.is_loading, self._context, log, broker)
        self._roles.move(request.receiver)
        self.missed = f"{request.receiver} kept its role after another broker had got it"
        self._await(f"{request.receiver} to resign", lambda: is_loading() is None)
        self._roles.give(request.receiver, broker)
        self.missed = f"{request.receiver} did not take its role back"
        self._await(f"{request.receiver} to be elected again", lambda: is_loading() is not None)
        self.missed = f"{request.receiver} did not respond to {request.name}"
        wire(self._context).release(rule)
        self._await(f"the response to {request.name}", lambda: bool(self._events(RequestAnswered, rule)))
        return _slow_loading.LOAD_IN_PROGRESS in self._events(RequestAnswered, rule)[0].errors or bool(is_loading())

    def _let_time_out(self) -> None:
        """Wait until the coordinator has aborted the transaction, or the member of a share group has lost its locks."""
        if self._context.names.pipeline.claim.transactional:
            self._await("the transaction to time out", self._is_complete)
            return
        expiry = time.monotonic() + self._context.workers.transaction_timeout_s + _LOCK_MARGIN_S
        self._await("the locks to expire", lambda: time.monotonic() > expiry)

    def _is_complete(self) -> bool:
        """Return whether the markers of the last transaction are written, or the dead letters of its inputs."""
        context = self._context
        if context.names.pipeline.claim.transactional:
            return not context.cluster.admin.transaction(context.workers.transactional_id(WORKER)).open
        return dead_letters.are_written(context)

    def _transaction_epoch(self) -> int:
        return self._context.cluster.admin.transaction(self._context.workers.transactional_id(WORKER)).producer_epoch

    def _events(self, kind: type[R], rule: str = "") -> list[R]:
        """Return the events of a rule since the trial has begun, or else those of the rules that record."""
        rules = {rule} if rule else self._recorded.keys()
        return [
            event
            for event in self._context.history.since(self._since)
            if isinstance(event, kind) and event.fault in rules
        ]

    def _add_stop(self, moment: str, phase: Phase, *, count: int = 1) -> str:
        stop = self._fault.id + moment
        self._context.workers.add_stop(stop, When(worker=WORKER, phase=phase, count=count))
        self._undo.callback(self._context.workers.proceed, WORKER, stop)
        return stop

    def _await_stop(self, stop: str) -> str:
        self._context.wait(
            "the worker to come to its next transaction",
            AtPhase,
            lambda event: event.fault == stop,
            deadline_s=self._context.patient(_DEADLINE_S),
        )
        return stop

    def _has_reached(self, stop: str) -> bool:
        recent = self._context.history.since(self._since)
        return any(isinstance(event, AtPhase) and event.fault == stop for event in recent)

    def _go(self, stop: str, *, abort: bool = False) -> None:
        self._context.workers.incarnations.process(WORKER).send("go", fault=stop, abort=abort)
