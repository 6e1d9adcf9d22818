"""Break network links: those of a worker, those of a node, or a fixed set of links between nodes.

    [[faults]]
    name = "partition"
    target = "worker-0"              # a worker, a node by its number or role, "ring" or "minority"
    mode = "cut"
    links = "all"                    # of a node, default; or "nodes", "brokers", "controllers"
    direction = "both"               # of a node, default; or "out", "in"
    when = { worker = 0, phase = "begun", count = 20 }
    lasts_s = 4

`mode` is one of these:

    cut               refuses new connections and resets open ones
    blackhole         accepts bytes and drops them; connections are closed when the fault is healed
    stall             holds every byte and delivers it when the fault is healed
    responses-lost    delivers requests and drops responses; connections are closed when the fault is healed

With `peer`, only the link from the target to that node is broken. The target `ring` breaks the links from broker 1 to
2, from 2 to 3 and from 3 to 1. The target `minority` cuts broker 1 and controller 1 off from all other nodes. In the
modes that discard bytes, the connections are closed when the fault ends, because a proxied TCP connection cannot
recover from missing bytes.
"""

from collections.abc import Iterator, Mapping
from typing import Any, ClassVar

from onceproof.faults._cases import at, for_services, plan
from onceproof.faults.network._links import LinksSpec, not_broken, strike_links
from onceproof.harness.cluster.network.links import Mode
from onceproof.harness.context.fault import (
    Case,
    Chance,
    Choices,
    Events,
    FaultContext,
    Ingredient,
    Keys,
    Observed,
    PlannedFault,
    Scenario,
    Undo,
)
from onceproof.harness.model.stores.databases import POSTGRESQL

_RECONNECTS_S = 30.0  # a client may wait for a time-out of its own, as librdkafka does (its issue 5456)


def _hunted(choices: Choices, _transactional: bool) -> Keys:
    links = choices.one("cut off from", {"brokers": 2, "controllers": 1, "all": 1})
    return {"links": links, "mode": choices.dice.choice(("cut", "blackhole", "stall"))}


class PartitionSpec(LinksSpec):
    """The keys of `partition`, in addition to those of `LinksSpec`.

    - `mode`: `cut`, `blackhole`, `stall` or `responses-lost`, as described above.
    """

    mode: Mode


class Partition:
    """Links are broken."""

    name: ClassVar = "partition"
    about: ClassVar = "Breaks the network links of a worker or a node: cut, blackhole, stall or responses-lost."
    params: ClassVar = PartitionSpec
    needs: ClassVar = frozenset({"links"})
    ingredients: ClassVar = (Ingredient(slot="network", provokes=("elections",), keys=_hunted),)

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield the cut of the database, and the cut and the stall of a worker.

        If the outputs are in the database, `outage` cuts it off.
        """
        keeps_outputs = scenario.app is not None and observed.pipeline.kept_by("database")
        suits = scenario.workload.database == POSTGRESQL and not keeps_outputs
        keys: Keys = {"target": "database", "mode": "cut", "at_s": 3, "lasts_s": 3}
        does = "The connections to the database were cut for some seconds."
        yield plan("cut-database", 71, keys, suits=suits, waits_s=_RECONNECTS_S, does=does)
        for mode, phase, waits_s in (("cut", "begun", _RECONNECTS_S), ("stall", "produced", 0)):
            keys = {"target": "worker-0", "mode": mode, "when": at(phase), "lasts_s": 4}
            does = f"The links from an instance to the brokers were broken ({mode}) at the phase {phase}."
            yield from for_services(
                plan(f"{mode}@{phase}", 140, keys, quick=None, waits_s=waits_s, does=does), observed
            )

    def inject(self, context: FaultContext, fault: PlannedFault[PartitionSpec]) -> Undo:
        """Break the links; the returned function heals them."""
        spec = fault.spec
        mode = spec.mode
        return strike_links(
            context,
            fault,
            lambda links: context.cluster.proxies.break_links(links, mode, fault=fault.id),
            close=mode != "stall",
        )

    def draw(self, chance: Chance) -> Mapping[str, Any] | None:
        """Return keys that break a worker's lane or the links of a node for 3 to 8 seconds.

        None if the period already affects every worker, or a node.
        """
        mode = chance.dice.choice(("cut", "blackhole", "stall"))
        worker = chance.worker() if chance.dice.random() < 0.5 else None
        if worker is not None:
            return {"target": f"worker-{worker}", "mode": mode, "lasts_s": chance.seconds(3, 8)}
        role = chance.node()
        return (
            None
            if role is None
            else {
                "target": role,
                "mode": mode,
                "links": chance.dice.choice(("all", "nodes") if role != "database" else ("all",)),
                "lasts_s": chance.seconds(3, 8),
            }
        )

    def missing(self, fault: PlannedFault[PartitionSpec], events: Events) -> str | None:
        """Return a message unless Toxiproxy reported all links as broken."""
        return not_broken(fault, events)


FAULT = Partition()
