"""Each copy of the samples has the effects of the standard, and moves each shared total by the standard's step.

The place of a finding is its output, -1 and its episode. The oracle knows tables with keys, topics and flags. It knows
neither version columns, `latest`, odd records, nor a standard that was measured late.
"""

import json
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from fnmatch import fnmatchcase
from typing import Any

from tests.episode_data import EpisodeData
from tests.oracle.case import Case
from tests.oracle.episode_differences import (
    LINKS,
    SHARED,
    Difference,
    Effect,
    Output,
    amounts,
    of_generated_ids,
    on,
    words,
)
from tests.rundata import Row

_BAIT = range(20, 100)
_STANDARD = 100
_ALLOWS = {"at-least-once": "repeated", "at-most-once": "dropped"}
_COUNT = ""  # in place of the field of a total that counts rows


def has_samples(scenario: Row) -> bool:
    return any(source.get("samples") for source in (scenario.get("inputs") or {}).values())


def judge(case: Case) -> None:
    scenario = json.loads(case.run.plan_json)["scenario"]
    if not has_samples(scenario):
        return
    if case.run.episodes is None:
        case.wonder("indeterminate", "no-standard", "")
        return
    run = _Episodes(case.run.episodes, scenario, unprocessed=_unprocessed(case))
    _judge_standard(case, run)
    for output in {effect[0] for episode in _BAIT for effect in run.effects[episode]} - {LINKS}:
        case.add("aborted-read", output, -1, -1)
    objection = _objection(case, run)
    is_steady = all(difference.episode != _STANDARD for difference in run.differences)
    is_calm = is_steady and _ends_calmly(case, run)
    for difference in run.differences:
        output = difference.output
        if any(question.startswith((f"{output}.", f"{output}:")) for question in scenario["effects"]["questions"]):
            case.wonder("indeterminate", "output-in-question", output)
        elif difference.doubt:
            kind = "stalled" if difference.doubt in ("may-come", "not-processed") else "indeterminate"
            case.wonder(kind, difference.doubt, output)
        elif objection == "no-control-run" and difference.as_if and difference.episode != SHARED and is_calm:
            case.add(difference.cls, output, -1, difference.episode)
        elif objection and not (difference.as_if == "repeated" and difference.episode != SHARED and is_steady):
            case.wonder("indeterminate", objection, output)
        else:
            case.add(difference.cls, output, -1, difference.episode)


def _unprocessed(case: Case) -> set[int]:
    placed = [row for row in case.run.inputs + case.run.ledger if row["offset"] is not None]
    read = {row["number"] for row in placed if case.is_consumed(row["partition"], row["offset"])}
    return {row["number"] for row in case.run.ledger} - read


def _objection(case: Case, run: "_Episodes") -> str:
    """Why no fault can be blamed for a difference. A run without faults is its own control run."""
    if run.scenario.get("episodes", {}).get("independent"):
        return ""
    if case.run.control:
        calm = _Episodes(case.run.control, run.scenario, unprocessed=set())
    elif any(event["event"] == "fault-begins" for event in case.run.events):
        return "no-control-run"
    else:
        calm = run
    has_same_effects = list(map(sorted, calm.beginnings)) == list(map(sorted, run.beginnings))
    if has_same_effects and calm.steps == run.steps and not calm.differences:
        return ""
    damaged = {difference.episode for difference in calm.differences}
    modes = {copy["mode"] for copy in calm.data.copies if copy["episode"] in damaged}
    return "differ-in-batches" if modes == {"burst"} else "differ-without-faults"


def _ends_calmly(case: Case, run: "_Episodes") -> bool:
    """Whether the load after the last fault is right, is at least half of it, and is hardly so by chance."""
    ends = [event["at"] for event in case.run.events if event["event"] in ("fault-healed", "fault-outcome")]
    load = [copy for copy in run.data.copies if copy["episode"] >= _STANDARD + len(run.beginnings)]
    calm = {copy["episode"] for copy in load if ends and copy["began"] > max(ends)}
    own = (difference for difference in run.differences if difference.episode != SHARED and not difference.doubt)
    damaged = {difference.episode for difference in own if difference.as_if}
    chance = (1 - len(calm) / len(load)) ** len(damaged)
    return (
        chance <= 0.001
        and 2 * len(calm) >= len(load)
        and calm.isdisjoint(difference.episode for difference in run.differences)
    )


def _judge_standard(case: Case, run: "_Episodes") -> None:
    own = {effect[0] for effects in run.beginnings for effect in effects} - {LINKS}
    shared = run.data.standard["shared_outputs"]
    if not own and not run.steps:
        case.wonder("vacuous", "no-effect", "")
        return
    for name, output in run.scenario["outputs"].items():
        if name not in (*own, *shared) and run.compares(name) and not output["each"].startswith("0"):
            case.wonder("vacuous", "output-unreached", name)
    listed = run.scenario.get("episodes", {}).get("without_effect", ())
    for sample in range(1, len(run.beginnings)):
        if sorted(run.beginnings[sample]) == sorted(run.beginnings[sample - 1]) and sample not in listed and not shared:
            case.wonder("vacuous", "idle-sample", sample)


class _Episodes:
    """Those of one run, without what is waived. `steps` says how far an episode moves each shared total."""

    def __init__(self, data: EpisodeData, scenario: Row, *, unprocessed: set[int]) -> None:
        self.data = data
        self.scenario = scenario
        self._unprocessed = unprocessed
        self._tables = data.summary["tables"]
        self.beginnings = [
            [tuple(effect) for effect in effects if self.compares(effect[0])] for effects in data.standard["beginnings"]
        ]
        self.effects = defaultdict[int, list[Effect]](list)
        for row in sorted(data.effects, key=lambda row: row["nth"]):
            if self.compares(row["output"]):
                self.effects[row["episode"]].append((row["output"], row["key"], row["content"]))
        moves = self._totals(data.standard["shared_after"])
        moves.subtract(self._totals(data.standard["shared_before"]))
        self.steps = {total: move for total, move in moves.items() if move}
        self.differences = [difference for copy in data.copies for difference in self._of_copy(copy)]
        self.differences += self._not_allowed(self._of_totals())

    def compares(self, output: str) -> bool:
        return not any(fnmatchcase(output, waiver) for waiver in self.scenario["effects"]["waive"])

    def _of_copy(self, copy: Row) -> Iterator[Difference]:
        wanted = self.beginnings[copy["length"]]
        actual = self.effects[copy["episode"]]
        found: list[Difference] = []
        for name in {effect[0] for effect in wanted + actual} - {LINKS}:
            is_ordered = self.scenario["outputs"].get(name, {}).get("order") != "none"
            output = Output(name, self.beginnings, is_table=name in self._tables, is_ordered=is_ordered)
            found += output.differences(copy["length"], on(name, actual))
        if all(difference.cls == "duplicate" for difference in found):
            found += of_generated_ids(wanted, actual)
        has_other_ending = any(difference.doubt == "ends-otherwise" for difference in found)
        for difference in self._not_allowed(found):
            difference.episode = copy["episode"]
            if difference.cls != "duplicate" and not difference.doubt:
                difference.doubt = self._doubt(copy, difference, has_other_ending=has_other_ending)
            yield difference

    def _doubt(self, copy: Row, difference: Difference, *, has_other_ending: bool) -> str:
        if self._unprocessed.intersection(copy["numbers"]):
            return "not-processed"
        if difference.cls == "lost" and self._is_cleaned_up(difference.output):
            return "deleted"
        if not copy["in_order"]:
            return "no-order"
        if has_other_ending:
            return "may-come"
        is_stored = any(effect[0] in self._tables for effect in self.effects[copy["episode"]])
        return "may-come" if difference.cls == "lost" and is_stored and not self._has_finished_later(copy) else ""

    def _is_cleaned_up(self, output: str) -> bool:
        rows = set(on(output, self.effects[_STANDARD]))
        return output in self._tables and rows < set(on(output, self.beginnings[-1]))

    def _has_finished_later(self, copy: Row) -> bool:
        later = (other for other in self.data.copies if other["began"] > copy["ended"])
        return any(set(self.effects[other["episode"]]) == set(self.beginnings[other["length"]]) for other in later)

    def _not_allowed(self, differences: Iterable[Difference]) -> Iterator[Difference]:
        for difference in differences:
            own = self.scenario["outputs"].get(difference.output, {}).get("guarantee")
            allowed = _ALLOWS.get(own or self.scenario["app"]["guarantee"])
            if allowed and difference.cls == "wrong-aggregate" and not difference.as_if:
                difference.doubt = difference.doubt or "guarantee"
            if difference.as_if != allowed:
                yield difference

    def _totals(self, counted: Iterable[tuple[Effect, int]]) -> Counter[Any]:
        totals = Counter[Any]()
        for effect, count in counted:
            if self.compares(effect[0]):
                for name, amount in {_COUNT: 1, **amounts(effect)}.items():
                    totals[effect[0], words(effect), name] += count * amount
        return totals

    def _of_totals(self) -> Iterator[Difference]:
        measured = self._totals(self.data.standard["shared_after"])
        final = self._totals((effect, 1) for effect in self.effects[SHARED])
        of_load = sum(copy["episode"] >= _STANDARD + len(self.beginnings) for copy in self.data.copies)
        doubt = ""
        if self._unprocessed:
            doubt = "not-processed"
        elif not all(copy["in_order"] for copy in self.data.copies):
            doubt = "no-order"
        elif any(difference.doubt in ("may-come", "ends-otherwise") for difference in self.differences):
            doubt = "may-come"
        for total in {*measured, *final}:
            step = self.steps.get(total, 0)
            surplus = final[total] - measured[total] - of_load * step
            if surplus and not step:
                yield Difference(total[0], "wrong-aggregate", doubt="ends-otherwise")
            elif surplus * step > 0:
                yield Difference(total[0], "wrong-aggregate", as_if="repeated", doubt=doubt)
            elif surplus:
                yield Difference(total[0], "wrong-aggregate", as_if="dropped", doubt=doubt)
