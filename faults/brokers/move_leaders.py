"""Elect new leaders for all partitions of a topic again and again, as a tool that balances a cluster does.

    [[faults]]
    name = "move-leaders"
    topic = "output"                 # or "input", "__transaction_state", "__consumer_offsets"
    at_s = 3
    lasts_s = 10
    every_s = 1                      # default

No node stops, and no replica is copied. If the topic is `__transaction_state` or `__consumer_offsets`, the coordinators
move with the leaders.
"""

import time
from contextlib import suppress
from typing import Annotated, ClassVar

from onceproof.faults.brokers._node import moved_topic
from onceproof.faults.brokers.reassign import ReassignSpec
from onceproof.harness.cluster.admin_api import leaders
from onceproof.harness.cluster.admin_api.admin import AdminError
from onceproof.harness.cluster.admin_api.described import INTERNAL_TOPICS
from onceproof.harness.context.fault import (
    Choices,
    DeadlineError,
    Events,
    FaultContext,
    Ingredient,
    Key,
    Keys,
    PlannedFault,
    Undo,
)
from onceproof.harness.model.plans.ingredients import LOAD_S
from onceproof.harness.record.events import FaultTarget, Noted

_MOVED = "leaders-moved"
_DEADLINE_S = 3.0


def _hunted(choices: Choices, transactional: bool) -> Keys:
    return moved_topic(choices, transactional) | {
        "at_s": 0,
        "lasts_s": LOAD_S,
        "every_s": choices.dice.choice((0.5, 2)),
    }


class MoveLeadersSpec(ReassignSpec):
    """The keys of `move-leaders`.

    - `every_s`: the time in seconds between two elections.
    """

    every_s: Annotated[float, Key(ge=0.1, le=60)] = 1.0


class MoveLeaders:
    """The leaders of a topic move from replica to replica."""

    name: ClassVar = "move-leaders"
    about: ClassVar = (
        "Moves the leaders of a topic again and again; for an internal topic, this moves the coordinators."
    )
    params: ClassVar = MoveLeadersSpec
    needs: ClassVar = frozenset({"settings"})
    ingredients: ClassVar = (Ingredient(slot="operation", share=4, order=1, provokes=("elections",), keys=_hunted),)

    def inject(self, context: FaultContext, fault: PlannedFault[MoveLeadersSpec]) -> Undo:
        """Record the topic; the elections follow in `hold`."""
        context.note(FaultTarget(fault=fault.id, role=fault.spec.topic, node=f"the leaders of {fault.spec.topic}"))
        return lambda: None

    def hold(self, context: FaultContext, fault: PlannedFault[MoveLeadersSpec], _undo: Undo) -> None:
        """Move the leaders until `lasts_s` has passed."""
        spec, end = fault.spec, time.monotonic() + fault.spec.lasts_s
        topic = spec.topic if spec.topic in INTERNAL_TOPICS else context.names.topic(spec.topic)
        while time.monotonic() < end and not context.aborted.is_set():
            with suppress(AdminError, DeadlineError):  # another fault is in the way
                if count := leaders.move(context.cluster.admin, topic, deadline_s=_DEADLINE_S):
                    context.note(Noted(fault=fault.id, what=_MOVED, data={"partitions": count}))
            context.aborted.wait(min(spec.every_s, end - time.monotonic()))

    def missing(self, fault: PlannedFault[MoveLeadersSpec], events: Events) -> str | None:
        """Return a message unless leaders have moved."""
        return None if events.first(Noted, fault=fault.id, what=_MOVED) else "no leader moved"


FAULT = MoveLeaders()
