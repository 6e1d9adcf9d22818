"""Which cells share a run, which are run alone, and what each is called in the end; for applications on paper."""

from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree

import pytest

from onceproof.cli import main
from onceproof.harness.base import paths
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record import exploration
from onceproof.harness.record.events import FaultOutcome
from onceproof.harness.record.exploration import Exploration
from onceproof.harness.record.results import Finding, Reason
from onceproof.report import coverage
from onceproof.suite.campaigns.explore import start
from onceproof.suite.campaigns.explore.explorer import Explorer, Limits
from onceproof.suite.campaigns.shared_runs.trials import CellOutcome
from onceproof.suite.execution import preflight
from onceproof.suite.execution.runner import Runner
from onceproof.tools import library_table
from tests.unit.paper_runs import PaperTrial, results
from tests.unit.test_answers import APP
from tests.unit.test_explore_cells import copier

BAD, OTHER = "Produce:MESSAGE_TOO_LARGE:refused", "EndTxn:NOT_COORDINATOR:applied"


class Paper:
    """`damage` maps the ids of a run's cells to the indexes of the cells during which inputs are lost."""

    jobs, overloaded, runner = 1, False, None

    def __init__(self, folder, damage=lambda _: [], *, placed=True, outcomes=None):
        self.damage, self.placed, self.outcomes = damage, placed, outcomes or {}
        self.loaded, self.folder = scenario.parse(APP, where=""), folder
        self.runs, self.rereads = [], ""

    def run(self, cells, *, seed, shared):
        ids = [each.id for each in cells]
        assert len({each.one_instance for each in cells}) <= 1
        self.runs.append(ids)
        outcomes = [FaultOutcome(fault="", says="", **{"missing": None, **self.outcomes.get(each, {})}) for each in ids]
        lost = self.damage(ids)
        reasons = [] if shared else [Reason(kind="stalled", says="") for each in outcomes if each.reason]
        findings = [Finding(cls="lost", count=1, says="<script>lost")] * bool(lost)
        return PaperTrial(
            file=self.folder / "scenarios" / "a.toml",
            folder=Path(f"run-{seed}"),
            results=results("run", findings, reasons),
            requests=copier(),
            met=[
                CellOutcome(cell=c, fault="", at=0, outcome=o, missing=o.missing)
                for c, o in zip(cells, outcomes, strict=True)
            ],
            lost=lost,
            placed=self.placed,
            reread=range(ids.index(self.rereads)) if self.rereads in ids else (),
        )

    def run_each(self, groups, ended):
        trials = [self.run(cells, seed=seed, shared=True) for seed, cells in groups.items()]
        if len(trials) > 1:
            trials = [replace(each, had_neighbours=True) for each in trials]
        if len(trials) > 1 and self.overloaded:
            slow = results("run", [], [Reason(kind="stalled", says="")])
            trials = [replace(each, results=slow, placed=False) for each in trials]
        for each in trials:
            ended(each)
        return trials

    def explore(self, state=None, **limits):
        state = state or Exploration(name="<b>", about="A copy with paper 1.0.", seed=1, digest="")
        return Explorer(self, state, Limits(**limits), lambda _: None).explore()


def not_safe(state):
    return {each.id: each.status for each in state.cells if each.status != "safe"}


def during(bad, delay=0, lasts=1):
    def damage(ids):
        hit = [index + delay + more for index, each in enumerate(ids) if each in bad for more in range(lasts)]
        return [min(each, len(ids) - 1) for each in hit]

    return damage


@pytest.mark.long
def test_a_correct_application_needs_few_runs(tmp_path):
    paper = Paper(tmp_path)
    state = paper.explore()
    assert state.held
    assert len(state.cells) > 100
    assert not not_safe(state)
    fresh = [each for each in paper.runs if any(name.startswith("first-commit") for name in each)]
    assert [[name.startswith("first-commit") for name in each].count(True) for each in fresh] == [1, 1, 1]
    assert all(each[0].startswith("first-commit") for each in fresh)
    assert len(paper.runs) <= 6
    assert exploration.read(tmp_path) == state


@pytest.mark.parametrize("damage", [during([BAD]), during([BAD], delay=1), during([BAD], lasts=10)])
@pytest.mark.parametrize("placed", [True, False])
@pytest.mark.sampled(1)
def test_only_the_cell_that_is_invalid_alone_is_unsafe(tmp_path, damage, placed):
    paper = Paper(tmp_path, damage, placed=placed)
    state = paper.explore()
    assert not_safe(state) == {BAD: "unsafe"}
    assert [BAD] in paper.runs
    assert not state.held
    assert not state.unexplained


@pytest.mark.long
def test_a_cell_in_the_streak_of_another_is_found_too(tmp_path):
    bad = [BAD, OTHER, "EndTxn:fenced", "begun:pause"]
    assert not_safe(Paper(tmp_path, during(bad, lasts=100)).explore()) == dict.fromkeys(bad, "unsafe")


@pytest.mark.long
def test_cells_that_are_all_unsafe_stop_sharing_runs(tmp_path):
    paper = Paper(tmp_path, lambda ids: list(range(len(ids))))
    state = paper.explore(only=["EndTxn"], skip=["*:late"])
    assert {each.status for each in state.cells if each.run} == {"unsafe"}
    assert sum(len(set(ids)) > 1 for ids in paper.runs) == 2


def test_a_loss_that_a_later_cell_makes_good_is_found(tmp_path):
    def damage(ids):
        if OTHER in ids:
            return [index for index, each in enumerate(ids) if each in bad and index >= ids.index(OTHER)]
        return during(bad)(ids)

    bad = [OTHER, BAD, "EndTxn:fenced", "Produce:close:refused", "Fetch:close:refused", "EndTxn:timed-out"]
    paper = Paper(tmp_path, damage)
    paper.rereads = OTHER
    assert not_safe(paper.explore()) == dict.fromkeys(bad, "unsafe")


def test_a_cell_whose_damage_shows_much_later_is_not_called_safe(tmp_path):
    state = Paper(tmp_path, during([BAD], delay=7)).explore()
    assert not_safe(state)[BAD] in ("unsafe", "undecided")


def test_what_no_cell_causes_alone_is_kept(tmp_path):
    state = Paper(tmp_path, lambda ids: [0] if len(set(ids)) > 70 else []).explore()
    assert state.unexplained
    assert not state.held


def test_a_race_is_confirmed_by_repeats(tmp_path):
    state = Paper(tmp_path, lambda ids: during([BAD])(ids) if len(ids) > 1 else []).explore()
    assert not_safe(state) == {BAD: "unsafe"}


def test_outcomes_of_faults(tmp_path):
    outcomes = {BAD: {"missing": "it sent none"}, OTHER: {"crashes": 1}, "EndTxn:fenced": {"reason": "no commit"}}
    state = Paper(tmp_path, outcomes=outcomes).explore()
    assert not_safe(state) == {BAD: "not-reached", OTHER: "crashed", "EndTxn:fenced": "hung"}


@pytest.mark.parametrize(("errors", "status"), [([], "hole"), ([48], "unsafe")])
def test_a_late_request_is_a_hole_only_if_the_broker_took_it(tmp_path, errors, status):
    late = "EndTxn:close:late"
    state = Paper(tmp_path, during([late]), outcomes={late: {"errors": errors}}).explore()
    assert not_safe(state) == {late: status}
    assert library_table.is_explained("librdkafka", state) == (status == "hole")
    assert ("**not explained**" in library_table.table({"librdkafka": state})) == (status == "unsafe")


def test_the_table_keeps_the_rows_of_libraries_that_were_not_explored(tmp_path):
    state = Paper(tmp_path, during(["EndTxn:close:late"])).explore()
    one = library_table.table({"sarama": state})
    assert (
        library_table.table({"java": state}, f"\n{one}\n")
        == library_table.table({"java": state, "sarama": state})
        != one
    )


@pytest.mark.long
def test_it_resumes_with_what_is_left(tmp_path):
    first = Paper(tmp_path)
    assert {each.request for each in first.explore(only=["EndTxn"]).cells if each.status == "safe"} == {"EndTxn"}
    second = Paper(tmp_path)
    assert not not_safe(second.explore(exploration.read(tmp_path)))
    assert all(ids and not any(each.startswith("EndTxn") for each in ids) for ids in second.runs)


def test_first_ends_at_a_finding_and_a_pattern_must_match(tmp_path):
    state = Paper(tmp_path, lambda ids: list(range(len(ids)))).explore(first=True)
    assert len(state.failed) == 1
    assert not [each for each in state.cells if each.status == "safe"]
    with pytest.raises(BadInput, match="no case is left"):
        Paper(tmp_path).explore(only=["Endtxn"])


def test_time_that_is_left_goes_to_pairs(tmp_path):
    state = Paper(tmp_path).explore(only=[BAD, OTHER, f"{BAD}+{OTHER}"], skip=[f"{BAD}:*"], minutes=5)
    assert {each.id: each.status for each in state.cells if "+" in each.id} == {f"{BAD}+{OTHER}": "safe"}


def test_map_and_junit(tmp_path):
    state = Paper(tmp_path, during([BAD]), outcomes={OTHER: {"missing": "it sent none"}}).explore()
    page = (tmp_path / coverage.PAGE).read_text()
    assert page.count('aria-label="') == len(state.cells)
    assert "<script>" not in page
    assert "<b>" not in page
    suite = ElementTree.fromstring((tmp_path / "junit.xml").read_text())
    assert [suite.get(each) for each in ("tests", "failures", "skipped")] == [str(len(state.cells)), "1", "1"]


def test_another_description_is_not_resumed(tmp_path, monkeypatch):
    monkeypatch.setattr(preflight, "machine", lambda _: None)
    file = paths.applications_dir() / "confluent-kafka" / "app.toml"
    loaded, runner = scenario.load(file), Runner(folder=tmp_path, master="local[2]")
    state = start.checked_state(runner, file, loaded, seed=4, resume=True)
    state.runs = 3
    state.write(tmp_path)
    assert start.checked_state(runner, file, loaded, seed=None, resume=True).runs == 3
    with pytest.raises(BadInput, match="the seed 4"):
        start.checked_state(runner, file, loaded, seed=5, resume=True)
    with pytest.raises(BadInput, match="another description"):
        start.checked_state(runner, file, loaded.model_copy(update={"about": "Other."}), seed=None, resume=True)


@pytest.mark.parametrize(
    ("file", "says"),
    [("copy-under-fire", "app: missing"), (paths.applications_dir() / "aiokafka" / "zombie.toml", "its own faults")],
)
def test_what_cannot_be_explored_is_refused_in_one_line(tmp_path, capsys, file, says):
    assert main.main(["explore", str(file), "--runs", str(tmp_path / "runs")]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert says in line
    assert not (tmp_path / "runs").exists()


class SideBySide(Paper):
    jobs = 3


def test_runs_side_by_side_find_the_same(tmp_path):
    paper = SideBySide(tmp_path, during([BAD]))
    assert not_safe(paper.explore()) == {BAD: "unsafe"}
    assert min(map(len, paper.runs[1:4])) > 10


def test_load_leaves_nothing_undecided(tmp_path):
    paper = SideBySide(tmp_path)
    paper.overloaded = True
    state = paper.explore()
    assert (state.held, not_safe(state), state.unexplained) == (True, {}, [])
