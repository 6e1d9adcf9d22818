"""Kill brokers, discard the data that they had not flushed to disk, and start them again after `lasts_s`.

    [[faults]]
    name = "power-failure"
    target = "leader:output/0"
    brokers = 1                      # 2: the next broker too; 3: all of them
    at_s = 4
    lasts_s = 4

The active segment of each replica is cut off at a byte that the seed chooses. If a topic sets `flush.messages` or
`flush.ms`, it loses only what those settings leave unflushed. The controllers are not affected.

Kafka promises to lose no committed record as long as one in-sync replica survives. With eligible leader replicas
(KIP-966), that promise also holds if the ISR had shrunk below `min.insync.replicas`. onceproof reports lost records
even where Kafka promises nothing. If all records of a finding depended on the discarded data, the finding gets the
cause `power-failure`, which marks it as a documented limit of Kafka.
"""

import random
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from itertools import repeat
from typing import Annotated, ClassVar

from onceproof.faults._cases import first_input, plan
from onceproof.faults.brokers._node import RESTARTS, BrokerSpec, not_in_state, strike_node
from onceproof.harness.cluster.admin_api.admin import Admin
from onceproof.harness.cluster.admin_api.described import Partition, PartitionState
from onceproof.harness.cluster.storage import page_cache
from onceproof.harness.context.fault import (
    Case,
    DeadlineError,
    Events,
    FaultContext,
    FaultTraits,
    Ingredient,
    Key,
    Observed,
    PlannedFault,
    Scenario,
    Undo,
    topology,
    until,
)
from onceproof.harness.context.settled import await_in_sync
from onceproof.harness.record.events import FaultHealed, NodeState, PowerLost, ReplicasChanged, Unflushed

_DEADLINE_S = 20.0
_BACK_DEADLINE_S = 60.0
_RECONNECT_S = 3.0
_RENEW_S = 3.0
_SETTINGS = ("min.insync.replicas", "flush.messages", "flush.ms")
_KILLED = (-9, 137)  # the exit status of a process, and of a container
_States = dict[Partition, tuple[PartitionState, Mapping[str, int]]]


class PowerFailureSpec(BrokerSpec):
    """The keys of `power-failure`.

    - `target`: the broker to hit, named by its number or its role as for the fault `kill`.
    - `brokers`: how many brokers lose power at once. They are the target and the brokers with the next numbers.
    - `loses`: the fraction of its unflushed bytes that each replica loses. By default, the seed chooses a fraction for
      each replica.
    """

    brokers: Annotated[int, Key(ge=1, le=3)] = 1
    loses: Annotated[float, Key(gt=0, le=1)] | None = None


class PowerFailure:
    """Brokers lose power."""

    name: ClassVar = "power-failure"
    about: ClassVar = "Kills one, two or all brokers, and discards the data that they had not flushed to disk."
    params: ClassVar = PowerFailureSpec
    needs: ClassVar = frozenset({"nodes", "log-access"})
    ingredients: ClassVar = (
        # It matters if the broker is back before others have taken over. Later, what the broker has kept matters more.
        Ingredient(slot="broker", share=4, order=1, provokes=RESTARTS),
        Ingredient(slot="broker for long", share=0.5, order=1, provokes=RESTARTS),
        Ingredient(slot="at the start", order=2, provokes=RESTARTS),
    )

    def traits(self, spec: PowerFailureSpec, /) -> FaultTraits:
        """Return that acknowledged writes may be lost. With two brokers down, no partition takes writes."""
        return FaultTraits(stops_commits=spec.brokers > 1, moves_offsets=True, breaks_producers=True)

    def cases(self, _scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield the failure of a leader of the first input."""
        keys = {"target": f"leader:{first_input(observed)}/0", "at_s": 3, "lasts_s": 4}
        does = "The leader of an input partition was killed, and lost what it had not flushed to disk."
        yield plan("power-failure", 220, keys, suits=bool(observed.pipeline.input_topics), does=does)

    def inject(self, context: FaultContext, fault: PlannedFault[PowerFailureSpec]) -> Undo:
        """Kill the brokers and cut their segments; the returned function starts them again.

        Raises DeadlineError when the cluster does not describe its topics within 20 s.
        """
        admin, numbers = context.cluster.admin, topology.BROKERS
        [(states, eligible)] = until(
            "the cluster to describe its topics", lambda: [_described(admin)], deadline_s=_DEADLINE_S
        )
        at = numbers.index(int(context.node(fault.spec.target).removeprefix("broker")))
        failed = [numbers[(at + step) % len(numbers)] for step in range(fault.spec.brokers)]
        nodes = list(map(topology.broker, failed))
        with ThreadPoolExecutor(len(nodes)) as threads:
            roles = [fault.spec.target, *(f"broker-{each}" for each in failed[1:])]
            list(threads.map(partial(strike_node, context, fault), nodes, repeat(context.nodes.kill), roles))
        if len(failed) < len(numbers):
            with suppress(DeadlineError):  # the earlier description is then the best that is known
                [states] = until("the ISRs at the failure", lambda: [_renewed(admin, states)], deadline_s=_RENEW_S)
        lost = [each for node in nodes for each in _cut(context, fault, node, states)]
        harmed, events = {(each.topic, each.partition) for each in lost}, context.history.events()
        unprotected = [
            f"{topic}/{number}"
            for (topic, number), (state, settings) in sorted(states.items())
            if (topic, number) in harmed
            and not promised(
                state,
                [*{*failed, *unclean(events, context.names.pipeline.name_of(topic), number, state.isr)}],
                least=settings["min.insync.replicas"],
                eligible=eligible,
            )
        ]
        context.cluster.used_up |= bool(unprotected)
        context.note(
            PowerLost(fault=fault.id, brokers=failed, lost=lost, unprotected=unprotected, eligible_leaders=eligible)
        )

        def undo() -> None:
            for node in nodes:
                context.nodes.start(node)
            if unprotected:  # the load must outlast the fatal errors with which producers meet the loss
                with suppress(DeadlineError):  # quiesce reports it
                    await_in_sync(context, "replicas in sync after the power failure", deadline_s=_BACK_DEADLINE_S)
                context.aborted.wait(_RECONNECT_S)

        return undo

    def missing(self, fault: PlannedFault[PowerFailureSpec], events: Events) -> str | None:
        """Return a message unless the runtime reported each broker as exited."""
        return not_in_state("exited", fault, events, times=fault.spec.brokers)


def promised(state: PartitionState, failed: Sequence[int], *, least: int, eligible: bool) -> bool:
    """Return whether Kafka keeps the committed records of a partition whose `min.insync.replicas` is `least`."""
    survivors = set(state.replicas) - set(failed)
    if survivors & set(state.isr):
        return True
    # The last replicas that left an ISR below the minimum are eligible. Which ones these are is not known here.
    return eligible and len(state.isr) < least and len(failed) < least and bool(survivors)


def unclean(events: Events, topic: str, partition: int, isr: Sequence[int]) -> Iterator[int]:
    """Yield the brokers that have not been in sync on a partition since they were killed.

    The controller takes such a broker for one that has lost records, and so from the eligible leader replicas. One
    that is still down may be listed in the ISR until its session expires.
    """
    for killed in (each for each in events.of(NodeState) if each.exit_code in _KILLED):
        if not killed.node.startswith("broker"):
            continue
        broker, started = int(killed.node.removeprefix("broker")), events.first(FaultHealed, fault=killed.fault)
        since = events.of(ReplicasChanged, topic=topic, partition=partition)
        if started is None or not (broker in isr or any(broker in each.isr and each.at > started.at for each in since)):
            yield broker


def _described(admin: Admin) -> tuple[_States, bool]:
    """Return the partitions, each with the `_SETTINGS` of its topic, and whether KIP-966 is on."""
    found: _States = {}
    for topic in sorted(admin.topics()):
        settings = {name: int(admin.topic_setting(topic, name)) for name in _SETTINGS}
        found |= {(topic, number): (state, settings) for number, state in admin.partitions(topic).items()}
    return found, admin.features().get("eligible.leader.replicas.version", 0) > 0


def _renewed(admin: Admin, states: _States) -> _States:
    """Describe the partitions again. A leader may shrink its ISR until the moment at which it is killed."""
    now = {topic: admin.partitions(topic) for topic in {topic for topic, _ in states}}
    return {(topic, number): (now[topic][number], settings) for (topic, number), (_, settings) in states.items()}


def _cut(
    context: FaultContext, fault: PlannedFault[PowerFailureSpec], node: str, states: _States
) -> Iterator[Unflushed]:
    """Cut the active segments of a broker. What an earlier power failure has left is on the disk."""
    earlier = [each for event in context.history.events().of(PowerLost) for each in event.lost if each.node == node]
    for (topic, number), (_, settings) in states.items():
        flushes = {"flush_messages": settings["flush.messages"], "flush_ms": settings["flush.ms"]}
        if (found := page_cache.unflushed(context.cluster.log_dirs()[node], topic, number, **flushes)) is None:
            continue
        segment, sizes = found
        same = (
            each.bytes_left
            for each in earlier
            if (each.topic, each.partition, each.segment) == (topic, number, segment.name)
        )
        least = min(max(sizes[0], max(same, default=0)), sizes[-1])
        dice = random.Random(f"{context.plan.seed} {fault.id} {node} {context.names.pipeline.name_of(topic)} {number}")
        size = least + round((1 - (fault.spec.loses or dice.random())) * (sizes[-1] - least))
        if offsets := page_cache.cut(segment, size):
            place = {"node": node, "topic": topic, "partition": number, "segment": segment.name}
            yield Unflushed.model_validate({**place, "bytes_left": size, "first": offsets[0], "last": offsets[-1]})


FAULT = PowerFailure()
