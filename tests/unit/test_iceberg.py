"""An Iceberg table in a folder is read at its current snapshot, or refused with the cause."""

import json
import os
import shutil
import sys
import time
from datetime import date

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from onceproof import HarnessError, Place, Unavailable, UnreadableStore
from onceproof.harness.context.store import RunSite
from onceproof.stores.iceberg import metadata
from onceproof.stores.iceberg.store import STORE
from tests.stores import iceberg_table, read, to_iceberg

pytestmark = pytest.mark.usefixtures("spark")


@pytest.fixture
def lake(tmp_path):
    return tmp_path / "a lake"


def opened(folder, *, in_run=False):
    run = RunSite(folder=folder, database="", spark=None, failed=None) if in_run else None
    return STORE.open(STORE.params(path="" if run else str(folder)), Place(name="lake", location="lake", run=run))


def values(folder):
    return sorted((json.loads(each.value) for each in read(opened(folder))), key=lambda each: each["n"])


def history(folder):
    (output := opened(folder)).read(None)
    return output.history()


def newest_metadata(folder):
    return max(folder.rglob("*.metadata.json"))


def edit(folder, change):
    change(table := json.loads(newest_metadata(folder).read_text()))
    newest_metadata(folder).write_text(json.dumps(table))


def test_columns_are_found_by_their_ids_and_get_defaults_and_partition_values(lake):
    from pyiceberg.types import LongType, StringType

    old = pa.table({"n": pa.array([0], pa.int32()), "a": ["renamed"], "b": ["dropped"], "day": [date(2020, 1, 2)]})
    with iceberg_table(lake, old.schema) as table:
        table.update_spec().add_identity("day").commit()
        table.append(old)
        table.update_schema().rename_column("a", "key").delete_column("b").update_column("n", LongType()).commit()
        table.update_schema().add_column("b", StringType()).add_column("a", StringType()).commit()
        table.append(pa.Table.from_pylist([{"n": 1 << 40, "key": "k", "b": "new"}], table.schema().as_arrow()))
    edit(lake, lambda it: it["schemas"][-1]["fields"][-1].update({"initial-default": "default"}))
    first = {"n": 0, "key": "renamed", "day": "2020-01-02", "a": "default"}
    assert values(lake) == [first, {"n": 1 << 40, "key": "k", "b": "new"}]


def test_a_file_that_is_listed_twice_is_read_twice(lake, tmp_path):
    pq.write_table(data := pa.table({"old": [0]}), file := tmp_path / "without ids.parquet")
    with iceberg_table(lake, data.schema) as table:
        for _ in range(2):
            table.add_files([str(file)], check_duplicate_files=False)
        table.update_schema().rename_column("old", "n").commit()
    commits = history(lake).commits
    assert [[it.path for it in each.added] for each in commits] == [[str(file)]] * 2
    found = [(each.at, each.value, each.number) for each in read(opened(lake))]
    assert found == [(f"snapshot {each.id}, {file}, row 1", b'{"n":0}', nth) for nth, each in enumerate(commits)]


def test_the_history_has_what_led_to_the_current_snapshot(lake):
    for number in range(3):
        to_iceberg(lake, [{"n": number}])
    with iceberg_table(lake) as table:
        first, second, third = (each.snapshot_id for each in table.snapshots())
        table.manage_snapshots().rollback_to_snapshot(second).commit()
        table.delete("n = 0")
        (lake / "shop" / "orders" / "data" / "stray.parquet").write_bytes(b"1")
        assert values(lake) == [{"n": 1}]
        found = history(lake)
        assert [each.operation for each in found.commits] == ["append", "append", "delete"]
        assert found.commits[2].removed == [found.commits[0].added[0].path]
        assert (found.complete, found.aside) == (True, [str(third)])
        assert [each.path for each in found.uncommitted] == ["data/stray.parquet"]
        table.maintenance.expire_snapshots().by_id(first).commit()
    assert not history(lake).complete


def test_a_live_file_that_is_gone_is_damaged(lake):
    to_iceberg(lake, [{"n": 0}])
    next(lake.rglob("*.parquet")).unlink()
    to_iceberg(lake, [{"n": 1}])
    found = history(lake)
    assert [(it.file, it.commit, it.size_bytes) for it in found.damaged] == [
        (found.commits[0].added[0], found.commits[0].id, None)
    ]


def test_only_a_catalog_knows_which_of_two_metadata_files_is_current(lake):
    to_iceberg(lake, [{"n": 0}])
    real = newest_metadata(lake)
    (rival := real.with_name("00001-rival.metadata.json")).write_text('{"format-')
    assert values(lake) == [{"n": 0}]
    shutil.copy(real, rival)
    with pytest.raises(HarnessError, match=r"^only its catalog knows"):
        values(lake)
    assert values(real) == [{"n": 0}]
    to_iceberg(lake, [{"n": 1}])
    assert values(lake) == [{"n": 0}, {"n": 1}]


def test_only_the_metadata_file_of_hadoops_catalog_proves_its_commit(lake):
    to_iceberg(lake, [{"n": 0}])
    newest = newest_metadata(lake)
    assert (history(lake).unconfirmed, history(newest).unconfirmed) == (str(newest), "")
    newest.rename(newest.with_name("v2.metadata.json"))
    for each in newest.parent.glob("0*.metadata.json"):
        each.unlink()
    assert history(lake).unconfirmed == ""


def test_metadata_that_others_have_left_is_never_taken_for_the_current(lake):
    to_iceberg(lake, [{"n": 0}])
    first, real = min(lake.rglob("*.metadata.json")), newest_metadata(lake)
    for name in ("12345678-1234-1234-1234-123456789abc", "00000-late"):
        shutil.copy(first, real.with_name(f"{name}.metadata.json"))
    assert len(opened(lake).read(None).files) == 1
    real.with_name("00000-anew.metadata.json").write_text(json.dumps({"table-uuid": "another"}))
    os.utime(real.with_name("00000-anew.metadata.json"), (0, time.time() + 1))
    with pytest.raises(HarnessError, match=r"^only its catalog knows whether 00001-.* or 00000-anew"):
        opened(lake).read(None)


def test_an_empty_snapshot_is_no_write(lake):
    to_iceberg(lake, [{"n": 0}])
    with iceberg_table(lake) as table:
        table.append(pa.table({"n": pa.array([], pa.int64())}))
    assert opened(lake, in_run=True).size() == 1 and len(history(lake).commits) == 2


@pytest.mark.parametrize(
    ("summary", "named"),
    [
        ({"spark.sql.streaming.queryId": "q", "spark.sql.streaming.epochId": "0"}, ("q", "0")),
        ({"flink.job-id": "j", "flink.operator-id": "o", "flink.max-committed-checkpoint-id": "3"}, ("j/o", "3")),
        ({"kafka.connect.offsets.control.group": "{}", "kafka.connect.commit-id": "c"}, ("control.group", "c")),
        ({"spark.app.id": "a"}, ("", "")),
    ],
)
def test_a_snapshot_names_its_writer_and_its_batch(summary, named):
    assert metadata.writer_and_batch({"summary": summary}) == named


@pytest.mark.parametrize(
    "damage",
    [
        lambda lake: next(lake.rglob("snap-*.avro")).unlink(),
        lambda lake: next(lake.rglob("*-m0.avro")).write_bytes(b"Obj"),
        lambda lake: newest_metadata(lake).write_text("{"),
        lambda lake: edit(lake, lambda it: it.update({"snapshots": []})),
    ],
)
def test_what_cannot_be_read_is_never_left_out(lake, damage):
    to_iceberg(lake, [{"n": 0}])
    damage(lake)
    with pytest.raises(HarnessError, match=r"^the Iceberg table cannot be read"):
        opened(lake).read(None)


@pytest.mark.parametrize(
    ("keys", "run", "says"),
    [
        ({"catalog": "http://127.0.0.1", "table": "a.b"}, True, "catalog: allowed in a run: rest"),
        ({"catalog": "rest", "table": "a.b"}, False, "catalog: allowed for reconcile"),
        ({"catalog": "rest", "table": "orders"}, True, "table: allowed: a name with its namespace"),
        ({"catalog": "rest", "table": "a.b", "path": "s3"}, True, "path: cannot be combined with catalog"),
        ({"catalog": "rest", "table": "a.b", "warehouse": "w"}, True, "warehouse: allowed only for reconcile"),
        ({"table": "a.b"}, True, "table: allowed only with catalog"),
        ({"path": "gs://a/b"}, False, "path: a URL"),
        ({"path": "s3", "endpoint": "http://127.0.0.1"}, True, "endpoint: allowed only for reconcile"),
    ],
)
def test_keys_that_do_not_fit_are_refused(keys, run, says):
    assert STORE.params(**keys).problem(run=run).startswith(says)


def test_the_extra_is_named_when_it_is_missing(lake, monkeypatch):
    to_iceberg(lake, [{"n": 0}])
    monkeypatch.setitem(sys.modules, "pyiceberg", None)
    with pytest.raises(Unavailable, match=r"pip install 'onceproof\[iceberg\]'$"):
        STORE.require()
    with pytest.raises(UnreadableStore, match=r"pip install 'onceproof\[iceberg\]'$"):
        values(lake)


def test_the_whole_files_that_no_commit_names_can_be_read(lake):
    to_iceberg(lake, [{"n": 1}, {"n": 2}])
    [file] = lake.rglob("*.parquet")
    file.with_name("left.parquet").write_bytes(file.read_bytes())
    file.with_name("torn.parquet").write_bytes(file.read_bytes()[:-9])
    (output := opened(lake, in_run=True)).read(None)
    [whole] = output.read_uncommitted(output.history().uncommitted).files
    assert (whole.uri, whole.records) == (str(file.with_name("left.parquet")), 2)


def test_a_run_reads_the_metadata_that_its_catalog_names_and_doubts_any_other(lake):
    def seen(shared, **keys):
        run = RunSite(folder=lake, shared_folder=shared, database="", spark=None, failed=None)
        output = STORE.open(STORE.params(**keys), Place(name="lake", location="lake", run=run))
        return len(list(read(output))), bool(output.history().unconfirmed)

    to_iceberg(lake, [{"n": 0}])
    shutil.copy(catalog := lake.with_suffix(".db"), before := lake / "before")
    to_iceberg(lake, [{"n": 1}])
    before.rename(catalog)  # as if it had refused the second commit
    assert seen(lake.parent) == (1, False)
    assert (seen(lake), seen(lake, accept_newest_metadata=True)) == ((2, True), (2, False))
