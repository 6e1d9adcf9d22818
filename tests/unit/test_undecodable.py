"""What cannot be decoded makes a verdict unknown, with API and version, and is never taken for an anomaly."""

import json
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from onceproof.harness.artifacts import decoders, pins, versions
from onceproof.harness.base.errors import UndecodableRecord
from onceproof.harness.record import manifest, undecodable
from onceproof.harness.record.tables import REQUESTS
from onceproof.run import failed
from onceproof.verifiers.collect import internal
from onceproof.verifiers.judge import judge
from tests.kafka_writer import batch, committed_offset, group_partition, transaction_state, transactional_id
from tests.unit.described_run import DescribedRun
from tests.unit.test_kafka_readers import states_in
from tests.unit.test_lints import END, JOIN, OFFSET_FETCH, PRODUCE, TXN_OFFSET, ended, linted, started

UNREADABLE = {"unreadable": "too new"}


def test_a_renamed_field_is_noticed():
    def response(**partition):
        return {"topics": [{"topicId": "a", "partitions": [{"partitionIndex": 0, **partition}]}]}

    assert undecodable.checked(TXN_OFFSET, "response", response(errorCode=0)) == response(errorCode=0)
    renamed = undecodable.checked(TXN_OFFSET, "response", response(error=0))
    assert renamed == {"unreadable": "it has no field topics.partitions.errorCode"}


@pytest.mark.parametrize(("generation", "lints"), [(3, []), (-1, ["no-generation"])])
def test_the_generation_by_its_name_in_kafka_4_4(tmp_path, generation, lints):
    body = {"transactionalId": "app", "generationIdOrMemberEpoch": generation, "memberId": "m"}
    assert linted(tmp_path, JOIN, started(), (TXN_OFFSET, body)) == lints


@pytest.mark.parametrize("api", [PRODUCE, OFFSET_FETCH, TXN_OFFSET])
def test_no_lint_follows_from_it(tmp_path, api):
    lints = linted(tmp_path, JOIN, started(), (api, UNREADABLE), ended())
    assert lints == (["empty-commit"] if api == OFFSET_FETCH else [])


@pytest.mark.parametrize(("broken", "headline"), [(False, "unknown"), (True, "invalid: lost")])
@pytest.mark.long
def test_a_commit_that_was_not_decoded_is_no_aborted_read(spark, tmp_path, broken, headline):
    run, folder = DescribedRun(level=1), tmp_path / "run"
    if broken:
        run.remove_output(run.outputs[15])
    for event in run.events:
        if event["event"] == "outcome":
            event["type"] = "fail"  # as of a process that ended without a commit that could be read
    run.write(folder)
    row = {"at": 1.0, "worker": 0, "api": END, "version": 9, "request": json.dumps(UNREADABLE)}
    pq.write_table(pa.Table.from_pylist([row] * 2, REQUESTS.arrow), folder / "tables" / "requests.parquet")
    manifest.seal(folder)
    results = judge(folder)
    assert results.headline.startswith(headline) and results.classes["aborted-read"] == "not judged"
    assert results.reasons[0].says == "2 requests of EndTxn v9 could not be decoded: too new"


@pytest.mark.parametrize("release", ["4.3.1", pytest.param("4.4.0", marks=pytest.mark.long)])
@pytest.mark.parametrize(
    ("kind", "part", "says"),
    [
        ("transactions", 0, "the type of its key is 99"),
        ("transactions", 1, "the version of its value is 99"),
        ("offsets", 0, "its key has the unknown type 99"),
        ("offsets", 1, "it is OffsetCommitValue v99"),
    ],
)
def test_a_record_of_a_newer_version_is_not_skipped(spark, tmp_path, release, kind, part, says):
    record = {
        "transactions": [transactional_id("orders"), transaction_state(2, client_version=2)],
        "offsets": [group_partition("group", "in", 0), committed_offset(7, version=4)],
    }[kind]
    record[part] = b"\0\x63" + record[part][2:]
    (tmp_path / "00000000000000000000.log").write_bytes(batch(5, [record], "none"))
    with pytest.raises(UndecodableRecord, match=f"offset 5 could not be decoded: {says}") as error:
        list(internal.offsets(tmp_path, None, release=release)) if kind == "offsets" else states_in(spark, tmp_path)
    assert failed.reason(error.value, (), str).kind == "indeterminate"


def test_the_decoders_compile_with_the_newest_pinned_release():
    pinned = pins.kafka_releases()
    newest, root = max(pinned, key=versions.order), Path(__file__).parents[2]
    for name, folder in (("internal-log", "verifiers/collect/java/log"), ("wire", "compose/wire/java")):
        assert decoders.compile_for(newest, name, sorted((root / folder).rglob("*.java"))).release == newest
