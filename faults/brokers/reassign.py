"""Reassign the replicas of a topic under load, and let the new preferred leaders take over (KIP-455, KIP-460).

    [[faults]]
    name = "reassign"
    topic = "output"                 # or "input", "__transaction_state", "__consumer_offsets"
    at_s = 4
    lasts_s = 4

First, every partition loses the replica that was its preferred leader, so most leaders move at once. When the fault
ends, that replica is added back as the last in the list. Its broker has deleted the data, so it fetches the whole
partition again while the workers continue. Then the preferred leaders are elected. If the topic is
`__transaction_state` or `__consumer_offsets`, the coordinators move with their partitions.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, ClassVar

from onceproof.faults.brokers._node import moved_topic
from onceproof.harness.cluster.admin_api.admin import Admin
from onceproof.harness.cluster.admin_api.described import INTERNAL_TOPICS, PartitionState
from onceproof.harness.context.fault import (
    Chance,
    Choices,
    Events,
    FaultContext,
    FaultSpec,
    Ingredient,
    Keys,
    Pipeline,
    PlannedFault,
    Undo,
    until,
)
from onceproof.harness.record import share_states
from onceproof.harness.record.events import FaultTarget, Reassigned

_DEADLINE_S = 60.0
States = dict[int, PartitionState]  # by partition number


def _hunted(choices: Choices, transactional: bool) -> Keys:
    keys = moved_topic(choices, transactional)
    choices.dice.choice((0, 1))  # a seed keeps its later draws, by which docs/results/score.json was measured
    return keys | {"at_s": choices.dice.randint(1, 8)}


class ReassignSpec(FaultSpec):
    """The key of `reassign`.

    - `topic`: the topic, by the name that the scenario uses for it. You can also name `__transaction_state`,
      `__consumer_offsets` or, with a share group, `__share_group_state`.
    """

    topic: str

    def topics(self, workload: Pipeline) -> Sequence[str]:
        """Return the topics whose replicas can be reassigned."""
        of_shares = [share_states.TOPIC] if workload.share_stages else []
        return (*workload.input_topics, *workload.topics, *INTERNAL_TOPICS, *of_shares)


class Reassign:
    """The replicas of a topic are reassigned, away from their leaders and back."""

    name: ClassVar = "reassign"
    about: ClassVar = (
        "Reassigns a topic's partitions away from their leaders and back, and then elects the preferred leaders."
    )
    params: ClassVar = ReassignSpec
    needs: ClassVar = frozenset({"settings"})
    ingredients: ClassVar = (Ingredient(slot="operation", order=2, provokes=("elections",), keys=_hunted),)

    def inject(self, context: FaultContext, fault: PlannedFault[ReassignSpec]) -> Undo:
        """Take one replica from each partition; the returned function adds it again and elects the preferred leaders.

        Both raise DeadlineError when the brokers have not done so within 60 s.
        """
        role = fault.spec.topic
        topic = role if role in (*INTERNAL_TOPICS, share_states.TOPIC) else context.names.topic(role)
        admin = context.cluster.admin
        before = admin.partitions(topic)
        context.note(FaultTarget(fault=fault.id, role=role, node=topic, partitions=sorted(before)))
        taken = move_replicas(admin, topic, {number: state.replicas[1:] for number, state in before.items()})

        def note(step: str, now: States) -> None:
            moved = sum(now[number].leader != state.leader for number, state in before.items())
            replicas = min(len(state.replicas) for state in now.values())
            context.note(Reassigned(fault=fault.id, step=step, replicas=replicas, leaders_moved=moved))

        note("taken", taken)

        def undo() -> None:
            wanted = {number: (*state.replicas[1:], state.replicas[0]) for number, state in before.items()}
            move_replicas(admin, topic, wanted)
            admin.elect_preferred(topic)

            def preferred(number: int, state: PartitionState) -> bool:
                return state.replicas == wanted[number] and state.leader == wanted[number][0]

            whole = partial(_if_all, admin, topic, preferred)
            note("added", until(f"the preferred leaders of {topic}", whole, deadline_s=_DEADLINE_S))

        return undo

    def draw(self, chance: Chance) -> Mapping[str, Any] | None:
        """Return keys that reassign a topic for 3 to 6 seconds, or None if the period already affects a node.

        No later fault of the period will affect one, since all replicas must get in sync.
        """
        if chance.node() is None:
            return None
        topic = chance.dice.choice((*chance.workload.input_topics, *chance.topics, *INTERNAL_TOPICS))
        if topic == "__transaction_state" and not chance.workload.claim.transactional:  # it may not exist
            topic = share_states.TOPIC if chance.workload.share_stages else "__consumer_offsets"
        return {"topic": topic, "lasts_s": chance.seconds(3, 6)}

    def missing(self, fault: PlannedFault[ReassignSpec], events: Events) -> str | None:
        """Return a message unless replicas were taken and added again, and leaders moved."""
        steps = {each.step: each for each in events.of(Reassigned, fault=fault.id)}
        if set(steps) != {"taken", "added"}:
            return f"the replicas were not reassigned: {', '.join(steps) or 'no step was completed'}"
        if steps["taken"].replicas >= steps["added"].replicas:
            return "no partition was missing a replica while the fault lasted"
        return None if steps["taken"].leaders_moved else "no leader moved"


def _if_all(admin: Admin, topic: str, wanted: Callable[[int, PartitionState], bool]) -> States:
    """Return the states of the partitions if all are as wanted, and nothing otherwise.

    What is noted of them is read from the same answer, since another broker may not yet know of the change.
    """
    states = admin.partitions(topic)
    return states if all(wanted(number, state) for number, state in states.items()) else {}


def move_replicas(admin: Admin, topic: str, wanted: Mapping[int, tuple[int, ...]]) -> States:
    """Reassign the partitions, and wait until all of the wanted replicas are in sync and no other is left."""

    def done(number: int, state: PartitionState) -> bool:
        return state.replicas == wanted[number] and state.isr == tuple(sorted(wanted[number]))

    until(f"{topic} to accept its reassignment", partial(_begun, admin, topic, wanted), deadline_s=_DEADLINE_S)
    whole = partial(_if_all, admin, topic, done)
    return until(f"the replicas of {topic} to be reassigned", whole, deadline_s=_DEADLINE_S)


def _begun(admin: Admin, topic: str, wanted: Mapping[int, tuple[int, ...]]) -> bool:
    admin.reassign(topic, wanted)
    return True


FAULT = Reassign()
