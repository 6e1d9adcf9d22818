"""The names of a run's topics, groups and transactional ids on its cluster, as faults ask for them.

Unless an application has names of its own, they derive from the plan's digest and the number of the run on the cluster,
so that they differ from those of every other run.

    op-1a2b3c4d-7-input   op-1a2b3c4d-7-output   op-1a2b3c4d-7-group   op-1a2b3c4d-7-worker-0
"""

from collections.abc import Mapping

from onceproof.harness.model.pipelines.compiler import generated_identifier, generated_topic
from onceproof.harness.model.pipelines.pipeline import PREFIX, Pipeline


class Names:
    """The names of one run, which are those of its `pipeline`. Generated ones begin with `prefix`."""

    def __init__(self, *, prefix: str, pipeline: Pipeline) -> None:
        self.prefix = prefix
        self.pipeline = pipeline.of_run(prefix)
        self.outputs = self.pipeline.topics

    @property
    def input(self) -> str:
        """The name of the first input topic on the cluster."""
        return self.pipeline.sources[0].location

    @property
    def group(self) -> str:
        """The consumer group that reads it."""
        return self.pipeline.group_reading(self.pipeline.sources[0].name) or self.groups[0]

    @property
    def read(self) -> tuple[tuple[str, str], ...]:
        """Each group with each topic that it reads, by their names on the cluster."""
        return tuple((stage.group, topic) for stage in self.pipeline.consumers for topic in self.pipeline.reads(stage))

    def read_by(self, worker: int) -> tuple[str, str]:
        """Return the group of a worker and the first topic that it reads; that is empty if it reads none."""
        stage = self.pipeline.stage_of(worker)
        return stage.group, next(iter(self.pipeline.reads(stage)), "")

    @property
    def groups(self) -> tuple[str, ...]:
        """The groups, in the order of the stages."""
        return tuple(stage.group for stage in self.pipeline.consumers)

    def topic(self, role: str) -> str:
        """Return the name on the cluster of a topic; for one that the pipeline does not have, a generated one."""
        return self._location(role, generated_topic(role).replace(PREFIX, self.prefix))

    @property
    def topics(self) -> Mapping[str, str]:
        """The name on the cluster for the pipeline's own name of each topic, the inputs first."""
        return {each.name: topic for topic, each in self.pipeline.on_cluster.items()}

    def table(self, role: str) -> str:
        """Return the name in its database of a table; for one that the pipeline does not have, a generated one."""
        return self._location(role, generated_identifier(role).replace(PREFIX, self.prefix.replace("-", "_")))

    def _location(self, role: str, generated: str) -> str:
        return self.pipeline.location(role) if role in self.pipeline.endpoints else generated

    def observer_group(self, role: str) -> str:
        """Return the group of the live observer of an output."""
        return f"{self.prefix}-{role}-observer"

    def transactional_id(self, worker: int) -> str:
        """Return the transactional id of a worker."""
        return self.pipeline.transactional_id_of(worker)


def names_of_run(plan_digest: str, run_number: int, pipeline: Pipeline) -> Names:
    """Return the names of run `run_number` of a plan on a cluster; `plan_digest` is `Plan.digest`."""
    return Names(prefix=f"op-{plan_digest}-{run_number}", pipeline=pipeline)
