"""The plans of a battery are scenarios that anybody can run, and its page says what came of them."""

import tomllib
from dataclasses import replace
from pathlib import Path

import pytest

from onceproof.cli.main import main
from onceproof.harness.base import paths
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.plans.cases import Observed
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.client_profile import ClientProfile
from onceproof.harness.record.events import FaultInjected, FaultOutcome, Outcome
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import Lint
from onceproof.harness.record.transaction_tracker import TransactionTracker
from onceproof.suite.campaigns import habits
from onceproof.suite.campaigns.battery import plans as battery
from onceproof.suite.campaigns.battery.page import Battery, PlanResult
from onceproof.suite.campaigns.battery.plans import every, suited
from onceproof.suite.campaigns.campaign import recovery_s
from onceproof.suite.execution.runner import Runner
from tests.plans import OF_DEPLOYS, OF_SHARE_GROUPS, text_of

APP = paths.applications_dir() / "confluent-kafka" / "app.toml"
OWN = 'name = "mine"\nabout = "x"\n[workload]\nname = "copy"\n'
PLANS = [each.id for each in every(scenario.load(APP))]


@pytest.mark.parametrize("own", [False, True])
def test_a_plan_is_a_scenario(own, tmp_path):
    file = tmp_path / "own.toml"
    file.write_text(OWN if own else APP.read_text())
    for plan in suited(given := scenario.load(file)):
        loaded = scenario.parse(tomllib.loads(text_of(file, plan)), where="test")
        assert loaded.name == f"{given.name}-{plan.replace('@', '-at-')}"
        assert bool(loaded.faults) + bool(loaded.random) == (plan != "no-faults")
        assert loaded.app is not None or loaded.collect.requests
        phase = plan.partition("@")[2]
        assert phase in ("", "first-commit", "shutdown") or loaded.faults[0].when.phase == phase


def test_the_scenarios_are_written(tmp_path: Path) -> None:
    [(plan, path)] = battery.write(APP, tmp_path, ["kill-worker@begun"])
    assert (plan, path.name) == ("kill-worker@begun", "kill-worker-at-begun.toml")
    assert scenario.load(path).app == scenario.load(APP).app


@pytest.mark.parametrize("table", ['[[faults]]\nname = "rebalances"\nat_s = 1', "[random]", "[expect]"])
def test_what_brings_its_own_faults_is_refused(tmp_path: Path, table: str) -> None:
    own = tmp_path / "own.toml"
    own.write_text(OWN + table + "\n")
    with pytest.raises(BadInput, match=r"own.toml: (faults|random|expect): a battery brings its own faults"):
        text_of(own, "no-faults")


def test_what_cannot_be_run_under_a_plan_is_refused() -> None:
    with pytest.raises(BadInput, match=r"app.toml, with the plan kill-database: faults\[0\]"):
        text_of(APP, "kill-database")


def tried(plan: str, verdict: str = "valid", *, lints: tuple[Lint, ...] = ()) -> PlanResult:
    return PlanResult(
        plan=plan,
        headline=verdict,
        verdict=verdict,
        says=["inputs were lost"] if verdict == "invalid" else [],
        recovery_s=None if plan == "no-faults" else 2.5,
        seconds=30.0,
        lints=list(lints),
        repeat=f"onceproof run runs/{plan}.toml --seed 1",
        report=Path(plan) / "report.html",
    )


ACKS = Lint(name="acks", kip="KIP-98", count=3, says="a new leader may lack records", first={})


def test_the_page_of_a_battery_that_held() -> None:
    done = Battery(name="orders", tried=[tried("no-faults"), tried("rebalances")])
    assert done.held
    assert done.page().splitlines()[0] == "# orders: 2 of 2 runs valid"
    assert "| rebalances | valid | 2.5 s | [report](rebalances/report.html) |" in done.page()
    assert "repeat" not in done.page() and "Nothing." in done.page()
    assert "requests break" not in done.page(brief=True)


def test_the_page_of_a_battery_that_did_not_hold() -> None:
    done = Battery(name="orders", tried=[tried("no-faults", lints=(ACKS,)), tried("rebalances", "invalid")])
    assert not done.held
    assert "| acks | KIP-98 | a new leader may lack records |" in done.page()
    assert "# inputs were lost\n$ onceproof run runs/rebalances.toml --seed 1\n" in done.page()


def test_a_waived_lint_holds_and_is_shown():
    done = Battery(name="orders", tried=[tried("no-faults", lints=(replace(ACKS, waived="a | <b>\nc"),))])
    assert done.held
    assert r"a new leader may lack records (waived: a \| &lt;b> c) |" in done.page()


def test_requests_that_were_not_judged_break_not_nothing():
    unjudged = replace(tried("rebalances", "unknown"), lints=None)
    assert "Nothing" not in Battery(name="orders", tried=[unjudged]).page()
    page = Battery(name="orders", tried=[tried("no-faults"), unjudged]).page()
    assert "Nothing in the runs that were judged.\n\nThe requests of these runs were not judged: rebalances." in page


def test_the_plans_that_do_not_fit_what_was_sent():
    def unfit():
        loaded, timeout_s = scenario.load(APP), tracker.profile.transaction_timeout_s
        observed = Observed(pipeline=loaded.pipeline, transaction_s=timeout_s, **habits.of_requests(tracker))
        return {each.id: each.skipped for each in every(loaded, observed) if each.suits and each.skipped}

    tracker = TransactionTracker(read=lambda _: "in", emit=lambda *_: None)
    tracker.profile.transaction_timeout_s = 900
    skipped = unfit()
    assert set(skipped) == {"kill-worker@offsets-sent", "rebalances", *(each for each in PLANS if "zombie" in each)}
    page = Battery(name="orders", tried=[tried("no-faults")], skipped=skipped).page()
    assert "- zombie@before-commit: its transactions time out only after 900 s." in page
    tracker.profile = ClientProfile(session_timeout_s=45, transaction_timeout_s=60, sends_offsets=True)
    tracker.memberships.protocols["orders"] = "consumer"
    assert not unfit()


def test_a_lint_is_enough_not_to_hold() -> None:
    assert not Battery(name="orders", tried=[tried("no-faults", lints=(ACKS,))]).held


def committed(worker: int, at: float, kind: str = "ok") -> Outcome:
    about = {"at": at, "t": at, "n": 1, "source": f"worker-{worker}", "incarnation": 1}
    return Outcome.model_validate({**about, "transaction": 1, "type": kind, "sources": {}, "records": 0})


def test_recovery_is_the_time_until_every_worker_has_committed_again() -> None:
    fault = FaultInjected.model_validate({"at": 10.0, "source": "harness", "fault": "1-kill", "name": "kill"})
    before, first, again = committed(1, 9.0), committed(0, 11.0), committed(0, 12.0)
    failed, last = committed(1, 12.5, "fail"), committed(1, 14.5)
    assert recovery_s(Events([before, fault, first, again, failed, last]), 2) == 4.5
    assert recovery_s(Events([before, fault, first, failed]), 2) is None
    assert recovery_s(Events([before, first, last]), 2) is None
    waited = FaultOutcome(fault="1-kill", says="held", missing=None, recovery_s=9.5)
    assert recovery_s(Events([before, fault, first, last, waited]), 2) == 9.5


def test_the_scenarios_are_printed(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["battery", str(APP), "--print", "--only", "rebalances"]) == 0
    assert tomllib.loads(capsys.readouterr().out)["faults"] == [{"name": "rebalances", "at_s": 3, "lasts_s": 6}]


def test_a_plan_that_does_not_exist(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["battery", str(APP), "--print", "--only", "kill-worker@began"]) == 2
    assert (
        "kill-worker@began: no such plan; did you mean kill-worker@begun?; allowed: no-faults, "
        in capsys.readouterr().err
    )


def test_init_writes_what_runs_as_it_is(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    folder = tmp_path / "chaos"
    assert main(["init", str(folder)]) == 0
    assert sorted(each.name for each in folder.iterdir()) == ["app.toml", "copier.py", "test_app.py"]
    assert scenario.load(folder / "app.toml").app is not None
    assert main(["init", str(folder)]) == 2
    assert f"{folder}/app.toml: it already exists; allowed: " in capsys.readouterr().err


def test_init_where_nothing_can_be_written(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["init", "/proc/none"]) == 2
    assert "/proc/none: cannot be written: " in capsys.readouterr().err


@pytest.mark.parametrize("file", sorted(APP.parent.glob("*.toml")), ids=lambda file: file.stem)
def test_the_examples_are_scenarios(file: Path) -> None:
    assert scenario.load(file).app is not None


def test_the_plans_that_fit_an_application() -> None:
    left_out = {
        name: {*PLANS} - {*suited(scenario.load(paths.applications_dir() / name))}
        for name in ("confluent-kafka/app.toml", "confluent-kafka/assigned.toml", "postgresql/rows.toml")
    }
    others = {"throttle", "slow-answer", "late-commits", "cut-database", "kill-database", "aborted-inputs"}
    others |= {plan for plan in PLANS if "store-commit" in plan}
    others |= {"refuse-items", *OF_DEPLOYS, *OF_SHARE_GROUPS}
    others |= {"rewind-group", "resend-events", "reset-input", "outage@delivery-timeout", "kill-leader@dead-letters"}
    others |= {"kill-worker@session"}  # until a run has shown the session
    timed = {"kill-worker", "pause-worker", "slow-handler"}
    assert left_out == {
        "confluent-kafka/app.toml": others | timed,
        "confluent-kafka/assigned.toml": others | timed | {"delete-records", "add-partitions"},
        "postgresql/rows.toml": others
        | {"answer-lost"}
        | {plan for plan in PLANS if "@" in plan} - {"outage@shutdown"},
    }


@pytest.mark.parametrize(
    "cluster",
    [
        "",
        '[cluster]  # ours\nversion = "4.1.2"\naged = false',
        'cluster = { version = "4.1.2" }',
        'cluster.version = "4.1.2"',
        '[cluster.settings]\n"num.io.threads" = 2',
    ],
)
def test_the_aged_plan_keeps_the_table_of_the_cluster(tmp_path, cluster):
    file = tmp_path / "mine.toml"
    file.write_text(f'name = "mine"\nabout = "a copy"\n{cluster}\n[workload]\nname = "copy"\n')
    made = scenario.parse(tomllib.loads(text_of(file, "aged")), where="aged").cluster
    assert made == scenario.load(file).cluster.model_copy(update={"aged": ("segments", "compaction", "retention")})


def test_the_command_asks_for_an_aged_cluster_of_the_chosen_release(tmp_path, monkeypatch):
    def refuse(_, scenarios):
        asked.extend((each.cluster.version, bool(each.cluster.aged)) for each in scenarios.values())
        raise BadInput("no cluster is started")

    asked = []
    monkeypatch.setattr(Runner, "check", refuse)
    assert main(["battery", str(APP), "--only=no-faults", "--only=aged", "--kafka=4.1.2", f"--runs={tmp_path}"]) == 2
    assert asked == [("4.1.2", False), ("4.1.2", True)]


def test_the_lints_of_a_run_for_which_no_plan_is_blamed_are_shown():
    page = Battery(name="orders", lints=[ACKS]).page()
    assert "a new leader may lack records" in page and "Not known" not in page
    assert "Not known" in Battery(name="orders").page()
