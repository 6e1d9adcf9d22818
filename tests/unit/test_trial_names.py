"""The name of a trial is enough to repeat it, also as a key of the fault `sweep`."""

from pathlib import Path
from typing import get_args

import pytest

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.plans import trials
from onceproof.harness.model.plans.trials import Kind, Strike, Trial
from onceproof.harness.model.scenarios import scenario
from onceproof.suite.campaigns.battery import plans

SAMPLES = str(Path(__file__).parents[1] / "chaos/dependent/payments.jsonl")
OF_EPISODES = {"app": {"command": ["true"]}, "inputs": {"payments": {"samples": SAMPLES}}, "outputs": {"paid": {}}}
KILL = "1: kill before COMMIT of orders"


@pytest.mark.parametrize(
    ("name", "trial"),
    [
        (KILL, Trial(0, (Strike("kill-before", "COMMIT of orders"),))),
        ("10 in a batch: refuse EXEC of a+b #12", Trial(9, (Strike("refuse", "EXEC of a+b", 12),), in_batch=True)),
        (
            "7: lose the request api: POST /v1/:id; kill before UPDATE orders #2",
            Trial(6, (Strike("lose-request", "api: POST /v1/:id"), Strike("kill-before", "UPDATE orders", 2))),
        ),
        ("1 with 4: swap", Trial(0, (), other=3)),
        ("4 with 1: overlap before UPDATE a", Trial(3, (Strike("overlap", "UPDATE a"),), other=0)),
        ("1 with 3: delay UPDATE a", Trial(0, (Strike("delay", "UPDATE a"),), other=2)),
        ("2 in a batch with a tombstone: no fault", Trial(1, (), in_batch=True, odd="tombstone")),
        (
            "2 in a batch with a poison record: SIGTERM during UPDATE a",
            Trial(1, (Strike("interrupt", "UPDATE a"),), in_batch=True, odd="poison"),
        ),
    ],
)
def test_a_name_and_its_trial(name, trial):
    assert trials.parse(name) == trial
    assert trial.name == name


@pytest.mark.parametrize("kind", get_args(Kind))
def test_each_fault_survives_its_name(kind):
    targets = ["EndTxn (commit)", "cache: a request of under 1,024 bytes", "INSERT INTO Aufträge", "UPDATE refuse"]
    other = 3 if kind == "delay" else None
    made = [Trial(2, (Strike(kind, target, nth),), other=other) for target in targets for nth in (1, 3)]
    assert [trials.parse(trial.name) for trial in made] == made


@pytest.mark.parametrize(
    "name",
    [
        "",
        "kill before COMMIT",
        "0: kill before COMMIT",
        "-1: kill before COMMIT",
        "1: kill before",
        "1: explode COMMIT",
        "1: refuse COMMIT; ",
        "1: refuse A; refuse B; refuse C",
        "1: refuse A\nB",
        pytest.param("9" * 5000 + ": refuse A", id="a huge number"),
    ],
)
def test_a_bad_name_is_refused_with_an_example(name):
    with pytest.raises(ValueError, match="allowed: the name of a trial") as refused:
        trials.parse(name)
    assert len(str(refused.value)) < 200


@pytest.mark.parametrize("name", ["1 in a batch: overlap before UPDATE a", "1: refuse A; overlap before UPDATE a"])
def test_an_overlap_has_no_other_fault(name):
    with pytest.raises(ValueError, match="only as the single fault"):
        trials.parse(name)


@pytest.mark.parametrize(("server", "target"), [("", "GET a"), ("database", "GET a"), ("cache", "cache: GET a")])
def test_only_a_declared_server_is_named(server, target):
    assert trials.target(server, "GET a") == target


def sweep_with(keys, tables=OF_EPISODES):
    fault = {"name": "sweep", "at_s": 0} | keys
    return scenario.parse({"name": "a", "about": "b", **tables, "faults": [fault]}, where="app.toml").faults[0]


def test_the_sweep_spells_its_trials_as_a_run_does():
    assert sweep_with({"trial": f"{KILL} #1"}).trial == KILL
    assert sweep_with({"rest": [f"{KILL} #1", f"{KILL} #2"]}).rest == [KILL, f"{KILL} #2"]


@pytest.mark.parametrize(
    ("keys", "says"),
    [
        ({"trial": "kill it"}, r"trial: allowed: the name of a trial.*got 'kill it'"),
        ({"trial": "1: refuse A\nB"}, r"trial: .*allowed: the name of a trial"),
        ({"trial": 7}, r"trial: .*7"),
        ({"rest": [KILL, "kill it"]}, r"rest.1: allowed: the name of a trial.*got 'kill it'"),
        ({"trial": KILL, "rest": [KILL]}, "rest: allowed only without `trial`"),
        ({"rest": KILL}, r"rest: .*list"),
        ({"budget_s": 0}, r"budget_s: .*1"),
        ({"budget_s": 1e9}, r"budget_s: .*3,?000"),
        ({"at_s": 3}, r"at_s: the sweep comes before the load"),
        ({"trail": KILL}, r"trail.*trial"),
    ],
)
def test_a_bad_key_of_the_sweep_gives_one_line(keys, says):
    with pytest.raises(BadInput, match=rf"^app\.toml: faults\[0\].*{says}") as refused:
        sweep_with(keys)
    assert "\n" not in str(refused.value)


@pytest.mark.parametrize("app", [{}, {"app": {"command": ["true"]}}])
def test_the_sweep_needs_samples(app):
    with pytest.raises(BadInput, match="allowed only for an application whose inputs have `samples`"):
        sweep_with({}, {"workload": {"name": "copy"}, **app})


IN_SQLITE = {"outputs": {"totals": {"jdbc": "{database}"}}, "workload": {"database": "sqlite"}}


@pytest.mark.parametrize(
    ("position", "tables", "is_skipped"),
    [
        ("none", IN_SQLITE, True),
        ("group", IN_SQLITE, False),
        ("none", IN_SQLITE | {"workload": {"database": "postgresql"}}, False),
        ("none", IN_SQLITE | {"dependencies": {"cache": {"address": "redis://localhost:6379"}}}, False),
        ("none", {}, False),
    ],
)
def test_a_program_that_sends_no_writes_to_any_server_has_no_sweep(position, tables, is_skipped):
    app = {"command": ["true", "{database}"] if tables else ["true"], "transactional": False, "position": position}
    loaded = scenario.parse({"name": "a", "about": "b", **OF_EPISODES, "app": app, **tables}, where="app.toml")
    [sweep] = (case for case in plans.every(loaded) if case.sweeps)
    assert bool(sweep.skipped) == is_skipped


@pytest.mark.parametrize(
    "name",
    [
        "1: swap",
        "1: no fault",
        "1 in a batch: no fault",
        "1: delay UPDATE a",
        "3 with 1: swap",
        "1 with 1: swap",
        "1 with 2: kill before UPDATE a",
        "1 with 2 in a batch: swap",
        "1 in a batch: restart without database",
        "1: restart without database; kill before UPDATE a",
    ],
)
def test_a_pair_that_no_sweep_would_try_is_refused(name):
    with pytest.raises(ValueError, match="allowed: "):
        trials.parse(name)
