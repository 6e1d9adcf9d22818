"""Each copy of the samples has the effects of the standard. A difference without a doubt needs a fault to blame.

The place of a finding is its output, -1 and its episode. The oracle knows tables with keys, topics, calls of APIs,
flags and requests. It knows neither `latest`, odd records, topics for retries, effects that only a response leads to,
rows that wait for a consumer, nor a standard that was measured late.
"""

import json
from collections import Counter
from math import inf

from tests.oracle.case import Case
from tests.oracle.episode_differences import Difference
from tests.oracle.episode_outcome import Outcome
from tests.oracle.episode_standard import LINKS, SHARED, on
from tests.rundata import Row

_BAIT = range(20, 100)
_CHANCE = 0.001


def has_samples(scenario: Row) -> bool:
    return any(source.get("samples") for source in (scenario.get("inputs") or {}).values())


def has_halted(case: Case) -> bool:
    return any(event["event"] in ("stalled", "workload-failed") for event in case.run.events)


def judge(case: Case) -> None:
    scenario = json.loads(case.run.plan_json)["scenario"]
    if not has_samples(scenario):
        return
    if case.run.episodes is None:
        case.wonder("indeterminate", "no-standard", "")
        return
    control = case.run.control
    histories = control.standard.get("ends", ()) if control else ()
    cuts = [event["data"]["rested_s"] for event in case.run.events if event.get("what") == "wait-cut-short"]
    run = Outcome(
        case.run.episodes, scenario, unprocessed=_unprocessed(case), histories=histories, rested_s=min([*cuts, inf])
    )
    _judge_standard(case, run)
    if 2 * sum(copy.get("ending") == "rejected" for copy in run.copies) > len(run.copies):
        case.wonder("vacuous", "mostly-rejected", "")
    for output in {effect[0] for episode in _BAIT for effect in run.effects[episode]} - {LINKS}:
        case.add("aborted-read", output, -1, -1)
    has_faults = any(event["event"] == "fault-begins" for event in case.run.events)
    undisturbed = Outcome(control, scenario) if control else None if has_faults else run
    for difference in run.differences:
        for doubt in difference.doubts:
            kind = "stalled" if doubt in ("may-come", "not-processed") else "indeterminate"
            case.wonder(kind, doubt, difference.output)
        if difference.doubts:
            continue
        if objection := _objection(case, run, undisturbed, difference):
            case.wonder("indeterminate", objection, difference.output)
        else:
            case.add(difference.cls, difference.output, -1, difference.episode)


def _unprocessed(case: Case) -> set[int]:
    """Any request may be under way in a program that has halted. A record is until its offset is committed."""
    copies = case.run.episodes.copies
    if case.run.episodes.standard.get("statuses"):
        return {copy["episode"] for copy in copies} if has_halted(case) else set()
    placed = [row for row in case.run.inputs + case.run.ledger if row["offset"] is not None]
    read = {row["number"] for row in placed if case.is_consumed(row["partition"], row["offset"])}
    left = {row["number"] for row in case.run.ledger} - read
    return {copy["episode"] for copy in copies if left.intersection(copy["numbers"])}


def _objection(case: Case, run: Outcome, undisturbed: Outcome | None, difference: Difference) -> str:
    """Why no fault can be blamed for a difference. A run without faults is its own control run."""
    output = difference.output
    of_standard = (other for other in run.differences if SHARED != other.episode < run.standard.first_of_load)
    is_steady = difference.episode != SHARED and all(other.output != output for other in of_standard)
    if run.standard.promised.get("independent") or (is_steady and difference.as_if == "repeated"):
        return ""
    if undisturbed is None:
        return "" if is_steady and _is_of_steps(difference) and _ends_calmly(case, run) else "no-control-run"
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


def _ends_calmly(case: Case, run: Outcome) -> bool:
    """Whether the load after the last fault is right, is at least half of it, and is hardly so by chance."""
    ends = [event["at"] for event in case.run.events if event["event"] in ("fault-healed", "fault-outcome")]
    calm = {copy["episode"] for copy in run.load if ends and copy["began"] > max(ends)}
    own = (difference for difference in run.differences if difference.episode != SHARED and not difference.doubts)
    damaged = {difference.episode for difference in own if _is_of_steps(difference)}
    chance = (1 - len(calm) / len(run.load)) ** len(damaged)
    return (
        chance <= _CHANCE
        and 2 * len(calm) >= len(run.load)
        and calm.isdisjoint(difference.episode for difference in run.differences)
        and not has_halted(case)
    )


def _judge_standard(case: Case, run: Outcome) -> None:
    standard = run.standard
    beginnings = standard.beginnings
    own = {effect[0].partition(" ")[0] for effects in beginnings for effect in effects} - {LINKS}
    shared = standard.stored["shared_outputs"]
    if not own and not run.totals.steps:
        case.wonder("vacuous", "no-effect", "")
        return
    for name, output in standard.scenario["outputs"].items():
        if name not in (*own, *shared) and standard.compares(name) and not output["each"].startswith("0"):
            case.wonder("vacuous", "output-unreached", name)
    listed = standard.promised.get("without_effect", ())
    for sample in range(1, len(beginnings)):
        if sorted(beginnings[sample]) == sorted(beginnings[sample - 1]) and sample not in listed and not shared:
            case.wonder("vacuous", "idle-sample", sample)
