"""What `fail-output` and `hold-outputs` do to the writes of all instances, for each kind of output.

mode          topic                            table                        service
refused       MESSAGE_TOO_LARGE                an error of each statement   500
outage        NOT_LEADER_OR_FOLLOWER           no connection, or a lock     connections are reset
answer-lost   the connection is closed after the effect; for a table, after a commit
throttled                                                                   429
slow                                                                        an answer comes late
killed                                         PostgreSQL is killed
held          a write waits, and has no effect if its client has gone by the end
"""

import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Annotated, Any, Literal

from pydantic import Field as Key

from onceproof.faults import _tables
from onceproof.faults._disturbance import Disturbance, Mode
from onceproof.faults._recovery import Recovery, RecoverySpec
from onceproof.faults._requests import wire
from onceproof.harness.cluster import topology
from onceproof.harness.cluster.request_proxy import Action
from onceproof.harness.context.context import FaultContext
from onceproof.harness.model.pipeline import Pipeline, Sink
from onceproof.harness.record.events import RequestDropped, RequestMatched

_PRODUCE_ERRORS: Mapping[Mode, int] = {"refused": 10, "outage": 6}
_PRODUCE_ACTIONS: Mapping[Mode, Action] = {"answer-lost": "drop-response", "held": "withhold"}
_OF_SERVICES: Mapping[Mode, Literal["429", "500", "unreachable", "slow", "answer-lost", "hold"]] = {
    "refused": "500",
    "outage": "unreachable",
    "answer-lost": "answer-lost",
    "throttled": "429",
    "slow": "slow",
    "held": "hold",
}
_SLOW_MAX_S, _MARGIN_S = 600.0, 60.0
_NEVER = Disturbance(reached=lambda: False, end=lambda: None)


class OutputFaultSpec(RecoverySpec):
    """The key of a fault on outputs, in addition to those of `RecoverySpec`. The workers have 60 s in place of its 15.

    - `output`: the name of the output.
    """

    output: Annotated[str, Key(max_length=200)] = ""

    @property
    def hits_all(self) -> bool:
        """The writes of all instances are hit."""
        return True

    @property
    def margin_s(self) -> float:
        """All instances may have to start again, which takes a framework longer than a client."""
        return super().margin_s if self.optional else _MARGIN_S

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:
        """Return the key that this pipeline cannot have; empty if there is none."""
        if not app:
            return f"name: {self.name}: allowed only with [app]; for onceproof's own workers: kill-worker, answer-with"
        names = [each.name for each in pipeline.sinks]
        return "" if self.output in ("", *names) else f"output: {self.output}; allowed: {', '.join(names)}"


def disturb(recovery: Recovery, sink: Sink, mode: Mode) -> Disturbance:
    """Begin to treat the writes to an output so. Raises HarnessError when its database does not allow that."""
    if sink.kind == "table":
        return _tables.disturb(recovery, sink, mode) if _tables.written(recovery, sink) else _NEVER
    return _of_requests(recovery, sink, mode, once=mode in ("answer-lost", "slow"))


def held(recovery: Recovery, sinks: Sequence[Sink]) -> Iterator[Disturbance]:
    """Begin to hold the writes to each of these outputs. Raises as `disturb` does."""
    tables = [each for each in sinks if each.kind == "table" and _tables.written(recovery, each)]
    yield from _tables.held(recovery.context, tables)
    yield from (_held(recovery, each) for each in sinks if each.kind != "table")


def links(context: FaultContext) -> list[str]:
    """Return the links of all instances to the brokers."""
    return topology.all_worker_links(context.plan.scenario.workload.workers, context.cluster.brokers)


def _held(recovery: Recovery, sink: Sink) -> Disturbance:
    if sink.kind == "file":  # nothing stands between an application and its files
        return Disturbance(reached=lambda: True, end=lambda: None)
    parts = [_of_requests(recovery, sink, "held", once=True)]
    return Disturbance(
        reached=parts[0].reached,
        end=lambda: [each.end() for each in parts],
        widen=lambda: parts.append(_of_requests(recovery, sink, "held", once=False)),
    )


def _of_requests(recovery: Recovery, sink: Sink, mode: Mode, *, once: bool) -> Disturbance:
    if sink.kind == "topic":
        return _of_topic(recovery, sink, mode, once=once)
    calls = recovery.context.services[sink.name].disturb(_OF_SERVICES[mode], calls=int(once), delay_s=_SLOW_MAX_S)
    return Disturbance(reached=lambda: calls.taken > 0, end=calls.end)


def _of_topic(recovery: Recovery, sink: Sink, mode: Mode, *, once: bool) -> Disturbance:
    context, rule = recovery.context, f"{recovery.id}/{sink.name}{'/first' * once}"
    ids = [key for key, name in context.cluster.patient_admin.topic_names().items() if name == sink.location]
    answer: dict[str, Any] = {"error": _PRODUCE_ERRORS[mode], "at_partitions": True} if mode in _PRODUCE_ERRORS else {}
    since = time.monotonic()
    wire(context).rule(
        rule,
        links=links(context),
        action=_PRODUCE_ACTIONS.get(mode, "answer"),
        api="Produce",
        requests=int(once),
        answer=answer,
        topics=[sink.location, *ids],
    )
    seen = RequestDropped if mode == "answer-lost" else RequestMatched
    return Disturbance(
        reached=lambda: recovery.wait(seen, lambda each: each.fault == rule and each.at >= since, 0) is not None,
        end=lambda: wire(context).release(rule),
    )
