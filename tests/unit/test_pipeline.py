"""Scenarios compile to a pipeline with the application's own names, and what does not fit is refused in a line."""

import socket
import threading
from types import SimpleNamespace

import jpype
import pytest

from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.cluster.admin_api import admin
from onceproof.harness.context.fixed_port import FixedPort
from onceproof.harness.context.owned_resources import OwnedResources
from onceproof.harness.migration import pipeline_file
from onceproof.harness.model.applications import templates
from onceproof.harness.model.pipelines.names import names_of_run
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios.scenario import parse
from onceproof.harness.model.stores.databases import transaction
from onceproof.suite.shrinking import smaller
from onceproof.workloads.processes.destinations import murmur2
from tests.mutants import apart

SHOP = {
    "name": "shop",
    "about": "A join.",
    "app": {"command": ["shop"], "group": "billing", "transactional_id": "billing-{instance}"},
    "inputs": {
        "customers": {"preload": True, "records": 10, "partitions": 2, "topic": "Customers_1"},
        "orders.v2": {"partitions": 3},
    },
    "outputs": {"joined": {"input": "key", "value_format": "long", "config": {"cleanup.policy": "compact"}}},
}


def shop(app=None, **tables):
    return parse({**SHOP, "app": {**SHOP["app"], **(app or {})}, **tables}, where="shop.toml")


def test_names_are_generated_or_the_applications_own():
    run = names_of_run("abc", 7, shop().pipeline)
    assert run.topics == {"orders.v2": "op-abc-7-orders.v2", "customers": "Customers_1", "joined": "op-abc-7-joined"}
    assert (run.group, run.transactional_id(1), run.input) == ("billing", "billing-1", "op-abc-7-orders.v2")
    assert list(names_of_run("abc", 7, shop({"names": "fixed"}).pipeline).topics.values()) == [
        "orders.v2",
        "Customers_1",
        "joined",
    ]


@pytest.mark.parametrize(
    ("tables", "needed"),
    [
        ({}, False),
        ({"outputs": {"joined": {"input": "sql: value"}}}, True),
        ({"inputs": {"orders": {"id": "sql: key"}}}, True),
        ({"model": {"sql": "SELECT number, key FROM orders_v2"}}, True),
    ],
)
def test_spark_is_asked_about_a_description_only_if_it_has_sql(tables, needed):
    assert shop(**tables).own_sql == needed


def test_the_contract_of_a_workload_is_part_of_its_pipeline():
    def of(name):
        return parse({"name": "a", "about": "A.", "workload": {"name": f"{apart.__file__}:{name}"}}, where="a").pipeline

    assert (of("UNNAMED").level, of("ANYWHERE").expectation.placed) == (0, False)


def test_partition_indexes_count_through_the_sources():
    pipeline = shop().pipeline
    places = [(each.name, partition) for each, partition in map(pipeline.source_at, range(5))]
    assert places == [*(("orders.v2", each) for each in range(3)), ("customers", 0), ("customers", 1)]


def test_workers_are_numbered_through_the_stages():
    stages = {"a": {"reads": ["orders.v2", "customers"], "instances": 2}, "b": {"reads": ["joined"], "command": ["b"]}}
    loaded = shop({"stages": stages, "group": ""})
    run = names_of_run("abc", 7, loaded.pipeline)
    assert (loaded.workload.workers, loaded.pipeline.claim.position) == (3, "transactional")
    assert [run.read_by(worker)[0] for worker in range(3)] == ["op-abc-7-group-a"] * 2 + ["op-abc-7-group-b"]
    assert [each.command for each in loaded.app.programs] == [("shop",), ("b",)]


def test_a_scenario_and_its_pipeline_are_read_as_they_were_written(tmp_path):
    loaded = shop({"names": "fixed"})
    pipeline_file.write(loaded.pipeline.of_run("op"), tmp_path)
    assert pipeline_file.read(tmp_path) == loaded.pipeline.of_run("op")
    (tmp_path / "plan.json").write_text(plan.make(loaded, 1).to_json())
    read = plan.read(tmp_path / "plan.json").scenario
    assert read.pipeline == loaded.pipeline == smaller.scenario_of(smaller.document(read)).pipeline


def test_a_plan_keeps_the_order_of_inputs_and_stages(tmp_path):
    stages = {"split": {"reads": ["z", "a"]}, "count": {"reads": ["joined"]}}
    loaded = shop({"stages": stages, "group": ""}, inputs={"z": {}, "a": {"records_per_s": 5}})
    (tmp_path / "plan.json").write_text(plan.make(loaded, 1).to_json())
    assert plan.read(tmp_path / "plan.json").scenario.pipeline == loaded.pipeline


def test_a_password_of_the_registry_is_not_taken_or_shown():
    assert shop({"schema_registry": "https://me:{env:PASSWORD}@127.0.0.1:8081"}).app.schema_registry
    for url in ("https://me:hunter2@127.0.0.1", "me:hunter2@127.0.0.1"):
        with pytest.raises(BadInput, match=r"app\.schema_registry: allowed: ") as refused:
            shop({"schema_registry": url})
        assert "hunter2" not in str(refused.value)


def test_a_table_is_dropped_only_if_the_run_has_created_it(tmp_path):
    url, created, other = f"jdbc:sqlite:{tmp_path}/db", OwnedResources(), OwnedResources()
    created.table(url, "orders", "number bigint")
    with pytest.raises(HarnessError, match="already exists"):
        other.table(url, "orders", "number bigint")
    for each, left in ((other, 1), (created, 0)):
        each.drop_tables()
        with transaction(url) as cursor:
            assert cursor.execute("SELECT count(*) FROM sqlite_master").fetchone() == (left,)


@pytest.mark.parametrize(
    ("text", "filled"),
    [
        ("{group}-{topic:orders.v2}", "g-{group}"),
        ("echo ${HOME} ${path} ${file:/etc/x:key}", None),
        ('{"server": {"port": 0}}', None),
        ('{"group": "{group}"}', '{"group": "g"}'),
        ("{{group}} {{other}} %d{ISO8601} {0} {}", "{group} {other} %d{ISO8601} {0} {}"),
    ],
)
def test_braces(text, filled):
    values = {"group": "g", "topic:orders.v2": "{group}"}
    assert (templates.unknown(text, values), templates.fill(text, values)) == ("", filled or text)


def test_a_configuration_file_is_filled_for_each_instance(tmp_path):
    (tmp_path / "app.in").write_text("servers={bootstrap}\nid={transactional_id}\nin={topic:customers}\nhome=${HOME}\n")
    loaded = shop(
        {"folder": str(tmp_path), "files": {"a.properties": "app.in"}, "command": ["x", "{file:a.properties}"]}
    )
    run = names_of_run("abc", 7, loaded.pipeline)
    [_, path], _ = loaded.app.filled(run, 1, bootstrap="b:1", database="", state=tmp_path / "state" / "worker-1")
    assert (tmp_path / path).read_text() == "servers=b:1\nid=billing-1\nin=Customers_1\nhome=${HOME}\n"
    (tmp_path / "app.in").write_text("servers={bootstrp}")
    with pytest.raises(
        BadInput, match=r"app\.files\.a\.properties: \{bootstrp\}: unknown placeholder; allowed: .*\{\{bootstrp\}\}"
    ):
        shop({"folder": str(tmp_path), "files": {"a.properties": "app.in"}})


def output(**keys):
    return {"outputs": {"joined": {"input": "key", **keys}}}


WRONG = [
    (output(partition="input", partitions=2), 'partitions: 2; allowed with partition = "input": 3 or more'),
    (output(value_format={"name": "avro", "schema": "a\0b"}), "outputs.joined.value_format.schema: "),
    (
        {"inputs": {"a": {"value": "a.csv"}, "b": {}}, **output(from_inputs=["a", "b"])},
        "outputs.joined.input: the output comes from several inputs that have no `id`; allowed: header: input-number",
    ),
    (
        {"app": {"guarantee": "at-least-once"}, "model": {"sql": "SELECT 1", "compare": "steps"}},
        "model.compare: steps; allowed with at-least-once: each, final-per-key",
    ),
    ({"load": {"aborted": 0.1}}, "load: cannot be combined with [inputs.NAME]"),
    ({"inputs": {"joined": {}}}, "outputs.joined: an input has the same name"),
    ({"inputs": {"a.b": {}, "a-b": {}}}, "two inputs would get the same view name"),
    ({"inputs": {"a": {"preload": True, "records": 1}}}, "inputs.a.preload: allowed only if there is another input"),
    ({"inputs": {"a": {}, "b": {"preload": True}}}, "inputs.b.records: missing"),
    ({"inputs": {"a": {"records": 5}}}, "inputs.a.records: 5; allowed only with preload"),
    ({"inputs": {"a": {"value_format": "avro"}}}, "inputs.a.value_format.schema: missing"),
    (
        {"inputs": {"a": {"file": True, "partitions": 2}}},
        "inputs.a.partitions: allowed only for a topic, not for a file",
    ),
    ({"inputs": {"a": {"file": True}}, "done": {"by": "group"}}, 'done.by: "group" cannot be combined'),
    (output(topic="a b"), "outputs.joined.topic: allowed: up to 249 letters"),
    (output(topic="__consumer_offsets"), "outputs.joined.topic: allowed: "),
    (output(topic="Customers_1"), "Customers_1 is named twice"),
    (output(config={"retention.ms": 1}), "retention.ms: this setting would remove records"),
    (output(value_format="xml"), "outputs.joined.value_format.name: "),
    (output(value_format={"name": "avro", "shema": "x"}), "unknown key; did you mean schema?"),
    (output(value_format={"name": "avro", "schema": "none.avsc"}), "outputs.joined.value_format: "),
    (
        output(value_format={"name": "text", "registry": True}),
        "registry: allowed only with the formats avro, protobuf and json",
    ),
    (output(instead_of="other"), "outputs.joined.instead_of: other; allowed: no output"),
    (output(from_inputs=["orders"]), "from_inputs: orders; allowed: orders.v2, customers"),
    ({"outputs": {"joined": {"internal": True}}}, "outputs: all outputs are marked internal"),
    ({"model": {"sql": "SELECT 1", "reference": "fault-free"}}, "give exactly one of sql and reference"),
    ({"app": {"port": 9092, "image": "shop"}}, "workload.workers: 2; allowed with app.port in a container: 1"),
    ({"app": {"group": "{instance}"}}, "group: {instance}: allowed: {prefix}"),
    ({"app": {"files": {"a": "no-such-template"}}}, "app.files.a: "),
    (
        {"app": {"env": {"A": "{topic:orders}"}}},
        "{topic:orders}: unknown placeholder; allowed: {topic:orders.v2}, {topic:customers}",
    ),
    ({"app": {"stages": {"a": {"reads": ["orders.v2"]}}}}, "no stage reads customers"),
    ({"app": {"stages": {"a": {"reads": ["orders.v2"]}, "b": {"reads": ["customers"]}}}}, "billing is named twice"),
    ({"faults": [{"name": "kill", "target": "leader:customers/2", "at_s": 1.0}]}, "allowed partitions: 0 to 1"),
]


@pytest.mark.parametrize(("tables", "says"), WRONG, ids=[says[:40] for _, says in WRONG])
def test_what_does_not_fit_is_refused(tables, says):
    with pytest.raises(BadInput) as refused:
        shop(**tables)
    assert says in str(refused.value) and "\n" not in str(refused.value)


def test_keys_are_partitioned_as_by_the_java_producer():
    admin.start_jvm()
    utils = jpype.JClass("org.apache.kafka.common.utils.Utils")
    keys = [bytes(range(250 - length, 250)) for length in range(12)] + [b"customer-17"]
    assert [murmur2(key) for key in keys] == [utils.toPositive(utils.murmur2(key)) for key in keys]


def test_only_topics_that_the_run_has_created_are_its_own():
    topics = {"1": "op-1-theirs", "2": "written-before"}
    cluster = SimpleNamespace(
        topics=lambda: set(topics.values()), topic_names=topics.copy, groups=set, offsets=lambda *_: {}
    )
    created = OwnedResources()
    created.begin(cluster, [])
    topics |= {"3": "asked-for", "4": "made-by-a-write", "5": "op-1-of-somebody-else"}
    created.on_request(19, {"topics": [{"name": "asked-for"}, {"name": "op-1-theirs"}]})
    created.on_request(0, {"batches": [{"topic": "", "topicId": "4"}, {"topic": "written-before"}]})
    assert created.topics(cluster) == {"asked-for", "made-by-a-write"}


def test_a_fixed_port_leads_to_each_broker_in_turn():
    with socket.create_server(("127.0.0.1", 0)) as broker, socket.socket() as dead:
        dead.bind(("127.0.0.1", 0))
        port = FixedPort(0, ",".join(f"127.0.0.1:{each.getsockname()[1]}" for each in (dead, broker)))

        def echo():
            with broker.accept()[0] as connection:
                connection.sendall(connection.recv(10).upper())

        threading.Thread(target=echo, daemon=True).start()
        with socket.create_connection(port.server_address, 5) as client:
            assert client.recv(10) == b""
        with socket.create_connection(port.server_address, 5) as client:
            client.sendall(b"metadata")
            assert client.recv(10) == b"METADATA"
        with pytest.raises(BadInput, match=r"app\.port: \d+: Address already in use"):
            FixedPort(port.server_address[1], "127.0.0.1:1")
        port.close()
