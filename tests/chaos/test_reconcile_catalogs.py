"""`reconcile` of an Iceberg table whose rows come later than its group's offsets, or that is behind a login."""

import io
import json
import os
import subprocess
import tomllib
import uuid
from contextlib import closing, contextmanager
from functools import partial

import fastavro
import pyarrow as pa
import pytest
from confluent_kafka import Consumer, TopicPartition

from onceproof.harness.artifacts import jars, java
from onceproof.harness.base import host, paths
from onceproof.harness.base.connection import Connection
from onceproof.harness.base.deadlines import until
from onceproof.harness.cluster.properties import properties
from onceproof.harness.context.operations.http_trap import HttpTrap
from onceproof.harness.context.rest_catalog import RestCatalog
from onceproof.harness.context.store_servers import StoreServers
from onceproof.stores.iceberg import connect, requests
from onceproof.suite import reconciling
from tests import catalogs, stores
from tests.chaos.past import ID, Record, cluster, now_ms, past, payments, places  # noqa: F401

# ruff: noqa: F811  # the fixture `past`
pytestmark = pytest.mark.long
EXAMPLE = paths.applications_dir() / "iceberg-connect"


def store(**keys):
    return *ID, "--output-store", "iceberg", *(it for key in keys.items() for it in ("--output-key", "=".join(key)))


def rows(records):
    return [each.value for each in records]


def recent(past, number):
    """Return batches of 30 inputs, which are younger than --max-lag."""
    inputs = payments(30 * number, hours=0.01)
    past.create(past.inputs)
    return [inputs[first : first + 30] for first in range(0, len(inputs), 30)]


def in_folder(past):
    return past.folder / "lake", (*store(path=str(past.folder / "lake")), "--accept", "newest-metadata")


@contextmanager
def worker(past, servers, file):
    """Run the shipped example's worker, and kill it at the end."""
    values = {"bootstrap": past.settings["bootstrap.servers"], "group": past.group, "state": past.folder}
    values |= {"topic:input": past.inputs, "topic:control": f"{past.group}.control", "store:lake": "shop.orders"}
    quick = {"session.timeout.ms": 6000, "heartbeat.interval.ms": 1000}
    more = {
        "worker.properties": {"listeners": "http://127.0.0.1:0", "rest.extension.classes": ""},
        file: {f"{of}.{key}": each for of in ("consumer.override", "iceberg.kafka") for key, each in quick.items()},
    }
    for name, own in more.items():
        text = (EXAMPLE / name).read_text()
        for key, each in (values | servers.placeholders(0)).items():
            text = text.replace(f"{{{key}}}", str(each))
        (past.folder / name).write_text(text + properties(own))
    libraries = jars.artifacts(tomllib.loads((EXAMPLE / "app.toml").read_text())["app"]["java"]["jars"])
    command = [str(java.program()), "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{libraries}/*"]
    command += ["org.apache.kafka.connect.cli.ConnectStandalone", *(str(past.folder / each) for each in more)]
    variables = {name: each for name, each in os.environ.items() if not name.startswith("AWS_")}
    with (past.folder / "worker.log").open("a") as log:
        how = {"stdout": log, "stderr": log, "env": variables | servers.environment(0)}
        with subprocess.Popen(host.ending_with_parent(command), **how) as process:
            try:
                yield
            finally:
                process.kill()


@pytest.mark.parametrize(("file", "lost"), [("fixed.properties", 0), ("sink.properties", 30)])
def test_the_real_connect_sink_is_in_flight_while_its_catalog_is_down_and_its_loss_is_found(past, file, lost):
    first, second, third = recent(past, 3)
    past.create(f"{past.group}.control", partitions=1)
    with closing(StoreServers()) as servers, pytest.MonkeyPatch.context() as patch:
        s3, catalog = servers.s3(), servers.catalog()
        catalog.namespace("shop")
        commits, client = (
            catalog.proxy.watch("lake", partial(requests.recognise, "shop.orders")),
            RestCatalog(catalog.uri),
        )
        patch.setenv("SECRET", s3.secret_key)
        keys = {"endpoint": s3.endpoint, "access_key": s3.access_key, "secret_key": "{env:SECRET}"}
        reconcile = partial(past.reconcile, *store(catalog=catalog.uri, table="shop.orders", **keys), "--began", "1h")

        def announce(records):
            """Return the trap that holds the commits."""
            outage = commits.set(HttpTrap(name="outage", action="withhold", lasts=True))
            past.write(past.inputs, records)
            until("the commit", lambda: outage.hits, deadline_s=90)
            offsets = past.cluster.admin.group_offsets(past.group)
            assert {at: offset for at, (offset, _) in offsets.items()} == past.cluster.ends(past.inputs)
            return outage

        def await_rows(number):
            def has_them():
                snapshots = client.ask("GET", client.table("shop.orders"))["metadata"]["snapshots"]
                return any(int(each["summary"]["total-records"]) >= number for each in snapshots)

            until(f"{number} rows", has_them, deadline_s=90, every_s=0.3)

        with worker(past, servers, file):
            outage = announce(first)
            found = reconcile()
            assert (found.inputs, found.findings) == ({"in-flight": 30}, {})
        outage.end_with(None)
        # The loss needs a coordinator that has never committed, and an empty cycle may have come first.
        past.cluster.admin.delete_group(f"{past.group}-coord")
        past.write(past.inputs, second)
        with worker(past, servers, file):
            await_rows(60 - lost)
            outage = announce(third)
            found, right = reconcile(*past.state), ("invalid", places(first)) if lost else ("valid", [])
            assert (found.verdict, found.lost, found.inputs["in-flight"]) == (*right, 30), found.reasons
            outage.end()
            await_rows(90 - lost)
            found = reconcile()
            assert (found.verdict, found.lost, found.inputs["matched"]) == (*right, 90 - lost)


def record_of(name, /, **fields):
    return {"type": "record", "name": name, "fields": [{"name": key, "type": each} for key, each in fields.items()]}


FILES = ["null", {"type": "array", "items": record_of("file", record_count="long")}]
TABLE = record_of("table", name="string", table_uuid=["null", {"type": "fixed", "name": "uuid", "size": 16}])
ASSIGNMENT = record_of("assignment", topic="string", partition="int", offset=["null", "long"])
PAYLOADS = {
    1: record_of("written", table_reference=TABLE, data_files=FILES, delete_files="null"),
    2: record_of("complete", assignments={"type": "array", "items": ASSIGNMENT}),
}


class Sink:
    """Writes what the sink would, for the states in which the real one is hard to catch."""

    def __init__(self, past):
        self.past, self.topic, (self.folder, self.options) = past, f"{past.group}.control", in_folder(past)
        past.create(self.topic, partitions=2)
        self.folder.mkdir()
        with stores.iceberg_table(self.folder, pa.schema({"id": pa.string(), "iban": pa.string()})) as table:
            self.uuid = table.metadata.table_uuid

    def events(self, inputs, *, partition=0, group=None, table=None):
        def encoded(kind, **payload):
            schema, out = record_of("event", type="int", group_id="string", payload=PAYLOADS[kind]), io.BytesIO()
            event = {"type": kind, "group_id": group or self.past.group, "payload": payload}
            fastavro.schemaless_writer(out, schema, event)
            text = json.dumps(schema).encode()
            return Record(partition, "worker", b"\xc2\x01" + len(text).to_bytes(2) + text + out.getvalue(), now_ms())

        reference = {"name": "orders", "table_uuid": (table or self.uuid).bytes}
        ends = {each.partition: each.offset + 1 for each in inputs}
        assigned = [{"topic": self.past.inputs, "partition": n, "offset": ends.get(n)} for n in range(3)]
        written = encoded(1, table_reference=reference, data_files=[{"record_count": len(inputs)}], delete_files=None)
        return [written, encoded(2, assignments=assigned)]

    def announce(self, inputs, **how):
        self.past.commit(self.past.write(self.past.inputs, inputs))
        self.past.transact(self.topic, [(self.events(inputs, **how), True)])

    def commit(self, inputs):
        ends = {partition: end for (_, partition), end in self.past.cluster.ends(self.topic).items()}
        told = {f"kafka.connect.offsets.{self.topic}.{self.past.group}": json.dumps(ends)}
        stores.to_iceberg(self.folder, rows(inputs), snapshot_properties=told)

    def skip(self):
        """The coordinator ends a cycle without a commit to the table."""
        ends = [TopicPartition(*at, end) for at, end in self.past.cluster.ends(self.topic).items()]
        with closing(Consumer({**self.past.settings, "group.id": f"{self.past.group}-coord"})) as consumer:
            consumer.commit(offsets=ends, asynchronous=False)


def test_announced_files_wait_until_the_coordinator_has_passed_them(past, monkeypatch):
    (first, second), sink = recent(past, 2), Sink(past)
    increment = partial(past.reconcile, *sink.options, *past.state)
    sink.announce(first)
    sink.commit(first)
    sink.announce(second, partition=1)
    found = increment()
    assert (found.verdict, found.inputs) == ("valid", {"matched": 30, "in-flight": 30})
    with monkeypatch.context() as patch:
        patch.delattr(reconciling, "session")
        assert increment().verdict == "valid"
    assert past.reconcile(*sink.options, "--max-lag", "1s").inputs == {"matched": 30, "stalled": 30}
    sink.skip()
    assert increment().lost == places(second)


def test_only_committed_announcements_of_this_group_for_this_table_count(past, monkeypatch):
    (first, second, third), sink = recent(past, 3), Sink(past)
    opened = partial(connect.announced, name="", group=past.group, admin=past.cluster.admin)

    def announced():
        with stores.iceberg_table(sink.folder) as table:
            found = opened(
                json.loads(table.metadata.model_dump_json()), connection=Connection.of(past.cluster.bootstrap("INSIDE"))
            )
        return sorted(found.starts.values()), found.doubt

    sink.announce(first)
    sink.commit(first)
    sink.announce(second, table=uuid.uuid4())
    past.write(past.inputs, third)
    past.transact(sink.topic, [(sink.events(third, group=f"{past.group}-other"), True), (sink.events(third), False)])
    assert announced() == ([], "")
    sink.skip()
    (producer := past.transactional()).begin_transaction()
    past.write(sink.topic, sink.events(third, partition=1), producer)
    assert announced() == ([20] * 3, ""), "its offsets may show before its marker"
    producer.commit_transaction(60)
    monkeypatch.setattr(connect, "_BACK_FIRST", 1)
    assert announced() == ([20] * 3, "")
    past.cluster.admin.delete_records({(sink.topic, 0): past.cluster.ends(sink.topic)[sink.topic, 0]})
    past.commit(third)
    found = past.reconcile(*sink.options)
    assert (found.verdict, found.inputs["undecided"]) == ("unknown", 60) and "has announced files in" in found.reasons
    past.write(sink.topic, [Record(0, "worker", past.group, now_ms())])
    assert "are not the events of" in announced()[1]


def test_rows_on_a_branch_are_not_lost_until_it_is_published_without_them(past):
    (first, second), (folder, options) = recent(past, 2), in_folder(past)
    past.commit(past.write(past.inputs, first + second))
    stores.to_iceberg(folder, rows(first))
    with stores.iceberg_table(folder) as table:
        table.manage_snapshots().create_branch(table.current_snapshot().snapshot_id, "audit").commit()
    stores.to_iceberg(folder, rows(second[1:]), branch="audit")
    found = past.reconcile(*options, *past.state)
    assert (found.verdict, found.inputs) == ("unknown", {"matched": 30, "undecided": 30})
    assert "the store's key branch=audit reads it" in found.reasons
    assert past.reconcile(*options, "--output-key", "branch=audit").lost == [second[0].place]
    with stores.iceberg_table(folder) as table:
        table.manage_snapshots().set_current_snapshot(ref_name="audit").commit()
    assert past.reconcile(*options, *past.state).lost == [second[0].place]


def test_increments_outlast_tokens_and_keys_and_keep_none(past, monkeypatch, capfd):
    monkeypatch.setenv("CREDENTIAL", f"{catalogs.CLIENT}:{catalogs.SECRET}")
    first, second = recent(past, 2)
    with catalogs.started(past.folder) as lake:
        options = store(catalog=lake.url, table="shop.eu.orders", credential="{env:CREDENTIAL}")
        for inputs, lost in ((first, []), (second, second[:1])):
            past.commit(past.write(past.inputs, inputs))
            lake.append(rows(inputs[len(lost) :]))
            found = past.reconcile(*options, *past.state)
            assert (found.verdict, found.lost) == ("invalid" if lost else "valid", places(lost))
            lake.tokens.clear()
            lake.expiries = dict.fromkeys(lake.expiries, 0)
    assert "Hunter" not in "".join(capfd.readouterr())
    assert [each for each in past.folder.rglob("*") if each.is_file() and b"Hunter" in each.read_bytes()] == []
