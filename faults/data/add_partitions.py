"""Add partitions to an input topic under load.

    [[faults]]
    name = "add-partitions"
    topic = "input"              # default
    partitions = 2               # default: how many are added
    at_s = 3

The load goes to the new partitions at once, so keys move to other partitions, as they do with Kafka's own producer. A
consumer learns about the new partitions from its next metadata request. With `auto.offset.reset=latest`, it then skips
the records that they already have, and the run must report `lost`.

To make sure that there are records to skip, the brokers' responses to the workers are delayed by a second until a new
partition has a record. This delay ends after five seconds at the latest. If the load is too slow for that, the run may
show nothing about `auto.offset.reset`.

By default, clients refresh their metadata every five minutes. The Java client also does so when it loses a connection,
and librdkafka when its group rebalances. So if the group has not assigned the new partitions after `lasts_s`, the fault
closes the workers' connections to all brokers except the group coordinator. If that does not help, it restarts one
worker. The new partitions stay when the fault ends.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from threading import Lock
from typing import Annotated, ClassVar

from onceproof.faults._cases import for_inputs, plan
from onceproof.faults.network._links import restore
from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.context.fault import (
    TOPIC,
    Case,
    DeadlineError,
    Events,
    FaultContext,
    FaultSpec,
    FaultTraits,
    Ingredient,
    Key,
    Observed,
    Pipeline,
    PlannedFault,
    Scenario,
    Undo,
    topology,
    until,
    until_none,
)
from onceproof.harness.model.plans import topic_changes
from onceproof.harness.record.events import LoadHeld, PartitionsAdded

_DEADLINE_S = 30.0
_DELAY_MS = 1_000  # a consumer needs several responses before it asks for a new partition's end offset
_FIRST_RECORD_S = 5.0
_NOTICED_S = 2.0
_REBALANCE_S = 6.0
_METADATA_MAX_AGE_S = 300.0
_ONE_AT_A_TIME = Lock()


class AddPartitionsSpec(FaultSpec):
    """The keys of `add-partitions`.

    - `topic`: the input topic, by the name that the scenario uses for it.
    - `partitions`: how many partitions are added.
    """

    topic: Annotated[str, Key(pattern=f"^{TOPIC}$")] = "input"
    partitions: Annotated[int, Key(ge=1, le=63)] = 2

    def topics(self, workload: Pipeline) -> Sequence[str]:
        """Return the topics that get load."""
        return topic_changes.loaded_topics(workload)


class AddPartitions:
    """An input topic gets more partitions."""

    name: ClassVar = "add-partitions"
    about: ClassVar = "Adds partitions to an input topic, and sends load to them."
    params: ClassVar = AddPartitionsSpec
    ingredients: ClassVar = (
        Ingredient(
            slot="operation",
            order=3,
            provokes=("joins",),
            needs_transactions=True,
            keys=lambda choices, _: {"at_s": choices.dice.randint(1, 8), "lasts_s": 1},
        ),
    )

    def traits(self, spec: AddPartitionsSpec, /) -> FaultTraits:
        """Return that the topic grows, so that keys move to other partitions."""
        return FaultTraits(
            topic=spec.topic,
            adds_partitions=spec.partitions,
            brings="new-partition",
            moves_offsets=True,
            breaks_producers=True,
        )

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield new partitions of each input, for an application whose group would assign them."""
        pipeline = observed.pipeline
        suits = scenario.app is not None and pipeline.wiring.assignment == "group" and pipeline.sources[0].tracked
        does = "The topic SUBJECT got further partitions, and the load went to them at once."
        added = plan(
            "add-partitions", 81, {"topic": "", "at_s": 3}, suits=suits, quick={"lasts_s": 1.0}, waits_s=9, does=does
        )
        return for_inputs(added, "topic", topic_changes.loaded_topics(pipeline))

    def inject(self, context: FaultContext, fault: PlannedFault[AddPartitionsSpec]) -> Undo:
        """Add the partitions and direct the load to them. Raises DeadlineError when they get no leaders within 30 s."""
        names, name = context.names, fault.spec.topic
        with _ONE_AT_A_TIME, _workers_delayed(context, fault.id):
            before = names.pipeline.endpoints[name].partitions
            count = before + fault.spec.partitions
            context.cluster.patient_admin.add_partitions(names.topic(name), count)
            names.pipeline = topic_changes.grown(names.pipeline, name, count)
            added = PartitionsAdded(fault=fault.id, topic=name, partitions=list(range(before, count)))
            until("leaders of the new partitions", lambda: _ends(context, added), deadline_s=_DEADLINE_S)
            context.note(added)
            context.workers.processes.hold_load(fault.id, {name: count})
            context.workers.processes.resume_load(fault.id)
            with suppress(DeadlineError):  # `hold` waits longer, without the delay
                _await_load(context, added, _FIRST_RECORD_S)
        return lambda: None

    def hold(self, context: FaultContext, fault: PlannedFault[AddPartitionsSpec], _undo: Undo) -> None:
        """Wait until the new partitions have records, and are assigned. Raises DeadlineError when they are not."""
        added, abort = context.history.events().the(PartitionsAdded, fault=fault.id), context.check_aborted
        _await_load(context, added, _DEADLINE_S)
        context.aborted.wait(fault.spec.lasts_s)
        assigned = partial(until_none, "the new partitions", partial(_unassigned, context, added), abort=abort)
        if _unassigned(context, added):
            # Not those to the coordinator: librdkafka may hang when it loses it (librdkafka 5456).
            coordinator = context.cluster.patient_admin.group_coordinator(context.names.group)
            brokers, workers = set(context.cluster.brokers) - {coordinator}, context.plan.scenario.workload.workers
            context.cluster.proxies.close_connections(topology.all_worker_links(workers, brokers))
            with suppress(DeadlineError):
                until(
                    "the group to rebalance", partial(_has_noticed, context, added), deadline_s=_NOTICED_S, abort=abort
                )
                assigned(deadline_s=_REBALANCE_S)
        if _unassigned(context, added):
            reader = next(each for each in context.names.pipeline.stages if added.topic in each.reads)
            context.workers.incarnations.leave(context.workers.incarnations.of_stage(reader)[0])
        assigned(deadline_s=context.patient(_METADATA_MAX_AGE_S))

    def missing(self, fault: PlannedFault[AddPartitionsSpec], events: Events) -> str | None:
        """Return a message unless the partitions were added, and the generator has learnt of them."""
        if events.first(PartitionsAdded, fault=fault.id) is None:
            return "no partition was added"
        return None if events.first(LoadHeld, fault=fault.id) else "the load did not go to the new partitions"


@contextmanager
def _workers_delayed(context: FaultContext, fault: str) -> Iterator[None]:
    brokers = context.cluster.brokers if "links" in context.cluster.system.capabilities else ()
    links = topology.all_worker_links(context.plan.scenario.workload.workers, brokers)
    try:
        context.cluster.proxies.delay_responses(links, _DELAY_MS, fault=fault)
        yield
    finally:
        restore(context, fault, links, close=False)


def _await_load(context: FaultContext, added: PartitionsAdded, deadline_s: float) -> None:
    until("load on a new partition", lambda: any(_ends(context, added).values()), deadline_s=deadline_s)


def _places(context: FaultContext, added: PartitionsAdded) -> list[Partition]:
    return [(context.names.topic(added.topic), each) for each in added.partitions]


def _ends(context: FaultContext, added: PartitionsAdded) -> dict[Partition, int]:
    return context.cluster.admin.offsets(_places(context, added), "latest", "read_uncommitted")


def _has_noticed(context: FaultContext, added: PartitionsAdded) -> bool:
    """Return whether the group rebalances, or may: only the requests of an application are followed."""
    tracker = context.workers.tracker
    return tracker is None or bool(tracker.last_requests.rebalancing) or not _unassigned(context, added)


def _unassigned(context: FaultContext, added: PartitionsAdded) -> str:
    """Return which group has not assigned all of the partitions; empty if none, or if no group assigns any."""
    pipeline = context.names.pipeline
    for stage in pipeline.stages if pipeline.wiring.assignment == "group" else ():
        held = context.workers.assignments(stage).values()
        if added.topic in stage.reads and (left := set(_places(context, added)).difference(*held)):
            return f"group {stage.group} has not assigned {len(left)} of them"
    return ""


FAULT = AddPartitions()
