"""Give a topic leaders that lack the state of its producer, for `delete-records` with `reassign`.

A replica keeps a producer's state when its records are deleted (KIP-360), but a new replica learns only what it copies.
The history has what DescribeProducers said, as events `noted`:

    producer-forgotten   the old leader knew this epoch and sequence; the new one knows `nothing`, or only the `epoch`
    producer-accepted    the new leader knows a later batch of that producer
    producer-refused     the worker's client has reported an error of its sequence number
"""

from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from typing import Any

from onceproof.faults.brokers.reassign import move_replicas
from onceproof.harness.cluster.admin_api.admin import Admin
from onceproof.harness.cluster.admin_api.described import Partition, ProducerState
from onceproof.harness.cluster.admin_api.leaders import elect
from onceproof.harness.context import settled
from onceproof.harness.context.fault import (
    DeadlineError,
    Events,
    FaultContext,
    PlannedFault,
    topology,
    until,
    until_none,
)
from onceproof.harness.record.events import ClientError, FaultInjected, Noted, Outcome

FORGOTTEN, ACCEPTED, REFUSED = "producer-forgotten", "producer-accepted", "producer-refused"
_OF_SEQUENCES = ("OUT_OF_ORDER_SEQUENCE_NUMBER", "UNKNOWN_PRODUCER_ID")
_DEADLINE_S = 30.0


@contextmanager
def producer_waiting(context: FaultContext, fault: PlannedFault[Any], role: str) -> Iterator[None]:
    """Let the load rest, unless a worker waits for the fault, and enter when the group has read the whole topic."""
    admin, partitions = context.cluster.admin, context.names.pipeline.partitions(role)

    def unread() -> str:
        if admin.open_producers(partitions):  # the lag counts only up to the last stable offset
            return "an open transaction"
        return f"a lag of {lag:,}" if (lag := settled.lag(context, context.names.topic(role))) else ""

    with ExitStack() as undo:
        if fault.spec.when is None:
            undo.callback(context.workers.processes.resume_load, fault.id)
            context.workers.processes.rest_load(fault.id)
        what, deadline_s = f"the group to commit all of {role}", context.patient(_DEADLINE_S)
        until_none(what, unread, deadline_s=deadline_s, abort=context.check_aborted)
        yield


def _states(context: FaultContext, place: Partition, broker: int) -> dict[int, ProducerState]:
    """Ask one broker for its producers, with a client that knows no former leader."""
    with closing(Admin(context.cluster.connection(topology.OBSERVER_LANE), name="producers", patient=True)) as admin:
        return admin.producer_states(place, broker)


def replace(context: FaultContext, fault: str, role: str, *, wholly: bool) -> None:
    """Replace each leader's replica by a new one on its broker, elect that, and record which producers it lacks.

    With `wholly`, a producer whose epoch it knows from a marker does not count. Raises DeadlineError.
    """
    admin, topic = context.cluster.admin, context.names.topic(role)
    placed = admin.partitions(topic)
    leaders = {number: each.leader or each.replicas[0] for number, each in placed.items()}
    before = {number: _states(context, (topic, number), leader) for number, leader in leaders.items()}
    others = {number: tuple(it for it in each.replicas if it != leaders[number]) for number, each in placed.items()}
    move_replicas(admin, topic, others)
    move_replicas(admin, topic, {number: (leaders[number], *each) for number, each in others.items()})
    elect(admin, topic, leaders, deadline_s=_DEADLINE_S, abort=context.check_aborted)
    for number, leader in leaders.items():
        now = _states(context, (topic, number), leader)
        for producer, old in before[number].items():
            if producer not in now or (now[producer].last_sequence < 0 and not wholly):
                where = {"partition": number, "leader": leader, "producer_id": producer}
                knew = {"epoch": old.epoch, "sequence": old.last_sequence}
                knows = "epoch" if producer in now else "nothing"
                context.note(Noted(fault=fault, what=FORGOTTEN, data={**where, **knew, "knows": knows}))


def await_producer(context: FaultContext, fault: PlannedFault[Any], role: str) -> None:
    """Record how the new leaders answer the next batch of a forgotten producer. Raises DeadlineError without one."""
    events = context.history.events()
    forgotten = [each.data for each in events.of(Noted, fault=fault.id, what=FORGOTTEN)]
    if not forgotten:
        return
    if (when := fault.spec.when) is not None:
        injected = events.the(FaultInjected, fault=fault.id)
        ended = context.history.wait(
            f"the end of the transaction of worker-{when.worker}",
            (ClientError, Outcome),
            lambda each: each.source == f"worker-{when.worker}" and each.at > injected.at,
            deadline_s=context.patient(_DEADLINE_S),
            abort=context.check_aborted,
        )
        if isinstance(ended, ClientError):
            if ended.code not in _OF_SEQUENCES:  # its later batches have a new epoch, and would show nothing
                raise DeadlineError(f"worker-{when.worker} failed for another reason: {ended.call}: {ended.code}")
            context.note(Noted(fault=fault.id, what=REFUSED, data={"code": ended.code, "fatal": ended.fatal}))
            return
    what, abort = f"a new leader of {role} to accept a batch of a producer that it lacked", context.check_aborted
    accepted = until(what, partial(_accepted, context, role, forgotten), deadline_s=_DEADLINE_S, abort=abort)
    context.note(Noted(fault=fault.id, what=ACCEPTED, data=accepted))


def _accepted(context: FaultContext, role: str, forgotten: list[dict[str, Any]]) -> dict[str, Any]:
    """Return a forgotten producer of which the same leader now knows a later batch, or the marker of a later epoch."""
    admin, topic = context.cluster.admin, context.names.topic(role)
    for each in forgotten:
        now = _states(context, (topic, each["partition"]), each["leader"]).get(each["producer_id"])
        leads = admin.partitions(topic)[each["partition"]].leader == each["leader"]
        if now is not None and leads and (now.epoch, now.last_sequence) > (each["epoch"], each["sequence"]):
            where = {key: each[key] for key in ("partition", "leader", "producer_id")}
            return {**where, "epoch": now.epoch, "sequence": now.last_sequence}
    return {}


def missing(fault: str, events: Events) -> str | None:
    """Return a message unless a new leader lacked a producer, and has answered its next batch."""
    told = {each.what for each in events.of(Noted, fault=fault)}
    if FORGOTTEN not in told:
        return "no new leader lacked the state of a producer"
    return None if told & {ACCEPTED, REFUSED} else "no producer wrote to a new leader that lacked its state"
