"""`answer-with`, `interrupt` and `explore` on a real cluster."""

import tarfile
from pathlib import Path

import pytest

from onceproof.cli import main
from onceproof.harness.base import paths
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record import exploration, history, requests
from onceproof.harness.record.apis import PRODUCE
from onceproof.harness.record.events import FaultOutcome

pytestmark = pytest.mark.chaos
APPLICATIONS = paths.applications_dir()


def chain(*faults):
    return [{**each, **({"after": index - 1} if index else {"at_s": 0.5})} for index, each in enumerate(faults)]


def answer(api, answer, **more):
    return {"name": "answer-with", "api": api, "answer": answer, **more}


@pytest.mark.long
def test_our_own_workers_come_through_injected_answers_and_created_states(chaos):
    faults = chain(
        answer("Produce", "NOT_ENOUGH_REPLICAS", partitions="one", requests=2),
        answer("EndTxn", "COORDINATOR_NOT_AVAILABLE", effect="applied"),
        answer("EndTxn", "PRODUCER_FENCED"),
        answer("ConsumerGroupHeartbeat", "unknown-member"),
        answer("OffsetCommit", "close", optional=True),
    )
    work = {"name": "copy", "client": "java", "group_protocol": "consumer", "records": 5000, "records_per_s": 1000}
    work["partitions"] = 12  # so that, with linger.ms, a Produce has several
    raw = {"name": "answers", "about": "Answers.", "workload": work, "collect": {"requests": True}, "faults": faults}
    raw["client"] = {"config": {"linger.ms": 100}}
    assert chaos.check(scenario.parse(raw, where="test")).verdict == "valid"
    events = history.read(chaos.folder / "history.jsonl")
    outcomes = events.of(FaultOutcome)
    assert [each.errors for each in outcomes] == [[19], [15], [90], [25], []]
    assert [each.missing is None for each in outcomes] == [True] * 4 + [False]
    refused = [each for each in requests.read(chaos.folder, events) if each.api == PRODUCE and 19 in each.errors]
    codes = [[p["errorCode"] for t in each.response["responses"] for p in t["partitionResponses"]] for each in refused]
    assert [(each.count(19), len(each) > 1) for each in codes] == [(1, True)] * 2


@pytest.mark.long
@pytest.mark.chaos(app=APPLICATIONS / "confluent-kafka" / "no-seek-back.toml")
def test_explore_finds_the_answer_after_which_inputs_are_skipped(chaos, monkeypatch):
    monkeypatch.chdir(APPLICATIONS / "confluent-kafka")
    bad, good = "Produce:MESSAGE_TOO_LARGE:refused", ["EndTxn:NOT_COORDINATOR:applied", "Fetch:close:refused"]
    with pytest.raises(pytest.fail.Exception, match=f"{bad}: unsafe, lost"):
        chaos.explore(only=[bad, *good])
    cells = {each.id: each for each in exploration.read(chaos.folder).cells if each.status != "untried"}
    assert {name: each.status for name, each in cells.items()} == {bad: "unsafe", **dict.fromkeys(good, "safe")}
    (fault,) = scenario.load(chaos.folder / cells[bad].scenario).faults
    assert fault.answer == "MESSAGE_TOO_LARGE"


@pytest.mark.long
@pytest.mark.parametrize("release", ["f8fcbb4", "259e0d7f", "3dba50fe", "d20fc6ca"])
def test_an_exploration_of_a_release_goes_on(chaos_clusters, tmp_path, monkeypatch, release):
    with tarfile.open(Path(__file__).parents[1] / "releases" / f"{release}-stored.tar.xz") as archive:
        archive.extractall(tmp_path, filter="data")
    monkeypatch.chdir(tmp_path)
    chaos_clusters.keep_only(())
    cells = "EndTxn:NOT_COORDINATOR:applied", "EndTxn:NOT_COORDINATOR:refused"
    assert main.main(["explore", "app.toml", "--resume", "--runs", "exploration", "--only", cells[1]]) == 0
    decided = {each.id: each.status for each in exploration.read(Path("exploration")).cells if each.status != "untried"}
    assert decided == dict.fromkeys(cells, "safe")
