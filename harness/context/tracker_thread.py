"""Gives a transaction tracker what the request proxy reports, in a thread of its own."""

import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any

from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import DeadlineError
from onceproof.harness.cluster.network import topology
from onceproof.harness.context.journal import AT_PHASES, is_answered
from onceproof.harness.record.transaction_tracker import Emit, Read, TransactionTracker, Ways

_CLOSES_S = 10.0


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
    ) -> None:
        """`named` adds the names of topics to a body (`TopicNames`); the others are as for the tracker.

        `failed` is called with what went wrong when a report cannot be followed.
        """
        self._named, self._failed = named, failed
        self.tracker = TransactionTracker(
            read=read, emit=emit, transactional=transactional, commits=commits, produces=produces, ways=ways
        )
        self._requests: dict[tuple[str, int, int], tuple[Mapping[str, Any], Any]] = {}
        self._steps = ThreadPoolExecutor(max_workers=1, thread_name_prefix="transaction tracker")

    def on_event(self, event: Mapping[str, Any]) -> None:
        """Take an event of the request proxy."""
        key = event["link"], event["connection"], event.get("correlation", -1)
        if event["event"] == "request":
            self._put(lambda: self._on_request(key, {**event, "worker": topology.worker_of_link(event["link"])}))
        elif event["event"] == "response":
            self._put(lambda: self._on_response(key, event))
        elif event["event"] == "closed":
            self._put(lambda: self.tracker.closed(event))
        elif event["event"] == "asked":
            self._put(lambda: self.tracker.on_asked(event["api"], event["topics"]))
        elif event["event"] in AT_PHASES:
            worker = topology.worker_of_link(event["link"])
            self._put(lambda: self.tracker.stopped(worker, event))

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
            return self._steps.submit(self.tracker.closed_all).result()

        with suppress(DeadlineError):
            until("the connections of the instances to be closed", closed, deadline_s=_CLOSES_S)
        self._put(lambda: self.tracker.finish(time.monotonic()))
        self._steps.submit(lambda: None).result()

    def close(self) -> None:
        """Tell what is left, and end. This call is idempotent."""
        self._steps.shutdown()

    def _on_request(self, key: tuple[str, int, int], event: Mapping[str, Any]) -> None:
        request = {**event, "body": self._named(event["body"])}
        transaction = self.tracker.on_request(request, request["body"])
        if is_answered(event):
            self._requests[key] = request, transaction

    def _on_response(self, key: tuple[str, int, int], event: Mapping[str, Any]) -> None:
        if known := self._requests.pop(key, None):
            request, transaction = known
            response = self._named(event["body"])
            self.tracker.on_response({**request, "answered": event["at"]}, request["body"], response, transaction)

    def _put(self, step: Callable[[], None]) -> None:
        def guarded() -> None:
            try:
                step()
            except Exception as error:
                self._failed(f"the requests of the instances cannot be followed: {type(error).__name__}: {error}")

        with suppress(RuntimeError):  # it is closed: what happens now is not judged
            self._steps.submit(guarded)
