"""Records that Confluent's serializers have written with the ids of their schemas in headers."""

import json
import shutil
import time
from contextlib import closing
from pathlib import Path

import pytest
from confluent_kafka import Producer
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import SerializationContext
from pyspark.sql import functions as F

from onceproof.harness.cluster.network import topology
from onceproof.harness.codecs import schema_files
from onceproof.harness.codecs.codec import Codec
from onceproof.harness.codecs.embedded_registry import EmbeddedRegistry
from onceproof.harness.model.applications.selector import Selector
from onceproof.harness.model.pipelines.pipeline import Endpoint
from onceproof.harness.model.scenarios import scenario
from onceproof.verifiers.collect import schemas, selection, topics
from onceproof.verifiers.spark import values
from onceproof.verifiers.spark.frames import rows
from onceproof.verifiers.spark.session import session
from tests.unit.schemas import message_class, record, write_protos

pytestmark = [pytest.mark.chaos, pytest.mark.long]
IN_HEADER = {"schema.id.serializer": header_schema_id_serializer}
SCENARIO = """
name = "evolved-invoices"
about = "Orders of an older schema; all ids are in headers."
[app]
command = ["{python}", "evolved_invoices.py"]
schema_registry = "{env:EVOLVED_REGISTRY}"
[app.env]
BOOTSTRAP = "{bootstrap}"
GROUP = "{group}"
TRANSACTIONAL_ID = "{transactional_id}"
SOURCE = "{topic:orders}"
TARGET = "{topic:invoices}"
[workload]
workers = 1
records = 500
records_per_s = 500
partitions = 1
[inputs.orders]
value = "evolved_invoices.py:order"
value_format = { name = "avro", schema = "order.avsc", registry = true }
id = "json: $.id"
[outputs.invoices]
input = "json: $.id"
value_format = { name = "avro", schema = "invoice.avsc", registry = true }
[model]
sql = "SELECT number, value.quantity * value.price AS total FROM orders"
"""


@pytest.fixture
def url():
    with closing(EmbeddedRegistry()) as registry:
        yield registry.url


def serializer(format, client, folder, conf):
    if format == "protobuf":  # a nested message, whose indexes are in the header too
        line = message_class(schema_files.load("protobuf", folder / "order.proto", "Order.Line", True))
        return lambda value, context: ProtobufSerializer(line, client, conf)(line(**value), context)
    if format == "avro":
        return AvroSerializer(client, json.dumps(record(sku="string")), conf=conf)
    return JSONSerializer('{"title": "Line", "type": "object"}', client, conf=conf)


@pytest.mark.parametrize("format", ["avro", "protobuf", "json"])
def test_ids_in_headers_and_in_front_are_read_alike(chaos_cluster, url, tmp_path, monkeypatch, format):
    name, bootstrap = f"ids-{time.time_ns()}", chaos_cluster.bootstrap(topology.OBSERVER_LANE)
    chaos_cluster.patient_admin.create_topics([name], partitions=1, replicas=3, config={})
    write_protos(tmp_path)
    sent = []
    with SchemaRegistryClient({"url": url}) as client:
        for conf, sku, stale in ((IN_HEADER, "a", []), ({}, "b", []), (IN_HEADER, "c", [("__value_schema_id", b"x")])):
            key = AvroSerializer(client, '"string"', conf=conf)(sku, SerializationContext(name, "key", stale))
            value = serializer(format, client, tmp_path, conf)({"sku": sku}, SerializationContext(name, "value", stale))
            sent.append((key, value, stale))
    sent.append((sent[0][0], None, sent[0][2]))
    sent.append((None, sent[0][1], [("__value_schema_id", b"\x01" + bytes(16))]))
    producer = Producer({"bootstrap.servers": bootstrap})
    for key, value, headers in sent:
        producer.produce(name, value, key, headers=headers)
    assert producer.flush(15) == 0
    del producer
    codecs = {"key": Codec(format="avro", registry=True), "value": Codec(format=format, registry=True)}
    endpoint, pinned = (
        Endpoint(name=name, location=name, **codecs),
        [{"topic": name, "partition": 0, "start": 0, "end": 5}],
    )
    for by_consumer in (topics.BY_CONSUMER, 0):
        monkeypatch.setattr(topics, "BY_CONSUMER", by_consumer)
        place = session(), bootstrap, name, pinned, "read_committed"
        assert [tuple(row) for row in rows(topics.read(*place).select("key", "value"))] == [each[:2] for each in sent]
        frame = topics.read(*place, schema_ids=schemas.parts_with_ids(endpoint))
        known = schemas.of_records(url, [(endpoint, frame)])
        found = frame.select(
            selection.text(Selector(kind="key"), endpoint, known),
            selection.text(Selector(kind="value", text="$.sku"), endpoint, known),
            values.problem(selection.decoders(endpoint, known)["value"], F.col("value")),
            schemas.names_another(endpoint, known),
            schemas.names_another(endpoint, {}),
        )
        assert [tuple(row) for row in rows(found)] == [
            *((sku, sku, None, False, True) for sku in "abc"),
            ("a", None, None, False, True),
            (None, None, "unknown schema id 00000000-0000-0000-0000-000000000000", True, True),
        ]
    chaos_cluster.admin.delete_topics([name])


def test_an_application_that_registers_nothing_and_reads_an_older_schema(chaos, url, tmp_path, monkeypatch):
    order = record("Order", id="string", quantity="long", price="long")
    order["fields"][1]["aliases"], order["fields"][2]["default"] = ["qty"], 25
    (tmp_path / "order.avsc").write_text(json.dumps(order))
    (tmp_path / "invoice.avsc").write_text(json.dumps(record("Invoice", id="string", total="long")))
    (tmp_path / "app.toml").write_text(SCENARIO)
    shutil.copy(Path(__file__).with_name("evolved_invoices.py"), tmp_path)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("EVOLVED_REGISTRY", url)
    results = chaos.run(scenario.load(tmp_path / "app.toml"))
    assert (results.headline, results.level) == ("valid", 2), chaos.explain(results)
    assert results.counts["outputs"] == results.counts["inputs"] >= 500
