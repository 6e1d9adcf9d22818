"""Which plans and cells an application gets for its outputs and inputs, and which its description excludes."""

import tomllib

import pytest
import tomli_w

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.plans import plan
from onceproof.harness.model.plans.cases import Observed
from onceproof.harness.model.scenarios import scenario
from onceproof.suite.campaigns.battery import plans as battery_plans
from onceproof.suite.campaigns.explore import cells
from tests.plans import reasons, text_of

BY_NUMBER = {"input": "json: $.number"}
OUTPUTS = {
    "rows": {**BY_NUMBER, "jdbc": "{database}"},
    "Dead.v2": {**BY_NUMBER, "instead_of": "rows"},
    "mails": {**BY_NUMBER, "service": True},
    "parts": {**BY_NUMBER, "file": True},
}
APP = {"command": ["true", "{database}", "{service:mails}", "{file:parts}"], "transactional": False}


@pytest.fixture
def described(tmp_path):
    def written(**tables):
        file = tmp_path / "app.toml"
        file.write_text(tomli_w.dumps({"name": "app", "about": "x", "app": APP, "outputs": OUTPUTS} | tables))
        return file, scenario.load(file)

    return written


def under(file, name):
    return scenario.parse(tomllib.loads(text_of(file, name)), where="test")


@pytest.mark.long
def test_each_output_fails_in_each_way_that_it_can(described):
    file, loaded = described(workload={"database": "postgresql"})
    made = [under(file, name) for name in battery_plans.suited(loaded)]
    faults = [each for one in made for each in one.faults]
    assert len({each.name for each in made}) == len(made)
    assert {(each.output, each.mode) for each in faults if each.name == "fail-output"} == {
        *(("rows", mode) for mode in ("refused", "outage", "answer-lost")),
        *(("Dead.v2", mode) for mode in ("outage", "answer-lost")),
        *(("mails", mode) for mode in ("refused", "outage", "answer-lost", "throttled", "slow")),
    }
    assert [each.topic for each in faults if each.name == "refuse-writes"] == ["Dead.v2"]
    assert [each.output for each in faults if each.name == "hold-outputs"] == [*OUTPUTS, ""]
    assert any((each.name, getattr(each, "target", "")) == ("kill", "database") for each in faults)


def test_what_the_description_excludes_is_listed_with_its_reason(described):
    _, loaded = described(load={"never": ["tombstone", "aborted"]})
    assert reasons(battery_plans.exclusion, loaded) == {
        "answer-lost": 'allowed only with workload.database = "postgresql"',
        "aborted-inputs": '`never` of input lists "aborted"',
        "tombstones": '`never` of input lists "tombstone"',
    }
    assert {"poison", "null-keys", "add-partitions"} <= {*battery_plans.suited(loaded)}


def test_bait_goes_into_the_table_of_its_input(described):
    file, _ = described(inputs={"web": {}, "shop": {"partitions": 2}})
    assert [each.aborted for each in under(file, "aborted-inputs:shop").inputs.values()] == [0, 0.05]
    assert under(described()[0], "aborted-inputs").load.aborted == 0.05


def test_an_application_that_may_lose_inputs_may_commit_ahead(described):
    _, loaded = described(app=APP | {"guarantee": "at-most-once"})
    assert not [each for each in battery_plans.suited(loaded) if each.startswith("commit-")]


def test_a_drawn_plan_always_has_a_fault(described):
    drawn = under(described()[0], "drawn-1")
    assert all(plan.make(drawn, seed).faults for seed in range(20))


def test_an_output_without_records_is_not_tried(described):
    _, loaded = described()
    skipped = {
        e.id: e.skipped for e in battery_plans.every(loaded, Observed(pipeline=loaded.pipeline, written=["rows"]))
    }
    assert "wrote nothing to Dead.v2" in skipped["outage:Dead.v2"]
    assert not any(skipped[each] for each in ("outage", "poison", "rebalances"))


@pytest.mark.parametrize(
    ("name", "says"),
    [
        ("throttle:rows", "throttle:rows: no such plan; allowed: throttle, throttle:mails"),
        ("rebalances:rows", "rebalances:rows: no such plan; allowed: rebalances"),
        ("late-commits", "late-commits: this plan cannot run here: no input suits it"),
    ],
)
def test_a_plan_for_the_wrong_subject(described, name, says):
    with pytest.raises(BadInput, match=says):
        text_of(described()[0], name)


@pytest.mark.parametrize(
    ("keys", "says"),
    [
        ({"output": "row", "mode": "outage"}, "output: row; allowed: rows, Dead.v2, mails, parts"),
        ({"output": "parts", "mode": "outage"}, "output: parts: the writes to a file cannot be made to fail"),
        ({"output": "Dead.v2", "mode": "slow"}, "mode: slow; allowed for the topic Dead.v2: refused, outage, answer-"),
        ({"mode": "killed"}, "mode: killed; allowed only with workload.database"),
    ],
)
def test_a_failure_that_an_output_cannot_have(described, keys, says):
    with pytest.raises(BadInput, match=says):
        described(faults=[{"name": "fail-output", "at_s": 1, **keys}])


@pytest.mark.parametrize("start", [{"at_s": 2}, {"at_s": 0, "after": 0}])
def test_a_fault_of_the_first_commit_cannot_come_later(described, start):
    faults = [{"name": "rebalances", "at_s": 1}, {"name": "first-commit", "action": "kill-after", **start}]
    with pytest.raises(BadInput, match="injected before the first input; allowed: at_s = 0"):
        described(app=APP | {"transactional": True}, faults=faults)


def test_the_cells_of_a_table(described):
    _, loaded = described(workload={"database": "postgresql"})
    assert {each.id for each in cells.new(loaded, cells.observed(loaded, [], ["rows"]))} == {
        *(f"outputs-held/rows:{action}" for action in ("SIGKILL", "SIGTERM")),
        *(f"output/rows:{mode}" for mode in ("refused", "outage", "answer-lost", "killed")),
    }


def test_no_drawn_fault_waits_for_a_dead_letter(described):
    outputs = {"copies": BY_NUMBER, "dead": {**BY_NUMBER, "instead_of": "copies"}}
    drawn = under(described(app=APP | {"command": ["true"]}, outputs=outputs)[0], "drawn-1")
    faults = [each for seed in range(60) for each in plan.make(drawn, seed).faults]
    assert {each.spec.topic for each in faults if each.name == "refuse-writes"} == {"copies"}
