"""Which plans of a battery share a run, which run alone, and what each is called; for applications on paper."""

import json
import re
import tomllib
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from xml.etree import ElementTree

import pytest

from onceproof.cli.main import main
from onceproof.harness.base import paths
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record import campaign
from onceproof.harness.record.events import Exited, FaultBegins, FaultOutcome
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import Cause, Finding, InputRange, Limit, Reason, Results
from onceproof.suite.campaigns.battery import plans as battery_plans
from onceproof.suite.campaigns.battery import shared as battery_shared
from onceproof.suite.campaigns.battery.strategy import BatteryStrategy
from onceproof.suite.campaigns.shared_runs import suspects, trials
from onceproof.suite.campaigns.shared_runs.trials import CellOutcome, CellRunner
from onceproof.suite.execution import sharing
from onceproof.suite.execution.finished_run import FinishedRun
from onceproof.suite.execution.runner import Runner
from tests import fixed_faults
from tests.plans import OF_BROKERS, OF_LINKS, text_of
from tests.unit.paper_runs import PaperTrial, results
from tests.unit.test_explore_cells import request

APP = paths.applications_dir() / "confluent-kafka" / "app.toml"
with fixed_faults.only_these():  # other files of tests import this one
    EVERY = battery_plans.suited(scenario.load(APP))
LOST = Finding(cls="lost", count=1, says="an input is lost", cause=Cause(name="no-rewind", says="It did not seek."))
FIRST = ["kill-after@first-commit", "kill-before@first-commit", "lose-answer@first-commit"]
ODD = {"tombstones", "null-keys", "poison"}
UNCAUSED = replace(LOST, cause=None)
MAY_SHARE = Runner.may_share


class Paper:
    """An application that loses an input `delay` plans after each of `bad`. `runs` has the plans of each run."""

    def __init__(self, folder, monkeypatch):
        self.folder, self.runs, self.said = folder, [], []
        self.bad, self.only_shared, self.finding, self.delay, self.placed = (), False, LOST, 0, True
        self.outcomes, self.timeouts_s, self.faults, self.crashes = {}, 6, {}, {}
        self.timed, self.several_inputs, self.ends_at_run, self.scenarios = False, False, None, {}
        monkeypatch.setattr(Runner, "check", lambda *_, **__: None)
        monkeypatch.setattr(Runner, "may_share", lambda *_: True)
        monkeypatch.setattr(Runner, "run", lambda _, each, seed: self.alone(each, seed))
        monkeypatch.setattr(Runner, "each", lambda _, *args, **keys: self.each(*args, **keys))
        monkeypatch.setattr(CellRunner, "run_each", lambda _, groups, ended: self.shared(groups, ended))

    def alone(self, loaded, seed):
        name = loaded.name.removeprefix("my-copy-").replace("-at-", "@").replace("commit@", "commit-at-")
        self.begin([name])
        self.scenarios[name] = loaded
        wrong = (name in self.bad or "no-faults" in self.bad) and not self.only_shared
        workers = SimpleNamespace(
            tracker=None, session_timeout_s=self.timeouts_s, transaction_timeout_s=self.timeouts_s
        )
        reasons = [self.crashes[name]] if name in self.crashes else []
        history = SimpleNamespace(events=lambda: Events([]))
        run = SimpleNamespace(plan=plan.make(loaded, seed), folder=Path(name), history=history, workers=workers)
        return FinishedRun(run=run, results=results(loaded.name, [self.finding] * wrong, reasons, seed), phases={})

    def each(self, jobs, done, *, stopped, **_):
        left = iter(jobs)
        while not stopped() and (job := next(left, None)):
            done(self.alone(*job))

    def shared(self, groups, ended):
        ran = [self.trial(seed, cells, len(groups) > 1) for seed, cells in groups.items()]
        for each in ran:
            ended(each)
        return ran

    def trial(self, seed, cells, had_neighbours):
        ids = [each.id for each in cells]
        self.begin(ids)
        self.faults |= {each.id: each.faults for each in cells}
        lost = [min(index + self.delay, len(ids) - 1) for index, each in enumerate(ids) if each in self.bad]
        keys = [{"missing": None, "recovery_s": 2.0, **self.outcomes.get(each, {})} for each in ids]
        outcomes = [FaultOutcome(fault="", says="", **each) for each in keys]
        met = [
            CellOutcome(cell=cell, fault=f"{index}-x", at=index, outcome=outcome, missing=outcome.missing)
            for index, (cell, outcome) in enumerate(zip(cells, outcomes, strict=True))
        ]
        crashed = [index for index, each in enumerate(ids) if each in self.crashes][:1]
        reasons = [self.crashes[ids[index]] for index in crashed]
        met = [*met[: crashed[0]], replace(met[crashed[0]], outcome=None)] if crashed else met
        finding = self.finding
        if lost and finding.cause and self.timed:
            finding = replace(finding, cause=replace(finding.cause, first_at=lost[0] - 0.5, last_at=lost[0] + 0.5))
        return PaperTrial(
            folder=Path(f"shared-{seed}"),
            results=results(f"shared-{seed}", [finding] * bool(lost), reasons),
            had_neighbours=had_neighbours,
            has_several_inputs=self.several_inputs,
            seconds=60.0,
            met=met,
            lost=lost,
            crashed=crashed,
            placed=self.placed,
        )

    def begin(self, plans):
        if len(self.runs) == self.ends_at_run:
            raise KeyboardInterrupt
        self.runs.append(plans)

    def battery(self, jobs=3, **options):
        return BatteryStrategy(Runner(folder=self.folder, jobs=jobs), APP, say=self.said.append, **options).execute()

    @property
    def run_alone(self):
        return [each[0] for each in self.runs if len(each) == 1]


@pytest.fixture
def paper(tmp_path, monkeypatch):
    return Paper(tmp_path, monkeypatch)


def not_valid(done):
    return {each.plan: each.verdict for each in done.tried if each.verdict != "valid"}


@pytest.mark.sampled(1)
@pytest.mark.parametrize(("jobs", "runs", "alone"), [(1, 5, FIRST[1:]), (3, 6, [])])
def test_every_plan_has_a_row_a_report_and_a_command(paper, jobs, runs, alone):
    done = paper.battery(jobs)
    assert done.held
    assert [each.plan for each in done.tried] == EVERY
    assert (len(paper.runs), paper.run_alone) == (runs, ["no-faults", *alone, "aged"])
    page = (paper.folder / "battery.md").read_text()
    assert page.startswith(f"# PASSED: nothing was found; {len(EVERY)} plans passed, 1 skipped by the description\n")
    assert "/report.html#fault-0-x) |" in page
    assert all(
        f"/repeat/my-copy-{each.replace('@', '-at-')}-" in page for each in EVERY[1:] if each not in (*alone, "aged")
    )


def test_a_quick_battery_has_two_shared_runs_and_says_what_it_left(paper):
    done = paper.battery(quick=True)
    assert done.held
    assert len(paper.runs) == 3
    assert set(done.left) == {
        *OF_BROKERS,
        *OF_LINKS,
        *FIRST,
        "aged",
        "outage",
        "outage@shutdown",
        "zombie@before-commit",
    }
    assert done.left_line.startswith(f"plans of the whole battery that were not run: {', '.join(FIRST)}, outage, ")
    assert "commit-ahead" in {each[0] for each in paper.runs}
    assert set(paper.runs[-1][-3:]) == ODD


@pytest.mark.long
@pytest.mark.parametrize("quick", [True, False])
def test_only_a_quick_battery_does_not_wait_for_long_timeouts(paper, quick):
    paper.timeouts_s = 45
    done = paper.battery(quick=quick)
    assert ("zombie@offsets-sent" in done.left) == quick
    assert paper.faults["zombie@produced"][0].get("skip_session", False) == quick
    assert ("zombie@produced, onceproof removed the stopped instance" in done.page()) == quick
    assert "kill-worker@produced" in done.without_session


@pytest.mark.sampled(1)
@pytest.mark.parametrize(("jobs", "finding", "alone"), [(3, LOST, False), (1, UNCAUSED, False), (3, UNCAUSED, True)])
def test_a_plan_runs_alone_only_if_neighbours_may_have_caused_its_finding(paper, jobs, finding, alone):
    paper.bad, paper.finding = ["refuse-writes"], finding
    done = paper.battery(jobs)
    assert not_valid(done) == {"refuse-writes": "invalid"}
    assert ("refuse-writes" in paper.run_alone) == alone
    assert not (done.held or done.unexplained or done.untried)
    assert ("$ again shared-" in done.page()) != alone


def test_a_finding_of_a_program_with_fixed_names_is_confirmed_without_neighbours(paper, monkeypatch):
    monkeypatch.setattr(sharing, "always_has_cluster", lambda _: True)
    monkeypatch.setattr(sharing, "clusters_max", lambda jobs: jobs)
    paper.bad = ["refuse-writes"]
    assert not_valid(paper.battery(quick=True)) == {"refuse-writes": "invalid"}
    assert "refuse-writes" in paper.run_alone


def test_no_plan_is_valid_by_a_run_that_is_not(paper):
    paper.bad = ["refuse-writes", "answer-lost", "kill-worker@produced", "kill-leader"]
    done = paper.battery(1)
    assert set(not_valid(done)) == set(paper.bad)
    runs = {verdict: {e.report for e in done.tried if e.verdict == verdict} for verdict in ("valid", "invalid")}
    assert runs["valid"].isdisjoint(runs["invalid"])


@pytest.mark.long
def test_a_finding_that_cannot_be_placed_is_found_by_halves(paper):
    paper.bad, paper.placed = ["rebalances"], False
    done = paper.battery()
    assert (not_valid(done), done.untried, done.unexplained) == ({"rebalances": "invalid"}, 0, [])


@pytest.mark.parametrize("placed", [True, False])
@pytest.mark.parametrize("options", [{"first": True}, {"quick": True}])
@pytest.mark.long
def test_a_finding_is_shown_at_once_and_ends_the_search(paper, options, placed):
    paper.bad, paper.placed = ["refuse-writes"], placed
    done = paper.battery(**options)
    assert not done.held
    assert paper.run_alone == ["no-faults"] or not placed
    assert len(paper.runs) <= (4 if placed else 10)  # or else halving has named its plan
    assert f"  {LOST.line}" in paper.said
    assert (not_valid(done), done.unexplained) == ({"refuse-writes": "invalid"}, [])


def test_the_plan_after_which_episodes_were_seen_to_differ_is_tried_before_any_half(paper, monkeypatch):
    paper.bad, paper.placed = ["refuse-writes"], False
    monkeypatch.setattr(PaperTrial, "seen_damaged_after", property(lambda trial: trial.met[trial.lost[0]].cell))
    done = paper.battery(jobs=1, quick=True)
    assert not_valid(done) == {"refuse-writes": "invalid"}
    assert paper.runs[2:] == [["refuse-writes"]]


@pytest.mark.parametrize("why", ["not placed", "several inputs"])
@pytest.mark.parametrize("quick", [True, False])
@pytest.mark.long
def test_the_time_of_a_cause_names_its_plan_without_a_further_run(paper, why, quick):
    paper.bad, paper.timed = ["refuse-writes"], True
    paper.placed, paper.several_inputs = why != "not placed", why == "several inputs"
    done = paper.battery(quick=quick)
    assert (not_valid(done), done.unexplained) == ({"refuse-writes": "invalid"}, [])
    assert sum("refuse-writes" in each for each in paper.runs) == 1
    assert done.headline.startswith("FAILED: lost × 1 (no-rewind) first in refuse-writes; ")


def test_a_cause_that_explains_only_a_part_needs_further_runs_to_name_its_plan(paper):
    paper.bad, paper.timed, paper.placed = ["refuse-writes"], True, False
    paper.finding = replace(LOST, cause=replace(LOST.cause, is_partial=True, advice="Seek back."))
    done = paper.battery(quick=True)
    assert (not_valid(done), done.unexplained) == ({"refuse-writes": "invalid"}, [])
    assert sum("refuse-writes" in plans for plans in paper.runs) > 1
    assert done.headline.startswith("FAILED: lost × 1 (in part no-rewind) in ")
    assert "  What to do: Seek back." in paper.said


def test_an_interrupted_battery_tells_what_it_has_found(paper, capsys, tmp_path):
    paper.bad, paper.finding, paper.placed, paper.ends_at_run = ["refuse-writes"], UNCAUSED, False, 2
    assert main(["battery", str(APP), f"--runs={tmp_path}", "--jobs=1", f"--summary={tmp_path / 'summary'}"]) == 130
    last = capsys.readouterr().out.splitlines()[-1]
    assert last.startswith("FAILED: lost × 1 in a run with several cases; ") and last.endswith(
        "`--resume` continues it"
    )
    assert "| a run with several cases | invalid: lost |" in (tmp_path / "summary").read_text()


@pytest.mark.long
def test_without_that_time_a_plan_of_several_inputs_runs_alone(paper):
    paper.bad, paper.several_inputs = ["refuse-writes"], True
    assert not_valid(paper.battery()) == {"refuse-writes": "invalid"}
    assert "refuse-writes" in paper.run_alone


@pytest.mark.parametrize("runs", [1, 2, 4])
@pytest.mark.long
def test_a_battery_is_resumed_after_any_run(paper, runs):
    paper.ends_at_run = runs
    with pytest.raises(KeyboardInterrupt):
        paper.battery(1)
    before = campaign.read(paper.folder)
    decided = {name: each for name, each in before.outcomes.items() if each.is_decided}
    assert before.headline.startswith("INCOMPLETE: ") and "no-faults" in decided
    paper.runs, paper.ends_at_run = [], None
    done = paper.battery(1, resume=True)
    assert done.held and [each.plan for each in done.tried] == EVERY
    assert decided.keys().isdisjoint(plan for run in paper.runs for plan in run)
    assert decided.items() <= campaign.read(paper.folder).outcomes.items()


@pytest.mark.parametrize("side_by_side", [True, False])
@pytest.mark.long
def test_a_resumed_battery_knows_whether_its_runs_may_have_neighbours(paper, monkeypatch, side_by_side):
    monkeypatch.setattr(Runner, "may_share", lambda *_: side_by_side)
    paper.ends_at_run = 1
    with pytest.raises(KeyboardInterrupt):
        paper.battery(quick=True)
    monkeypatch.setattr(Runner, "may_share", MAY_SHARE)
    paper.runs, paper.ends_at_run = [], None
    assert paper.battery(quick=True, resume=True).held
    assert len(paper.runs) == (2 if side_by_side else 1)


def test_damage_before_the_first_fault_is_blamed_on_no_plan():
    early, late = (replace(LOST, cause=replace(LOST.cause, first_at=at, last_at=at)) for at in (4.0, 6.0))
    met = [CellOutcome(cell=None, fault="0-x", at=5.0, outcome=None, missing=None)]
    assert PaperTrial(folder=Path(), results=results("x", [early, late]), met=met).findings_by_cause() == {0: [late]}


def test_a_race_that_was_seen_before_an_interruption_is_not_forgotten(paper):
    paper.bad, paper.finding, paper.placed, paper.ends_at_run = ["refuse-writes"], UNCAUSED, False, 2
    with pytest.raises(KeyboardInterrupt):
        paper.battery(1)
    paper.bad, paper.ends_at_run = [], None
    done = paper.battery(1, resume=True)
    assert not (done.held or not_valid(done))
    assert done.headline.startswith("FAILED: lost × 1 in a run with several cases")
    assert "interrupted before it had found the case" in done.page()


@pytest.mark.parametrize(
    ("options", "says"), [({"seed": 2}, "the seed 1"), ({}, "another description"), ({"kafka": "4.1.2"}, "another")]
)
@pytest.mark.long
def test_another_battery_is_not_resumed(paper, options, says):
    paper.battery(quick=True)
    stored = (paper.folder / campaign.FILE).read_text()
    with pytest.raises(BadInput, match=f"--resume: .* belongs to {says}"):
        paper.battery(resume=True, quick=bool(options), **options)
    assert (paper.folder / campaign.FILE).read_text() == stored


def test_the_command_writes_what_a_ci_system_reads(paper, capsys, tmp_path):
    paper.bad, paper.finding = ["refuse-writes"], replace(LOST, count=427, inputs=427, says="<b>lost")
    files = {name: tmp_path / f"asked.{name}" for name in ("json", "summary", "junit")}
    asked = [f"--{name}={path}" for name, path in files.items()]
    assert main(["battery", str(APP), "--quick", f"--runs={tmp_path}", "--jobs=1", *asked]) == 1
    record = json.loads(files["json"].read_text())
    assert record["headline"].startswith(
        "FAILED: 427 inputs lack an output (no-rewind) first in refuse-writes; 1 plan passed, 1 "
    )
    assert record["outcomes"]["refuse-writes"]["status"] == "failed"
    assert capsys.readouterr().out.splitlines()[-1].startswith(record["headline"])
    assert (tmp_path / "battery.md").read_text().startswith(f"# {record['headline']}\n")
    assert files["summary"].read_text().startswith("### onceproof: FAILED: 427 inputs lack an output")
    failed = [each.get("name") for each in ElementTree.parse(files["junit"]).getroot() if each.findall("failure")]
    assert failed == ["refuse-writes"]
    assert "&lt;b&gt;lost" in (tmp_path / "campaign.html").read_text()


def test_a_battery_that_was_stopped_is_incomplete(paper, monkeypatch, capsys):
    plain = paper.begin
    monkeypatch.setattr(paper, "begin", lambda plans: (plain(plans), (paper.folder / "stop").touch()))
    command = ["battery", str(APP), "--quick", f"--runs={paper.folder}"]
    assert main(command) == 0
    assert capsys.readouterr().out.splitlines()[-1].startswith("INCOMPLETE: there is no verdict; 1 plan passed, ")
    monkeypatch.setattr(paper, "begin", plain)
    assert main([*command, "--resume"]) == 0


def test_the_page_has_the_notes_of_the_runs(paper, monkeypatch):
    note = Limit(says="nothing shows that the last inputs were processed")
    monkeypatch.setattr(Results, "limits", [note])
    paper.battery(quick=True)
    assert "Nothing shows that the last inputs were processed." in (paper.folder / "campaign.html").read_text()


def test_a_finding_that_no_plan_has_alone_is_kept(paper):
    paper.bad, paper.finding, paper.only_shared = ["refuse-writes"], UNCAUSED, True
    done = paper.battery()
    assert not (done.held or not_valid(done) or done.untried)
    assert done.page().startswith("# FAILED: lost × 1 in a run with several cases; ")
    assert re.search(
        r"# lost × 1: an input is lost\n# No single plan .* had: .*refuse-writes.*\n\$ again shared-", done.page()
    )
    assert "--first" not in done.page()


def test_a_quick_battery_that_can_blame_no_plan_narrows_its_finding_to_the_fewest(paper):
    paper.bad, paper.finding, paper.only_shared = ["refuse-writes"], UNCAUSED, True
    paper.placed = False
    done = paper.battery(jobs=1, quick=True)
    [unexplained] = done.unexplained
    assert done.plans_of[unexplained.run] == ["refuse-writes", "answer-lost"]
    assert done.suspects == []
    assert done.headline.startswith("FAILED: ")


@pytest.mark.sampled(1)
@pytest.mark.parametrize("outcome", [{"missing": "nothing was refused"}, {"reason": "no commit of worker-0"}])
def test_a_fault_without_effect_or_recovery_is_tried_alone(paper, outcome):
    paper.outcomes = {"refuse-writes": outcome}
    done = paper.battery(quick=True)
    assert paper.run_alone == ["no-faults", "refuse-writes"]
    assert not next(each for each in done.tried if each.plan == "refuse-writes").shared


@pytest.mark.long
@pytest.mark.parametrize("cause", [Cause(name="stuck-at-record", says="It ends at that record."), None])
def test_a_crash_at_odd_records_costs_the_other_plans_one_more_run(paper, cause):
    paper.crashes = dict.fromkeys(["tombstones", "poison"], Reason(kind="workload-error", says="ends", cause=cause))
    done = paper.battery()
    assert (not_valid(done), done.untried) == (dict.fromkeys(paper.crashes, "unknown"), 0)
    assert ("tombstones" in paper.run_alone) == (cause is None)
    assert max(sum(plan in each for each in paper.runs) for plan in EVERY if plan not in ODD) == 2
    assert 'never = ["tombstone"]' in done.page()


def test_nothing_is_shared_if_the_run_without_faults_is_not_valid(paper):
    paper.bad = ["no-faults"]
    assert paper.battery(quick=True).left == EVERY[1:]
    assert set(not_valid(paper.battery())) == set(EVERY)
    assert paper.run_alone == ["no-faults", *EVERY]


def test_a_finding_does_not_rest_on_the_aim_of_a_kill():
    assert replace(results("a", [LOST]), not_aimed={"kill": "no write came"}).headline == "invalid: lost"


def test_a_kill_that_was_not_aimed_is_told_of_its_plan_alone(paper, monkeypatch):
    plain = paper.trial

    def trial(seed, cells, had_neighbours):
        made = plain(seed, cells, had_neighbours)
        met = [replace(each, faults=[each.cell.id]) for each in made.met]
        return replace(made, met=met, results=replace(made.results, not_aimed={"drawn-1": "no write came"}))

    monkeypatch.setattr(paper, "trial", trial)
    done = paper.battery()
    assert done.held
    assert {each.plan: each.headline for each in done.tried if each.headline != "valid"} == {
        "drawn-1": "valid (not aimed)"
    }
    assert done.page().splitlines()[0].endswith(", 1 not aimed")
    assert "- drawn-1: no write came." in done.page()


def test_chosen_plans_keep_their_own_runs(paper):
    assert paper.battery(only=["rebalances", "poison"]).held
    assert paper.runs == [["rebalances"], ["poison"]]


OWN = 'name = "mine"\nabout = "x"\n[workload]\nname = "copy"\n'


@pytest.mark.sampled(1)
@pytest.mark.parametrize(
    "text",
    [APP.read_text(), OWN, (APP.parent.parent / "postgresql" / "rows.toml").read_text()],
    ids=["topic", "own", "table"],
)
def test_a_shared_run_has_the_faults_of_the_plans(tmp_path, text):
    (file := tmp_path / "app.toml").write_text(text)
    loaded = scenario.load(file)
    cases = [each for each in battery_plans.wanted(loaded, []) if not (each.alone or trials.needs_fresh_start(each))]
    alone = [scenario.parse(tomllib.loads(text_of(file, each.id)), where="") for each in cases]
    cells = [battery_shared.drawn(case, each, 7) for case, each in zip(cases, alone, strict=True)]
    runner = CellRunner(file=file, loaded=loaded, runner=Runner(folder=tmp_path))
    _, shared = runner._scenario(cells, 1, shared=True)
    starts = {"at_s": True, "when": {"count"}, "after": True, "optional": True, "recover": True}
    wanted = [fault.spec.model_dump(exclude=starts) for each in alone for fault in plan.make(each, 7).faults]
    assert [each.model_dump(exclude=starts) for each in shared.faults] == wanted
    assert all(shared.faults[each.after].recover for each in shared.faults[len(cells[0].faults) :])
    assert shared.app is not None or shared.collect.requests


def test_the_file_of_a_plan_has_the_table_collect_once(tmp_path):
    (file := tmp_path / "own.toml").write_text(OWN + "[collect]\nrequests = false\n")
    assert tomllib.loads(text_of(file, "rebalances"))["collect"] == {"requests": True}


@pytest.mark.parametrize("other", ["--only=poison", "--print"])
def test_quick_does_not_go_with_a_run_for_each_plan(capsys, other):
    assert main(["battery", str(APP), "--quick", other]) == 2
    assert f"--quick: cannot be combined with {other.partition('=')[0]}, " in capsys.readouterr().err


@pytest.mark.parametrize(
    ("happened", "reproduced", "times"), [("dropped", 9, [20.0]), ("dropped", 5, None), ("overwritten", 9, None)]
)
def test_wrong_rows_are_placed_by_the_inputs_that_give_all_of_them(happened, reproduced, times):
    begun = [FaultBegins(at=10.0 * nth, fault=f"{nth}-kill", name="kill", open_transactions=[]) for nth in (1, 2, 3)]
    ranges = [InputRange(happened=happened, topic="input", partition=0, first=4, last=9, inputs=6, fault="2-kill")]
    wrong = Finding(cls="wrong-aggregate", count=9, says="", ranges=ranges, reproduced=reproduced)
    results, clock = SimpleNamespace(findings=[wrong], reasons=[]), suspects.Clock([], Events(begun), "input")
    assert suspects.times(results, clock, Events(begun)) == times
    assert suspects.read_again([10.0, 20.0, 30.0], results, clock) == ({1, 2} if happened == "dropped" else set())


def test_inputs_that_were_sent_during_one_fault_and_read_again_at_the_next_belong_to_that():
    def fetched(at, offset):
        topics = [{"topic": "input", "partitions": [{"partition": 0, "fetchOffset": offset}]}]
        return request("Fetch", at=at, body={"topics": topics})

    begun = [FaultBegins(at=10.0 * nth, fault=f"{nth}-kill", name="kill", open_transactions=[]) for nth in (1, 2)]
    ranges = [InputRange(happened="repeated", topic="input", partition=0, first=4, last=9, inputs=6, fault="1-kill")]
    wrong = Finding(cls="wrong-aggregate", count=9, says="", ranges=ranges, reproduced=9, cause=LOST.cause)
    clock = suspects.Clock([fetched(12, 4), fetched(13, 10), fetched(22, 4), fetched(31, 10)], Events(begun), "input")
    assert suspects.cells_of(wrong, [10, 20, 30], clock) == {1}
    assert clock.of_cause(wrong) == 22
    commit = {"topics": [{"name": "input", "partitions": [{"partitionIndex": 0, "committedOffset": 10}]}]}
    unrecorded = [fetched(12, 4), request("OffsetCommit", at=23, body=commit)]  # not every Fetch is recorded
    assert suspects.Clock(unrecorded, Events(begun), "input").of_cause(wrong) == 23


@pytest.mark.parametrize(("answered", "ended_at", "plan"), [(None, 20.5, 1), (18.5, 20.5, 0), (None, 29.0, 0)])
def test_outputs_that_a_kill_finds_in_the_producer_are_lost_by_that_kill(answered, ended_at, plan):
    begun = [FaultBegins(at=10.0 * nth, fault=f"{nth}-kill", name="kill", open_transactions=[]) for nth in (1, 2)]
    killed = Exited(at=ended_at, source="worker-0", incarnation=1, code=-9)
    commit = {"topics": [{"name": "input", "partitions": [{"partitionIndex": 0, "committedOffset": 10}]}]}
    requests = [replace(request("Produce", at=18), answered=answered), request("OffsetCommit", at=19, body=commit)]
    ranges = [InputRange(happened="dropped", topic="input", partition=0, first=4, last=9, inputs=6, fault="1-kill")]
    lost = Finding(cls="lost", count=6, says="", ranges=ranges, reproduced=6)
    clock = suspects.Clock(requests, Events([*begun, killed]), "input")
    assert suspects.cells_of(lost, [10, 20], clock) == {plan}
