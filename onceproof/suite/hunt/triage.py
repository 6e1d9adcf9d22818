"""Triage the new results of a hunt: repeat each, shrink its plan, and try that plan on the previous release."""

import re
import shlex
import time
from dataclasses import replace
from functools import partial

from onceproof.harness.base.text import counted
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.record.results import EXAMINED_MAX, Finding, Results
from onceproof.report.stored_run import StoredRun
from onceproof.suite.campaigns.journal import Say
from onceproof.suite.execution import lookup
from onceproof.suite.execution.finished_run import FinishedRun
from onceproof.suite.execution.runner import Runner
from onceproof.suite.hunt import known
from onceproof.suite.hunt.state import Hunt, HuntResult, Triage
from onceproof.suite.shrinking import certificate, replay
from onceproof.suite.shrinking.replay import Replayer, Trials
from onceproof.suite.shrinking.shrink import Bounds, shrink

_SHRINKING = 0.6  # the share of a result's time; the rest is for the previous release


def triage(runner: Runner, hunt: Hunt, *, minutes: float, say: Say, secrets: Scenario | None = None) -> None:
    """Triage the new results that have no triage yet. They share so many minutes, after which no run starts.

    `secrets` is a scenario with the table of an existing cluster, whose secrets the plans of the runs lack.
    """
    end, runner.samples_max = time.monotonic() + minutes * 60, EXAMINED_MAX
    waiting = [each for each in hunt.of_kind("new") if each.triage is None]
    for number, result in enumerate(waiting):
        if (seconds := (end - time.monotonic()) / (len(waiting) - number)) <= 0:
            return
        say(f"triage {number + 1} of {len(waiting)}, for {seconds / 60:.0f} min: {result.signature}")
        result.triage = _of_result(runner, hunt, result, seconds, say, secrets)
        hunt.write(runner.folder)


def _of_result(
    runner: Runner, hunt: Hunt, result: HuntResult, seconds: float, say: Say, secrets: Scenario | None
) -> Triage:
    end, run = time.monotonic() + seconds, StoredRun(runner.folder / result.folder)
    planned, seed = replay.plan_of(run.path, explicit=secrets)
    player = partial(Replayer, runner, cls=result.signature, seed=seed, say=say, read=_by_signature)
    play, bounds = player(), Bounds(minutes=round(seconds * (1 if hunt.existing else _SHRINKING) / 60, 1))
    done = shrink(planned, cls=result.signature, cones=_cones(run), play=play, bounds=bounds, say=say)
    if done.interrupted:
        raise KeyboardInterrupt
    found = Triage(repeats=done.original.says)
    if play.last_failure is None:
        return found
    file = runner.folder / _file_name(result.signature)
    sighting = known.with_signature(StoredRun(play.last_failure), result.signature)
    assert sighting is not None  # `_by_signature` has seen it
    expect = {"commit_under_fault": False, **sighting.expect}
    certificate.write(done, seed=seed, scenario_file=file, certificate_file=file.with_suffix(".json"), expect=expect)
    result.folder, result.faults = play.last_failure.name, len(done.smallest.scenario.faults)
    result.says, result.command = sighting.symptom.says, f"onceproof run {shlex.quote(str(file))} --seed {seed}"
    result.symptoms = list(sighting.symptoms)
    ended = f", when the search ended after {done.cut_short}" if done.cut_short else ""
    found.shrinking = f"{result.faults} of {counted(len(planned.faults), 'fault')} left{ended}; {done.smallest.says}"
    found.scenario = file.name
    if hunt.existing:
        return found
    # A search that was cut short may have seen its smallest plan fail only once.
    surest = min(done.smallest, done.original, key=lambda each: each.passes_needed)
    if before := _on_previous(surest.scenario, hunt):
        _, found.previous = runner.refusals([surest.scenario, before])
        if not found.previous:
            compare(found, Trials(scenario=before, cls=result.signature), surest, player(), end)
    else:
        found.previous = "its plan upgrades from that release"
    return found


def _file_name(name: str) -> str:
    return f"{re.sub('[^a-z0-9]+', '-', name.lower())[:80]}.toml"


def compare(found: Triage, trials: Trials, shown: Trials, play: replay.Play, end: float) -> None:
    """Run on the previous release until the result shows, or so often that it would have, at the rate of `shown`."""
    needed = shown.passes_needed
    trials.play(play)
    while not trials.failures and trials.passes < needed and time.monotonic() < end:
        trials.play(play)
    found.previous = trials.says
    found.age = "old bug" if trials.failures else "regression" if trials.passes >= needed else "not known"


def _by_signature(finished: FinishedRun) -> Results:
    """Return the results of a run with a finding for each signature, so that stalls and errors are shrunk too."""
    found = known.sightings(StoredRun.of(finished.run.folder, finished.results)).values()
    unexplained = (symptom for each in found if not each.known for symptom in each.symptoms.values())
    findings = [Finding(cls=each.signature, count=1, says=each.says) for each in unexplained]
    return replace(finished.results, findings=findings)


def _cones(run: StoredRun) -> list[set[int]]:
    """Return the sets of faults to try first: all but those that delay requests, and those of these that took one."""
    late = {number for number, fault in enumerate(run.plan.faults) for each in run.late if each.fault == fault.id}
    return [{number for number, each in enumerate(run.plan.faults) if not each.traits.delays_requests}, late]


def _on_previous(scenario: Scenario, hunt: Hunt) -> Scenario | None:
    """Return a scenario with the brokers and the Java client of the previous release; None if it begins on that."""
    if scenario.cluster.version != hunt.kafka:
        return None
    client = scenario.workload.client.replace(f"java=={hunt.kafka}", f"java=={hunt.previous}")
    work = scenario.workload.model_copy(update={"client": client})
    return lookup.on_release(scenario, hunt.previous).model_copy(update={"workload": work})
