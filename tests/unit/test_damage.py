"""A headline has all the damage that a run proves, each input once, beside what is still open."""

import json
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from onceproof.harness.record import campaign, damage
from onceproof.harness.record import results as stored
from onceproof.harness.record.campaign import CampaignRecord, Outcome, RunDamage
from onceproof.harness.record.input_counts import Count, distinct_inputs
from onceproof.harness.record.results import Cause, Finding, InputRange, Reason
from onceproof.report import campaign_page
from tests.unit.paper_runs import results

DUAL_WRITE = Cause(name="dual-write", says="It commits and then publishes.")
OPEN = Reason(kind="stalled", code="effects-may-come", says="4 episodes differ", inputs=12)


def span(offsets, happened="dropped", partition=0):
    ends = {"first": min(offsets), "last": max(offsets)}
    return InputRange(happened=happened, topic="orders", partition=partition, inputs=len(offsets), **ends)


def of_episodes(episodes, *ranges, cls="lost", **changes):
    samples = [{"where": f"episode {episode}", "episode": {"steps": [["1"]]}} for episode in episodes]
    inputs = sum(part.inputs for part in ranges) or None
    reproduced = len(samples) if ranges else 0
    finding = Finding(
        cls=cls, count=len(samples), says="", samples=samples, inputs=inputs, ranges=ranges, reproduced=reproduced
    )
    return replace(finding, **changes)


LOST = of_episodes(range(23), span(range(57)))
HEADLINES = {
    "57 inputs are lost, in 23 episodes": [LOST],
    "1 input is lost, in 1 episode": [of_episodes([7], span([20]))],
    "57 inputs are lost, in 23 episodes (dual-write)": [LOST, replace(LOST, cause=DUAL_WRITE)],
    "8 inputs are lost, in 4 episodes": [
        of_episodes([0, 1, 2], span(range(6))),
        of_episodes([2, 3], span(range(4, 8))),
    ],
    "114 inputs are lost, in at least 23 episodes": [LOST, of_episodes(range(23), span(range(57), partition=1))],
    "at least 3 inputs are lost, in 3 episodes": [
        of_episodes(range(3), span([0, 3, 6])),
        of_episodes(range(3), span([1, 4, 7])),
    ],
    "at least 23 inputs are lost, in 23 episodes": [of_episodes(range(23))],
    "at least 60 inputs are lost, in 23 episodes": [replace(LOST, reproduced=20)],
    "60 inputs are lost, in at least 23 episodes": [LOST, of_episodes([1], span(range(55, 60)), cls="wrong-aggregate")],
    "2 inputs have taken effect more than once, in 1 episode (dual-write), and 57 inputs are lost, in 23 episodes": [
        LOST,
        of_episodes([30], span([90, 91], "repeated"), cls="duplicate", cause=DUAL_WRITE),
    ],
    "corrupted in 1 episode from 3 inputs": [of_episodes([1], span(range(3)), cls="corrupted")],
    "2 episodes end with a wrong value": [of_episodes([1, 2], span(range(3)), cls="wrong-aggregate")],
    "at least 9 inputs lack an output": [Finding(cls="lost", count=count, says="", inputs=count) for count in (4, 9)],
    "4 inputs lack an output, and reordered × 2": [
        Finding(cls="lost", count=8, says="", inputs=4),
        Finding(cls="reordered", count=2, says=""),
    ],
}


@pytest.mark.parametrize(("says", "findings"), HEADLINES.items(), ids=range(len(HEADLINES)))
def test_all_findings_are_told_and_no_input_twice(says, findings):
    judged = results("a", findings)
    assert damage.line(judged) == damage.line(judged.abridged()) == says


_OFFSETS = st.sets(st.integers(0, 40), min_size=1, max_size=12)
_WITHOUT_GAPS = st.builds(
    lambda first, length: set(range(first, first + length)), st.integers(0, 40), st.integers(1, 9)
)


def lacking(outputs):
    """Return a finding for the partition and the offsets that each output lacks, and the true number of inputs."""
    findings = [of_episodes([0], span(offsets, partition=partition)) for partition, offsets in outputs]
    return findings, len({(partition, offset) for partition, offsets in outputs for offset in offsets})


@given(st.lists(st.tuples(st.integers(0, 1), _OFFSETS | _WITHOUT_GAPS), min_size=1, max_size=5))
def test_a_count_is_never_too_high_and_exact_only_if_it_is_true(outputs):
    findings, true = lacking(outputs)
    count = distinct_inputs(findings)
    assert max(finding.inputs for finding in findings) <= count.least <= true
    assert count.least == true or not count.is_exact


@given(st.lists(st.tuples(st.integers(0, 1), _WITHOUT_GAPS), min_size=1, max_size=5))
def test_ranges_without_gaps_are_counted_exactly(outputs):
    findings, true = lacking(outputs)
    assert distinct_inputs(findings) == Count(least=true, is_exact=True)


def test_a_range_whose_place_is_a_guess_is_not_added():
    guessed = of_episodes([1], replace(span(range(100, 110)), ambiguous=True))
    assert distinct_inputs([LOST, guessed]) == Count(least=57, is_exact=False)


def test_open_inputs_stand_beside_the_damage():
    reasons = [replace(OPEN, inputs=5), replace(OPEN, inputs=7), replace(OPEN, inputs=None)]
    both = "invalid: lost; 57 inputs are lost, in 23 episodes; 12 more inputs are still open"
    assert damage.headline(results("a", [LOST], reasons)) == both
    assert damage.headline(results("a", [], reasons)) == "unknown: stalled; 12 inputs are still open"
    assert damage.headline(results("a")) == "valid"


def outcome(case, *findings, reasons=(), **rest):
    told = [
        replace(finding, samples=[{**first, "episode": _STORY} for first in finding.samples]) for finding in findings
    ]
    return Outcome.of(case, results(case, told, reasons), **{"run": case} | rest)


_STORY = {"steps": [["1", "{}", "", ""]], "faults": "", "effects": []}


def battery(*outcomes):
    record = CampaignRecord(kind="battery", is_over=True, outcomes={each.case: each for each in outcomes})
    record.conclude()
    return record


def test_every_file_of_a_campaign_has_the_damage_and_the_open_inputs(tmp_path):
    record = battery(outcome("kill", LOST, reasons=[OPEN]))
    lost, still_open = "57 inputs are lost, in 23 episodes", "12 more inputs are still open"
    assert record.headline == f"FAILED: {lost} in kill; {still_open}; 0 plans passed, 1 failed"
    campaign_page.write(record, tmp_path)
    assert f"{lost}; {still_open}" in (tmp_path / "campaign.html").read_text()
    assert f'message="invalid: lost; {lost}; {still_open}"' in (tmp_path / "junit.xml").read_text()
    assert campaign_page.cells(record.outcomes["kill"])[2] == f"{lost}; {still_open}"


def test_the_plans_of_a_shared_run_tell_all_of_that_run_once():
    elsewhere = of_episodes([40], span([99]))
    twice = of_episodes([30], span([90], "repeated"), cls="duplicate")
    whole = RunDamage.of(results("shared", [LOST, elsewhere, twice], [OPEN]))
    shared = {"run": "shared", "shared": "again", "damage": whole}
    record = battery(outcome("a", LOST, **shared), outcome("b", elsewhere, **shared), outcome("c", twice, **shared))
    assert record.headline == (
        "FAILED: 58 inputs are lost, in at least 23 episodes, and 1 input has taken effect more than once, "
        "in 1 episode first in a and c; 12 more inputs are still open; 0 plans passed, 3 failed"
    )


def test_the_damage_of_further_runs_is_counted():
    record = battery(outcome("a", LOST), outcome("b", LOST), outcome("c", LOST), outcome("d", reasons=[OPEN]))
    assert record.headline.startswith(
        "FAILED: 57 inputs are lost, in 23 episodes in a, and at least 114 more inputs are damaged in 2 other runs; "
        "12 more inputs are still open; "
    )


def test_results_of_version_7_are_read(tmp_path):
    path = tmp_path / "results.json"
    results("a", [], [OPEN]).write(path)
    assert stored.read(path).reasons == [OPEN]
    document = json.loads(path.read_text())
    del document["reasons"][0]["inputs"]
    path.write_text(json.dumps(document | {"schema_version": 7}))
    assert stored.read(path).reasons == [replace(OPEN, inputs=None)]


def test_a_campaign_of_version_2_is_read(tmp_path):
    document = battery(outcome("a", LOST)).model_dump(mode="json")
    del document["sightings"], document["outcomes"]["a"]["damage"]
    (tmp_path / campaign.FILE).write_text(json.dumps(document | {"schema_version": 2}))
    record = campaign.read(tmp_path)
    record.conclude()
    assert record.headline == document["headline"]
