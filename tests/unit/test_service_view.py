"""The view of a service has its own evidence alone, of a recorded run with two services."""

import pyarrow.dataset as ds
import pytest

from onceproof.harness.migration import pipeline_file
from onceproof.harness.record import history, requests, snapshot
from onceproof.harness.record.results import CheckResult, Finding, Limit
from onceproof.verifiers import service_view
from tests.unit.analysed import unpacked


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return unpacked("recordings/causes", tmp_path_factory.mktemp("mistakes")) / "services-in-one-group"


@pytest.mark.parametrize(("worker", "output"), [(0, "invoices"), (1, "parcels")])
def test_a_view_has_the_outputs_requests_and_events_of_one_service(folder, worker, output):
    with service_view.view(folder, pipeline_file.read(folder).parts[worker]) as path:
        events, pinned = history.read(path / "history.jsonl"), snapshot.read(path)
        assert {each.source for each in events if each.source.startswith("worker-")} == {f"worker-{worker}"}
        assert {each.worker for each in requests.read(path, events)} == {worker}
        assert {each.topic.rpartition("-")[2] for each in pinned.partitions} == {"input", output}
        assert [each.name for each in (path / "tables/outputs.parquet").iterdir()] == [f"topic={output}"]
        assert pinned.rows.outputs == ds.dataset(folder / f"tables/outputs.parquet/topic={output}").count_rows() > 0
    assert not path.exists()
    assert (folder / f"tables/outputs.parquet/topic={output}").is_dir()


def test_what_is_said_of_one_service_has_its_name_and_inputs_count_once():
    lost, limit = Finding(cls="lost", count=1, says="missing"), Limit(says="of both")
    common = {"name": "exactly-once", "claim": "", "compared": {"inputs": 5, "outputs": 4}, "limits": [limit]}
    [joined] = service_view.joined({"a": [CheckResult(**common)], "b": [CheckResult(**common, findings=[lost])]})
    assert ([each.says for each in joined.findings], joined.limits) == (["b: missing"], [limit])
    assert joined.compared == {"inputs": 5, "outputs": 8}
