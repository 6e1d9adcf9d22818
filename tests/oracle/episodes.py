"""Each copy of the samples has the effects of the standard. A difference without a doubt needs a fault to blame.

The place of a finding is its output, -1 and its episode. The oracle knows tables with keys, topics, calls of APIs,
flags and requests. It knows neither `latest`, odd records, topics for retries, effects that only a response leads to,
rows that wait for a consumer, nor a standard that was measured late.
"""

import json
from collections import Counter
from math import inf

from tests.episode_data import EpisodeData
from tests.mutants.episode_run import EpisodeRun, RawEpisodes
from tests.oracle import episode_outputs, invariants, mirrors
from tests.oracle.case import Verdict
from tests.oracle.episode_differences import Difference
from tests.oracle.episode_outcome import Outcome
from tests.oracle.episode_standard import LINKS, SHARED, on
from tests.rundata import Row, RunData

_BAIT = range(20, 100)
_CHANCE = 0.001
_UNSETTLED = {"may-come", "ends-otherwise", "overtaken"}


def has_samples(scenario: Row) -> bool:
    return any(source.get("samples") for source in (scenario.get("inputs") or {}).values())


def _has_halted(events: list[Row]) -> bool:
    return any(event["event"] in ("stalled", "workload-error") for event in events)


def judge(recorded: RunData | EpisodeRun, verdict: Verdict, *, unprocessed_inputs: set[int]) -> None:
    scenario = json.loads(recorded.plan_json)["scenario"]
    if not has_samples(scenario):
        return
    if recorded.episodes is None:
        verdict.wonder("indeterminate", "no-standard", "")
        return
    events = recorded.events
    raw = recorded.episodes if isinstance(recorded.episodes, RawEpisodes) else None
    data = episode_outputs.masked(raw) if raw else recorded.episodes
    control = recorded.control
    cuts = [event["data"]["rested_s"] for event in events if event.get("what") == "wait-cut-short"]
    run = Outcome(
        data,
        scenario,
        unprocessed=_unprocessed(data, events, unprocessed_inputs),
        histories=control.standard.get("ends", ()) if control else (),
        rested_s=min([*cuts, inf]),
    )
    _judge_standard(verdict, run)
    if 2 * sum(copy.get("ending") == "rejected" for copy in run.copies) > len(run.copies):
        verdict.wonder("vacuous", "mostly-rejected", "")
    for output in {effect[0] for episode in _BAIT for effect in run.effects[episode]} - {LINKS}:
        verdict.add("aborted-read", output, -1, -1)
    _judge_differences(verdict, events, run, Outcome(control, scenario) if control else None)
    if raw:
        invariants.judge(raw, scenario, verdict, has_halted=_has_halted(events))
        may_hold_work = any(difference.doubts & _UNSETTLED for difference in run.differences)
        for mirror in raw.mirrors:
            location = recorded.topic(mirror.about["topic"])
            mirrors.judge(
                mirror, verdict, location=location, has_halted=_has_halted(events), may_hold_work=may_hold_work
            )


def _judge_differences(verdict: Verdict, events: list[Row], run: Outcome, control: Outcome | None) -> None:
    has_faults = any(event["event"] == "fault-begins" for event in events)
    undisturbed = control or (None if has_faults else run)
    for difference in run.differences:
        for doubt in difference.doubts:
            kind = "stalled" if doubt in ("may-come", "not-processed") else "indeterminate"
            verdict.wonder(kind, doubt, difference.output)
        if difference.doubts:
            continue
        if objection := _objection(events, run, undisturbed, difference):
            verdict.wonder("indeterminate", objection, difference.output)
        else:
            verdict.add(difference.cls, difference.output, -1, difference.episode)


def _unprocessed(data: EpisodeData, events: list[Row], inputs: set[int]) -> set[int]:
    """Any request may be under way in a program that has halted. A record is until its offset is committed."""
    if data.standard.get("statuses") and _has_halted(events):
        return {copy["episode"] for copy in data.copies}
    return {copy["episode"] for copy in data.copies if inputs.intersection(copy["numbers"])}


def _objection(events: list[Row], run: Outcome, undisturbed: Outcome | None, difference: Difference) -> str:
    """Why no fault can be blamed for a difference. A run without faults is its own control run."""
    output = difference.output
    of_standard = (other for other in run.differences if SHARED != other.episode < run.standard.first_of_load)
    is_steady = difference.episode != SHARED and all(other.output != output for other in of_standard)
    if run.standard.promised.get("independent") or (is_steady and difference.as_if == "repeated"):
        return ""
    if undisturbed is None:
        return "" if is_steady and _is_of_steps(difference) and _ends_calmly(events, run) else "no-control-run"
    damaged = {other.episode for other in undisturbed.differences if other.output == output}
    if not damaged and _measured(run, output) == _measured(undisturbed, output):
        return ""
    modes = {copy["mode"] for copy in undisturbed.copies if copy["episode"] in damaged}
    return "differ-in-batches" if modes == {"burst"} else "differ-without-faults"


def _measured(run: Outcome, output: str) -> object:
    steps = {total: step for total, step in run.totals.steps.items() if total[0] == output}
    return [Counter(on(output, effects)) for effects in run.standard.beginnings], steps


def _is_of_steps(difference: Difference) -> bool:
    """Whether it is exactly what a dropped, repeated or half-done step leaves."""
    return bool(difference.as_if) or difference.cls == "phantom"


def _ends_calmly(events: list[Row], run: Outcome) -> bool:
    """Whether the load after the last fault is right, is at least half of it, and is hardly so by chance."""
    ends = [event["at"] for event in events if event["event"] in ("fault-healed", "fault-outcome")]
    calm = {copy["episode"] for copy in run.load if ends and copy["began"] > max(ends)}
    own = (difference for difference in run.differences if difference.episode != SHARED and not difference.doubts)
    damaged = {difference.episode for difference in own if _is_of_steps(difference)}
    chance = (1 - len(calm) / len(run.load)) ** len(damaged)
    return (
        chance <= _CHANCE
        and 2 * len(calm) >= len(run.load)
        and calm.isdisjoint(difference.episode for difference in run.differences)
        and not _has_halted(events)
    )


def _judge_standard(verdict: Verdict, run: Outcome) -> None:
    standard = run.standard
    beginnings = standard.beginnings
    own = {effect[0] for effects in beginnings for effect in effects} - {LINKS}
    shared = standard.stored["shared_outputs"]
    if not own and not run.totals.steps:
        verdict.wonder("vacuous", "no-effect", "")
        return
    for name, output in standard.scenario["outputs"].items():
        if name not in (*own, *shared) and standard.compares(name) and not output["each"].startswith("0"):
            verdict.wonder("vacuous", "output-unreached", name)
    reads = [step + 1 for step in standard.stored.get("reading_steps", ())]
    listed = [*standard.promised.get("without_effect", ()), *reads]
    for sample in range(1, len(beginnings)):
        if sorted(beginnings[sample]) == sorted(beginnings[sample - 1]) and sample not in listed and not shared:
            verdict.wonder("vacuous", "idle-sample", sample)
