"""Make the brokers refuse all records for a topic, by setting its max.message.bytes below the size of any record.

    [[faults]]
    name = "refuse-writes"
    topic = "output"                 # default; by the workload's name for it
    when = { worker = 0, phase = "begun", count = 8 }
    lasts_s = 4

Each Produce request gets MESSAGE_TOO_LARGE, as it would if somebody changed the topic's configuration while the
pipeline runs. Coordinators and consumers are not affected, and transaction markers are small enough to be written. So a
worker must abort its transaction while it keeps its partitions, which tests whether it then seeks back.

An application may write to a topic only rarely, as to a dead-letter topic. So unless you set `when`, `lasts_s` counts
from the first refused write.

Setting `min.insync.replicas` above the number of replicas would not refuse writes, because brokers use the smaller of
the two numbers.
"""

import math
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Annotated, Any, ClassVar

from onceproof.faults._cases import for_outputs, plan
from onceproof.faults.outputs._outputs import failing
from onceproof.harness.context.fault import (
    TOPIC,
    Case,
    Chance,
    DeadlineError,
    Events,
    FaultContext,
    FaultSpec,
    FaultTraits,
    Key,
    Observed,
    Pipeline,
    PlannedFault,
    Scenario,
    Undo,
    until,
)
from onceproof.harness.record.events import FaultHealed, FaultInjected, FaultTarget, Noted, Outcome

_KEY = "max.message.bytes"
# The size of a batch with a marker, in bytes. One with a single short record is larger: Java's client divides a batch
# that is too large, down to its records.
_REFUSED = "78"
_ALLOWED = "1048588"  # bytes: Kafka's default
_MESSAGE_TOO_LARGE = 10
_LEADER = "controller-leader"
_WRITE_S = 30.0
_REPORTED_S = 10.0  # after which a worker has ended a transaction with a record that was refused


class RefuseWritesSpec(FaultSpec):
    """The key of `refuse-writes`.

    - `topic`: the topic whose records are refused, by the name that the scenario uses for it.
    """

    topic: Annotated[str, Key(pattern=f"^{TOPIC}$")] = "output"


class RefuseWrites:
    """Records for a topic are refused."""

    name: ClassVar = "refuse-writes"
    about: ClassVar = "Makes the brokers refuse writes to an output topic with MESSAGE_TOO_LARGE."
    params: ClassVar = RefuseWritesSpec

    def traits(self, _spec: RefuseWritesSpec, /) -> FaultTraits:
        """Return that its target refuses writes."""
        return FaultTraits(refuses_writes=True)

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield a refusal of each output. One that is no topic refuses by `fail-output`."""

        def suits(part: Pipeline) -> bool:
            return scenario.app is not None or bool(part.topics and part.claim.transactional)

        does = "The writes to SUBJECT were refused for some seconds."
        refused = plan("refuse-writes", 50, {"name": "fail-output", **failing("refused")}, does=does)
        refused = replace(refused, beside_sweep="each-server")
        for each in for_outputs(refused, observed, lambda sink: "refused" in sink.traits.modes, suits):
            keys = {"topic": each.subject, "at_s": 3, "lasts_s": 3}
            yield replace(each, faults=[keys]) if each.subject in observed.pipeline.topics else each

    def inject(self, context: FaultContext, fault: PlannedFault[RefuseWritesSpec]) -> Undo:
        """Lower max.message.bytes of the topic; the returned function sets it back.

        Both retry for 30 s, and then raise DeadlineError.
        """
        admin, topic = context.cluster.admin, context.names.topic(fault.spec.topic)
        context.note(FaultTarget(fault=fault.id, role=fault.spec.topic, node=topic))
        tracker, began = context.workers.tracker, time.monotonic()
        admin.set_topic_config(topic, _KEY, _REFUSED)

        def refused() -> bool:
            return tracker is not None and tracker.last_requests.refused_at.get(_MESSAGE_TOO_LARGE, 0.0) > began

        if tracker is not None and fault.spec.when is None:
            with suppress(DeadlineError):  # `missing` says so
                until("a refused Produce", refused, deadline_s=context.patient(_WRITE_S), abort=context.check_aborted)

        def undo() -> None:
            admin.set_topic_config(topic, _KEY, _ALLOWED)
            if refused():
                context.note(Noted(fault=fault.id, what="a Produce was refused"))

        return undo

    def draw(self, chance: Chance) -> Mapping[str, Any] | None:
        """Return keys that refuse the records for an output topic for 1.5 to 2.9 seconds.

        None if the workers write no topic, and in a period in which a fault affects the leader of the controllers, who
        must set the topic's configuration back. No later fault of the period will affect it.
        """
        if not chance.topics or chance.drawn == _LEADER:
            return None
        chance.nodes = [role for role in chance.nodes if role != _LEADER]
        return {"topic": chance.dice.choice(chance.topics), "lasts_s": chance.seconds(1.5, 2.9)}

    def missing(self, fault: PlannedFault[RefuseWritesSpec], events: Events) -> str | None:
        """Return a message unless a transaction was aborted while the writes were refused, or shortly afterwards.

        Of an application it is enough that a request was refused: it may have no transactions, or ignore the error.
        """
        if events.first(Noted, fault=fault.id):
            return None
        injected, healed = events.the(FaultInjected, fault=fault.id).at, events.first(FaultHealed, fault=fault.id)
        end = math.inf if healed is None else healed.at + _REPORTED_S
        if any(injected < each.t < end for each in events.each(Outcome, type="fail")):
            return None
        return "no transaction was aborted while the writes were refused"


FAULT = RefuseWrites()
