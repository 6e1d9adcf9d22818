"""Keys and behaviour that the faults on single requests share: the requests, and the rule of the request proxy.

The request proxy stands behind the links that lead to brokers. It recognises a request by its API key and its client
id, and does to it what the fault's rule says.
"""

from typing import Annotated

from pydantic import model_validator

from onceproof.faults.network._links import LinksSpec, meant
from onceproof.harness.cluster.network.request_proxy import Action, Wire
from onceproof.harness.context.fault import FaultContext, Key, PlannedFault, topology
from onceproof.harness.model.workload import Claim
from onceproof.harness.record.apis import Api
from onceproof.harness.record.events import FaultTarget, RequestEvent

GIVE_UP_MARGIN_S, GIVE_UP_MAX_S = 5.0, 70.0
IN_FLIGHT_S = 1.0  # other producers of a worker begin transactions until their own requests fail
_MATCH_DEADLINE_S = 60.0
_NO_BROKER = ("controller", "database", "ring", "minority")


class RequestSpec(LinksSpec):
    """The keys of every fault on single requests, in addition to those of `LinksSpec`.

    `target` and `peer` select the requests by their links: of a worker, those that it sends to brokers, with `peer`
    only those to that broker; of a broker, those that it exchanges with brokers, with `peer` only those that it sends
    to that broker. A broker's requests to itself are included.

    - `target`: whose requests are affected: a worker (`worker-0` to `worker-3`, `worker-random`), or a broker by its
      number or role (`broker-1`, `leader:output/0`, `transaction-coordinator:worker-0`, `group-coordinator`).
    - `peer`: the broker to which the requests go, by its number or role (default: every broker).
    - `api`: the API of the requests that are affected. `ShareAcknowledge` also matches a ShareFetch that carries
      acknowledgements.
    - `client`: if set, only requests whose client id begins with this text are affected. A worker's client id looks
      like `worker-0-1`, where the last number counts its starts.
    - `requests`: how many requests are affected. With 0, every request is affected until the fault ends.
    """

    api: Api
    client: str = ""
    requests: Annotated[int, Key(ge=0, le=1000)] = 1

    @model_validator(mode="after")
    def _of_brokers(self) -> "RequestSpec":
        for key, role in (("target", self.target), ("peer", self.peer)):
            if role is not None and role.startswith(_NO_BROKER):
                raise ValueError(f"{key}: {role}: its requests cannot be told apart; allowed: a worker or a broker")
        return self


def links(spec: RequestSpec) -> list[str]:
    """Return the links that must lead through the request proxy before work begins.

    For a target that is a node these are all links from brokers to brokers, since its role is resolved later.
    """
    if spec.target.startswith("worker-"):
        return topology.worker_links(int(spec.target.removeprefix("worker-")))
    return topology.among_brokers()


def make_rule(context: FaultContext, fault: PlannedFault[RequestSpec], action: Action) -> None:
    """Resolve the links that are meant, record them, and give the request proxy the rule to apply `action` on them.

    Raises DeadlineError when no node has the target's role for twenty seconds.
    """
    spec = fault.spec
    node, names = meant(context, spec)
    context.note(FaultTarget(fault=fault.id, role=spec.target, node=node, links=names, api=spec.api))
    wire(context).rule(fault.id, links=names, action=action, api=spec.api, client=spec.client, requests=spec.requests)


def wire(context: FaultContext) -> Wire:
    """Return the cluster's request proxy, which is there for every fault that has `wired`."""
    assert context.cluster.wire is not None  # started because the fault has `wired`
    return context.cluster.wire


def give_up_s(context: FaultContext) -> float:
    """Return how long a fault with `until_given_up` waits for a worker to stop repeating a request."""
    return min(context.workers.transaction_timeout_s + GIVE_UP_MARGIN_S, GIVE_UP_MAX_S)


def await_one(context: FaultContext, fault: PlannedFault[RequestSpec], kind: type[RequestEvent]) -> None:
    """Wait for the first event of this kind about a request that the fault is aimed at.

    Raises DeadlineError 60 s after the workers' own time-outs.
    """
    context.wait(
        f"{kind.kind} for a {fault.spec.api} request of {fault.spec.target}",
        kind,
        lambda event: event.fault == fault.id,
        deadline_s=context.patient(_MATCH_DEADLINE_S),
    )


def progress_api(claim: Claim) -> Api:
    """Return the API by which a consumer records its progress outside of transactions."""
    return "ShareAcknowledge" if claim.acknowledges else "OffsetCommit"
