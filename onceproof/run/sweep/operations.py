"""The operations of a run's program on all of its servers, under labels that are the same in each run.

A trap for Kafka is a rule of the request proxy, and any other is set at the tap of its server.
"""

import threading
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import count
from typing import Any, TypeVar

from onceproof.harness.cluster.network import topology
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.instances import Instances
from onceproof.harness.context.journal import TopicNames
from onceproof.harness.context.operations import kafka
from onceproof.harness.context.operations.operation import Operation, Recorded
from onceproof.harness.context.operations.trap import AT_RESPONSE, Trap
from onceproof.harness.model.applications.dependencies import DATABASE
from onceproof.harness.model.plans import trials
from onceproof.harness.record.apis import FETCH, AnyApi, Api
from onceproof.harness.record.events import Event, RequestDropped, RequestMatched, SeenOperation
from onceproof.harness.record.requests import partition_entries
from onceproof.run.episodes.outputs import general_name

# The errors that a client may retry: NOT_ENOUGH_REPLICAS and COORDINATOR_LOAD_IN_PROGRESS.
_ERRORS: Mapping[Api, int] = {"Produce": 19, "OffsetCommit": 14, "TxnOffsetCommit": 14, "EndTxn": 14}
_APIS: tuple[Api, ...] = (*_ERRORS, "ShareAcknowledge")
_OF_LEADERS: tuple[AnyApi, ...] = ("ListOffsets", "Fetch")
Result = TypeVar("Result")


@dataclass(frozen=True)
class _Rule:
    trap: Trap
    label: str


def target_of(recorded: Recorded) -> str:
    """Return the name by which a trial aims at an operation."""
    return trials.target(recorded.server, recorded.operation.label)


def as_seen(recorded: Recorded) -> SeenOperation:
    """Return an operation as the history keeps it."""
    return SeenOperation(
        at=recorded.at,
        worker=recorded.worker,
        server=recorded.server,
        label=recorded.operation.label,
        is_write=recorded.operation.is_write,
        action=recorded.action or "",
        is_uncommitted=recorded.operation.is_uncommitted,
    )


def occurrences(operations: Iterable[Recorded]) -> Iterator[int]:
    """Yield how often the target of each operation has come by then."""
    seen = Counter[str]()
    for target in map(target_of, operations):
        seen[target] += 1
        yield seen[target]


def can_be_refused(recorded: Recorded) -> bool:
    """Return whether an error can take the place of an operation's response."""
    api = recorded.operation.label.partition(" ")[0]
    return not recorded.operation.is_coarse if recorded.server else api in _ERRORS


def _api_of(target: str) -> Api | None:
    return next((api for api in _APIS if target.startswith(f"{api} ")), None)


class Operations:
    """Those of one run, from before its instances start. `busy_at` is the time of the last one that is not idle.

    It `ignores_commits` of offsets if the program makes them on a timer. `at_start` has the operations that it makes at
    a start without any work, and `restored` the topics that it reads although they are no inputs of its programs.
    """

    def __init__(self, context: FaultContext) -> None:
        assert isinstance(context.workers, Instances)
        self._context = context
        self._dependencies = context.workers.dependencies
        self._dependencies.on_operation = self._add
        self._topics = TopicNames(context.cluster.admin.topic_names)
        self._recorded: list[Recorded] = []
        self._taking = threading.Lock()
        self._idle: Collection[tuple[str, Operation]] = ()
        self.at_start: Collection[Recorded] = ()
        self.restored: frozenset[str] = frozenset()
        self._rules: dict[str, _Rule] = {}
        self._numbers = count(1)
        self._senders: dict[str, int | None] = {}
        self._last_of_workers: dict[int | None, float] = {}
        self._is_recording = True
        self.ignores_commits = False
        self._is_looking = False
        self.busy_at = 0.0
        context.history.listen(self._on_event)

    def on_proxy_event(self, event: Mapping[str, Any]) -> None:
        """Take what the request proxy reports."""
        if self._is_recording and event["event"] == "request":
            worker = topology.worker_of_link(event["link"])
            body = self._topics.named(event["body"])
            for operation in kafka.of_request(event["api"], body):
                self._add(Recorded(event["at"], "", operation, worker))
            if event["api"] == FETCH:
                fetched = {self._general_topic(topic) for (topic, _), _ in partition_entries(body)}
                self.restored |= fetched.difference(*(stage.reads for stage in self._context.names.pipeline.stages))

    def take_new(self) -> list[Recorded]:
        """Return those since the last call that are not idle, and forget them."""
        wire = self._context.cluster.wire
        assert wire is not None
        wire.settle()
        with self._taking:
            new = self._recorded.copy()
            del self._recorded[: len(new)]
        return new

    def note_start(self) -> None:
        """Take the operations so far for those that the program makes at a start without any work."""
        self.at_start = self.take_new()

    def without_start(self, recorded: Iterable[Recorded], usual: Iterable[Recorded]) -> list[Recorded]:
        """Return some operations without those of a mere start, such as a migration, unless these are `usual`."""
        left_out = {(other.server, other.operation) for other in self.at_start}
        left_out -= {(other.server, other.operation) for other in usual}
        return [other for other in recorded if (other.server, other.operation) not in left_out]

    def ignore(self, idle: Iterable[Recorded], *, commits: bool) -> None:
        """Take operations like these for idle ones from now on, and perhaps all offset `commits`."""
        self._idle = {(recorded.server, recorded.operation) for recorded in idle}
        self.ignores_commits = commits

    def unrecorded(self, look: Callable[[], Result]) -> Result:
        """Return the result of a look that calls the program. Reads during it are taken for ours."""
        self._is_looking = True
        try:
            return look()
        finally:
            self._is_looking = False

    def is_on_kafka(self, target: str) -> bool:
        """Return whether a trap for a target is a rule of the request proxy."""
        return _api_of(target) is not None

    def has_sent(self, worker: int, since: float) -> bool:
        """Return whether a worker may have sent any operation since a moment."""
        return max(self._last_of_workers.get(sender, 0.0) for sender in (worker, None)) > since

    def close(self) -> None:
        """Record no more."""
        self._is_recording = False

    def set_trap(self, fault: str, target: str, trap: Trap) -> None:
        """Aim a trap at the operations with a target that are not idle. `end_trap` must follow."""
        named = target.partition(": ")[0]
        taps = self._dependencies.links.taps
        server = named if named in taps else DATABASE
        if api := _api_of(target):
            self._set_rule(f"{fault}/{next(self._numbers)}", api, target, trap)
        elif server in taps:
            trap.aims_at = lambda operation: self._is_own(server, target, self._general(operation))
            taps[server].set(trap)

    def set_outage(self, fault: str, target: str, trap: Trap) -> None:
        """Let a server close all connections, or the leaders of a topic answer no read. `end_trap` must follow."""
        context = self._context
        if tap := self._dependencies.links.taps.get(target):
            tap.begin_outage(trap)
        elif target.startswith(trials.LEADERS_OF):
            links = topology.all_worker_links(context.plan.scenario.workload.workers, context.cluster.brokers)
            topics = self._names_and_ids(target.removeprefix(trials.LEADERS_OF))
            assert context.cluster.wire is not None
            for api in _OF_LEADERS:
                name = f"{fault}/{next(self._numbers)}"
                self._rules[name] = _Rule(trap, target)
                context.cluster.wire.rule(name, links=links, action=trap.action, api=api, requests=0, topics=topics)

    def end_trap(self, trap: Trap) -> None:
        """End a trap, and release what it holds. Ending twice is harmless."""
        trap.end()
        wire = self._context.cluster.wire
        for name in [name for name, rule in self._rules.items() if rule.trap is trap]:
            del self._rules[name]
            if wire is not None:
                wire.release(name)

    def _is_own(self, server: str, target: str, operation: Operation) -> bool:
        return trials.target(server, operation.label) == target and (server, operation) not in self._idle

    def _set_rule(self, name: str, api: Api, label: str, trap: Trap) -> None:
        """A rule cannot tell the offset commits of two programs apart, so it takes those of the usual sender."""
        context = self._context
        sender = self._senders.get(label) if api != "Produce" else None
        workers = context.workers.incarnations.workers if sender is None else [sender]
        assert context.cluster.wire is not None
        self._rules[name] = _Rule(trap, label)
        context.cluster.wire.rule(
            name,
            links=[link for worker in workers for link in topology.worker_links(worker, context.cluster.brokers)],
            action=trap.action,
            api=api,
            requests=int(not trap.lasts),
            skip=trap.skip,
            answer={"error": _ERRORS[api], "at_partitions": api != "EndTxn"} if trap.action == "answer" else {},
            topics=self._names_and_ids(label.rpartition(" ")[2]) if api != "EndTxn" else (),
        )

    def note_senders(self, recorded: Iterable[Recorded]) -> None:
        """Take the operations of a step without faults, before a trial at that step."""
        self._senders = {other.operation.label: other.worker for other in recorded if not other.server}

    def _names_and_ids(self, topic: str) -> list[str]:
        names = self._context.cluster.patient_admin.topic_names()
        return [topic, *(text for pair in names.items() if self._general_topic(pair[1]) == topic for text in pair)]

    def _on_event(self, event: Event) -> None:
        if not isinstance(event, RequestMatched | RequestDropped) or not (rule := self._rules.get(event.fault)):
            return
        worker = topology.worker_of_link(event.link)
        if isinstance(event, RequestMatched):
            with self._taking:
                self._mark_last(rule, worker)
        if isinstance(event, RequestDropped) == (rule.trap.action in AT_RESPONSE):
            rule.trap.hit(worker)

    def _mark_last(self, rule: _Rule, worker: int) -> None:
        """The proxy reports a request before the rule that takes it."""
        for index in reversed(range(len(self._recorded))):
            recorded = self._recorded[index]
            if (recorded.server, recorded.operation.label, recorded.worker) == ("", rule.label, worker):
                self._recorded[index] = recorded._replace(action=rule.trap.action)
                return

    def _add(self, recorded: Recorded) -> None:
        if not self._is_recording:
            return
        operation = self._general(recorded.operation) if recorded.server else self._on_kafka(recorded.operation)
        self._last_of_workers[recorded.worker] = recorded.at
        is_late_commit = self.ignores_commits and operation.label.startswith(kafka.OFFSET_COMMIT)
        is_our_read = self._is_looking and not operation.is_change
        if not (is_late_commit or is_our_read or (recorded.server, operation) in self._idle):
            self._recorded.append(recorded._replace(operation=operation))
            self.busy_at = time.monotonic()

    def _general(self, operation: Operation) -> Operation:
        return operation._replace(label=general_name(self._context, operation.label))

    def _on_kafka(self, operation: Operation) -> Operation:
        beginning, _, topic = operation.label.rpartition(" ")
        return operation._replace(label=f"{beginning} {self._general_topic(topic)}")

    def _general_topic(self, topic: str) -> str:
        described = (name for name, own in self._context.names.topics.items() if own == topic)
        return next(described, None) or general_name(self._context, topic)
