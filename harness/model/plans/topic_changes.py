"""What faults that add partitions or recreate a topic need of a scenario, and the room for new partitions."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from onceproof.harness.model.applications.selector import PAYLOAD
from onceproof.harness.model.pipelines.pipeline import Pipeline, Sink
from onceproof.harness.model.plans import traits
from onceproof.harness.model.spec import FaultSpec

_PARTITIONS_MAX = 64


def with_room(pipeline: Pipeline, faults: Sequence[FaultSpec]) -> Pipeline:
    """Return the pipeline with partition indexes to spare for the partitions that these faults add.

    A sink whose outputs are in the partition of their input has the further partitions from the start.
    """
    final = _final(pipeline, faults)
    if all(final[each.name] == each.partitions for each in pipeline.sources):
        return pipeline
    sources, index = [], 0
    for source in pipeline.sources:
        sources.append(replace(source, first_index=index))
        index += final[source.name]

    def widened(sink: Sink) -> Sink:
        nonlocal index
        placed = pipeline.expectation.placed and sink.traits.log
        count = max([sink.partitions, *(final[name] for name in sink.sources if placed)])
        index += count
        return replace(sink, partitions=count, first_index=sink.first_index and index - count)

    return replace(pipeline, sources=tuple(sources), sinks=tuple(map(widened, pipeline.sinks)))


def grown(pipeline: Pipeline, name: str, partitions: int) -> Pipeline:
    """Return the pipeline after a source has got further partitions, so that it has so many."""
    sources = (replace(each, partitions=partitions) if each.name == name else each for each in pipeline.sources)
    return replace(pipeline, sources=tuple(sources))


def _final(pipeline: Pipeline, faults: Sequence[FaultSpec]) -> Counter[str]:
    counts = Counter({each.name: each.partitions for each in pipeline.sources})
    for each in map(traits.of, faults):
        counts[each.topic] += each.adds_partitions
    return counts


def loaded_topics(pipeline: Pipeline) -> list[str]:
    """Return the names of the topics that get inputs while the faults last."""
    return [each.name for each in pipeline.sources if each.traits.log and not each.preloaded]


def needs_promise(pipeline: Pipeline, name: str) -> bool:
    """Return whether an application may keep offsets of a source where Kafka does not delete them with its topic."""
    return pipeline.expectation.episodes or not _is_tracked(pipeline, name)


def _shows_arrival(pipeline: Pipeline) -> bool:
    """Return whether the outputs of a running application tell that it has taken the last input of each partition."""
    expected = pipeline.expectation
    if pipeline.read_after_stop or pipeline.emits_later or expected.window_ms:
        return False
    has_output_for_each = expected.counted or any(sink.least for sink in pipeline.sinks if sink.compared)
    return expected.episodes or expected.of_state or (pipeline.identified and has_output_for_each)


def _is_tracked(pipeline: Pipeline, name: str) -> bool:
    return all(source.tracked for source in pipeline.sources if source.name == name)


def problem(
    pipeline: Pipeline,
    fault: FaultSpec,
    faults: Sequence[FaultSpec],
    *,
    app: bool,
    aged: bool,
    bait: bool,
    survives_reset: bool = False,
) -> str:
    """Return the key of one of the `faults` that a run could not judge, and why; empty if there is none."""
    does, expected = traits.of(fault), pipeline.expectation
    if does.recreates_topic and app and needs_promise(pipeline, does.topic) and not survives_reset:
        return (
            f"name: {fault.name}: allowed only with app.survives_reset = true, by which the description promises that "
            "the application notices a recreated topic; Kafka's clients alone do not"
        )
    if expected.episodes and does.deletes_records:
        return f"name: {fault.name}: cannot be combined with episodes, since their test needs every record"
    if not (does.adds_partitions or does.recreates_topic) or does.topic not in loaded_topics(pipeline):
        return ""
    unfit: dict[str, bool] = {}
    if does.adds_partitions:
        if (count := _final(pipeline, faults)[does.topic]) > _PARTITIONS_MAX:
            return f"partitions: {does.topic} would have {count}; allowed: at most {_PARTITIONS_MAX} in all"
        by_key = expected.aggregate is not None or expected.compare != "each"
        unfit |= {
            "results that are aggregated by key, since a key that moves to another partition has no order": by_key,
            "workers whose partitions are fixed": not app and pipeline.wiring.assignment != "group",
        }
    if does.recreates_topic:
        tombstones = (each.input == PAYLOAD and "cleanup.policy" in each.config for each in pipeline.sinks)
        others = [each.name for each in faults if each is not fault and traits.of(each).moves_offsets]
        unfit |= {
            "an input whose offsets no group commits": pipeline.in_database
            or not (app or _is_tracked(pipeline, does.topic)),
            "offsets of the application's own, unless its outputs show that each input has arrived": (
                needs_promise(pipeline, does.topic) and not _shows_arrival(pipeline)
            ),
            "a share group": bool(pipeline.share_stages),
            "several stages": len(pipeline.stages) > 1,
            "a built-in workload that compacts its outputs": any(tombstones),
            "cluster.aged": aged,
            "inputs that are aborted": bait,
            **{each.name: True for each in faults if traits.of(each).odd_records},
            f"another fault that moves offsets ({', '.join(others)})": bool(others),
        }
    unfit["a reference run"] = expected.reference
    return next(
        (f"name: {fault.name}: cannot be combined with {what}" for what, applies in unfit.items() if applies), ""
    )
