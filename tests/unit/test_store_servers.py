"""A run's S3 server and Iceberg catalog: real ones, with real clients, and without a cluster."""

import json
import os
import signal
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import psutil
import pyarrow as pa
import pytest
from deltalake import DeltaTable, write_deltalake
from pyarrow.fs import FileSelector

import onceproof
from onceproof.harness.artifacts import environments
from onceproof.harness.base import paths
from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.cluster import leftovers
from onceproof.harness.cluster.local import keeper
from onceproof.harness.cluster.local.server_processes import ServerProcesses
from onceproof.harness.context.namespaces import Namespaces
from onceproof.harness.context.store_servers import StoreServers, Upstreams

pytestmark = pytest.mark.xdist_group("servers")
SCHEMA = {"type": "struct", "fields": [{"id": 1, "name": "größe", "type": "long", "required": False}]}
RACES = pytest.mark.parametrize(("writers", "rounds"), [(3, 2), pytest.param(8, 10, marks=pytest.mark.long)])


@pytest.fixture(scope="module")
def servers():
    failures = []
    with closing(StoreServers(failed=failures.append)) as started:
        started.catalog()
        yield started
    assert failures == []


def ask(url, body=None):
    request = urllib.request.Request(url, body and json.dumps(body).encode(), {"Content-Type": "application/json"})
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as response:
            return response.status, json.load(response)
    except urllib.error.HTTPError as error:
        with error:
            return error.code, None


def keys(s3, below=""):
    listed = s3.filesystem().get_file_info(FileSelector(s3.bucket + below, recursive=True))
    return sorted(each.path for each in listed if each.is_file)


def with_boto3(servers, program):
    """Run a program whose client knows only what an instance has in its environment."""
    python = environments.interpreter(("boto3==1.40.0",))
    head = f"import boto3, botocore.config, json\nBUCKET = {servers.s3().bucket!r}\n"
    head += "s3 = boto3.client('s3', config=botocore.config.Config(retries={'total_max_attempts': 1}))\n"
    done = subprocess.run([python, "-c", head + program], env=servers.environment(0), capture_output=True, timeout=600)
    assert done.returncode == 0, done.stderr.decode()
    return json.loads(done.stdout)


def described(tmp_path, text, placeholders="{s3_endpoint}"):
    file = tmp_path / "app.toml"
    command = f'command = ["true", "{{topic:out}}", "-{placeholders}"]'
    file.write_text(f'name = "a"\nabout = "A."\n[outputs.out]\n[app]\n{command}\n{text}\n')
    return onceproof.load_scenario(file)


@RACES
@pytest.mark.long
def test_one_of_simultaneous_conditional_puts_wins_and_is_kept(servers, writers, rounds):
    program = f"""
import threading
from concurrent.futures import ThreadPoolExecutor
gate = threading.Barrier({writers})
def put(key, writer):
    gate.wait()
    try:
        s3.put_object(Bucket=BUCKET, Key=key, Body=b"%d" % writer, IfNoneMatch="*")
        return 200
    except s3.exceptions.ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"]
rounds = []
with ThreadPoolExecutor({writers}) as pool:
    for key in (f"race/{writers}/{{each}}" for each in range({rounds})):
        statuses = list(pool.map(put, [key] * {writers}, range({writers})))
        rounds.append([statuses, int(s3.get_object(Bucket=BUCKET, Key=key)["Body"].read())])
print(json.dumps(rounds))
"""
    raced = with_boto3(servers, program)
    assert [sorted(statuses) for statuses, _ in raced] == [[200] + [412] * (writers - 1)] * rounds
    assert all(statuses[kept] == 200 for statuses, kept in raced)


@pytest.mark.long
@RACES
def test_one_of_simultaneous_commits_to_the_catalog_wins_and_is_kept(servers, writers, rounds):
    catalog, gate, winners = servers.catalog(), threading.Barrier(writers), []
    assert catalog.namespace("shop.eu") == catalog.namespace("shop.eu") == "shop.eu"
    tables = f"{catalog.proxy.url(0)}/v1/namespaces/shop%1Feu/tables"
    assert ask(tables, {"name": f"raced{writers}", "schema": SCHEMA})[0] == 200

    def commit(snapshot):
        parent = winners[-1] if winners else None
        added = {"snapshot-id": snapshot, "sequence-number": len(winners) + 1, "timestamp-ms": time.time_ns() // 10**6}
        added |= {"manifest-list": "s3://onceproof/none.avro", "summary": {"operation": "append"}}
        updates = [
            {"action": "add-snapshot", "snapshot": added | ({"parent-snapshot-id": parent} if parent else {})},
            {"action": "set-snapshot-ref", "ref-name": "main", "type": "branch", "snapshot-id": snapshot},
        ]
        required = [{"type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": parent}]
        gate.wait()
        return ask(f"{tables}/raced{writers}", {"requirements": required, "updates": updates})[0]

    with ThreadPoolExecutor(writers) as pool:
        for first in range(100, 100 * rounds + 1, 100):
            statuses = list(pool.map(commit, range(first, first + writers)))
            assert sorted(statuses) == [200] + [409] * (writers - 1)
            winners.append(first + statuses.index(200))
    metadata = ask(f"{tables}/raced{writers}")[1]["metadata"]
    assert sorted(each["snapshot-id"] for each in metadata["snapshots"]) == winners
    assert metadata["schemas"][0]["fields"] == SCHEMA["fields"]


@pytest.mark.long
def test_the_catalog_tells_its_clients_the_region(servers):
    assert ask(f"{servers.catalog().proxy.url(1)}/v1/config")[1]["defaults"]["s3.region"] == servers.s3().region


@pytest.mark.long
def test_the_proxy_passes_what_boto3_sends(servers):
    program = """
import io
big, key = bytes(range(256)) * 40_000, "boto/größe +%41/a=b.bin"
s3.upload_fileobj(io.BytesIO(big), BUCKET, key)
s3.copy_object(Bucket=BUCKET, Key="boto/copy", CopySource={"Bucket": BUCKET, "Key": key})
s3.put_object(Bucket=BUCKET, Key="boto/empty")
s3.put_object(Bucket=BUCKET, Key="boto/large", Body=big * 7)
try:
    s3.put_object(Bucket=BUCKET, Key="boto/empty", Body=big, IfNoneMatch="*")
except s3.exceptions.ClientError as error:
    refusal = error.response["Error"]["Code"]
s3.delete_objects(Bucket=BUCKET, Delete={"Objects": [{"Key": "boto/large"}]})
print(json.dumps([
    s3.head_object(Bucket=BUCKET, Key=key)["ContentLength"] == len(big),
    s3.get_object(Bucket=BUCKET, Key="boto/copy")["Body"].read() == big,
    s3.get_object(Bucket=BUCKET, Key=key, Range="bytes=1-2")["Body"].read() == big[1:3],
    refusal,
    sorted(each["Key"] for each in s3.list_objects_v2(Bucket=BUCKET, Prefix="boto/")["Contents"]),
]))
"""
    listed = ["boto/copy", "boto/empty", "boto/größe +%41/a=b.bin"]
    assert with_boto3(servers, program) == [True, True, True, "PreconditionFailed", listed]


def test_the_proxy_passes_what_deltalake_and_pyarrow_send(servers):
    s3, options = servers.s3(), servers.environment(0)
    for number in range(2):
        write_deltalake(s3.location("delta"), pa.table({"n": [number]}), mode="append", storage_options=options)
    assert DeltaTable(s3.location("delta"), storage_options=options).version() == 1
    content = os.urandom(11 << 20)
    with replace(s3, endpoint=s3.proxy.url(0)).filesystem().open_output_stream(f"{s3.bucket}/arrow") as file:
        file.write(content)
    with s3.filesystem().open_input_file(f"{s3.bucket}/arrow") as file:
        assert file.read() == content


@pytest.mark.long
def test_the_proxy_passes_what_the_sdk_for_java_sends(servers):
    s3, seen = servers.s3(), []
    s3.proxy.watch("spy", seen.append)
    with closing(ServerProcesses()) as java:
        uri = java.start_catalog(replace(s3.access, endpoint=s3.proxy.url(2)), s3.location("java"))
        java.await_catalog()
        Namespaces(uri).make("a")
        assert ask(f"{uri}/v1/namespaces/a/tables", {"name": "b", "schema": SCHEMA})[0] == 200
        assert ask(f"{uri}/v1/namespaces/a/tables/b")[1]["metadata"]["schemas"][0]["fields"] == SCHEMA["fields"]
    [put] = [each for each in seen if each.method == "PUT"]
    assert put.header("x-amz-content-sha256").startswith("STREAMING-")


def test_they_listen_on_loopback_and_refuse_other_keys(servers):
    started = [each for each in psutil.Process().children(recursive=True) if each.name() in ("weed", "java")]
    ours = [each for each in started if Path(each.cwd()).is_relative_to(paths.servers_dir())]
    listening = [each.laddr.ip for process in ours for each in process.net_connections() if each.status == "LISTEN"]
    assert listening == ["127.0.0.1"] * 9
    for wrong in ({"secret_key": "guess"}, {"access_key": ""}):
        with pytest.raises(OSError, match=r"SIGNATURE_DOES_NOT_MATCH|ACCESS_DENIED"):
            keys(replace(servers.s3(), **wrong))


def users_servers(servers, tmp_path, bucket):
    s3 = servers.s3()
    text = f's3 = {{ endpoint = "{s3.endpoint}", bucket = "{bucket}", access_key = "{s3.access_key}", '
    text += f'secret_key = "{{env:SECRET}}" }}\niceberg_catalog = {{ uri = "{servers.catalog().uri}" }}'
    return closing(StoreServers(upstreams=Upstreams(described(tmp_path, text))))


def test_on_the_users_servers_a_run_has_its_own_names_and_removes_only_those(servers, tmp_path, monkeypatch):
    s3, namespaces = servers.s3(), f"{servers.catalog().uri}/v1/namespaces"
    monkeypatch.setenv("SECRET", s3.secret_key)
    ask(f"{namespaces}/{servers.catalog().namespace('theirs')}/tables", {"name": "kept", "schema": SCHEMA})
    before = keys(s3), ask(namespaces), sorted(paths.servers_dir().glob(f"onceproof-{os.getpid()}-*"))
    with users_servers(servers, tmp_path, s3.bucket) as run:
        name, prefix = run.catalog().namespace("theirs"), run.s3().prefix
        assert name.startswith("theirs_onceproof_") and run.s3().location("a") == f"s3://{s3.bucket}/{prefix}a"
        proxied = f"{run.placeholders(0)['iceberg_catalog']}/v1/namespaces/{name}/tables"
        assert ask(proxied, {"name": "kept", "schema": SCHEMA})[0] == 200
        [new] = set(keys(s3)) - set(before[0])
        assert name in new
        assert sorted(paths.servers_dir().glob(f"onceproof-{os.getpid()}-*")) == before[2]
    assert (keys(s3), ask(namespaces)) == before[:2]


def test_a_users_server_that_refuses_is_named(servers, tmp_path, monkeypatch):
    monkeypatch.setenv("SECRET", "wrong")
    with users_servers(servers, tmp_path, "onceproof") as run, pytest.raises(HarnessError, match=r"^app\.s3: s3://"):
        run.s3()


@pytest.mark.long
@pytest.mark.parametrize("keeper_too", [False, True])
def test_a_killed_run_leaves_no_server_and_clean_removes_its_files(keeper_too):
    program = "from onceproof.harness.context.store_servers import StoreServers as S\ns = S(); s.s3(); input('ready')"
    with subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as run:
        assert run.stdout.read(5) == b"ready"
        [folder], below = paths.servers_dir().glob(f"onceproof-{run.pid}-*"), psutil.Process(run.pid).children(True)
        sockets = keeper.sockets(folder / "s3")
        assert len(sockets) == 4
        if keeper_too:
            below[0].send_signal(signal.SIGKILL)
        run.kill()
    until("the end", lambda: all(not e.is_running() or e.status() == "zombie" for e in below), deadline_s=10)
    assert [each.exists() for each in sockets] == [keeper_too] * 4
    said = []
    leftovers.remove(said.append, dry_run=True)
    for each in (folder, *(sockets if keeper_too else ())):
        assert f"would remove {each}" in said
        leftovers._delete(each)


@pytest.mark.parametrize(
    ("placeholders", "needed"), [("", []), ("{s3_bucket}", ["s3"]), ("{iceberg_catalog}", ["s3", "catalog"])]
)
def test_only_the_servers_that_an_application_names_are_needed(tmp_path, placeholders, needed):
    scenario = described(tmp_path, "", placeholders)
    assert scenario.app.servers(scenario.pipeline) == needed
    assert not {"s3", "iceberg_catalog"} & set(scenario.app.model_dump())


USERS = 's3 = { endpoint = "http://127.0.0.1:1", bucket = "tests", access_key = "a", secret_key = "{env:S}" }'


@pytest.mark.parametrize(
    ("text", "placeholders", "says"),
    [
        (USERS.replace("{env:S}", "hush"), "", r"secret_key: .*must not contain the key; allowed: \{env:NAME\}"),
        (USERS.replace("//", "//me:hush@"), "", r"app\.s3\.endpoint: .*without a user"),
        ('s3 = { access_key = "a" }', "", "secret_key: missing"),
        (USERS, "{s3_bucket}", r"together with \{s3_prefix\}"),
        ('iceberg_catalog = { uri = "http://127.0.0.1:1" }', "", "iceberg_catalog: allowed only with s3"),
    ],
)
def test_bad_servers_are_refused_without_their_secrets(tmp_path, text, placeholders, says):
    with pytest.raises(BadInput, match=says) as refused:
        described(tmp_path, text, placeholders)
    assert "hush" not in str(refused.value)
