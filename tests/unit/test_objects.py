"""The store `s3` on a real server: which objects are outputs, which requests are commits, and their history."""

import gzip
import json
import uuid
from contextlib import closing

import pytest

from onceproof.harness.base.errors import UnreadableStore, WorkloadError
from onceproof.harness.context.store import Place, RunSite, StoreChanged
from onceproof.harness.context.store_servers import StoreServers
from onceproof.harness.model.applications.outputs import OutputSpec
from onceproof.harness.record.events import ObjectChanged, StoreCommitSent
from onceproof.stores.files.objects import STORE
from tests.stores import to_object
from tests.unit.test_store_servers import with_boto3

pytestmark = pytest.mark.xdist_group("objects")
EVENTS = []


@pytest.fixture(scope="module")
def servers():
    with closing(StoreServers(note=EVENTS.append)) as started:
        yield started


def opened(servers, tmp_path, objects=(), **keys):
    run = RunSite(folder=tmp_path, database="", spark=None, failed=None, servers=servers)
    output = STORE.open(STORE.params(**keys), Place(name=uuid.uuid4().hex, location="lake", run=run))
    EVENTS.clear()
    output.create()
    for name, content in dict(objects).items():
        to_object(servers, f"{output.address(0)}/{name}", content)
    return output


def existing(servers, monkeypatch, path, **keys):
    s3 = servers.s3()
    monkeypatch.setenv("SECRET", s3.secret_key)
    keys = {"endpoint": s3.endpoint, "access_key": s3.access_key, "secret_key": "{env:SECRET}"} | keys
    return STORE.open(STORE.params(path=path, **keys), Place(name="lake", location="lake"))


def sent():
    return [each for each in EVENTS if isinstance(each, StoreCommitSent)]


def test_objects_count_as_files_do_and_only_these_are_commits(servers, tmp_path):
    committed = {"day=3/größe +1.gz": gzip.compress(b'{"n":1}\n')} | {f"p/{n:02}": b"%d" % n for n in range(12)}
    others = dict.fromkeys(("_SUCCESS", "_temporary/0/a", "p/.a.inprogress.1f", "a.tmp"), b"{}") | {"p_$folder$": b""}
    output = opened(servers, tmp_path, committed | others)
    to_object(servers, f"{output.address(0)}-2/a", b"{}")
    rows = list(output.read(None))
    assert [each.value for each in rows] == [b'{"n":1,"day":"3"}', *(b"%d" % n for n in range(12))]
    assert [each.file for each in rows] == [each.files[0] for each in sent()] == list(committed)


def test_the_log_of_spark_says_which_objects_are_committed(servers, tmp_path):
    output = opened(servers, tmp_path, {"a b": b"1", "orphan": b"2"})
    named = (json.dumps({"path": f"{output.address(0).replace('s3:', 's3a:')}/{each}"}) for each in ("a%20b", "gone"))
    to_object(servers, f"{output.address(0)}/_spark_metadata/0", "\n".join(["v1", *named]).encode())
    found = [each.problem or each.at for each in output.read(None)]
    assert found == ["a b, line 1", "gone: cannot be read: no such object"]


@pytest.mark.parametrize(("name", "says"), [("_delta_log/0.json", "Delta"), ("t/metadata/v1.metadata.json", "Iceberg")])
def test_a_table_is_not_read_as_objects(servers, tmp_path, name, says):
    with pytest.raises(UnreadableStore, match=says):
        opened(servers, tmp_path, {name: b"{}"}).read(None)


def test_the_history_has_each_write_and_its_request_says_by_whom(servers, tmp_path):
    output = opened(servers, tmp_path, {"a": b"1\n2\n"})
    to_object(servers, f"{output.address(0)}/a", b"1\n", worker=1)
    program = f"""
key = "{output.address(0).rpartition("/")[2]}/{{}}".format
s3.put_object(Bucket=BUCKET, Key=key("_tmp"), Body=b"3\\n")
s3.copy_object(Bucket=BUCKET, Key=key("b"), CopySource=BUCKET + "/" + key("_tmp"))
s3.put_object_tagging(Bucket=BUCKET, Key=key("b"), Tagging={{"TagSet": [{{"Key": "a", "Value": "b"}}]}})
try:
    s3.put_object(Bucket=BUCKET, Key=key("b"), Body=b"9", IfNoneMatch="*")
except s3.exceptions.ClientError:
    pass
for delete in (s3.delete_object, lambda Key, **it: s3.delete_objects(Delete={{"Objects": [{{"Key": Key}}]}}, **it)):
    s3.put_object(Bucket=BUCKET, Key=key("c&"), Body=b"4")
    delete(Bucket=BUCKET, Key=key("c&"))
print(0)
"""
    with_boto3(servers, program)
    assert [each.value for each in output.read(None)] == [b"1", b"3"]
    commits, workers = output.history().commits, {each.id: each.worker for each in sent()}
    assert [(it.id, it.operation, [each.path for each in it.added], it.removed) for it in commits] == [
        ("a#1", "append", ["a"], []),
        ("a#2", "overwrite", ["a"], ["a"]),
        ("b#1", "append", ["b"], []),
        ("c&#1", "append", ["c&"], []),
        ("c&#2", "delete", [], ["c&"]),
        ("c&#3", "append", ["c&"], []),
        ("c&#4", "delete", [], ["c&"]),
    ]
    assert workers == {"a#1": 0, "a#2": 1, "b#1": 0, "b#2": 0, "c&#1": 0, "c&#3": 0}
    assert [each.added[0].size_bytes for each in commits[1:4]] == [2, 2, 1] and output.size() == 5


def test_a_change_of_an_object_that_is_no_commit_is_noted(servers):
    EVENTS.clear()
    program = """
for key in ("table/a", "table/b", "table/a"):
    s3.put_object(Bucket=BUCKET, Key=key, Body=b"1")
s3.delete_object(Bucket=BUCKET, Key="table/never-written")
s3.delete_objects(Bucket=BUCKET, Delete={"Objects": [{"Key": "table/b"}]})
s3.put_object(Bucket=BUCKET, Key="table/b", Body=b"2")
print(0)
"""
    with_boto3(servers, program)
    changes = [(each.path.partition("/")[2], each.deleted) for each in EVENTS if isinstance(each, ObjectChanged)]
    assert changes == [("table/a", False), ("table/b", True)]


@pytest.mark.parametrize("change", ["replace", "remove"])
def test_a_writer_under_a_reader_is_noticed(servers, tmp_path, monkeypatch, change):
    path = opened(servers, tmp_path, {"a": b"1\n", "b": b"2\n"}).address(0)
    rows = existing(servers, monkeypatch, path).read(None)
    assert next(rows).value == b"1"
    if change == "replace":
        to_object(servers, f"{path}/a", b"1\n3\n")
    else:
        servers.s3().filesystem().delete_file(f"{path}/a".removeprefix("s3://"))
    with pytest.raises(StoreChanged, match=f"^{path}/a was replaced or removed"):
        list(rows)


def test_what_the_server_does_not_give_is_not_empty(servers, tmp_path, monkeypatch):
    path = opened(servers, tmp_path, {"a": b"1\n"}).address(0)
    for where, keys, says in (
        (path, {"access_key": "other"}, "cannot be read: .*INVALID_ACCESS_KEY_ID"),
        (path, {"access_key": "", "secret_key": ""}, "cannot be read: .*ACCESS_DENIED"),
        (path[:-1], {}, "has no objects"),
        ("s3://no-such-bucket/a", {}, "has no objects"),
    ):
        with pytest.raises(UnreadableStore, match=says):
            existing(servers, monkeypatch, where, **keys).read(None)


@pytest.mark.long
def test_an_object_that_cannot_be_fetched_is_not_corrupted(tmp_path):
    with closing(StoreServers()) as own:
        rows = opened(own, tmp_path, {"a": b"1\n"}).read(None)
    with pytest.raises(StoreChanged, match=r"/a cannot be read: "):
        list(rows)


@pytest.mark.long
def test_objects_in_the_place_of_no_output_are_not_lost(tmp_path):
    with closing(StoreServers()) as own:
        empty, _ = opened(own, tmp_path), opened(own, tmp_path, {"a": b"1"})
        assert list(empty.read(None)) == []
        to_object(own, "s3://onceproof/topics/a", b"2")
        with pytest.raises(WorkloadError, match="but there is s3://onceproof/topics/a; allowed: "):
            empty.read(None)
        assert sorted(each.value for each in opened(own, tmp_path, prefix="").read(None)) == [b"1", b"2"]


@pytest.mark.parametrize(
    ("keys", "run", "says"),
    [
        ({"path": "s3://abc/d"}, True, "store.path: allowed only for reconcile"),
        ({"endpoint": "http://127.0.0.1:1"}, True, "store.endpoint: allowed only for reconcile"),
        ({"prefix": "../a"}, True, "store.prefix: "),
        ({}, False, "store.path: missing"),
        ({"path": "/abc"}, False, "store.path: not an S3 URL"),
        ({"path": "s3://abc", "access_key": "a"}, False, "store.secret_key: missing"),
        ({"path": "s3://abc", "access_key": "a", "secret_key": "hush"}, False, "store.secret_key: allowed: {env:NAME}"),
    ],
)
def test_keys_that_do_not_fit_are_refused(keys, run, says):
    problem = OutputSpec(store={"name": "s3", **keys}).problem(run=run)
    assert problem.startswith(says) and "hush" not in problem
