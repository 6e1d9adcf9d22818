"""Instances that work at the same time have one transactional id, so each InitProducerId fences the other instance.

    worker-0 and worker-1 initialise `billing`; worker-0 is refused with PRODUCER_FENCED, starts again, and fences
    worker-1

It is right that an id moves with a partition, or from a leader to its successor. So a fencing counts only if the new
owner of the id had not been assigned a partition that the old one had until then, and the old one had partitions or has
fenced it too.
"""

from collections.abc import Iterator
from typing import NamedTuple

from onceproof.harness.record.events import WorkloadFailed
from onceproof.verifiers.causes.mistake import Call, Episode, Mistake, Process, Run


class _Fencing(NamedTuple):
    transactional_id: str
    initialised: Call
    refused: Call


def _by_others(run: Run) -> Iterator[_Fencing]:
    """Yield the first refusal of each process that another worker has fenced."""
    for name, refusals in run.clients.fenced.items():
        for refused in {each.process: each for each in reversed(refusals)}.values():
            before = [each for each in run.clients.initialised.get(name, ()) if each.at < refused.at]
            if before and before[-1].process.worker != refused.process.worker:
                yield _Fencing(name, before[-1], refused)


def _held(run: Run, call: Call) -> set[int]:
    """Return the partitions that were last assigned to the process of a request before it."""
    mine = [partitions for at, process, partitions in run.assignments if process == call.process and at < call.at]
    return set(mine[-1] if mine else ())


def _fencings(run: Run) -> list[_Fencing]:
    found = sorted(_by_others(run), key=lambda each: each.refused.at)
    pairs = {(each.transactional_id, each.initialised.process.worker, each.refused.process.worker) for each in found}

    def shared(each: _Fencing) -> bool:
        had = [(at, held) for at, process, held in run.assignments if process == each.refused.process and held]
        earlier = {partition for at, held in had if at < each.initialised.at for partition in held}
        mutual = (each.transactional_id, each.refused.process.worker, each.initialised.process.worker) in pairs
        return not earlier & _held(run, each.initialised) and (mutual or bool(had))

    return list(filter(shared, found))


def _episode(run: Run, fencings: list[_Fencing], one: _Fencing, result: str) -> Episode:
    name, initialised, refused = one
    count = sum(each.transactional_id == name for each in fencings)
    first, second = sorted([initialised.process, refused.process])
    says = (
        f"{first} and {second} share the transactional id {name}: the InitProducerId of {initialised.process} at "
        f"{run.time(initialised.at)} fenced {refused.process}, which was refused at {run.time(refused.at)} {result}"
        + (f"; that happened to {count:,} processes." if count > 1 else ".")
    )
    return Episode(says, [first, second], [initialised.at, refused.at])


def _crash(run: Run) -> Episode | None:
    """The last process that failed before the run was given up had been fenced, and committed nothing afterwards."""
    given_up = run.facts.events.first(WorkloadFailed)
    failed = [each for each, end in run.exits.items() if end.code > 0 and (given_up is None or end.at <= given_up.at)]
    fencings = _fencings(run)
    last = [each for each in fencings if each.refused.process in set(failed[-1:]) - _committing_after(run, each)]
    return _episode(run, fencings, last[-1], "and ended") if last else None


def _stall(run: Run) -> Episode | None:
    """A worker committed nothing after it was fenced, and inputs are left."""
    reached = {partition: commits[-1].offset for partition, commits in run.log.commits.items()}
    if all(reached.get(partition, 0) > offset for partition, offset in run.last_inputs.items()):
        return None
    fencings = _fencings(run)
    last = [
        each
        for each in fencings
        if all(process.worker != each.refused.process.worker for process in _committing_after(run, each))
    ]
    return _episode(run, fencings, last[-1], "and committed nothing afterwards") if last else None


def _committing_after(run: Run, fencing: _Fencing) -> set[Process]:
    return {each.process for each in run.clients.transactions if each.committed and each.began_at > fencing.refused.at}


MISTAKE = Mistake(
    name="shared-transactional-id",
    about="Another instance initialises the same transactional id without taking over a partition. The fenced "
    "process ends with an error, or never commits again.",
    advice="Give each instance a transactional id of its own.",
    explains=("workload-error", "stalled"),
    precedence=420,
    stall=_stall,
    crash=_crash,
)
