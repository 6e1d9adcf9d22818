"""Draws the faults of a scenario's table `[random]` from the seed.

    [random]
    periods = 2
    period_s = 30        # seconds per period
    idle = true          # false: no period is without a fault

Each period has a set of one to three faults, or none in one case of four, because a pipeline without faults must be
correct, too. A set affects at most one node, so that the other nodes can continue, and no worker more than once. Each
fault draws its own keys (`draw`); a fault without that method is never drawn.

A fault has no such method if it halts the other nodes, changes the cluster for good, needs a topic with a single
writer, or provokes known bugs.
"""

import random
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model import registry
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.model.scenarios import agreement
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.model.spec import FaultSpec, WorkloadSpec
from onceproof.harness.model.stores.databases import POSTGRESQL

_IDLE_SHARE = 0.25  # the share of periods without a fault
_SET_MAX = 3
_DRAWS_MAX = 200  # for a period that must have a fault
_EARLIEST_S, _LATEST_S = 2.0, 12.0
_TRANSACTIONS_PER_S = 2  # a low estimate of a worker's rate
_EXPIRES_MS = 40_000


@dataclass
class Chance:
    """The choices of the faults of one period. A fault calls `worker` and `node` at most once each.

    `scenario`      the scenario
    `dice`          the random generator of the plan
    `workload`      the pipeline
    `partitions`    the number of partitions of each topic
    `at_s`          the start of the fault, in seconds after the first inputs were sent
    `workers`       the workers that no fault of this period affects yet
    `nodes`         the roles of nodes to choose from; empty once a fault of this period affects a node
    `drawn`         the role of that node
    `hit_workers`   whether a fault of this period affects a worker
    """

    scenario: Scenario
    dice: random.Random
    workload: Pipeline
    partitions: int
    at_s: float
    workers: list[int]
    nodes: list[str] = field(default_factory=list)
    drawn: str | None = None
    hit_workers: bool = False

    @property
    def topics(self) -> tuple[str, ...]:
        """The workload's own names of the topics that the workers write, but for dead letters, which may never come."""
        return tuple(each for each in self.workload.topics if not self.workload.sink(each).instead_of)

    @property
    def epochs(self) -> bool:
        """Whether each worker has a transactional id, so that a zombie can be fenced by its epoch."""
        return _each_worker_has_an_id(self.workload)

    @property
    def expires(self) -> bool:
        """Whether a fault can wait until a transaction has timed out. An application's time-out is not known yet."""
        return self.scenario.app is None and self.scenario.workload.transaction_timeout_ms <= _EXPIRES_MS

    @property
    def early(self) -> bool:
        """Whether the period is the first. In later ones a worker may reach a transaction before the period begins."""
        return self.at_s <= _LATEST_S

    @property
    def grouped(self) -> bool:
        """Whether a consumer group assigns the partitions, so that others get those of a worker that is late."""
        return self.workload.wiring.assignment == "group"

    def worker(self) -> int | None:
        """Draw a worker that no other fault of this period affects; None if there is none."""
        if not self.workers:
            return None
        self.hit_workers = True
        return self.workers.pop(self.dice.randrange(len(self.workers)))

    def node(self, matches: Callable[[str], bool] = lambda _: True) -> str | None:
        """Draw the role of a node that matches; None if another fault of this period affects a node."""
        roles = [role for role in self.nodes if matches(role)]
        if not roles:
            return None
        self.drawn = self.dice.choice(roles)
        self.nodes.clear()
        return self.drawn

    def transaction(self) -> int:
        """Return the number of the transaction that a worker has reached when the fault starts, roughly."""
        return max(1, round(self.at_s * _TRANSACTIONS_PER_S))

    def at(self, worker: int, phase: str) -> dict[str, Any]:
        """Return the key `when` of a fault that starts at a phase of a worker's transaction."""
        return {"worker": worker, "phase": phase, "count": self.transaction()}

    def seconds(self, low: float, high: float) -> float:
        """Draw a duration in seconds between `low` and `high`, in steps of 0.1 s."""
        return round(self.dice.uniform(low, high), 1)


def faults(scenario: Scenario, dice: random.Random) -> Iterator[FaultSpec]:
    """Draw the faults of a scenario's random periods, in their order. Those that it cannot have are left out.

    Raises BadInput when no period may be idle, and the scenario can have none of the faults that are drawn.
    """
    periods = scenario.random
    if periods is None:
        return
    for period in range(periods.periods):
        draw = partial(_of_period, scenario, dice, period * periods.period_s)
        if periods.idle:
            yield from () if dice.random() < _IDLE_SHARE else draw()
        elif drawn := next(filter(None, (list(draw()) for _ in range(_DRAWS_MAX))), None):
            yield from drawn
        else:
            raise BadInput(
                f"{scenario.name}: random.idle: false; allowed: true, since no random fault fits this scenario (true "
                "permits a run without faults)"
            )


def _of_period(scenario: Scenario, dice: random.Random, begins_s: float) -> Iterator[FaultSpec]:
    """Draw one set of faults, and yield those that the scenario can have."""
    work, workload, drawable = scenario.workload, scenario.pipeline, _drawable(scenario.pipeline)
    chance = Chance(
        scenario=scenario,
        dice=dice,
        workload=workload,
        partitions=work.partitions,
        at_s=0.0,
        workers=list(range(work.workers)),
        nodes=_roles(work, workload),
    )
    for name in dice.sample(sorted(drawable), dice.randint(1, _SET_MAX)):
        chance.at_s = round(begins_s + dice.uniform(_EARLIEST_S, _LATEST_S), 1)
        keys = drawable[name](chance)
        if keys is not None:
            start = {} if "when" in keys else {"at_s": chance.at_s}
            spec = registry.fault(name).params.model_validate({"name": name, **start, **keys})
            if not agreement.wrong_fault(scenario, spec):
                yield spec


def _drawable(pipeline: Pipeline) -> Mapping[str, Callable[[Chance], Mapping[str, Any] | None]]:
    """Return the `draw` method of each fault that has one (`harness.context.fault.Drawn`), by the fault's name.

    Those of share groups are left out for other pipelines, whose seeds so keep their plans.
    """
    kinds = {name: registry.fault(name) for name in registry.names("fault")}
    fitting = (name for name, each in kinds.items() if pipeline.share_stages or not getattr(each, "of_shares", False))
    draws = {name: getattr(kinds[name], "draw", None) for name in fitting}
    return {name: draw for name, draw in draws.items() if draw is not None}


def _each_worker_has_an_id(workload: Pipeline) -> bool:
    wiring = workload.wiring
    return workload.claim.transactional and wiring.transactional and wiring.transactional_id_scope == "worker"


def _roles(work: WorkloadSpec, workload: Pipeline) -> list[str]:
    """Return the roles of nodes that a fault may choose from; the pipeline depends on each of them."""
    ids = range(work.workers if _each_worker_has_an_id(workload) else 0)
    topics = workload.on_cluster.values()
    return [
        *(f"broker-{number}" for number in (1, 2, 3)),
        "controller-leader",
        "group-coordinator",
        *(f"transaction-coordinator:worker-{worker}" for worker in ids),
        *(f"leader:{topic.name}/{partition}" for topic in topics for partition in range(topic.partitions)),
        *(
            f"share-coordinator:{name}/{partition}"
            for name in dict.fromkeys(name for stage in workload.share_stages for name in stage.reads)
            for partition in range(workload.endpoints[name].partitions)
        ),
        *(["database"] if work.database == POSTGRESQL else []),
    ]
