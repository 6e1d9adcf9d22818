"""Gives a transaction tracker what the request proxy reports, in a thread of its own."""

import queue
import threading
import time
from collections.abc import Callable, Mapping
from concurrent.futures import Future
from contextlib import suppress
from typing import Any

from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import DeadlineError
from onceproof.harness.cluster.network import topology
from onceproof.harness.context.journal import AT_PHASES, is_answered, request_key
from onceproof.harness.record.transaction_tracker import Emit, Read, TransactionTracker, Ways

_CLOSES_S = 10.0
_UNFLUSHED_STEPS_MAX = 32
_Step = tuple[Callable[..., object], tuple[Any, ...]]  # a function and its arguments


class TrackerThread:
    """A tracker and its thread. The proxy reports what happens in its order, on all connections."""

    def __init__(
        self,
        emit: Emit,
        *,
        read: Read,
        named: Callable[[Any], Any],
        failed: Callable[[str], None],
        transactional: bool,
        commits: bool = True,
        produces: bool = True,
        ways: Ways | None = None,
        flush: Callable[[], None] = lambda: None,
    ) -> None:
        """`named` adds the names of topics to a body (`TopicNames`); the others are as for the tracker.

        `failed` is called with what went wrong when a report cannot be followed. `emit` may keep its events
        until `flush` is called, which is whenever the thread has caught up, and at least every 32 reports.
        """
        self._named, self._failed = named, failed
        self._flush = flush
        self.tracker = TransactionTracker(
            read=read, emit=emit, transactional=transactional, commits=commits, produces=produces, ways=ways
        )
        self._requests: dict[tuple[str, int, int], tuple[dict[str, Any], Any]] = {}
        # An executor's future for each event would cost as much as following the event.
        self._steps: queue.SimpleQueue[_Step | None] = queue.SimpleQueue()
        self._thread = threading.Thread(target=self._run, name="transaction tracker", daemon=True)
        self._lock = threading.Lock()
        self._is_closed = False

    def on_event(self, event: Mapping[str, Any]) -> None:
        """Take an event of the request proxy."""
        kind = event["event"]
        if kind == "request":
            self._put(self._on_request, event)
        elif kind == "response":
            self._put(self._on_response, event)
        elif kind == "closed":
            self._put(self.tracker.closed, event)
        elif kind == "asked":
            self._put(lambda: self.tracker.on_asked(event["api"], event["topics"]))
        elif kind in AT_PHASES:
            self._put(self.tracker.stopped, topology.worker_of_link(event["link"]), event)

    def started(self, worker: int, incarnation: int) -> None:
        """Note that a process of a worker is about to be started."""
        self._put(lambda: self.tracker.started(worker, incarnation))

    def ended(self, worker: int, incarnation: int) -> None:
        """Note that a process of a worker has ended."""
        self._put(lambda: self.tracker.ended(worker, incarnation, time.monotonic()))

    def answered(self, worker: int, at: float) -> None:
        """Note that a worker has acknowledged a request."""
        self._put(lambda: self.tracker.on_answer(worker, at))

    def finish(self, settle: Callable[[], None]) -> None:
        """Tell how everything ended, when all processes have ended.

        `settle` returns when the request proxy has reported what it has read so far. Transactions on connections of
        which it does not see the end within ten seconds are told as `info`.
        """

        def closed() -> bool:
            settle()
            return self._in_turn(self.tracker.closed_all)

        with suppress(DeadlineError):
            until("the connections of the instances to be closed", closed, deadline_s=_CLOSES_S)
        self._put(lambda: self.tracker.finish(time.monotonic()))
        self._in_turn(lambda: True)

    def close(self) -> None:
        """Tell what is left, and end. This call is idempotent."""
        with self._lock:
            self._is_closed = True
            self._steps.put(None)
        if self._thread.is_alive():
            self._thread.join()

    def _on_request(self, event: Mapping[str, Any]) -> None:
        request = {**event, "worker": topology.worker_of_link(event["link"]), "body": self._named(event["body"])}
        transaction = self.tracker.on_request(request, request["body"])
        if is_answered(event):
            self._requests[request_key(event)] = request, transaction

    def _on_response(self, event: Mapping[str, Any]) -> None:
        if known := self._requests.pop(request_key(event), None):
            request, transaction = known
            request["answered"] = event["at"]
            self.tracker.on_response(request, request["body"], self._named(event["body"]), transaction)

    def _in_turn(self, question: Callable[[], bool]) -> bool:
        """Return what the thread answers after all earlier steps. Raises RuntimeError if it is closed."""
        answer: Future[bool] = Future()

        def ask() -> None:
            self._guarded(self._flush)
            try:
                answer.set_result(question())
            except Exception as error:
                answer.set_exception(error)

        if not self._put(ask):
            raise RuntimeError("the transaction tracker is closed")
        return answer.result()

    def _put(self, function: Callable[..., object], *arguments: Any) -> bool:
        """Let the thread call a function. Returns False if it is closed, since what happens then is not judged."""
        with self._lock:
            if self._is_closed:
                return False
            if self._thread.ident is None:
                self._thread.start()
            self._steps.put((function, arguments))
        return True

    def _run(self) -> None:
        for number, (function, arguments) in enumerate(iter(self._steps.get, None), 1):
            self._guarded(function, *arguments)
            if self._steps.empty() or number % _UNFLUSHED_STEPS_MAX == 0:
                self._guarded(self._flush)
        self._guarded(self._flush)

    def _guarded(self, function: Callable[..., object], *arguments: Any) -> None:
        try:
            function(*arguments)
        except Exception as error:
            self._failed(f"the requests of the instances cannot be followed: {type(error).__name__}: {error}")
