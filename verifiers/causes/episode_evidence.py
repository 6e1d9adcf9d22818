"""What the samples of damaged episodes show under load, together with the recorded commits and faults.

    superseded   the episode has what an earlier input of the same key wrote, in place of what the later one writes
    happened     its amounts are as if inputs were `repeated` or `dropped`, though no single input can be named

A finding keeps only some samples, and a cause must fit these.
"""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from onceproof.harness.record.events import FaultHealed, FaultTarget
from onceproof.verifiers.causes import commit_words, symptoms
from onceproof.verifiers.causes.mistake import Commit, Episode, Finding, Process, Run
from onceproof.verifiers.evidence import trial_causes

_LAST_S = 2.0
_WITHOUT_COMMITS_MIN = 3  # samples; a crash may well take just the newest input of one or two keys
_Place = tuple[int, int]


def _overwrites(run: Run, finding: Finding) -> list[tuple[_Place, _Place]]:
    """Return the older and the newer input of each sample that has such."""
    place = partial(symptoms.input_of, run.facts)
    samples = (sample for sample in finding.samples if "superseded" in sample)
    places = [(place(sample["superseded"]), place(sample)) for sample in samples]
    return [(older, newer) for older, newer in places if older and newer]


def _commit_of(run: Run, place: _Place) -> Commit | None:
    return run.log.covering(*place)[1]


def _inputs(run: Run, older: _Place, newer: _Place) -> str:
    return f"offsets {older[1]} and {newer[1]} of {run.partition(older[0])}"


def _pauses(run: Run) -> Iterator[tuple[Process, float, float]]:
    """Yield each process that a fault has hit and that has outlived it, with the times of that fault."""
    events = run.facts.events
    for target in events.of(FaultTarget):
        healed = events.first(FaultHealed, fault=target.fault)
        if healed and target.incarnation and target.role.startswith("worker-"):
            process = Process(int(target.role.removeprefix("worker-")), target.incarnation)
            if process not in run.exits or run.exits[process].at > healed.at:
                yield process, target.at, healed.at


def overwrite_by_zombie(run: Run, finding: Finding) -> Episode | None:
    """Return how a paused process has done it. A row that lacks several inputs may name none, so half will do."""
    overwrites = _overwrites(run, finding) if finding.cls == "wrong-aggregate" else []
    for zombie, since, until in _pauses(run) if overwrites and 2 * len(overwrites) >= len(finding.samples) else ():
        commits = [_commit_of(run, newer) for _, newer in overwrites]
        successors = [commit for commit in commits if commit and commit.process != zombie and since < commit.at]
        has_read = all((zombie, older[0]) in run.clients.first_fetch for older, _ in overwrites)
        if has_read and len(successors) == len(commits) and max(commit.at for commit in successors) < until + _LAST_S:
            says = (
                f"A zombie overwrote a newer value: {zombie} was paused at {run.time(since)}, and "
                f"{successors[0].process} took over and committed {_inputs(run, *overwrites[0])}. After {zombie} went "
                "on, the row had the value of the first of these."
            )
            advice = "Write a row only if its version or offset is older. A paused instance still writes its batch."
            return Episode(says, [zombie, successors[0].process], [since, successors[0].at], advice=advice)
    return None


def overwrite_in_batch(run: Run, finding: Finding) -> Episode | None:
    """Return how the older of two inputs has won, while nothing disturbed their process."""
    overwrites = _overwrites(run, finding)
    if len(overwrites) < max(len(finding.samples), 1 if run.log.commits else _WITHOUT_COMMITS_MIN):
        return None
    output = run.facts.role(finding.samples[0]["topic"])
    for older, newer in overwrites if run.log.commits else ():
        previous, commit = run.log.covering(*older)
        if commit is None or commit is not _commit_of(run, newer):
            return None
        end = run.exits.get(commit.process)
        has_failed = output in run.pipeline.compared and run.failed_between(
            run.pipeline.sink(output), previous.at if previous else 0.0, commit.at
        )
        if has_failed or (end and end.at < min(commit.at + _LAST_S, run.stopped_at)):
            return None
    says = (
        f"An older value won: {_inputs(run, *overwrites[0])} have one key, and {output} has what the first of them "
        "writes, but not what the second does. Each sample is the later of two such inputs."
    )
    return Episode(says, [], [], advice=trial_causes.OLDER_VALUE.advice)


def _has_only(finding: Finding, happened: str) -> bool:
    return bool(finding.samples) and all(sample.get("happened") == happened for sample in finding.samples)


def _restarts(run: Run) -> list[tuple[Process, Process, float, int]]:
    partitions = sorted({partition for _, partition in run.clients.first_fetch})
    handovers = (handover for partition in partitions for handover in run.handovers(partition))
    return sorted((handover for handover in handovers if handover[2] < run.stopped_at), key=lambda found: found[2])


def _has_failures(run: Run) -> bool:
    return any(run.failures_of(sink) or run.failures_beside(sink) for sink in run.pipeline.sinks)


def _after_restart(run: Run, finding: Finding, happened: str, says: str) -> Episode | None:
    """A model's wrong rows say what has `happened` too, but to inputs whose `numbers` its replay has found."""
    is_of_amounts = _has_only(finding, happened) and not any("numbers" in sample for sample in finding.samples)
    restarts = _restarts(run) if is_of_amounts and not _has_failures(run) else []
    if not restarts:
        return None
    ended, successor, at, _ = restarts[0]
    says += f": {ended} {run.ending(ended)}, and {commit_words.successor(ended, successor)} began at {run.time(at)}."
    return Episode(says, [ended, successor], [run.exits[ended].at, at])


def repeats_after_restart(run: Run, finding: Finding) -> Episode | None:
    """Return the restart after which amounts are too high."""
    episode = _after_restart(run, finding, "repeated", "The amounts are as if inputs were applied twice")
    if episode is None or not run.pipeline.claim.transactional:
        return episode
    return replace(episode, advice="Keep the state in the transaction too, or restore it after an abort or a crash.")


def state_lost_at_restart(run: Run, finding: Finding) -> Episode | None:
    """Return the restart after which amounts are too low."""
    return _after_restart(run, finding, "dropped", "Each input has its record, but the amounts lack earlier inputs")


def retries_in_total(run: Run, finding: Finding) -> Episode | None:
    """Return the lost response after which a total has too many rows."""
    if not _has_only(finding, "repeated") or _restarts(run):
        return None
    output = run.facts.role(finding.samples[0]["topic"])
    failures = run.failures_of(run.pipeline.sink(output)) if output in run.pipeline.compared else []
    if not failures or any(failure.mode != "answer-lost" for failure in failures):
        return None
    says = (
        f"Rows were stored although their write seemed to fail: {failures[0].says} at {run.time(failures[0].reached)}. "
        f"No process ended, and {output} has more than its inputs explain."
    )
    return Episode(says, [], [failures[0].since, failures[0].until])
