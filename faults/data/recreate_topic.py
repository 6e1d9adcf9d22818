"""Delete an input topic while its consumers run, and create it again after `lasts_s`.

    [[faults]]
    name = "recreate-topic"
    topic = "input"              # default
    at_s = 4
    lasts_s = 2

The load pauses when the fault begins, and the topic is deleted only after the group has committed all of its records.
So each input must still take effect exactly once. The new topic has a new id, its offsets begin at 0, and Kafka has
deleted the committed offsets. The inputs that were held back are sent to it at once, and the consumers are paused until
the new topic is longer than the old one. Otherwise a broker would refuse their old offsets as out of range, and they
would start at the beginning by luck. A consumer that keeps its old position, or resets it to `latest`, skips inputs,
and the run reports `lost`.

Offsets that an application keeps itself are not deleted. So an application without a group's offsets, or with episodes,
needs `app.survives_reset = true`. Its topic is deleted only when the outputs show that every input has arrived.
"""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, suppress
from typing import Annotated, ClassVar

from onceproof.faults._cases import for_inputs, plan
from onceproof.harness.context import settled
from onceproof.harness.context.fault import (
    TOPIC,
    Case,
    DeadlineError,
    Events,
    FaultContext,
    FaultSpec,
    FaultTraits,
    Key,
    Observed,
    Pipeline,
    PlannedFault,
    Scenario,
    Undo,
    until,
    until_none,
)
from onceproof.harness.model.plans import topic_changes
from onceproof.harness.record.events import Noted, Started, TopicRecreated

_DEADLINE_S = 30.0
_STAYED_SHORTER = "stayed-shorter"


class RecreateTopicSpec(FaultSpec):
    """The keys of `recreate-topic`.

    - `topic`: the input topic, by the name that the scenario uses for it.
    """

    topic: Annotated[str, Key(pattern=f"^{TOPIC}$")] = "input"

    def topics(self, workload: Pipeline) -> Sequence[str]:
        """Return the topics that get load."""
        return topic_changes.loaded_topics(workload)

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:  # noqa: ARG002
        """Refuse a phase: the worker would wait there, and the fault for the worker's commit."""
        return "when: cannot be combined with recreate-topic; allowed: at_s, after" if self.when else ""


class RecreateTopic:
    """An input topic is replaced by a new one of the same name."""

    name: ClassVar = "recreate-topic"
    about: ClassVar = "Deletes an input topic while its consumers run, and creates it again."
    params: ClassVar = RecreateTopicSpec
    needs: ClassVar = frozenset({"settings"})  # a shared cluster may create topics by itself

    def traits(self, spec: RecreateTopicSpec, /) -> FaultTraits:
        """Return that the topic begins anew, at offset 0 and without the state of its producers."""
        return FaultTraits(topic=spec.topic, recreates_topic=True, moves_offsets=True, breaks_producers=True)

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield the reset of each input, for an application that promises to survive it."""
        suits = bool(scenario.app and scenario.app.survives_reset)
        does = "The topic SUBJECT was deleted and created again, so that its offsets began at 0."
        reset = plan("reset-input", 235, {"topic": "", "at_s": 3, "lasts_s": 1}, suits=suits, alone=True, does=does)
        return for_inputs(reset, "topic", topic_changes.loaded_topics(observed.pipeline))

    def inject(self, context: FaultContext, fault: PlannedFault[RecreateTopicSpec]) -> Undo:
        """Hold the load and delete the topic; the returned function creates it and lets the load go on.

        Raises DeadlineError when the inputs have not all been processed within 30 s after its own time-outs.
        """
        admin, name = context.cluster.patient_admin, fault.spec.topic
        topic, places = context.names.topic(name), context.names.pipeline.partitions(name)
        with ExitStack() as undo:
            undo.callback(context.workers.processes.resume_load, fault.id)
            by_outputs = topic_changes.needs_promise(context.names.pipeline, name)
            first_number = context.workers.processes.hold_load(fault.id, {}, rests=by_outputs)[name]
            _await_processed(context, name, by_outputs=by_outputs)
            ends, old_id = admin.offsets(places, "latest", "read_uncommitted"), admin.describe([topic])[topic].id
            replicas, config = len(admin.partitions(topic)[0].replicas), admin.topic_config(topic)
            admin.delete_topics([topic])

            def create() -> None:
                commits_from = _commits_end(context, name)
                admin.create_topics([topic], partitions=len(places), replicas=replicas, config=config)
                new_id = until(f"the new {name}", lambda: _new_id(context, name, old_id), deadline_s=_DEADLINE_S)
                context.note(
                    TopicRecreated(
                        fault=fault.id,
                        topic=name,
                        old_id=old_id,
                        new_id=new_id,
                        ends=[ends[each] for each in places],
                        first_number=first_number,
                        commits_from=commits_from,
                    )
                )

            undo.callback(create)
            return undo.pop_all().close

    def hold(self, context: FaultContext, fault: PlannedFault[RecreateTopicSpec], undo: Undo) -> None:
        """Wait for `lasts_s`, in which nothing can be committed, and until Kafka has deleted the committed offsets.

        An application that skips by its own offsets goes on behind them, and only those outputs prove the gap.
        """
        topic, group = context.names.topic(fault.spec.topic), context.names.pipeline.group_reading(fault.spec.topic)
        context.aborted.wait(fault.spec.lasts_s)
        until(
            f"the committed offsets of {fault.spec.topic} to be deleted",
            lambda: all(each != topic for each, _ in context.cluster.admin.group_offsets(group)),
            deadline_s=_DEADLINE_S,
        )
        with ExitStack() as paused:
            for worker in context.workers.incarnations.workers:
                context.workers.pause(worker)
                paused.callback(context.workers.resume, worker)
            undo()
            _await_longer(context, context.history.events().the(TopicRecreated, fault=fault.id))

    def missing(self, fault: PlannedFault[RecreateTopicSpec], events: Events) -> str | None:
        """Return a message unless a topic that had records was created again, and has grown where it must."""
        if (recreated := events.first(TopicRecreated, fault=fault.id)) is None:
            return "the topic was not created again"
        if events.first(Noted, fault=fault.id, what=_STAYED_SHORTER):
            return "no partition of the new topic became longer than the old one, so no old offset could be used"
        return None if any(recreated.ends) else "the old topic had no record"


def _await_processed(context: FaultContext, name: str, *, by_outputs: bool) -> None:
    topic, deadline_s, abort = context.names.topic(name), context.patient(_DEADLINE_S), context.check_aborted
    if context.names.pipeline.claim.records_progress:
        until_none(
            f"the group to commit all of {name}",
            lambda: f"a lag of {lag:,}" if (lag := settled.lag(context, topic)) else "",
            deadline_s=deadline_s,
            abort=abort,
        )
    if by_outputs:
        what = f"the outputs of all inputs of {name}"
        until_none(what, context.arrival.watch(), deadline_s=deadline_s, every_s=0.5, abort=abort)


def _commits_end(context: FaultContext, name: str) -> int:
    """Return where the next commit of the group that reads a source will be; 0 if it commits none."""
    if not context.names.pipeline.claim.commits_offsets:
        return 0
    admin = context.cluster.patient_admin
    log = admin.offsets_partition(context.names.pipeline.group_reading(name))
    return admin.offsets([log], "latest", "read_uncommitted")[log]


def _await_longer(context: FaultContext, recreated: TopicRecreated) -> None:
    places = context.names.pipeline.partitions(recreated.topic)

    def lacking() -> list[int]:
        ends = context.cluster.patient_admin.offsets(places, "latest", "read_uncommitted")
        return [max(0, old + 1 - ends[place]) for place, old in zip(places, recreated.ends, strict=True) if old]

    def shorter() -> str:
        return f"{missing:,} records fewer" if (missing := sum(lacking())) else ""

    old_topic_filled_s = recreated.at - context.history.events().of(Started)[0].at
    deadline_s = old_topic_filled_s + _DEADLINE_S
    with suppress(DeadlineError):  # a partition may get no further input
        until_none("the new topic to outgrow the old one", shorter, deadline_s=deadline_s, abort=context.check_aborted)
    if any(recreated.ends) and all(lacking()):
        context.note(Noted(fault=recreated.fault, what=_STAYED_SHORTER))


def _new_id(context: FaultContext, name: str, old_id: str) -> str:
    """Return the id of the new topic when the leaders of all its partitions answer; before that, nothing."""
    admin, topic = context.cluster.admin, context.names.topic(name)
    ends = admin.offsets(context.names.pipeline.partitions(name), "latest", "read_uncommitted")
    found = admin.describe([topic])[topic].id
    return "" if found == old_id or any(ends.values()) else found


FAULT = RecreateTopic()
