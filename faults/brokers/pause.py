"""Freeze a broker or a controller while its connections stay open, and let it continue after `lasts_s`.

    [[faults]]
    name = "pause"
    target = "transaction-coordinator:worker-0"      # a node by its number or role
    when = { worker = 0, phase = "before-commit", count = 20 }
    lasts_s = 6

If a broker is frozen for longer than its session with the controllers, they fence it. When it continues, it is a
zombie, and must discover that other brokers now lead its partitions.
"""

from collections.abc import Mapping
from typing import Any, ClassVar

from onceproof.faults.brokers._node import NodeSpec, draw_node, not_in_state, outages, strike
from onceproof.harness.context.fault import Chance, Events, FaultContext, Ingredient, PlannedFault, Undo


class Pause:
    """A node is frozen and continues later."""

    name: ClassVar = "pause"
    about: ClassVar = "Freezes a broker or controller, and lets it continue after lasts_s."
    params: ClassVar = NodeSpec
    needs: ClassVar = frozenset({"node-pauses"})
    ingredients: ClassVar = (
        *outages(order=4, provokes=("elections",)),
        Ingredient(slot="at the start", order=3, provokes=("elections",)),
        Ingredient(slot="in recovery", order=2, provokes=("elections",)),
    )

    def inject(self, context: FaultContext, fault: PlannedFault[NodeSpec]) -> Undo:
        """Freeze the node; the returned function lets it continue."""
        node = strike(context, fault, context.node_control.pause)
        return lambda: context.node_control.resume(node)

    def draw(self, chance: Chance) -> Mapping[str, Any] | None:
        """Return keys that freeze a node for 3 to 8 seconds, or None if the period already affects a node."""
        return draw_node(chance)

    def missing(self, fault: PlannedFault[NodeSpec], events: Events) -> str | None:
        """Return a message unless the runtime reported the node as paused."""
        return not_in_state("paused", fault, events)


FAULT = Pause()
