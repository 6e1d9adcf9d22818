"""A release with the fix refutes a bug, and the same run does not if its evidence of the bug's path is taken away."""

import json

import pytest

from onceproof.harness.base import paths
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record import manifest
from onceproof.verifiers.judge import judge

pytestmark = pytest.mark.long
# With this client, the default release of Kafka does not have the bug.
CLIENTS = {
    "abort-of-nothing": "java==3.9.2",
    "last-epoch-time-out": "java",
    "last-replica-standing": "librdkafka",
    "late-commit": "librdkafka",
    "late-end-txn": "java",
    "late-end-txn-abort": "java",
    "late-marker": "java",
    "late-produce": "librdkafka",
    "only-a-marker": "java",
    "stale-sequence": "java",
    "verification-cut": "librdkafka",
}
FIXED = (
    "connect-source/kafka-14339",
    "flink-iceberg/iceberg-14425",
    "flink/expired-transaction",
    "franz-go/franz-go-1217",
    "kafka-streams/kafka-18943",
)
SMALL = {"records": 100, "records_per_s": 40, "transaction_records": 10}  # the load goes on until the faults are over


def refutes(chaos, loaded):
    results = chaos.run(loaded)
    # Java's producer waits for its AddPartitionsToTxn before it aborts, so it never takes that path.
    result = "not seen" if loaded.name == "abort-of-nothing" else "refuted"
    assert (results.result, results.as_expected) == (result, True), chaos.explain(results)


def without_answers(folder):
    """Judge a run whose late requests were delivered, which satisfies their fault, but were never answered."""
    lines = (folder / "history.jsonl").read_text().splitlines(keepends=True)
    kept = (line for line in lines if json.loads(line)["event"] != "request-answered")
    (folder / "history.jsonl").write_text("".join(kept))
    manifest.seal(folder)
    return judge(folder)


@pytest.mark.replayed
@pytest.mark.parametrize("name", CLIENTS)
def test_a_bug_of_kafka(chaos, name):
    raw = scenario.tables(paths.scenarios_dir() / "bugs" / f"{name}.toml")
    raw.get("cluster", {}).pop("version", None)
    raw["workload"] |= SMALL | {"client": CLIENTS[name]}
    refutes(chaos, scenario.parse(raw, where=name))
    if name in ("late-end-txn", "late-commit"):
        results = without_answers(chaos.folder)
        assert (results.verdict, results.result, results.as_expected) == ("valid", "", False)


@pytest.mark.replayed
@pytest.mark.parametrize("name", FIXED)
def test_a_bug_of_a_library(chaos, monkeypatch, name):
    path = paths.applications_dir() / f"{name}-fixed.toml"
    monkeypatch.chdir(path.parent)
    refutes(chaos, scenario.load(path))


@pytest.mark.replayed
def test_a_pause_that_ends_before_franz_go_gives_a_record_up_refutes_nothing(chaos, monkeypatch):
    monkeypatch.chdir(folder := paths.applications_dir() / "franz-go")
    raw = scenario.tables(folder / "franz-go-1217.toml")
    raw["workload"] |= {"records": 100, "records_per_s": 40}
    for fault in raw["faults"]:
        fault["lasts_s"] = 0.3
    results = chaos.run(scenario.parse(raw, where="test"))
    assert (results.verdict, results.result, results.as_expected) == ("valid", "", False), chaos.explain(results)
    assert "the run missed its path" in results.expectation


@pytest.mark.replayed
def test_a_late_commit_of_what_the_worker_commits_anyway_refutes_nothing(chaos, monkeypatch):
    monkeypatch.chdir(folder := paths.applications_dir() / "confluent-kafka")
    raw = scenario.tables(folder / "late-end-txn.toml")
    raw["workload"] |= {"records": 100, "records_per_s": 100}
    kill = raw["faults"][1]
    kill["target"] = "worker-1"
    kill["when"]["worker"] = 1
    results = chaos.run(scenario.parse(raw, where="test"))
    assert (results.verdict, results.result) == ("valid", ""), chaos.explain(results)
    assert "nothing shows that the worker committed only one" in results.expectation
