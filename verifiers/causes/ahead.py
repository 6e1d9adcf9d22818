"""The offset commits that were sent before the outputs of their inputs were acknowledged, for the lint `commit-ahead`.

An application may do so rightly if it has put the inputs into a store of its own first, as into an outbox or a
changelog. So nothing is said of one that has a database, a folder `{state}`, several stages, or other topics.
"""

import math
from bisect import bisect_left
from itertools import accumulate

from onceproof.harness.record import provenance
from onceproof.verifiers.causes.clients import Commit
from onceproof.verifiers.causes.log import rows
from onceproof.verifiers.causes.run import Run
from onceproof.verifiers.evidence.facts import Facts


def applies(facts: Facts) -> bool:
    """Return whether the description of an application leaves it no place for an input but its outputs."""
    scenario, app, pipeline = facts.plan.scenario, facts.plan.scenario.app, facts.pipeline
    if app is None or pipeline.claim.transactional or not pipeline.claim.commits_by_consumer or not pipeline.identified:
        return False
    unseen = any(not each.traits.observed for each in pipeline.sinks)
    stores = app.stages or unseen or app.has_store or scenario.workload.database != "sqlite"
    return not stores and pipeline.guarantee != "at-most-once"


def commits(run: Run) -> list[Commit]:
    """Return the commits that passed an input whose first output was acknowledged only after they were sent."""
    if {each.topic for each in run.clients.batches} - {run.pipeline.location(name) for name in run.pipeline.compared}:
        return []
    first: dict[tuple[int, str], float] = {}
    for row in rows(run.log.outputs):
        batch, key = run.log.batch(row["batch"]), (row["input"], row["topic"])
        answered = -math.inf if batch is None or batch.answered is None else batch.answered
        first[key] = min(first.get(key, math.inf), answered)
    inputs: dict[int, list[tuple[int, float]]] = {}
    for (place, _), answered in sorted(first.items()):
        partition, offset = provenance.place(place)
        inputs.setdefault(partition, []).append((offset, answered))
    found = []
    for partition, mine in inputs.items():
        latest = [-math.inf, *accumulate((answered for _, answered in mine), max)]
        made = run.log.commits.get(partition, ())
        found += [each for each in made if latest[bisect_left(mine, (each.offset, -math.inf))] > each.sent_at]
    return found
