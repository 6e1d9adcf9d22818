"""The offset commits and accepts that were sent before the outputs of their inputs were acknowledged, for the lint
`commit-ahead`.

An application may do so rightly if it has put the inputs into a store of its own first, as into an outbox or a
changelog. So nothing is said of one that has a database, a folder `{state}`, several stages, or other topics. If its
instances have several groups, it is not known which one stands for which output: the commits of a group must then be
ahead of every output.
"""

import math
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from itertools import accumulate

from onceproof.harness.record import provenance
from onceproof.verifiers.causes.clients import Commit
from onceproof.verifiers.causes.log import rows
from onceproof.verifiers.causes.run import Run
from onceproof.verifiers.evidence.facts import Facts

Written = dict[int, list[tuple[int, float]]]  # by partition, each input's offset and when its first output was stored


def applies(facts: Facts) -> bool:
    """Return whether the description of an application leaves it no place for an input but its outputs."""
    scenario, pipeline, claim = facts.plan.scenario, facts.pipeline, facts.pipeline.claim
    if scenario.app is None or claim.transactional or not (pipeline.identified or pipeline.expectation.episodes):
        return False
    app = scenario.app.of_stage(pipeline.service_name)
    unseen = any(not each.traits.observed for each in pipeline.sinks)
    stores = app.stages or len(pipeline.stages) > 1 or unseen or app.has_store or scenario.workload.database != "sqlite"
    return not stores and pipeline.guarantee != "at-most-once" and (claim.commits_by_consumer or claim.acknowledges)


def commits(run: Run) -> list[Commit]:
    """Return the commits that passed an input whose first output was acknowledged only after they were sent."""
    if {each.topic for each in run.clients.batches} - {run.pipeline.location(name) for name in run.pipeline.compared}:
        return []
    written = _written(run)
    groups = {each.group for each in run.clients.commits}
    if len(groups) < 2:
        made = [each for some in (*run.log.commits.values(), *run.log.accepts.values()) for each in some]
        return list(dict.fromkeys(each for of_sink in written.values() for each in _ahead(made, of_sink)))
    of_groups = ([each for each in run.clients.commits if each.group == group] for group in sorted(groups))
    ahead = ([list(_ahead(made, of_sink)) for of_sink in written.values()] for made in of_groups)
    return [each for of_sinks in ahead for each in min(of_sinks, key=len, default=[])]


def _written(run: Run) -> dict[str, Written]:
    first: dict[tuple[int, str], float] = {}
    for row in rows(run.log.outputs):
        batch, key = run.log.batch(row["batch"]), (row["input"], run.pipeline.alternatives(row["topic"])[0])
        answered = -math.inf if batch is None or batch.answered is None else batch.answered
        first[key] = min(first.get(key, math.inf), answered)
    found: dict[str, Written] = {}
    for (place, sink), answered in sorted(first.items()):
        partition, offset = provenance.place(place)
        found.setdefault(sink, {}).setdefault(partition, []).append((offset, answered))
    return found


def _ahead(made: Sequence[Commit], written: Written) -> Iterator[Commit]:
    latest = {at: [-math.inf, *accumulate((answered for _, answered in mine), max)] for at, mine in written.items()}
    for each in (each for each in made if each.partition in written):
        mine = written[each.partition]
        first, end = (bisect_left(mine, (offset, -math.inf)) for offset in (each.first, each.offset))
        last_at = max((at for _, at in mine[first:end]), default=-math.inf) if first else latest[each.partition][end]
        if last_at > each.sent_at:
            yield each
