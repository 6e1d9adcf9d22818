"""Audit, reconcile and run on a cluster of which onceproof has an address and a properties file, and nothing else."""

import json
import re
import shutil
import sqlite3
import subprocess
import sys
import threading
import time
from contextlib import closing, contextmanager
from itertools import count
from pathlib import Path

import pyarrow.parquet as pq
import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

import onceproof
from onceproof.cli import main
from onceproof.harness.base import host, paths
from onceproof.harness.base.deadlines import until
from onceproof.harness.cluster.external.access import brokers, connection
from onceproof.harness.cluster.external.creations import Creations
from onceproof.harness.codecs import registry_client
from onceproof.harness.codecs.codec import Codec
from onceproof.harness.codecs.embedded_registry import EmbeddedRegistry
from onceproof.harness.codecs.encoders import encoder
from tests.chaos import their_cluster
from tests.chaos.past import Past, copies, payments
from tests.chaos.their_cluster import PASSWORD, STORE_PASSWORD

LONG = pytest.mark.long
ID = "json: $.id"


@pytest.fixture(scope="module")
def theirs(tmp_path_factory):
    small = {"offsets.topic.num.partitions": 4, "transaction.state.log.num.partitions": 4}
    with their_cluster.started(tmp_path_factory.mktemp("theirs"), **small) as cluster:
        yield with_foreign(cluster)


def with_foreign(cluster):
    """Let the user `tester` run, and give the cluster a topic and a group that this user could destroy."""
    cluster.create("op-foreign")
    write(cluster, "op-foreign", [order(1)])
    commit(cluster, "op-theirs", "op-foreign")
    for kind in ("TOPIC", "GROUP", "TRANSACTIONAL_ID"):
        cluster.allow("tester", "ALL", kind, "op-", prefixed=True)
    cluster.allow("tester", "READ", "TOPIC", "__", prefixed=True)
    return cluster


def order(number, **more):
    return json.dumps({"id": f"o{number}", "amount": number % 97, **more}).encode()


def write(theirs, topic, values, partition=0, **options):
    producer = Producer({"bootstrap.servers": theirs.bootstrap("INSIDE")})
    for value in values:
        producer.produce(topic, value, partition=partition, **options)
    assert producer.flush(30) == 0


def commit(theirs, group, topic, offset=None):
    consumer = Consumer({"bootstrap.servers": theirs.bootstrap("INSIDE"), "group.id": group})
    offsets = [TopicPartition(*place, end if offset is None else offset) for place, end in theirs.ends(topic).items()]
    until("the commit", lambda: consumer.commit(offsets=offsets, asynchronous=False), deadline_s=60)
    consumer.close()


def access(theirs, user="reader", listener="CLIENTS", **how):
    return ["--bootstrap", theirs.bootstrap(listener), "--command-config", str(theirs.file(user, **how))]


@contextmanager
def billing(theirs, name, records, *planted):
    """Run a pipeline, which has processed so many orders, while further ones come."""
    theirs.create(f"{name}-orders", f"{name}-invoices")
    producer, stop = (
        Producer({"bootstrap.servers": theirs.bootstrap("INSIDE"), "enable.idempotence": True}),
        threading.Event(),
    )

    def send():
        for number in count():
            if number >= records and stop.wait(0.005):
                break
            producer.produce(f"{name}-orders", order(number), partition=number % 3)
            if number % 50_000 == 0:
                producer.flush(60)
        producer.flush(60)

    names = theirs.bootstrap("INSIDE"), f"{name}-orders", f"{name}-invoices", name
    command = host.ending_with_parent([sys.executable, str(Path(__file__).with_name("billing.py")), *names, *planted])
    sender = threading.Thread(target=send)
    sender.start()
    with subprocess.Popen(command) as pipeline:
        try:
            done = lambda: sum(offset for offset, _ in theirs.admin.group_offsets(name).values()) > records  # noqa: E731
            until("the pipeline to catch up", done, deadline_s=300, every_s=1)
            yield ["--input", names[1], "--output", names[2], "--id", ID]
        finally:
            stop.set()
            sender.join(90)
            pipeline.kill()


def reconciled(tmp_path, *arguments):
    found = tmp_path / "found.json"
    status = main.main(["reconcile", *arguments, "--wait", "2", "--runs", str(tmp_path), "--json", str(found)])
    document = json.loads(found.read_text())
    assert status == (document["results"]["verdict"] != "valid")
    return document


def ids(document, cls):
    table = Path(document["folder"]) / f"{cls}.parquet"
    return [json.loads(each)["id"] for each in pq.read_table(table)["value"].to_pylist()] if table.exists() else []


@LONG
@pytest.mark.parametrize("records", [3_000, 1_000_000])
def test_a_dropped_and_a_doubled_record_are_found_while_the_pipeline_runs(theirs, tmp_path, records):
    with billing(theirs, f"wrong{records}", records, "o1234", "o2345") as topics:
        found = reconciled(tmp_path, *access(theirs), *topics, "--group", f"wrong{records}")
        done = onceproof.audit(bootstrap=theirs.bootstrap(), command_config=theirs.file("reader"))
    assert (ids(found, "lost"), ids(found, "duplicate")) == (["o1234"], ["o2345"] * 2)
    assert [(each["cls"], each["inputs"]) for each in found["results"]["findings"]] == [("duplicate", 1), ("lost", 1)]
    assert found["results"]["counts"]["inputs"] > records and "o1234" in Path(found["report"]).read_text()
    assert done.verdict == "valid" and done.compared["spans"] > 0


def test_the_balance_of_topics_with_a_past(theirs, tmp_path):
    past, inputs = Past(theirs, tmp_path), payments()
    past.commit(past.write(past.inputs, inputs)[:-3])
    again = [each.output(ms=inputs[-1].ms) for each in inputs[300:310]]
    outputs = past.write(past.outputs, [*copies(inputs[:-3], without=[500]), *again])
    past.delete(past.outputs, outputs[:150])
    found = past.reconcile("--id", ID)
    assert found.inputs == {"matched": 736, "lost": 1, "duplicate": 10, "in-flight": 3, "expired": 150}
    assert found.incidents == [("lost", "", 1), ("duplicate", "rewind", 10)] and found.lost == [inputs[500].place]


def test_a_loss_stays_open_until_its_output_comes(theirs, tmp_path):
    past, inputs = Past(theirs, tmp_path), payments(30)
    past.processed(inputs, copies(inputs, without=[20]))
    assert [past.reconcile("--id", ID, *past.state).items["lost"] for _ in range(2)] == [(1, 1, 0, 0), (0, 1, 0, 0)]
    past.write(past.outputs, copies(inputs[20:21]))
    assert past.reconcile("--id", ID, *past.state, *access(theirs)).items == {"lost": (0, 0, 1, 0)}
    assert json.loads((tmp_path / "state" / "state.json").read_text())["epochs"][f"outputs/{past.outputs}"]["2"] == {
        "0": 10
    }


@LONG
def test_nothing_is_found_in_the_right_twin(theirs, tmp_path):
    records = 3_000
    with billing(theirs, "right", records) as topics:
        for group in (["--group", "right"], []):
            results = reconciled(tmp_path, *access(theirs), *topics, *group)["results"]
            assert results["verdict"] == "valid" and results["counts"]["inputs"] > records


def summary(document):
    results = document["results"]
    return {each["cls"]: sorted(it["id"] for it in each["samples"]) for each in results["findings"]} or results[
        "verdict"
    ]


@LONG
def test_what_has_expired_or_is_in_flight_is_no_finding(theirs, tmp_path):
    theirs.create("old-in", "old-out", partitions=1)
    day_ago = round(time.time() * 1000) - 86_400_000
    write(theirs, "old-in", map(order, range(50)), timestamp=day_ago)
    write(theirs, "old-in", [order(30), *map(order, range(50, 100))])
    write(theirs, "old-out", [order(each) for each in range(50) if each != 40], timestamp=day_ago)
    write(theirs, "old-out", [order(each) for each in (30, *range(50, 90)) if each not in (70, 80)])
    commit(theirs, "old", "old-in", 91)
    simple = [*access(theirs, "mutual", "MUTUAL"), "--input", "old-in", "--output", "old-out", "--id", ID]
    late = threading.Timer(10, write, (theirs, "old-out", [order(80)]))
    late.start()
    described = {"inputs": {"old-in": {}}, "outputs": {"old-out": {"input": ID}}, "app": {"group": "old"}}
    how = {
        "bootstrap": theirs.bootstrap(),
        "command_config": theirs.file("reader", mechanism="PLAIN"),
        "runs": tmp_path,
    }
    [lost] = onceproof.reconcile(described, wait_s=15, **how).results.findings
    assert [each["id"] for each in lost.samples] == ["o40", "o70"]
    assert summary(reconciled(tmp_path, *simple, "--since", "1h")) == "valid"  # without a position, o70 is in flight
    assert summary(reconciled(tmp_path, *simple, "--since", "1h", "--max-lag", "10s")) == {"lost": ["o70"]}
    assert summary(reconciled(tmp_path, *simple, "--group", "old", "--until", "1h")) == {"lost": ["o40"]}
    theirs.admin.delete_records({("old-in", 0): 10, ("old-out", 0): 45})
    found = reconciled(tmp_path, *simple, "--group", "old")
    assert summary(found) == {"lost": ["o70"]} and found["balances"][0]["inputs"]["expired"] == 35
    by_content = reconciled(tmp_path, *simple[:-1], "json: $.name", "--group", "old")  # no record has that id
    assert ids(by_content, "lost") == ["o70"]


@LONG
def test_tables_and_a_duplicate_that_comes_during_the_wait(theirs, tmp_path):
    theirs.create("rows-in", "rows-out", partitions=1)
    write(theirs, "rows-in", [*map(order, range(9)), None], headers={"h": "1"})
    write(theirs, "rows-out", map(order, range(8)))
    commit(theirs, "rows", "rows-in")
    threading.Timer(6, write, (theirs, "rows-out", [order(8)] * 2)).start()
    with closing(sqlite3.connect(tmp_path / "shop.sqlite")) as database, database:
        database.execute("CREATE TABLE invoices (id TEXT, amount TEXT)")
        database.executemany(
            "INSERT INTO invoices VALUES (?, 1)", [(f"o{each}",) for each in (0, 1, 2, 2, 4, 5, 6, 7, 8)]
        )
    outputs = {"rows-out": {"input": ID}, "invoices": {"input": ID, "jdbc": "{env:SHOP}"}}
    how = {"bootstrap": theirs.bootstrap(), "command_config": theirs.file("reader"), "runs": tmp_path, "wait_s": 12}
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SHOP", f"jdbc:sqlite:{tmp_path}/shop.sqlite")
        done = onceproof.reconcile({"inputs": {"rows-in": {}}, "outputs": outputs, "app": {"group": "rows"}}, **how)
    found = {"folder": done.folder}
    assert (ids(found, "lost"), sorted(ids(found, "duplicate"))) == (["o3"], ["o2", "o2", "o8", "o8"])
    assert [each.says[:17] for each in done.results.reasons] == ["1 input has no id"]
    with pytest.raises(onceproof.BadInput, match="nothing"):
        onceproof.reconcile({"inputs": {"rows-in": {}}, "outputs": {"rows-out": {"input": "sql: nothing"}}}, **how)


@LONG
def test_a_model_of_avro_inputs_and_outputs_on_another_cluster(theirs, tmp_path):
    theirs.create("avro-in", "avro-out", "totals", partitions=1)
    schema = {
        "type": "record",
        "name": "Order",
        "fields": [{"name": "id", "type": "int"}, {"name": "cents", "type": "int"}],
    }
    registry = EmbeddedRegistry()
    try:
        known = registry_client.register(registry.url, "avro-in-value", Codec(format="avro", schema=json.dumps(schema)))
        write(
            theirs, "avro-in", [b"\0" + known.to_bytes(4, "big") + bytes([2 * each, 2 * each]) for each in range(1, 10)]
        )
        write(theirs, "avro-out", [json.dumps({"id": each, "euros": each + (each == 4)}) for each in range(1, 9)])
        for key, total in (("0", 6), ("0", 9), ("1", 12), ("2", 16)):
            write(theirs, "totals", [str(total)], key=key)
        commit(theirs, "avro", "avro-in", 8)
        (tmp_path / "order.avsc").write_text(json.dumps(schema))
        head = (
            f'[inputs.avro-in]\nvalue_format = {{ name = "avro", registry = true, schema = "{tmp_path}/order.avsc" }}\n'
        )
        each = f'[outputs.avro-out]\ninput = "{ID}"\n[model]\nsql = "SELECT number, value.cents AS euros FROM inputs"'
        sql = "SELECT string(value.id % 3) AS key, sum(value.cents) AS value FROM inputs GROUP BY 1"
        by_key = f'[outputs.totals]\n[model]\ncompare = "final-per-key"\nsql = "{sql}"'
        other = ["--output-bootstrap", theirs.bootstrap("INSIDE"), "--group", "avro", "--schema-registry", registry.url]
        for tables, expected in ((each, {"corrupted": 1}), (by_key, {"wrong-aggregate": 1})):
            (tmp_path / "billing.toml").write_text(head + tables)
            found = reconciled(tmp_path, *access(theirs), str(tmp_path / "billing.toml"), *other)
            assert {each["cls"]: each["count"] for each in found["results"]["findings"]} == expected
    finally:
        registry.close()


@LONG
def test_a_schema_that_only_an_early_record_names(theirs, tmp_path):
    theirs.create("evolved-in", "evolved-out", partitions=1)
    with closing(EmbeddedRegistry()) as registry:
        values = []
        for name, numbers in (("Old", range(1)), ("New", range(1, 300))):
            schema = json.dumps({"type": "record", "name": name, "fields": [{"name": "id", "type": "int"}]})
            encode = encoder(
                Codec(format="avro", schema=schema, registry=True), registry_url=registry.url, subject=name
            )
            values += [encode({"id": each}) for each in numbers]
        write(theirs, "evolved-in", values)
        write(theirs, "evolved-out", [values[0], *values])
        topics = ["--input", "evolved-in", "--output", "evolved-out", "--id", ID]
        found = reconciled(tmp_path, *access(theirs), *topics, "--format", "avro", "--schema-registry", registry.url)
    assert {each["cls"]: each["count"] for each in found["results"]["findings"]} == {"duplicate": 2}


@pytest.mark.parametrize(
    ("user", "listener", "how", "says"),
    [
        ("reader", "CLIENTS", {"password": "wrong-one"}, "invalid credentials"),
        ("reader", "CLIENTS", {"trusted": "other"}, "a truststore with the brokers' CA"),
        pytest.param(None, "LOST", {}, "advertises 127.0.0.1:", marks=LONG),
        pytest.param(None, "CLIENTS", {}, "security.protocol PLAINTEXT", marks=LONG),
        ("narrow", "CLIENTS", {}, "the ACL Read on Topic op-foreign"),
    ],
)
def test_what_keeps_it_out_gets_one_line(theirs, capfd, user, listener, how, says):
    reach = access(theirs, user, listener, **how) if user else ["--bootstrap", theirs.bootstrap(listener)]
    assert main.main(["audit", *reach, "--topics", "op-foreign"]) == 2
    told = capfd.readouterr().err
    assert says in told and told.count("\n") == 1 and "wrong-one" not in told


@pytest.mark.parametrize("codec", ["utf-8-sig", "utf-16"])
def test_a_file_with_a_byte_order_mark_connects_with_tls_or_not_at_all(theirs, tmp_path, capfd, codec):
    file = tmp_path / "client.properties"
    file.write_text(
        "security.protocol=SASL_SSL\n" + theirs.file("reader").read_text().replace("security.protocol", "#"), codec
    )
    assert sorted(brokers(connection(theirs.bootstrap(), file))) == sorted(theirs.ports)
    file.write_text("kafka.security.protocol=SSL\n", codec)
    assert main.main(["audit", "--bootstrap", theirs.bootstrap("INSIDE"), "--command-config", str(file)]) == 2
    assert "line 1 asks for TLS" in capfd.readouterr().err


@LONG
def test_an_audit_names_the_acl_that_it_lacks(theirs):
    theirs.allow("narrow", "READ", "TOPIC", "wrong", prefixed=True)
    theirs.create("wrong-and-empty")
    done = onceproof.audit(bootstrap=theirs.bootstrap(), command_config=theirs.file("narrow"))
    assert done.verdict == "unknown" and "the ACL Read on Topic __transaction_state is missing" in done.reasons[0].says


@pytest.fixture(autouse=True)
def in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def described(theirs, tmp_path, more="", client="librdkafka"):
    """Write the copier of a client library, with its description for this cluster."""
    shutil.copytree(paths.applications_dir() / "clients" / client, tmp_path, dirs_exist_ok=True)
    text = re.sub(r"\[app\.python]\n.*\n", "", (tmp_path / "app.toml").read_text())
    cluster = f'\n[cluster]\nbootstrap = "{theirs.bootstrap()}"\ncommand_config = "{theirs.file("tester")}"\n'
    (tmp_path / "app.toml").write_text(text + cluster + more)
    return tmp_path / "app.toml"


def state(theirs):
    topics = {name for name in theirs.admin.topics() if not name.startswith("__")}
    return topics, theirs.admin.groups(), theirs.ends("op-foreign"), theirs.admin.group_offsets("op-theirs")


def with_passwords(*folders):
    files = (path for folder in folders for path in folder.rglob("*") if path.is_file())
    return [path for path in files if any(each.encode() in path.read_bytes() for each in (PASSWORD, STORE_PASSWORD))]


@pytest.mark.long
def test_a_run_needs_the_flag_and_leaves_the_cluster_as_it_was(theirs, tmp_path, capsys):
    before = state(theirs)
    fault = '[[faults]]\nname = "drop-response"\ntarget = "worker-0"\napi = "EndTxn"\nat_s = 1\nlasts_s = 1\n'
    command = ["run", str(described(theirs, tmp_path, fault)), "--seed", "1", "--runs", str(tmp_path / "runs")]
    assert main.main(command) == 2 and "allowed only with --allow-writes" in capsys.readouterr().err
    assert main.main([*command, "--allow-writes"]) == 0
    until("the cluster to be as before", lambda: state(theirs) == before, deadline_s=10)
    assert with_passwords(tmp_path) == []


@LONG
@pytest.mark.parametrize(
    ("old", "new", "says"),
    [
        (
            '"{topic:copies}"',
            '"op-foreign"',
            "was refused: the topic op-foreign existed before the run",
        ),
        ('"{group}"', '"op-theirs"', "JoinGroup was refused: the group op-theirs existed before the run"),
        ("[outputs.copies]", '[outputs.copies]\ntopic = "op-foreign"', "the topic op-foreign already exists"),
        ("[app]", '[app]\ngroup = "op-theirs"', "the group op-theirs already exists"),
    ],
)
def test_topics_and_groups_that_exist_are_refused(theirs, tmp_path, old, new, says):
    before, file = state(theirs), described(theirs, tmp_path)
    file.write_text(file.read_text().replace(old, new))
    results = onceproof.run_scenario(file, seed=1, runs=tmp_path, allow_writes=True).results
    assert any(says in each.says for each in results.reasons), results.reasons
    until("the cluster to be as before", lambda: state(theirs) == before, deadline_s=10)


@LONG
def test_a_battery_on_four_brokers_and_what_a_killed_one_leaves(tmp_path, tmp_path_factory, capsys):
    with their_cluster.started(tmp_path_factory.mktemp("four"), (0, 7, 1001, 1002)) as cluster:
        before, file = state(with_foreign(cluster)), described(cluster, tmp_path, client="java")
        command = ["battery", str(file), "--allow-writes", "--runs", str(tmp_path / "runs")]
        with subprocess.Popen([sys.executable, "-m", "onceproof.cli.main", *command]) as killed:
            until("a group of the run", lambda: cluster.admin.groups() > before[1], deadline_s=120)
            killed.kill()
        assert state(cluster) != before and with_passwords(tmp_path, paths.clusters_dir()) == []
        assert main.main(["clean"]) == 0
        until("the cluster to be as before", lambda: state(cluster) == before, deadline_s=10)
        status, page = main.main(command), (tmp_path / "runs" / "battery.md").read_text()
        assert status == 0 and "- roll-brokers: it acts on a node" in page, page
        until("the cluster to be as before", lambda: state(cluster) == before, deadline_s=10)
    assert with_passwords(tmp_path, paths.clusters_dir()) == []


@LONG
def test_a_group_is_deleted_whose_member_was_killed_in_its_first_rebalance(theirs, tmp_path):
    group, creations = "op-1a2b3c4d-7-group", Creations(tmp_path)
    creations.add({}, [group])
    settings = {"bootstrap.servers": theirs.bootstrap("INSIDE"), "group.id": group}
    joins = f"import confluent_kafka as k; c = k.Consumer({settings}); c.subscribe(['op-foreign']); c.poll(60)"
    with subprocess.Popen([sys.executable, "-c", joins]) as member:
        until("a member", lambda: theirs.admin.members(group), deadline_s=30, every_s=0.02)
        member.kill()
    assert creations.delete(theirs.admin) == ([f"group {group}"], [])
    assert not creations and group not in theirs.admin.groups()
