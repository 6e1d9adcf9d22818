"""Each scenario that comes with onceproof has the verdict that it expects. Runs of one release share a cluster.

`pytest -m chaos` runs those of `QUICK`, and `make test` those of `NOT_LONG`.
"""

import json
import re

import pytest

from onceproof.harness.base.paths import scenarios_dir
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.events import AtPhase
from onceproof.pytest_plugin import Chaos
from onceproof.report.stored_run import StoredRun
from tests.chaos.test_aged import changed

# They share one cluster. Each zombie is followed by the control that lacks its fence.
QUICK = (
    "copy-under-fire",
    "copy-broker-killed",
    "copy-coordinator-killed-before-commit",
    "late-end-txn",
    "copy-zombie-generation",
    "control-no-generation",
    "copy-zombie-epoch",
    "control-random-id",
    "copy-records-deleted-past",
    "control-at-least-once",
    "control-at-most-once",
)
NOT_LONG = {"control-at-least-once"}  # `test_runtimes` has the main scenario
FOLDERS = (".", "pipelines", "controls", "faults", "bugs", "upgrades", "soak")
ALL = {path.stem: path for folder in FOLDERS for path in sorted((scenarios_dir() / folder).glob("*.toml"))}


def case(name: str):
    marks = [pytest.mark.quick] if name in QUICK else []
    return pytest.param(name, marks=marks if name in NOT_LONG else [*marks, pytest.mark.long])


def cluster_of(name: str):
    """Scenarios with the same table follow each other, so that the pool need not start its cluster again."""
    return json.dumps(scenario.tables(ALL[name]).get("cluster", {}), sort_keys=True), name


@pytest.mark.chaos
@pytest.mark.parametrize("name", [case(name) for name in dict.fromkeys([*QUICK, *sorted(ALL, key=cluster_of)])])
def test_scenario(chaos: Chaos, name: str) -> None:
    chaos.check(ALL[name])


@pytest.mark.chaos
@pytest.mark.parametrize(
    ("name", "headline"),
    [
        pytest.param("copy-hijacked", "unknown: vacuous", marks=pytest.mark.long),
        pytest.param("control-at-least-once", "invalid: unprotected", marks=pytest.mark.long),
    ],
)
def test_without_its_faults_nothing_is_shown(chaos: Chaos, name: str, headline: str) -> None:
    """Without its faults, a run shows only what its wiring leaves unprotected: that needs no failure."""
    run = chaos.start(ALL[name], faults=False)
    results = run.all()
    assert results.headline == headline
    assert str(run.folder / "report.html") in chaos.explain(results)
    assert "left out" in " ".join(reason.says for reason in results.reasons)


@pytest.mark.chaos
@pytest.mark.long
def test_a_worker_whose_offsets_were_refused_has_not_sent_them(chaos: Chaos) -> None:
    """Its locks expire during a pause. So the kill waits for a later batch, which is accepted and then lost."""
    raw = scenario.tables(ALL["control-share-accept-first"])
    raw["workload"] |= {"workers": 1, "transaction_timeout_ms": 6_000}  # no other member finishes its records
    when = raw["faults"][0]["when"]
    pause = {"name": "pause-worker", "target": "worker-0", "when": {**when, "phase": "begun"}, "lasts_s": 12}
    run = chaos.start(scenario.parse({**raw, "faults": [pause, *raw["faults"]]}, where="test"))
    results = run.all()
    assert results.headline.startswith("invalid: lost"), chaos.explain(results)
    assert StoredRun(run.folder).events.first(AtPhase, phase=when["phase"]).transaction > when["count"]


@pytest.mark.chaos
@pytest.mark.long
def test_a_new_leader_of_the_quorum_is_followed_through_the_proxy(chaos: Chaos) -> None:
    """Kafka 4.2 would advertise the host name of its container, and a broker would then wait for ever."""
    run = chaos.start(changed(ALL["copy-controller-killed"], version="4.2.0"))
    results = run.all()
    assert results.headline == "valid", chaos.explain(results)
    logs = "".join(each.read_text() for each in run.folder.glob("cluster/broker*.log"))
    assert set(re.findall(r"leaderEndpoints=Endpoints\(endpoints=.ListenerName\(CONTROLLER\)=(\w+)", logs)) == {
        "toxiproxy"
    }


def test_every_quick_one_is_there() -> None:
    assert set(ALL) >= {*QUICK, *NOT_LONG}
    assert {scenario.load(path).name for path in ALL.values()} == set(ALL)
