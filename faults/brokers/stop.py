"""Stop a node cleanly with SIGTERM and start it again, or do so with every broker in turn (a rolling restart).

    [[faults]]
    name = "stop"
    target = "group-coordinator"     # a node by its number or role, or "every-broker"
    at_s = 4
    lasts_s = 3                      # how long each node is down

A broker that stops cleanly first hands its partitions to other leaders, and so its coordinators move too. With
`every-broker`, the next broker is stopped only when all replicas are in sync again.
"""

from collections.abc import Iterator, Mapping
from typing import Annotated, Any, ClassVar

from onceproof.faults._cases import plan
from onceproof.faults.brokers._node import RESTARTS, NodeSpec, draw_node, not_in_state, outages, strike, strike_node
from onceproof.harness.context.fault import (
    Case,
    Chance,
    Events,
    FaultContext,
    Key,
    Observed,
    PlannedFault,
    Scenario,
    Undo,
    topology,
)
from onceproof.harness.context.settled import await_in_sync
from onceproof.harness.model.plans.targets import NODE_ROLE
from onceproof.harness.record.events import FaultTarget, NodeState

_BACK_DEADLINE_S = 60.0
_KILLED = 137  # the exit code of a container ended by SIGKILL


class StopSpec(NodeSpec):
    """The key of `stop`.

    - `target`: the node to stop, named as for the fault `kill`. With `every-broker`, each broker is stopped in turn.
    """

    target: Annotated[str, Key(pattern=f"^(every-broker|{NODE_ROLE})$")]


class Stop:
    """A node is stopped cleanly and started again."""

    name: ClassVar = "stop"
    about: ClassVar = "Stops a node cleanly, or every broker in turn, and starts it again after lasts_s."
    params: ClassVar = StopSpec
    needs: ClassVar = frozenset({"node-stops"})
    ingredients: ClassVar = outages(order=3, provokes=RESTARTS)

    def cases(self, _scenario: Scenario, _observed: Observed, /) -> Iterator[Case]:
        """Yield the stop of the group coordinator, and a rolling restart."""
        does = "The coordinator of the group was shut down, and started again."
        yield plan("stop-group-coordinator", 160, {"target": "group-coordinator", "at_s": 3, "lasts_s": 3}, does=does)
        does = "Each broker was restarted in turn."
        yield plan("roll-brokers", 180, {"target": "every-broker", "at_s": 3, "lasts_s": 1}, does=does)

    def inject(self, context: FaultContext, fault: PlannedFault[StopSpec]) -> Undo:
        """Stop the node; the returned function starts it again.

        With `every-broker`, every broker has been restarted when this returns. Raises DeadlineError when replicas are
        not in sync again within 60 s after a restart.
        """
        if fault.spec.target != "every-broker":
            node = strike(context, fault, context.node_control.stop)
            return lambda: context.node_control.start(node)
        brokers = [topology.broker(number) for number in context.cluster.brokers]
        for node in brokers:
            strike_node(context, fault, node, context.node_control.stop)
            context.aborted.wait(fault.spec.lasts_s)
            context.node_control.start(node)
            await_in_sync(context, f"{node} back in sync", deadline_s=_BACK_DEADLINE_S)
        return lambda: None

    def draw(self, chance: Chance) -> Mapping[str, Any] | None:
        """Return keys that stop a node for 3 to 8 seconds, or None if the period already affects a node."""
        return draw_node(chance)

    def missing(self, fault: PlannedFault[StopSpec], events: Events) -> str | None:
        """Return a message unless each node ended by itself after SIGTERM."""
        brokers = len(events.of(FaultTarget, fault=fault.id)) or len(topology.BROKERS)
        times = brokers if fault.spec.target == "every-broker" else 1
        if any(each.exit_code == _KILLED for each in events.of(NodeState, fault=fault.id)):
            return "the node did not stop in time and was killed"
        return not_in_state("exited", fault, events, times=times)


FAULT = Stop()
