"""The keys of `store-commit`, and which outputs get its plans and cells."""

import tomllib

import pytest
import tomli_w

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.scenarios import scenario
from onceproof.suite.campaigns.battery import plans as battery_plans
from onceproof.suite.campaigns.explore import cells
from onceproof.suite.campaigns.shared_runs import trials
from tests.plans import text_of

BY_NUMBER = {"input": "json: $.number"}
APP = {
    "name": "app",
    "about": "x",
    "app": {"command": ["true", "{store:folder}", "{store:lake}", "{store:objects}"], "transactional": False},
    "outputs": {
        "folder": {**BY_NUMBER, "store": "delta"},
        "lake": {**BY_NUMBER, "store": {"name": "delta", "path": "s3"}},
        "objects": {**BY_NUMBER, "store": "s3"},
    },
}


def parsed(**keys):
    return scenario.parse(APP | {"faults": [{"name": "store-commit", "at_s": 1, **keys}]}, where="test")


@pytest.mark.parametrize(
    ("keys", "says"),
    [
        ({"action": "refuse", "output": "folder"}, "output: folder: onceproof cannot see the commits"),
        (
            {"action": "refuse", "end": "kill"},
            "end: kill: cannot be combined with the action refuse; allowed with: hold",
        ),
        ({"action": "kill-after", "end": "504"}, "allowed with: refuse, lose-answer, hold"),
        ({"action": "refuse", "deliver": "before-restart"}, "deliver: cannot be combined with the action refuse"),
        ({"action": "hold", "maintenance": "expiry"}, "allowed: before-restart"),
        ({"action": "kill-after", "output": "objects", "maintenance": "expiry"}, "objects: none"),
        ({"action": "refuse", "commit": "first"}, "allowed: at_s = 0"),
    ],
)
def test_keys_that_do_not_fit_are_refused(keys, says):
    with pytest.raises(BadInput, match=says):
        parsed(**keys)


def test_the_default_output_is_the_first_whose_commits_are_seen():
    loaded = parsed(action="hold", end="504")
    assert loaded.faults[0].sink(loaded.pipeline).name == "lake"
    assert (
        loaded.faults[0].says == "a commit is held while it is answered with 504, delivered just before its successor"
    )


@pytest.mark.long
def test_each_output_behind_the_proxy_has_the_plans_and_cells_that_suit_it(tmp_path):
    file = tmp_path / "app.toml"
    file.write_text(tomli_w.dumps(APP))
    loaded = scenario.load(file)
    names = [each for each in battery_plans.suited(loaded) if "store-commit" in each]
    made = {each: scenario.parse(tomllib.loads(text_of(file, each)), where=each) for each in names}
    outputs = [each.faults[0].output for each in made.values()]
    assert (outputs.count("lake"), outputs.count("objects"), len(outputs)) == (17, 15, 32)
    explored = [each for each in cells.new(loaded, cells.observed(loaded, [], APP["outputs"])) if "commit/" in each.id]
    assert {each.request for each in explored} == {
        f"{a}commit/{b}" for a in ("", "first-") for b in ("lake", "objects")
    }
    for each in explored:
        parsed(**each.faults[0])

    fresh = [each.id for each in battery_plans.named(loaded, names) if trials.needs_fresh_start(each)]
    assert fresh[:2] == ["store-commit-compaction", "store-commit-expiry"]
