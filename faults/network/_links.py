"""Keys and behaviour that all link faults share: the affected links, and the evidence that they were broken.

    target = "worker-0"          # its lane: the links from this worker to all brokers
    target = "worker-0"          # with peer = "leader:output/0": only the link from this worker to that node
    target = "worker-0"          # with peer = "database": only the link from this worker to PostgreSQL
    target = "leader:output/0"   # the links of a node; `links` and `direction` select some of them
    target = "leader:output/0"   # with peer = "broker-1": only the link from this node to that one
    target = "ring"              # the links broker 1 to 2, 2 to 3 and 3 to 1: each broker still reaches one other
    target = "minority"          # the links between broker 1 and controller 1 and all other nodes

The evidence is read back from Toxiproxy after the links were broken.
"""

import re
from collections.abc import Callable
from functools import partial
from typing import Annotated, Literal

from pydantic import model_validator

from onceproof.harness.context.fault import (
    Events,
    FaultContext,
    FaultSpec,
    HarnessError,
    Key,
    PlannedFault,
    Undo,
    topology,
)
from onceproof.harness.model.plans.targets import NODE_ROLE
from onceproof.harness.record.events import FaultTarget, LinksBroken, ToxiproxyRestarted

_NO_NODE = re.compile("worker-|ring$|minority$|database$")


class LinksSpec(FaultSpec):
    """The keys of every fault that is aimed at links.

    - `target`: whose links are affected. A worker (`worker-0` to `worker-3`, `worker-random`) stands for its links to
      all brokers. A node's number or role (`broker-1`, `controller-random`, `leader:output/0`,
      `transaction-coordinator:worker-0`, `group-coordinator`, `controller-leader`) stands for the links of that node.
      `database` stands for the links from all workers to the cluster's PostgreSQL. `ring` and `minority` are fixed sets
      of links, which the fault `partition` describes.
    - `links`: which links of the node are affected: `all` (default), including those of clients, or only those to the
      other `nodes`, to `brokers` or to `controllers`. You can set this only if the target is a node and there is no
      `peer`.
    - `direction`: which traffic of the node is affected: what it sends (`out`), what it receives (`in`), or `both`
      (default). You can set this only if the target is a node and there is no `peer`.
    - `peer`: the number or role of a second node; only the link from the target to this node is then affected. The
      target must be a worker or a node. If it is a worker, the peer can also be `database`.
    """

    target: Annotated[str, Key(pattern=f"^(worker-([0-3]|random)|ring|minority|{NODE_ROLE})$")]
    links: Literal["all", "nodes", "brokers", "controllers"] = "all"
    direction: Literal["both", "out", "in"] = "both"
    peer: Annotated[str, Key(pattern=f"^({NODE_ROLE})$")] | None = None

    def cuts_database(self, _pipeline: object) -> str:
        """Return the key by which it acts on the links to the run's PostgreSQL, with its value; empty if none does."""
        return next((f"{key}: database" for key in ("target", "peer") if getattr(self, key) == "database"), "")

    @model_validator(mode="after")
    def _keys_fit_together(self) -> "LinksSpec":
        if self.peer and (self.target in ("ring", "minority", "database") or self.peer.endswith("-random")):
            raise ValueError("peer: must be a node's number or role, and target must be a worker or a node")
        if self.peer == "database" and not self.target.startswith("worker-"):
            raise ValueError(
                "peer: database: allowed only if the target is a worker, since no node connects to the database"
            )
        if (self.peer or _NO_NODE.match(self.target)) and (self.links, self.direction) != ("all", "both"):
            raise ValueError("links and direction: allowed only if the target is a node, and not together with peer")
        return self


def strike_links(
    context: FaultContext, fault: PlannedFault[LinksSpec], act: Callable[[list[str]], None], *, close: bool
) -> Undo:
    """Apply `act` to the links that the fault is aimed at, and return the function that heals them.

    The history records which links these are, and how many of them Toxiproxy reports as broken before and after. With
    `close`, healing also closes the connections that are open on the links.
    """
    spec = fault.spec
    node, links = meant(context, spec)
    context.note(FaultTarget(fault=fault.id, role=spec.target, node=node, links=links))
    already = len(context.cluster.proxies.broken(links))
    undo = partial(restore, context, fault.id, links, close=close)
    try:
        act(links)
    except HarnessError:  # some of them may be broken
        undo()
        raise
    broken = len(context.cluster.proxies.broken(links))
    context.note(LinksBroken(fault=fault.id, already=already, broken=broken, of=len(links)))
    return undo


def restore(context: FaultContext, fault: str, links: list[str], *, close: bool) -> None:
    """Take away what a fault did to links. The history records it if Toxiproxy had to be restarted for that."""
    if not context.cluster.proxies.restore_links(links, fault=fault, close=close):
        context.note(ToxiproxyRestarted(fault=fault))


def not_broken(fault: PlannedFault[LinksSpec], events: Events) -> str | None:
    """Return a message if Toxiproxy did not report all links as newly broken, and None if it did."""
    seen = events.first(LinksBroken, fault=fault.id)
    if seen is None or not seen.of or seen.broken != seen.of:
        return f"the links were not broken: {f'{seen.broken} of {seen.of} were' if seen else 'nothing was recorded'}"
    return "another fault had already broken the same links" if seen.already == seen.of else None


def meant(context: FaultContext, spec: LinksSpec) -> tuple[str, list[str]]:
    """Return the name of what is hit, and the links that the fault is aimed at.

    Roles are resolved now. Raises DeadlineError when no node has the role for twenty seconds.
    """
    if spec.target.startswith("worker-"):
        lane = topology.lane_of_worker(int(spec.target.removeprefix("worker-")))
        if spec.peer is not None:
            node = context.node(spec.peer)
            of_lane = [
                *topology.lane_links(lane, context.cluster.brokers),
                topology.link(f"lane{lane}", topology.DATABASE),
            ]
            return f"{spec.target} and {node}", [link for link in of_lane if link.endswith(f">{node}")]
        return spec.target, topology.lane_links(lane, context.cluster.brokers)
    if spec.target == "ring":
        names = [topology.node_of(number) for number in topology.BROKERS]
        return spec.target, [topology.link(*pair) for pair in zip(names, [*names[1:], names[0]], strict=True)]
    if spec.target == "minority":
        minority = {"broker1", "controller1"}
        return spec.target, topology.links_between(minority, set(topology.NODES) - minority)
    node = context.node(spec.target)
    if spec.peer is not None:
        return node, [topology.link(node, context.node(spec.peer))]
    if spec.links == "all":
        # Lane 0 belongs to the observer and is never broken.
        observer = set(topology.links_of(f"lane{topology.OBSERVER_LANE}"))
        links = [link for link in topology.links_of(node) if link not in observer]
    else:
        others = {name for name in topology.NODES if spec.links == "nodes" or name.startswith(spec.links[:-1])} - {node}
        links = topology.links_between({node}, others)
    ends = {"both": "", "out": f"{node}->", "in": f"->{node}"}[spec.direction]
    return node, [link for link in links if ends in link]
