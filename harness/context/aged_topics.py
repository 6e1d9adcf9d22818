"""Which topics of a run an aged cluster compacts, which ones it cuts, and which ones it moves to remote storage."""

from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.cluster.storage.tiers import Tiers
from onceproof.harness.context.context import FaultContext
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.model.plans.plan import Plan
from onceproof.harness.record.snapshot import COORDINATORS, OFFSETS


def compacted(plan: Plan, pipeline: Pipeline) -> list[str]:
    """Return the names of the topics that the run creates as compacted ones. An aged cluster compacts a changelog."""
    changelog = pipeline.expectation.changelog if "compaction" in plan.scenario.cluster.aged else ""
    topics = pipeline.on_cluster.values()
    return [
        each.name for each in topics if "compact" in each.config.get("cleanup.policy", "") or each.name == changelog
    ]


def cleaned(context: FaultContext) -> list[str]:
    """Return the topics on the cluster at which the cleaner must have been, if the run is to count as compacted."""
    pipeline, claim = context.names.pipeline, context.names.pipeline.claim
    return [
        *map(pipeline.location, compacted(context.plan, pipeline)),
        *[OFFSETS] * claim.commits_offsets,
        *[COORDINATORS] * (claim.transactional and pipeline.wiring.transactional and bool(pipeline.topics)),
    ]


def cut(plan: Plan, pipeline: Pipeline) -> list[str]:
    """Return the names of the topics that lose their oldest segments: those whose readers commit offsets.

    A compacted one is left out, and so is one whose records a fault deletes.
    """
    if "retention" not in plan.scenario.cluster.aged or not pipeline.claim.commits_offsets:
        return []
    deleted = {each.traits.topic for each in plan.faults if each.traits.deletes_records}
    spared = {*deleted, *compacted(plan, pipeline), *(each.name for each in pipeline.sources if not each.tracked)}
    topics = {each.name for each in pipeline.on_cluster.values()}
    return [name for name in dict.fromkeys(pipeline.read_topics) if name in topics and name not in spared]


def tiered(plan: Plan, pipeline: Pipeline) -> list[str]:
    """Return the names of the topics whose segments move to remote storage. Kafka refuses that for compacted ones."""
    if "tiered" not in plan.scenario.cluster.aged:
        return []
    return [each.name for each in pipeline.on_cluster.values() if each.name not in compacted(plan, pipeline)]


def tiers(context: FaultContext, place: Partition) -> Tiers:
    """Return the files of a partition of a `tiered` topic."""
    cluster = context.cluster
    return Tiers(folder=cluster.folder, directories=cluster.log_dirs(), topic=place[0], partition=place[1])
