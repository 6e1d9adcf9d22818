"""Our encoders and registry client with Confluent's serializers, through the registry that a run starts."""

import json
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import replace
from datetime import UTC, datetime
from decimal import Decimal

import pytest
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, SchemaRegistryError
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import SerializationContext

from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.codecs import descriptors, registry_client, schema_files
from onceproof.harness.codecs.codec import Codec
from onceproof.harness.codecs.embedded_registry import EmbeddedRegistry
from onceproof.harness.codecs.encoders import encoder, from_text
from onceproof.harness.codecs.spark_types import spark_type
from onceproof.harness.context import subjects
from onceproof.harness.model.applications.endpoints import FormatSpec
from onceproof.harness.model.pipelines.pipeline import Sink
from tests.unit.schemas import MONEY, ORDER, UNIT, avro, logical, message_class, record, write_protos

pytestmark = pytest.mark.xdist_group("schema-registry")
AT = datetime(2024, 5, 1, 12, 0, 0, 123000, tzinfo=UTC)
MESSAGES = {
    "Order": {"order_id": 7, "notes": {1: "a"}, "lines": [{"price": {"cents": 5, "unit": "USD"}}], "at": AT},
    "Order.Line": {"sku": "a", "price": {"cents": 5}},
    "Refund": {"number": -3},
    "Money": {"cents": 9},
}


@pytest.fixture(scope="module")
def url():
    with closing(EmbeddedRegistry()) as registry:
        yield registry.url


@pytest.fixture(scope="module")
def proto(tmp_path_factory):
    return write_protos(tmp_path_factory.mktemp("protos"))


@pytest.fixture
def client(url):
    with SchemaRegistryClient({"url": url}) as opened:
        yield opened


@pytest.fixture
def topic():
    return SerializationContext(f"orders.{uuid.uuid4().hex}", "value")


def ours(codec, url, topic):
    return encoder(codec, registry_url=url, subject=f"{topic.topic}-value")


def id_of(data):
    return int.from_bytes(data[1:5], "big")


def writer(url, schema_id):
    return registry_client.schemas(url, [schema_id])[schema_id]


@pytest.mark.parametrize(
    ("schema", "value"),
    [
        (
            record(
                "shop.Sale",
                at=logical("long", "timestamp-millis"),
                price=logical("bytes", "decimal", precision=9, scale=2),
                note=["null", "string"],
            ),
            {"at": AT, "price": Decimal("-1.29"), "note": "é"},
        ),
        ("string", "key-1"),
        ("long", -5),
    ],
)
def test_avro_in_both_directions(url, client, topic, schema, value):
    codec = avro(schema, registry=True)
    data = ours(codec, url, topic)(value)
    assert AvroDeserializer(client)(data, topic) == value
    theirs = AvroSerializer(client, json.dumps(schema, indent=2))(value, topic)
    assert theirs == data
    assert spark_type(writer(url, id_of(theirs))) == spark_type(codec)


def test_a_schema_of_bytes_has_no_length(url, client, topic):
    codec = avro("bytes", registry=True)
    data = ours(codec, url, topic)(from_text(codec, b"a" * 200))
    assert data == AvroSerializer(client, '"bytes"')(b"a" * 200, topic)


def test_a_serializer_that_does_not_register_finds_our_schema(url, client, topic):
    codec = avro(record(a="int"), registry=True)
    data = ours(codec, url, topic)({"a": 1})
    for conf in ({"auto.register.schemas": False}, {"auto.register.schemas": False, "use.latest.version": True}):
        assert AvroSerializer(client, codec.schema, conf=conf)({"a": 1}, topic) == data


def test_avro_references_are_inlined(url, client, topic):
    unit = {"type": "enum", "name": "Unit", "namespace": "shop", "symbols": ["EUR"]}
    money = record("shop.Money", unit="Unit")
    client.register_schema("unit", Schema(json.dumps(unit), "AVRO"))
    client.register_schema("money", Schema(json.dumps(money), "AVRO", [SchemaReference("shop.Unit", "unit", 1)]))
    sale = record("other.Sale", net="shop.Money", gross=["null", "shop.Money"])
    schema = Schema(json.dumps(sale), "AVRO", [SchemaReference("shop.Money", "money", 1)])
    value = {"net": {"unit": "EUR"}, "gross": {"unit": "EUR"}}
    theirs = AvroSerializer(client, schema)(value, topic)
    codec = writer(url, id_of(theirs))
    assert spark_type(codec) == "struct<`net`:struct<`unit`:string>,`gross`:struct<`unit`:string>>"
    assert encoder(codec)(value)[5:] == theirs[5:]


@pytest.mark.parametrize("name", MESSAGES)
@pytest.mark.long
def test_their_deserializer_reads_our_protobuf(url, client, topic, proto, name):
    codec = schema_files.load("protobuf", proto, name, True)
    expected = message_class(codec).FromString(encoder(replace(codec, registry=False))(MESSAGES[name]))
    data = ours(codec, url, topic)(MESSAGES[name])
    assert ProtobufDeserializer(message_class(codec), {}, client)(data, topic) == expected
    assert message_at(url, data) == codec.message


@pytest.mark.parametrize("name", MESSAGES)
@pytest.mark.long
def test_we_find_the_writer_schema_of_their_protobuf(url, client, topic, proto, name):
    codec = schema_files.load("protobuf", proto, name, True)
    message = message_class(codec).FromString(encoder(replace(codec, registry=False))(MESSAGES[name]))
    theirs = ProtobufSerializer(message_class(codec), client)(message, topic)
    assert message_at(url, theirs) == codec.message
    found = writer(url, id_of(theirs))
    assert found.message == ""
    assert spark_type(replace(found, message=codec.message)) == spark_type(codec)


def message_at(url, data):
    """Return the name of the message that the header of a record selects."""
    indexes = tuple(byte // 2 for byte in data[6 : 6 + data[5] // 2]) or (0,)
    last = list(descriptors.files_of(writer(url, id_of(data))).values())[-1]
    return next((name for name, found, _ in descriptors.messages(last) if found == indexes), None)


@pytest.mark.long
def test_protobuf_text_as_the_java_serializer_registers_it(url, client, topic, proto):
    references = []
    for name, text in (("common/unit.proto", UNIT), ("common/money.proto", MONEY)):
        client.register_schema(f"text/{name}", Schema(text, "PROTOBUF", references))
        references = [SchemaReference(name, f"text/{name}", 1)]
    entry = "repeated NotesEntry notes = 1;"
    entry += "message NotesEntry { option map_entry = true; int32 key = 1; string value = 2; }"
    codec = schema_files.load("protobuf", proto, "Order", True)
    for number, (text, line) in enumerate([(ORDER, 0), (ORDER.replace("map<int32, string> notes = 1;", entry), 1)]):
        schema_id = client.register_schema(f"{topic.topic}-{number}", Schema(text, "PROTOBUF", references))
        assert spark_type(writer(url, schema_id)) == spark_type(codec)
        assert message_at(url, b"\0" + schema_id.to_bytes(4, "big") + bytes([4, 0, 2 * line])) == "shop.Order.Line"


# KafkaProtobufSerializer 8.3.1 spells OWN as OF_JAVA, with TagsEntry for a generated class, and tagsEntry for a
# message that its deserializer has read.
OWN = "message Sale { oneof by { string card = 1; } map<string, int32> tags = 2; optional int32 number = 3; }"
ENTRY = "message NAME { option map_entry = true; string key = 1; int32 value = 2; }"
OF_JAVA = (
    f"message Sale {{ repeated NAME tags = 2; optional int32 number = 3; oneof by {{ string card = 1; }} {ENTRY} }}"
)


def proto3(text):
    return Schema(f'syntax = "proto3"; package shop; {text}', "PROTOBUF")


@pytest.mark.parametrize("entry", ["TagsEntry", "tagsEntry"])
@pytest.mark.long
def test_the_java_serializer_finds_a_schema_with_a_oneof_and_a_map(url, client, topic, tmp_path, entry):
    (tmp_path / "sale.proto").write_text(proto3(OWN).schema_str)
    data = ours(schema_files.load("protobuf", tmp_path / "sale.proto", "", True), url, topic)({"number": 1})
    subject, text = f"{topic.topic}-value", OF_JAVA.replace("NAME", entry)
    assert client.lookup_schema(subject, proto3(text)).schema_id == id_of(data)
    for old, new in (("int32 value", "int64 value"), ("card = 1", "card = 4"), ("option map_entry = true;", "")):
        with pytest.raises(SchemaRegistryError, match="does not have this schema"):
            client.lookup_schema(subject, proto3(text.replace(old, new)))


@pytest.mark.long
def test_the_java_serializer_does_not_count_the_entries_of_maps_if_it_normalizes(url, client, topic):
    text = f"message Sale {{ repeated NAME tags = 1; {ENTRY} message Line {{ int32 number = 1; }} }}"
    for normalize, line in ((False, 1), (True, 0)):
        subject, schema = f"{topic.topic}-{normalize}", proto3(text.replace("NAME", "TagsEntry"))
        schema_id = client.register_schema(subject, schema, normalize_schemas=normalize)
        assert message_at(url, b"\0" + schema_id.to_bytes(4, "big") + bytes([4, 0, 2 * line])) == "shop.Sale.Line"
        with SchemaRegistryClient({"url": url}) as other:
            assert other.lookup_schema(subject, schema, normalize_schemas=True).schema_id == schema_id


def test_json_in_both_directions(url, client, topic):
    codec = Codec(format="json", registry=True)
    data = ours(codec, url, topic)({"a": 1})
    assert JSONDeserializer(None, schema_registry_client=client)(data, topic) == {"a": 1}
    other = SerializationContext(f"{topic.topic}.other", "value")
    theirs = JSONSerializer('{"title": "T", "type": "object"}', client)({"a": 1}, other)
    assert registry_client.schemas(url, [id_of(data), id_of(theirs)]) == {id_of(data): codec, id_of(theirs): codec}


def test_ids_that_the_registry_lacks_are_left_out(url):
    assert registry_client.schemas(url, [0, -1, 987654, 2**31 - 1]) == {}


def test_equal_schemas_have_one_id(url, topic):
    codec = avro(record(same="int"), registry=True)
    assert len({registry_client.register(url, f"{topic.topic}-{number}", codec) for number in (1, 1, 2)}) == 1


def test_their_protobuf_serializer_finds_our_schema_and_its_imports(url, client, topic, proto):
    codec = schema_files.load("protobuf", proto, "Refund", True)
    data = ours(codec, url, topic)({"number": 4})
    for conf in ({"auto.register.schemas": False}, {"auto.register.schemas": False, "use.latest.version": True}):
        assert ProtobufSerializer(message_class(codec), client, conf)(message_class(codec)(number=4), topic) == data


def test_protobuf_text_and_its_descriptor_are_one_schema(url, client, topic, tmp_path):
    text = 'syntax = "proto3"; message Tick { optional int64 tick_number = 1; }'
    schema_id = client.register_schema(f"{topic.topic}-value", Schema(f"// a comment\n{text}", "PROTOBUF"))
    (tmp_path / "tick.proto").write_text(text)
    codec = schema_files.load("protobuf", tmp_path / "tick.proto", "", True)
    data = ours(codec, url, topic)({"tick_number": 3})
    assert data == b"\0" + schema_id.to_bytes(4, "big") + b"\0\x08\x03"
    with SchemaRegistryClient({"url": url}) as other:
        assert ProtobufDeserializer(message_class(codec), {}, other)(data, topic).tick_number == 3


def test_confluents_own_types_need_no_reference(url, client, topic):
    text = """syntax = "proto3"; import "confluent/meta.proto"; import "confluent/type/decimal.proto";
        message Price { confluent.type.Decimal amount = 1 [(confluent.field_meta) = {doc: "net"}]; }"""
    codec = writer(url, client.register_schema(topic.topic, Schema(text, "PROTOBUF")))
    assert spark_type(codec) == "struct<`amount`:struct<`value`:binary,`precision`:bigint,`scale`:int>>"


def test_subjects_versions_and_configuration(url, client, topic):
    subject = f"{topic.topic}/a b"
    schemas = [Schema(json.dumps(record(**{name: "int"})), "AVRO") for name in ("first", "second")]
    ids = [client.register_schema(subject, schema) for schema in schemas]
    latest = client.get_latest_version(subject)
    assert (latest.version, latest.schema_id, client.get_versions(subject)) == (2, ids[1], [1, 2])
    assert subject in client.get_subjects()
    assert client.get_subjects_by_schema_id(ids[0]) == [subject]
    with SchemaRegistryClient({"url": url}) as other:
        assert other.get_schema_by_guid(latest.guid).schema_str == schemas[1].schema_str
    assert client.test_compatibility(subject, schemas[0])
    assert client.get_compatibility() == "NONE"
    client.set_compatibility(subject, "full")
    assert client.get_compatibility(subject) == "FULL"


@pytest.mark.parametrize(
    ("call", "status", "code"),
    [
        (lambda client: client.get_latest_version("absent"), 404, 40401),
        (lambda client: client.get_version("present", 2), 404, 40402),
        (lambda client: client.get_schema(987654), 404, 40403),
        (lambda client: client.lookup_schema("present", Schema('"double"', "AVRO")), 404, 40403),
        (lambda client: client.get_compatibility("present"), 404, 40408),
        (lambda client: client.register_schema("bad", Schema('{"type": "nothing"}', "AVRO")), 422, 42201),
        (lambda client: client.register_schema("bad", Schema("message {", "PROTOBUF")), 422, 42201),
        (lambda c: c.register_schema("bad", Schema("{}", "JSON", [SchemaReference("a", "absent", 1)])), 422, 42201),
        (lambda client: client.get_version("present", 0), 422, 42202),
        (lambda client: client.set_compatibility("present", "sideways"), 422, 42203),
    ],
)
def test_errors_have_confluents_codes(client, call, status, code):
    client.register_schema("present", Schema('"int"', "AVRO"))
    with pytest.raises(SchemaRegistryError) as raised:
        call(client)
    assert (raised.value.http_status_code, raised.value.error_code) == (status, code)


def test_concurrent_clients_get_one_id_for_each_schema(url, topic):
    codecs = [avro(record(**{f"f{number % 8}": "int"}), registry=True) for number in range(64)]
    with ThreadPoolExecutor(16) as pool:
        ids = list(pool.map(lambda codec: registry_client.register(url, topic.topic, codec), codecs))
    assert len(set(ids)) == 8
    assert [writer(url, schema_id) for schema_id in ids] == codecs


def test_a_refused_schema_is_bad_input(url):
    with pytest.raises(BadInput, match="HTTP 422: invalid schema: unknown type nothing"):
        registry_client.register(url, "bad", avro("nothing", registry=True))


def test_a_wrong_path_is_not_taken_for_missing_ids(url):
    with pytest.raises(HarnessError, match="HTTP 404"):
        registry_client.schemas(f"{url}/wrong", [1])


def test_a_closed_registry_does_not_answer():
    registry = EmbeddedRegistry()
    registry.close()
    registry.close()
    with pytest.raises(HarnessError, match="GET /schemas/ids/1: no answer"):
        registry_client.schemas(registry.url, [1])


def test_protobuf_is_returned_as_text(url, client, topic, proto):
    registry_client.register(url, topic.topic, schema_files.load("protobuf", proto, "Money", True))
    assert client.get_latest_version(topic.topic).schema.schema_str == (
        'syntax = "proto3";\npackage shop;\nimport "common/unit.proto";\n'
        "message Money {\n  int64 cents = 1;\n  .shop.Unit unit = 2;\n}\n"
    )


@pytest.mark.parametrize("conf", [{}, {"use.latest.version": True}])
@pytest.mark.parametrize("format", ["avro", "protobuf", "json"])
def test_a_serializer_that_does_not_register_finds_the_schema_of_an_output(
    url, client, topic, proto, tmp_path, format, conf
):
    text = json.dumps(record(number="int") if format == "avro" else {"title": "Refund", "type": "object"}, indent=1)
    (tmp_path / "schema").write_text(text)
    file = {"schema": str(proto), "message": "Refund"} if format == "protobuf" else {"schema": str(tmp_path / "schema")}
    codec = FormatSpec.model_validate({"name": format, "registry": True, **file}).codec()
    subjects.register([Sink(name="refunds", location=topic.topic, value=codec)], url)
    conf = {"auto.register.schemas": False, **conf}
    if format == "protobuf":
        data = ProtobufSerializer(message_class(codec), client, conf)(message_class(codec)(number=4), topic)
    else:
        data = {"avro": AvroSerializer, "json": JSONSerializer}[format](
            schema_registry_client=client, schema_str=text, conf=conf
        )({"number": 4}, topic)
    assert id_of(data) == client.get_latest_version(f"{topic.topic}-value").schema_id
