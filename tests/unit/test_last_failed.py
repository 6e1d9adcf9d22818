"""`battery --last-failed`, and the pages of earlier batteries; for an application on paper."""

import json
import os

import pytest

from onceproof.cli.applications import battery_board
from onceproof.cli.main import main
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record import campaign
from onceproof.harness.record.results import Reason
from onceproof.suite.campaigns.battery import plans
from tests.unit.test_shared_battery import APP, Paper

BAD = "refuse-writes"


@pytest.fixture
def paper(tmp_path, monkeypatch):
    paper = Paper(tmp_path, monkeypatch)
    paper.bad = [BAD]
    return paper


def again(paper, **options):
    paper.runs.clear()
    return paper.battery(last_failed=True, **options)


def until_failure(paper):
    """Let a quick battery fail, and return the plans of its run up to the one after the failed one."""
    paper.battery(quick=True)
    [run] = [plans_of_run for plans_of_run in paper.runs if BAD in plans_of_run]
    return run[: run.index(BAD) + 2]


def test_the_failed_plan_is_repeated_after_the_same_plans_until_it_passes(paper):
    repeated = until_failure(paper)
    assert not again(paper).held
    assert paper.runs == [repeated]
    paper.bad = []
    done = again(paper)
    assert done.headline.startswith(f"PASSED: nothing was found; {len(repeated)} plan")
    assert paper.runs == [repeated]
    assert "poison" in done.left


def test_damage_that_shows_one_plan_late_is_found_again(paper):
    paper.delay = 1
    paper.battery(quick=True, jobs=1)
    assert again(paper).headline.startswith("FAILED")


def test_damage_that_is_placed_one_plan_early_is_found_again(paper):
    paper.delay = -1
    paper.battery(quick=True, jobs=1)
    assert again(paper).headline.startswith("FAILED")


@pytest.mark.parametrize("quick", [False, True])
@pytest.mark.long
def test_a_drawn_plan_keeps_its_faults(paper, quick):
    paper.bad = ["drawn-1"]
    paper.battery(jobs=1, seed=7)
    drawn = paper.faults.pop("drawn-1")
    again(paper, quick=quick)
    assert paper.faults["drawn-1"] == drawn


def test_it_keeps_the_release_of_kafka(paper):
    paper.battery(only=[BAD], kafka="3.9.1")
    paper.scenarios.clear()
    again(paper)
    assert paper.scenarios[BAD].cluster.version == "3.9.1"


def test_a_repeat_without_faults_says_that_the_plans_were_skipped(paper):
    paper.bad = ["no-faults"]
    paper.battery(quick=True)
    paper.bad = [BAD]
    done = again(paper)
    assert "skipped by --last-failed" in done.headline
    assert BAD in done.left


def test_an_interrupted_repeat_of_single_plans_forgets_none(paper):
    paper.bad = ["poison", BAD]
    paper.battery(only=paper.bad)
    paper.ends_at_run = 1
    with pytest.raises(KeyboardInterrupt):
        again(paper)
    paper.ends_at_run = None
    paper.bad = [BAD]
    assert again(paper).headline.startswith("FAILED")


def test_it_keeps_the_quick_form_of_a_plan(paper):
    paper.bad = ["kill-worker@begun"]
    paper.battery(quick=True)
    paper.faults.clear()
    again(paper)
    assert paper.faults["kill-worker@begun"][0]["lasts_s"] == 0.3


def test_a_plan_that_failed_alone_is_repeated_alone(paper):
    paper.battery(only=["poison", BAD])
    again(paper)
    assert list(paper.scenarios) == ["poison", BAD]
    assert paper.runs == [[BAD]]


def test_all_plans_of_a_run_that_no_plan_explains_are_repeated(paper):
    paper.placed = False
    paper.battery(quick=True, jobs=1)
    shared = paper.runs[-1]
    again(paper, jobs=1)
    assert paper.runs[0] == shared


def test_a_finding_without_a_time_is_that_of_the_only_plan_of_its_run(paper):
    paper.bad = ["commit-ahead"]
    paper.battery(quick=True)
    record = json.loads((paper.folder / campaign.FILE).read_text())
    record["cases_of"] = {run: ["commit-ahead"] for run in record["cases_of"]}  # as when the faults end early
    (paper.folder / campaign.FILE).write_text(json.dumps(record))
    paper.placed = False
    assert again(paper).headline.startswith("FAILED: lost × 1 (no-rewind) first in commit-ahead;")


def test_an_interrupted_repeat_forgets_no_plan(paper):
    repeated = until_failure(paper)
    paper.ends_at_run = 0
    with pytest.raises(KeyboardInterrupt):
        again(paper)
    paper.ends_at_run = None
    again(paper)
    assert paper.runs == [repeated]


def test_an_interrupted_repeat_can_be_resumed(paper):
    repeated = until_failure(paper)
    paper.ends_at_run = 0
    with pytest.raises(KeyboardInterrupt):
        again(paper)
    paper.ends_at_run = None
    paper.bad = []
    assert paper.battery(resume=True).headline.startswith(f"PASSED: nothing was found; {len(repeated)} plan")


@pytest.mark.long
def test_the_failures_of_another_description_are_not_repeated(paper):
    paper.battery(quick=True)
    campaign.read(paper.folder).model_copy(update={"name": "another"}).write(paper.folder)
    paper.bad = []
    assert len(again(paper, quick=True).tried) > 10


def test_without_a_failure_all_plans_are_tried(paper):
    paper.bad = []
    done = again(paper, quick=True)
    assert "no plan of my-copy has failed" in paper.said[0]
    assert len(done.tried) > 10


@pytest.mark.parametrize("other", [["--only", BAD], ["--print"], ["--resume"]])
def test_it_is_refused_with_another_choice_of_plans(capsys, other):
    assert main(["battery", str(APP), "--last-failed", *other]) == 2
    assert f"--last-failed: cannot be combined with {other[0]}" in capsys.readouterr().err


def test_an_earlier_battery_keeps_its_page(paper):
    paper.battery(quick=True)
    os.utime(paper.folder / "campaign.html", (0, 86_400))
    paper.bad = []
    again(paper)
    assert "FAILED" in (paper.folder / "campaign-19700102T000000.html").read_text()
    page = (paper.folder / "campaign.html").read_text()
    assert 'href="campaign-19700102T000000.html"' in page
    assert "The writes to copies were refused for some seconds." in page


def test_each_plan_says_in_the_past_tense_what_it_did():
    verbs = {"was", "were", "took", "got", "refused", "answered", "left", "closed", "met"}
    for case in plans.every(scenario.load(APP)):
        assert not case.faults or verbs.intersection(case.does.split()), case.id


def test_a_terminal_gets_each_plan_and_the_finding(paper):
    paper.battery(quick=True)
    lines = list(battery_board.conclusion(campaign.read(paper.folder)))
    assert f"failed     {BAD}" in lines
    assert any("It did not seek." in line for line in lines)


def test_a_finding_ends_with_the_command_for_after_the_fix(paper, capsys):
    assert main(["battery", str(APP), "--quick", "--runs", str(paper.folder)]) == 1
    assert f"after a fix: onceproof battery {APP} --last-failed --keep --runs {paper.folder}" in capsys.readouterr().out


def test_a_passed_repeat_ends_with_the_command_for_all_plans(paper, capsys):
    paper.battery(quick=True)
    paper.bad = []
    assert main(["battery", str(APP), "--last-failed", "--runs", str(paper.folder)]) == 0
    assert f"the fix may fail others; next: onceproof battery {APP} --quick --keep" in capsys.readouterr().out


@pytest.mark.parametrize(("code", "is_searched"), [("other-ending", False), ("read-failed", True)])
def test_a_quick_battery_does_not_search_for_the_plan_behind_a_question(paper, code, is_searched):
    paper.bad = []
    paper.placed = False
    paper.crashes = {BAD: Reason(kind="indeterminate", code=code, says="a repeat has a new id")}
    done = paper.battery(quick=True, jobs=1)
    assert done.headline.startswith("UNDECIDED")
    assert (sum(BAD in plans_of_run for plans_of_run in paper.runs) > 1) == is_searched
    paper.crashes = {}
    assert again(paper, jobs=1).held
    assert BAD in paper.runs[0]
