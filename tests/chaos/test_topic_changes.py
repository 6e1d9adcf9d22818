"""Input topics that get more partitions, or are created again: what is skipped then is found at its real offsets."""

import sys
from pathlib import Path

import pyarrow.parquet as pq
import pytest

from onceproof.harness.base import paths
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.events import TopicRecreated
from onceproof.report import trace
from onceproof.report.stored_run import StoredRun

pytestmark = [pytest.mark.chaos, pytest.mark.long]


def test_what_is_skipped_of_a_new_topic_is_lost(chaos):
    raw = scenario.tables(paths.scenarios_dir() / "faults/copy-topic-recreated.toml")
    raw["workload"] |= {"auto_offset_reset": "latest", "client": "java"}
    run = chaos.start(scenario.parse(raw, where="test"))
    results = run.all()
    assert results.headline == "invalid: lost", chaos.explain(results)
    [lost], recreated = results.findings, StoredRun(run.folder).events.first(TopicRecreated)
    sent = {row["number"]: row for part in run.folder.glob("ledger/sent-*") for row in pq.read_table(part).to_pylist()}
    missing = set(sent) - set(pq.read_table(run.folder / "tables/outputs.parquet")["number"].to_pylist())
    assert lost.count == len(missing)
    assert sum(number >= recreated.first_number for number in missing) > sum(recreated.ends)
    of_old_topic = [row for number, row in sent.items() if number < recreated.first_number]
    copied = [row for row in of_old_topic if row["number"] not in missing]
    began_at = {row["partition"]: row["offset"] for row in sorted(copied, key=lambda row: -row["offset"])}
    for row in of_old_topic:  # `latest` also skips what comes before a worker's first fetch
        assert (row["number"] in missing) == (row["offset"] < began_at[row["partition"]])
    for sample in lost.samples:
        topic_id = recreated.new_id if sample["number"] >= recreated.first_number else recreated.old_id
        place = sent[sample["number"]]["partition"], sent[sample["number"]]["offset"], topic_id
        assert (sample["partition"], sample["offset"], sample["topic_id"]) == place
    for number, sample in sent.items():
        if (sample["partition"], sample["offset"]) == (lost.samples[0]["partition"], lost.samples[0]["offset"]):
            steps = trace.of_input(StoredRun(run.folder), number).steps
            assert any(each.witness == "verdict" for each in steps) == (number in missing)


@pytest.mark.parametrize(("arguments", "headline"), [([], "invalid: lost"), (["fixed"], "valid")], ids=["old", "fixed"])
def test_a_position_in_the_old_topic_is_not_reset_by_luck(chaos, arguments, headline):
    env = {
        "BOOTSTRAP": "{bootstrap}",
        "GROUP": "{group}",
        "TRANSACTIONAL_ID": "{transactional_id}",
        "SOURCE": "{topic:input}",
        "TARGET": "{topic:output}",
    }
    command = [sys.executable, str(Path(__file__).with_name("assigned_copier.py")), *arguments]
    raw = {
        "name": "assigned",
        "about": "A test.",
        "app": {"command": command, "env": env, "assignment": "fixed", "ready": "reading"},
        "outputs": {"output": {"input": "json: $.number", "each": "1"}},
        "model": {"sql": "SELECT number, key, value FROM inputs"},
        "workload": {"workers": 1, "records": 3_000, "records_per_s": 500},
        "faults": [{"name": "recreate-topic", "at_s": 4, "lasts_s": 2}],
    }
    results = chaos.run(scenario.parse(raw, where="test"))
    assert (results.headline, results.reasons) == (headline, []), chaos.explain(results)
