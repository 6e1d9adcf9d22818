"""A deploy starts a version that does not find the position or the state of the one before it.

    position   it reads its input in another group, which has no offsets; or, without a group, it does not begin where
               its predecessor had got to
    state      it writes a changelog or repartition topic of its own, and never reads that of its predecessor

An instance that merely repeats what its predecessor had not committed has left nothing behind.
"""

import math
from collections.abc import Iterator
from typing import NamedTuple

from onceproof.harness.record import apis, requests
from onceproof.harness.record.events import Deployed
from onceproof.harness.record.requests import Request, partition_entries
from onceproof.verifiers.causes import symptoms
from onceproof.verifiers.causes.mistake import Episode, Finding, Mistake, Process, Run

_APIS = (apis.FETCH, apis.OFFSET_FETCH, apis.OFFSET_COMMIT, apis.TXN_OFFSET_COMMIT, apis.SHARE_FETCH)
_NO_OFFSET = -1


class _Versions(NamedTuple):
    """When the first deploy began, and the requests about reading of the versions before and after it."""

    at: float
    old: list[Request]
    new: list[Request]


def _is_next(run: Run, process: Process) -> bool:
    deploys = run.facts.events.of(Deployed, role=str(process))
    return next((each.version for each in deploys[::-1] if each.incarnation < process.incarnation), "") == "next"


def _versions(run: Run) -> _Versions | None:
    if (first := run.facts.events.first(Deployed)) is None:
        return None
    every = list(requests.stream(run.facts.folder, run.facts.events, of=_APIS))
    new = [each for each in every if _is_next(run, each.process)]
    return _Versions(first.at, [each for each in every if each.at < first.at], new) if new else None


def _of_inputs(run: Run, request: Request) -> Iterator[tuple[int, requests.Body]]:
    body = request.response if request.api == apis.OFFSET_FETCH else request.body
    return run.clients.of_inputs(body)


def _position(run: Run, finding: Finding) -> Episode | None:
    if (versions := run.once(_versions)) is None:
        return None
    return _of_group(run, versions) or (
        None if run.pipeline.claim.records_progress else _of_own(run, versions, finding)
    )


def _of_group(run: Run, versions: _Versions) -> Episode | None:
    """Return the episode of a new group that has begun without offsets."""
    recording = (each for each in versions.old if each.api not in (apis.FETCH, apis.OFFSET_FETCH))
    old = {each.group for each in recording if next(_of_inputs(run, each), None)}
    for each in (each for each in versions.new if old and each.api in (apis.OFFSET_FETCH, apis.SHARE_FETCH)):
        unknown = (it.get("committedOffset", _NO_OFFSET) == _NO_OFFSET for _, it in _of_inputs(run, each))
        if each.group not in old and any(unknown):
            says = (
                f"The deploy at {run.time(versions.at)} left the position behind: the old version committed its "
                f"offsets in the group {min(old)}, and {each.process} began at {run.time(each.at)} in the group "
                f"{each.group}, which had no offsets."
            )
            return Episode(says, [each.process], [versions.at, each.at])
    return None


def _of_own(run: Run, versions: _Versions, finding: Finding) -> Episode | None:
    """Return the episode of an application without a group that has begun at the start of the log, or past a gap."""
    reached = {at: it["fetchOffset"] for e in versions.old if e.api == apis.FETCH for at, it in _of_inputs(run, e)}
    began: dict[int, tuple[Request, int]] = {}
    for each in (each for each in versions.new if each.api == apis.FETCH):
        began = {at: (each, it["fetchOffset"]) for at, it in _of_inputs(run, each)} | began
    places = [symptoms.input_of(run.facts, each) for each in finding.samples if finding.cls != "wrong-aggregate"]
    for partition, (fetch, offset) in began.items():
        before, sampled = reached.get(partition, math.inf), [it[1] for it in places if it and it[0] == partition]
        again = finding.cls != "lost" and offset == 0 < before < math.inf
        if again or (finding.cls == "lost" and sampled and all(before <= each < offset for each in sampled)):
            says = (
                f"The deploy at {run.time(versions.at)} left the position behind: the old version had fetched "
                f"{run.partition(partition)} from offset {before}, and {fetch.process} began at offset {offset}."
            )
            return Episode(says, [fetch.process], [versions.at, fetch.at])
    return None


def _state(run: Run, _: Finding) -> Episode | None:
    if (versions := run.once(_versions)) is None:
        return None
    own = [each for each in run.clients.batches if each.topic and each.topic not in run.pipeline.on_cluster]
    later = [each for each in own if _is_next(run, each.process)]
    fetched = {
        topic for each in versions.new if each.api == apis.FETCH for (topic, _), _ in partition_entries(each.body)
    }
    earlier = {each.topic for each in own if each.at < versions.at}
    left = sorted(earlier - fetched - {each.topic for each in later})
    first = next((each for each in later if each.topic not in earlier), None)
    if not left or first is None:
        return None
    says = (
        f"The deploy at {run.time(versions.at)} left the state behind: the old version kept it in {', '.join(left)}, "
        f"which the new version never read. {first.process} began {first.topic} at {run.time(first.at)}."
    )
    return Episode(says, [first.process], [versions.at, first.at])


MISTAKES = (
    Mistake(
        name="position-left-behind",
        about="After a deploy, the new version reads the input in a new group that has no offsets. If it uses no "
        "group, it starts at the beginning of the log, or after the lost inputs.",
        advice="Keep the group id and the checkpoint location, or copy the old group's offsets to the new group "
        "while neither has members.",
        explains=("lost", "duplicate", "wrong-aggregate"),
        precedence=20,
        finding=_position,
    ),
    Mistake(
        name="state-left-behind",
        about="After a deploy, the application writes a new internal topic and never reads the old one.",
        advice="Name every state store and repartition topic (Materialized.as, Grouped.as), so that a changed "
        "topology keeps its topics. When you first name them, use the names that were generated.",
        explains=("lost", "duplicate", "wrong-aggregate"),
        precedence=30,
        otherwise=_state,
    ),
)
