"""A Kafka release that is newer than the default one is judged, or the verdict says what could not be decoded."""

import tarfile

import pyarrow.parquet as pq
import pytest

import onceproof
from onceproof.harness.artifacts import images, jars
from tests.chaos.test_app import described, found

pytestmark = [pytest.mark.chaos, pytest.mark.long]
KILLED = {
    "name": "kill-worker",
    "target": "worker-0",
    "when": {"worker": 0, "phase": "before-commit", "count": 8},
    "lasts_s": 2.0,
}


def test_the_newest_java_client_is_valid_with_its_offsets_attributed(chaos, monkeypatch):
    results = chaos.run(described("kafka-clients", "app.toml", monkeypatch, KILLED))
    assert (found(results), results.reasons) == (("valid", set(), []), [])
    requests = pq.read_table(chaos.folder / "tables" / "requests.parquet", filters=[("api", "=", 28)])
    assert set(requests["version"].to_pylist()) == {6}
    commits = pq.read_table(chaos.folder / "tables" / "commits.parquet")
    assert set(commits["worker"].to_pylist()) == {0, 1}


def test_its_broken_twin_is_found(chaos, monkeypatch):
    monkeypatch.setenv("BROKEN", "no-seek-back")
    assert found(chaos.run(described("kafka-clients", "app.toml", monkeypatch))) == ("invalid", {"lost"}, [])


@pytest.mark.parametrize(("broken", "headline"), [("", "unknown: indeterminate"), ("no-seek-back", "invalid: lost")])
@pytest.mark.containers
def test_older_classes_name_what_they_cannot_decode(chaos, chaos_clusters, request, monkeypatch, broken, headline):
    chaos_clusters.close()  # a cluster keeps its request proxy
    request.addfinalizer(chaos_clusters.close)
    older = images.wire("4.3.1")
    monkeypatch.setattr(images, "wire", lambda release: older)
    monkeypatch.setenv("BROKEN", broken)
    results = chaos.run(described("kafka-clients", "app.toml", monkeypatch))
    assert (results.headline, list(results.lints)) == (headline, [])
    assert "requests of TxnOffsetCommit v6 could not be decoded" in results.reasons[0].says
    assert results.classes["offset-divergence"] == "not judged"


def test_a_tarball_is_run_through_the_python_api(tmp_path, chaos_clusters):
    chaos_clusters.close()
    tarball = tmp_path / "kafka_2.13-4.4.0.tgz"
    with tarfile.open(tarball, "w:gz", compresslevel=1) as archive:
        archive.add(jars.kafka("4.4.0"), "kafka_2.13-4.4.0/libs")
    run = onceproof.run_scenario("late-end-txn", kafka=tarball, seed=3, runs=tmp_path)
    assert (run.results.result, run.results.as_expected) == ("proved", True)
    assert run.results.versions["kafka"].startswith("4.4.0+") and run.report.exists()
    assert onceproof.read_results(run.folder).headline == run.results.headline
