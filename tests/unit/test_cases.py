"""A fault of another package supplies cases to batteries, explorations and hunts, and a strategy chooses its own."""

import itertools
import json
import sys
import tomllib
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

import onceproof
from onceproof import BadInput, Case, FaultSpec
from onceproof.harness.model import registry
from onceproof.harness.model.plans import ingredients
from onceproof.harness.record.exploration import OTHER_FAULTS
from onceproof.report import coverage
from onceproof.suite.campaigns.battery import plans
from onceproof.suite.campaigns.description import Description
from onceproof.suite.campaigns.explore import cells
from tests import extras, fresh
from tests.plans import reasons, text_of
from tests.unit.test_shared_battery import APP, Paper

LOADED = onceproof.load_scenario(APP)


@pytest.mark.long
def test_an_installed_fault_is_in_a_battery_an_exploration_and_a_hunt(tmp_path):
    program = """
import json, sys, onceproof
from onceproof.suite.campaigns.battery import plans
from onceproof.suite.campaigns.explore import cells
from onceproof.suite.hunt import ingredients
from onceproof.suite.hunt.state import Hunt
loaded, hunt = onceproof.load_scenario(sys.argv[1]), Hunt(kafka="4.4.0", previous="4.3.1", seed=1)
explored = [each.id for each in cells.new(loaded, cells.observed(loaded, [], loaded.pipeline.topics))]
hunted = [fault.name for number in range(10) for fault in ingredients.draw(hunt, number)[0].faults]
print(json.dumps([plans.suited(loaded), explored, hunted]))
"""
    printed = fresh.printed(program, str(APP), environment={"PYTHONPATH": str(extras.installed(tmp_path))})
    assert ["roll-segments" in each for each in json.loads(printed)] == [True] * 3


@pytest.fixture
def supplying(monkeypatch):
    """Return a function that registers a fault `mine` whose method `cases` returns these."""

    def register(*cases):
        mine = SimpleNamespace(name="mine", about="", params=FaultSpec, inject=print, cases=lambda *_: cases)
        names, fault = registry.names, registry.fault
        monkeypatch.setattr(registry, "names", lambda kind: (*names(kind), *["mine"] * (kind == "fault")))
        monkeypatch.setattr(registry, "fault", lambda name: mine if name == "mine" else fault(name))

    yield register
    ingredients.of.cache_clear()


def test_the_faults_of_a_case_follow_each_other(supplying):
    supplying(Case(id="twice", faults=[{"lasts_s": 1}, {"name": "rebalances"}]))
    assert plans.suited(LOADED)[-1] == "twice"
    assert tomllib.loads(text_of(APP, "twice"))["faults"] == [
        {"name": "mine", "lasts_s": 1, "at_s": 3},
        {"name": "rebalances", "after": 0},
    ]


def test_a_case_has_a_place_in_the_map_and_is_in_no_pair(supplying):
    supplying(Case(id="mine", faults=[{}]))
    [cell] = (each for each in cells.new(LOADED, cells.observed(LOADED, [], [])) if each.request == OTHER_FAULTS)
    cell.status = "safe"
    assert [grid.title for grid in coverage.grids([cell])] == ["Other faults"]
    assert (coverage.cause(cell), list(cells.pairs([cell], 1))) == ("", [])


def test_what_does_not_fit_is_left_out_with_its_reason(supplying):
    wrong = {"name": "kill-worker", "target": "worker-3"}
    supplying(
        Case(id="a", skipped="it has no table"), Case(id="b", faults=[wrong]), Case(id="c", faults=[{}], suits=False)
    )
    found = reasons(plans.exclusion, LOADED)
    assert found["a"] == "it has no table" and "worker-3" in found["b"]
    assert {"a", "b", "c"}.isdisjoint(plans.suited(LOADED))
    assert {"a", "b", "c"}.isdisjoint(each.id for each in cells.new(LOADED, cells.observed(LOADED, [], [])))


@pytest.mark.parametrize(
    ("case", "says"),
    [
        ("mine", "fault 'mine': cases: expected a Case; got 'mine'"),
        (Case(id="../x", faults=[{}]), "fault 'mine': cases: id: '../x'; allowed: at most 40 of"),
        (Case(id="x"), "fault 'mine': cases: x: faults: none; allowed: "),
        (Case(id="x", faults=[{"lasts": 1}]), r"(?s)case 'x': faults: .*lasts"),
        (Case(id="rebalances", faults=[{}]), "case 'rebalances': it is defined twice"),
        (Case(id="x", faults={"lasts_s": 1}), "fault 'mine': cases: TypeError"),
    ],
)
def test_a_wrong_case_is_refused(supplying, case, says):
    supplying(case)
    with pytest.raises(BadInput, match=says):
        plans.suited(LOADED)


def test_no_file_has_the_secret_of_a_fault(supplying, monkeypatch, tmp_path):
    class Login(FaultSpec):
        password: str

    supplying(case := Case(id="login", faults=[{"name": "mine", "password": "hush-hush"}]))
    monkeypatch.setattr(registry.fault("mine"), "params", Login)
    description = Description(APP)
    made = description.write_with({}, case.started(), tmp_path / "shared.toml")
    assert made.faults[0].password == description.under(case).faults[0].password == "hush-hush"
    for path in (tmp_path / "shared.toml", description.write(case, tmp_path)):
        assert tomllib.loads(path.read_text())["faults"][0]["password"] == "***"


def killed(name):
    return Case(id=name, faults=[{"name": "kill-worker", "target": "worker-0"}])


def run(paper, *runs, **options):
    strategy = SimpleNamespace(next=lambda _: list(runs))
    return onceproof.run_campaign(strategy, APP, runs=paper.folder, say=paper.said.append, jobs=1, **options)


def test_the_cases_of_a_strategy_run_alone_or_together_and_once(tmp_path, monkeypatch):
    paper = Paper(tmp_path, monkeypatch)
    paper.bad = ["c"]
    runs = killed("a"), [Case(id="plain"), *map(killed, "bcd")], Case(id="e", skipped="it is not wanted")
    record = run(paper, *runs)
    statuses = {name: each.status for name, each in record.outcomes.items()}
    assert statuses == {**dict.fromkeys(["a", "plain", "b", "d"], "passed"), "c": "failed", "e": "skipped"}
    assert paper.runs == [["a"], ["plain"], ["b", "c", "d"], ["b", "d"]]
    assert record.headline == "FAILED: lost × 1 (no-rewind) first in c; 4 cases passed, 1 failed, 1 skipped"
    assert run(paper, *runs, killed("f"), resume=True).outcomes["f"].status == "passed"
    assert paper.runs[4:] == [["f"]]


def exits():
    yield Case(id="x", skipped="it is not wanted")
    sys.exit(0)


@pytest.mark.parametrize(
    ("runs", "says"),
    [
        ([7], "strategy: next: expected a Case, or a list of them; got 7"),
        ([[Case(id=7)]], "strategy: next: expected a Case, or a list of them; got Case"),
        (None, "strategy: next: TypeError: 'NoneType' object is not iterable"),
        (killed("a"), "strategy: next: TypeError: 'Case' object is not iterable"),
        (exits(), "strategy: next: SystemExit: 0"),
        ([killed("a"), [killed("b"), killed("a")]], "strategy: next: the case 'a' comes twice"),
        ([Case(id="a", faults={"name": "rebalances"})], "case 'a': AttributeError"),
        ([[killed("a"), Case(id="b", faults=[{"lasts_s": 1}])]], "with the plan b: faults"),
    ],
)
def test_a_wrong_strategy_is_refused_before_a_run(tmp_path, monkeypatch, runs, says):
    paper = Paper(tmp_path, monkeypatch)
    with pytest.raises(BadInput, match=says):
        onceproof.run_campaign(SimpleNamespace(next=lambda _: runs), APP, runs=tmp_path)
    assert not paper.runs


def test_a_case_does_not_pass_in_a_run_that_lacks_its_tables_or_its_scenario(tmp_path, monkeypatch):
    paper = Paper(tmp_path, monkeypatch)
    large = replace(killed("large"), tables={"workload": {"record_bytes": 9000}})
    own = replace(killed("own"), scenario=onceproof.load_scenario("copy-ring"))
    run(paper, [large, own, killed("a"), killed("b")])
    assert paper.runs == [["large"], ["own"], ["a", "b"]]
    assert (paper.scenarios["large"].workload.record_bytes, paper.scenarios["own"].app) == (9000, None)


def test_a_battery_runs_a_case_with_its_tables_and_with_all_instances(supplying):
    supplying(
        Case(id="large", faults=[{}], tables={"workload": {"record_bytes": 9000}}),
        Case(id="single", faults=[{}], one_instance=True),
    )
    large, single = plans.named(LOADED, ["large", "single"])
    assert (large.alone, single.alone, single.one_instance) == (True, False, False)


def test_an_endless_strategy_may_share_runs(tmp_path, monkeypatch):
    paper = Paper(tmp_path, monkeypatch)
    paper.bad = ["b-2"]
    strategy = SimpleNamespace(next=lambda _: ([killed(f"a-{n}"), killed(f"b-{n}")] for n in itertools.count(1)))
    record = onceproof.run_campaign(strategy, APP, runs=tmp_path, say=paper.said.append, first=True)
    assert (paper.runs, record.result) == ([["a-1", "b-1"], ["a-2", "b-2"]], "failed")


def test_the_first_finding_ends_an_endless_strategy(tmp_path, monkeypatch):
    paper = Paper(tmp_path, monkeypatch)
    paper.bad = ["kill-2"]
    strategy = SimpleNamespace(next=lambda _: (killed(f"kill-{n}") for n in itertools.count(1)))
    record = onceproof.run_campaign(strategy, APP, runs=tmp_path, say=paper.said.append, first=True)
    assert (list(record.outcomes), record.result) == (["kill-1", "kill-2"], "failed")


def test_a_file_stop_ends_a_campaign_which_is_then_incomplete(tmp_path, monkeypatch):
    paper = Paper(tmp_path, monkeypatch)
    strategy = SimpleNamespace(next=lambda known: [killed("a")] if not known else [[killed("b"), killed("c")]])
    record = onceproof.run_campaign(strategy, APP, runs=tmp_path, say=lambda _: Path(tmp_path, "stop").touch())
    assert (paper.runs, record.result) == ([["a"]], "incomplete")
