"""How the faults that come with onceproof make their cases (`harness/model/plans/cases.py`).

Most are for one command: a `plan` of a battery, or a `cell` of an exploration. In `does` of a plan for each input or
output, SUBJECT stands for its name.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Any

from onceproof.harness.context.fault import Case, Keys, Observed, Pipeline, Scenario, Sink

Suits = Callable[[Pipeline], object]
_JOINS = {"JoinGroup", "ConsumerGroupHeartbeat", "StreamsGroupHeartbeat"}


def plan(name: str, order: int, keys: Keys, **rest: Any) -> Case:
    """Return a plan with one fault; `rest` are further fields of the case."""
    return Case(id=name, order=order, faults=[keys], tried_by=("battery",), **rest)


def cell(request: str, answer: str, keys: Keys, worker: int = 0, *, one_instance: bool = False) -> Case:
    """Return a cell with one fault of a worker, by its place in the map."""
    name = f"worker-{worker}/" * bool(worker) + f"{request}:{answer}"
    faults = [keys | {"target": f"worker-{worker}"}]
    return Case(id=name, faults=faults, tried_by=("explore",), one_instance=one_instance)


def of_share_partition(name: str, keys: Keys, observed: Observed) -> Case:
    """Return a cell that hits a partition of a share group."""
    return Case(id=f"share-partition:{name}", faults=[keys], tried_by=("explore",), suits=bool(observed.share_members))


def at(phase: str) -> Keys:
    """Return the key `when` of a plan that begins at a phase of the first worker."""
    return {"worker": 0, "phase": phase, "count": 6}


def first_input(observed: Observed) -> str:
    """Return the first input that is a topic; empty if there is none."""
    return next(iter(observed.pipeline.input_topics), "")


def is_rebalanced(scenario: Scenario, observed: Observed, worker: int) -> bool:
    """Return whether a worker has joined a group that has other members."""
    stages = [observed.pipeline.stage_of(each) for each in range(scenario.workload.workers)]
    return not _JOINS.isdisjoint(observed.sent[worker]) and stages.count(stages[worker]) > 1


def past_session(scenario: Scenario) -> Keys:
    """Return the keys with which a plan does not wait for the end of an application's session."""
    return {"skip_session": True} if scenario.app else {}


def for_services(case: Case, observed: Observed, suits: Suits = lambda _: True) -> Iterator[Case]:
    """Yield a plan of worker 0 for the first worker of each service, or of each program of a system with episodes.

    One that begins at a phase needs transactions.
    """
    [keys] = case.faults
    phase = keys.get("when", {}).get("phase")
    if phase == "offsets-sent" and not observed.sends_offsets:
        case = replace(case, skipped="its transactions have no offsets")
    for part, subject, worker in _first_workers(observed.pipeline):
        own = dict(keys)
        if "target" in keys:
            own["target"] = keys["target"].replace("worker-0", f"worker-{worker}")
        if phase:
            own["when"] = keys["when"] | {"worker": worker}
        has_phase = not phase or (part.claim.transactional and (phase != "produced" or part.topics))
        yield replace(case, subject=subject, faults=[own], suits=bool(has_phase and suits(part)))


def _first_workers(pipeline: Pipeline) -> list[tuple[Pipeline, str, int]]:
    if pipeline.expectation.episodes and len(pipeline.stages) > 1:
        return [(pipeline, stage.name, pipeline.schedule.index(nth)) for nth, stage in enumerate(pipeline.stages)]
    return [(part, part.service_name, next(iter(part.workers), 0)) for part in pipeline.parts]


def for_outputs(
    case: Case, observed: Observed, has: Callable[[Sink], object], suits: Suits = lambda _: True
) -> Iterator[Case]:
    """Yield a plan for each output that `has` what it needs, as its key `output`. `suits` gets the service."""
    pipeline = observed.pipeline
    for each in _for_each(case, "output", [sink.name for sink in pipeline.sinks if has(sink)], "output"):
        part = next((it for it in pipeline.parts if each.subject in (sink.name for sink in it.sinks)), pipeline)
        unwritten = (
            f"the application wrote nothing to {each.subject}; to try this plan, supply a load that produces outputs "
            "there"
        )
        skipped = each.skipped or unwritten * (not observed.has_written(each.subject))
        yield replace(each, suits=each.suits and bool(suits(part)), skipped=skipped)


def for_inputs(case: Case, key: str, inputs: Sequence[str]) -> Iterator[Case]:
    """Yield a plan for each of these inputs, which its fault has as `key`."""
    return _for_each(case, key, inputs, "input")


def _for_each(case: Case, key: str, subjects: Sequence[str], kind: str) -> Iterator[Case]:
    if not subjects:
        yield replace(case, faults=(), suits=False, skipped=f"no {kind} suits it")
    for name in subjects:
        does = case.does.replace("SUBJECT", name)
        yield replace(case, subject=name, does=does, faults=[case.faults[0] | {key: name}])
