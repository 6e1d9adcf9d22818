"""Kill a broker or a controller with SIGKILL, and start it again after `lasts_s`.

    [[faults]]
    name = "kill"
    target = "leader:output/0"       # a node by its number or role
    at_s = 4
    lasts_s = 5

The process ends at once, but the page cache of its machine survives. So this fault tests a crash of the process, not a
power failure.
"""

from collections.abc import Iterator, Mapping
from typing import Any, ClassVar

from onceproof.faults._cases import at, first_input, for_services, of_share_partition, plan
from onceproof.faults.brokers._node import RESTARTS, NodeSpec, draw_node, not_in_state, outages, strike
from onceproof.harness.context.fault import (
    Case,
    Chance,
    Events,
    FaultContext,
    FaultTraits,
    Ingredient,
    Observed,
    PlannedFault,
    Scenario,
    Undo,
)
from onceproof.harness.model.stores.databases import POSTGRESQL


class Kill:
    """A node is killed and started again."""

    name: ClassVar = "kill"
    about: ClassVar = "Kills a broker or controller with SIGKILL, and starts it again after lasts_s."
    params: ClassVar = NodeSpec
    needs: ClassVar = frozenset({"node-kills"})
    ingredients: ClassVar = (
        *outages(order=2, provokes=RESTARTS),
        Ingredient(slot="at the start", share=2, order=1, provokes=RESTARTS),
        Ingredient(slot="in recovery", order=1, provokes=RESTARTS),
    )

    def traits(self, _spec: NodeSpec, /) -> FaultTraits:
        """Return that its target is killed."""
        return FaultTraits(kills=True)

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield the kills of the database, of the coordinators and of a leader."""
        pipeline, lasting = observed.pipeline, {"at_s": 3, "lasts_s": 4}
        has_database = scenario.workload.database == POSTGRESQL
        does = "The database was killed, and started again."
        yield plan("kill-database", 70, {"target": "database", "at_s": 3, "lasts_s": 3}, suits=has_database, does=does)
        read = (name for stage in (*pipeline.share_stages, *pipeline.stages) for name in stage.reads)
        of_shares = {"target": f"share-coordinator:{next(read, first_input(observed))}/0"}
        does = "The broker that keeps the state of a share group was killed, and started again."
        yield plan("kill-share-coordinator", 112, of_shares | lasting, suits=bool(pipeline.share_stages), does=does)
        yield of_share_partition("kill-share-coordinator", of_shares | {"lasts_s": 4}, observed)
        keys = {"target": "transaction-coordinator:worker-0", "when": at("before-commit"), "lasts_s": 4}
        does = "The coordinator of a transaction was killed just before the commit, and started again."
        yield from for_services(plan("kill-coordinator@before-commit", 150, keys, does=does), observed)
        leader = {"target": f"leader:{first_input(observed)}/0"}
        does = "The leader of an input partition was killed, and started again."
        yield plan("kill-leader", 170, leader | lasting, suits=bool(pipeline.input_topics), does=does)
        yield of_share_partition("kill-leader", leader | {"lasts_s": 4}, observed)

    def inject(self, context: FaultContext, fault: PlannedFault[NodeSpec]) -> Undo:
        """Kill the node; the returned function starts it again."""
        node = strike(context, fault, context.node_control.kill)
        return lambda: context.node_control.start(node)

    def draw(self, chance: Chance) -> Mapping[str, Any] | None:
        """Return keys that kill a node for 3 to 8 seconds, or None if the period already affects a node."""
        return draw_node(chance)

    def missing(self, fault: PlannedFault[NodeSpec], events: Events) -> str | None:
        """Return a message unless the runtime reported the node as exited."""
        return not_in_state("exited", fault, events)


FAULT = Kill()
