"""Schema files, encoders and Spark types."""

import base64
import io
import json
import os
import subprocess
import sys
import uuid
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal

import fastavro
import pytest
from google.protobuf import json_format
from google.protobuf.descriptor_pb2 import FileDescriptorSet

from onceproof.harness.base.errors import BadInput
from onceproof.harness.codecs import descriptors
from onceproof.harness.codecs.codec import Codec
from onceproof.harness.codecs.encoders import encoder, from_text
from onceproof.harness.codecs.schema_files import load
from onceproof.harness.codecs.spark_types import spark_type
from tests.unit.schemas import avro, logical, message_class, record, write_protos

AT = datetime(2024, 5, 1, 12, 0, 0, 123000, tzinfo=UTC)
PRICE = logical("bytes", "decimal", precision=5, scale=2)
COLOR = {"type": "enum", "name": "Color", "symbols": ["RED", "BLUE"]}
INTS = {"type": "array", "items": "int"}
INNER = record("shop.Inner", n="int")


@pytest.fixture(scope="module")
def proto(tmp_path_factory):
    return write_protos(tmp_path_factory.mktemp("protos"))


@pytest.fixture
def order(proto):
    return load("protobuf", proto, "Order", False)


def of_text(codec, text):
    return encoder(codec)(from_text(codec, text.encode()))


def read_avro(schema, data):
    return fastavro.schemaless_reader(io.BytesIO(data), schema)


@pytest.mark.parametrize(
    ("format", "value", "data"),
    [
        ("short", -2, b"\xff\xfe"),
        ("integer", 258, b"\0\0\x01\x02"),
        ("long", 2**63 - 1, b"\x7f" + b"\xff" * 7),
        ("float", 1.5, b"\x3f\xc0\0\0"),
        ("float", float("inf"), b"\x7f\x80\0\0"),
        ("double", -2, b"\xc0" + b"\0" * 7),
    ],
)
def test_numbers_are_big_endian(format, value, data):
    assert encoder(Codec(format=format))(value) == of_text(Codec(format=format), str(value)) == data


@pytest.mark.parametrize(
    ("format", "value", "data"),
    [
        ("text", "é", b"\xc3\xa9"),
        ("json", '{"a": 1}', b'{"a": 1}'),
        ("json", {"a": [Decimal("0.10000000000000000001"), None]}, b'{"a":[0.10000000000000000001,null]}'),
        ("json", {1: True, "at": date(2024, 5, 1)}, b'{"1":true,"at":"2024-05-01"}'),
        ("raw", "a", b"a"),
        ("raw", [1, 2.5, "é"], '[1,2.5,"é"]'.encode()),
    ],
)
def test_text_and_json(format, value, data):
    assert encoder(Codec(format=format))(value) == data


@pytest.mark.parametrize(
    ("format", "value", "message"),
    [
        ("short", 32768, "expected an integer from -32768 to 32767, got 32768"),
        ("integer", 1.5, "got 1.5"),
        ("long", True, "got True"),
        ("long", "1", "got '1'"),
        ("float", 1e39, "range of 32-bit"),
        ("double", 10**400, "range of 64-bit"),
        ("text", 1, "expected a string"),
        ("text", "\ud83d", "unpaired surrogates"),
        ("bytes", "a", "expected bytes"),
        ("json", {"a": [float("nan")]}, r"field a\[0\]: expected a value that JSON can hold"),
        ("avro", {}, "needs a schema file"),
    ],
)
def test_a_value_of_the_wrong_type_is_refused(format, value, message):
    with pytest.raises(ValueError, match=message):
        encoder(Codec(format=format))(value)


@pytest.mark.parametrize("codec", [Codec(), Codec(format="long"), avro(INNER, registry=True)])
def test_tombstones_and_bytes_are_unchanged(codec):
    assert [encoder(codec)(value) for value in (from_text(codec, None), b"\xff")] == [None, b"\xff"]


def test_only_a_registry_changes_the_text_of_json():
    assert from_text(Codec(format="json"), b"{ }") == b"{ }"
    assert of_text(Codec(format="json", registry=True), "{ }") == b"\0\0\0\0\0{ }"


@pytest.mark.parametrize(
    ("kind", "value", "spellings", "ddl"),
    [
        ("long", 2**53 + 1, ["9007199254740993", '"9007199254740993"', "9007199254740993.0"], "bigint"),
        ("double", 0.1, ["0.1", '"1e-1"'], "double"),
        ("boolean", False, ["false", '"FALSE"'], "boolean"),
        ("bytes", b"\0\xff", ['"\\u0000\\u00ff"'], "binary"),
        (COLOR, "BLUE", ['"BLUE"'], "string"),
        (PRICE, Decimal("-1.28"), ["-1.28", '"-1.280"'], "decimal(5,2)"),
        ({**PRICE, "type": "fixed", "name": "F", "size": 4}, Decimal("1.28"), ["1.28"], "decimal(5,2)"),
        ({**PRICE, "precision": 40}, Decimal("1" * 38 + ".25"), ["1" * 38 + ".25"], "string"),
        (logical("long", "timestamp-millis"), AT, ['"2024-05-01T14:00:00.123+02:00"', "1714564800123"], "timestamp"),
        (logical("long", "timestamp-micros"), AT, ['"2024-05-01 12:00:00.123"', '"1714564800123000"'], "timestamp"),
        (logical("long", "timestamp-nanos"), 1_000_000_010, ['"1970-01-01T00:00:01.00000001Z"'], "timestamp"),
        (logical("long", "local-timestamp-millis"), datetime(1969, 1, 1), ['"1969-01-01T00:00"'], "timestamp_ntz"),
        (logical("int", "date"), date(1970, 1, 3), ['"1970-01-03"', "2"], "date"),
        (logical("int", "time-millis"), time(0, 1), ['"00:01:00"', "60000"], "int"),
        (logical("string", "uuid"), uuid.UUID(int=1), [f'"{uuid.UUID(int=1)}"'], "string"),
        (INTS, [1, 2], ['[1, "2"]', '"[1, 2]"'], "array<int>"),
        ({"type": "map", "values": ["null", "int"]}, {"a": 1}, ['{"a": {"int": 1}}'], "map<string,int>"),
        (["null", "int"], None, ["null", '""'], "int"),
        (["null", "string"], "", ['""', '{"string": ""}'], "string"),
        (["null", PRICE], Decimal("2.00"), ["2", '{"bytes": 2}'], "decimal(5,2)"),
        (["int", "string"], "5", ['"5"', '{"string": "5"}'], "string"),
        (["float", "double"], 0.1, ["0.1"], "string"),
        (["null", INNER], {"n": 1}, ['{"shop.Inner": {"n": 1}}', '{"Inner": {"n": "1"}}'], "struct<`n`:int>"),
        (["null", "R"], {"a": None}, ["{}", '{"R": {"a": null}}'], "string"),
    ],
)
def test_avro_types(kind, value, spellings, ddl):
    schema = record(a=kind)
    data = encoder(avro(schema))({"a": value})
    assert read_avro(schema, data) == {"a": value}
    assert {of_text(avro(schema), f'{{"a": {spelling}}}') for spelling in spellings} == {data}
    assert spark_type(avro(schema)) == f"struct<`a`:{ddl}>"


def test_avro_defaults():
    schema = record(a=PRICE, b=["int", "null"], c=["null", "int"])
    schema["fields"][0]["default"] = "1"
    schema["fields"][1]["default"] = 4
    assert read_avro(schema, encoder(avro(schema))({})) == {"a": Decimal("0.49"), "b": 4, "c": None}


def test_avro_keys_that_are_not_records():
    assert [of_text(avro(kind), "12") for kind in ("string", "long")] == [b"\x0412", b"\x18"]
    assert of_text(avro(["null", "long"]), '{"long": 12}') == b"\x02\x18"


@pytest.mark.parametrize(
    ("kind", "given", "message"),
    [
        (INNER, '{"n": 1, "x\\ny": 2}', "field a.x\\ny: not a field of shop.Inner; allowed: n"),
        (["null", INNER], "{}", "field a.n: missing, and shop.Inner has no default for it"),
        (INTS, "[1, 2147483648]", "field a[1]: expected an integer from -2147483648 to 2147483647, got 2147483648"),
        (COLOR, '"GREEN"', "field a: expected one of RED, BLUE, got 'GREEN'"),
        (PRICE, "1.234", "field a: expected a number that fits decimal(5,2), got 1.234"),
        (PRICE, "1000", "field a: expected a number that fits decimal(5,2), got 1000"),
        ("string", "null", "field a: expected a string, got null"),
        (["int", "boolean"], '"x"', "field a: expected a value of one of int, boolean, got 'x'"),
        (logical("int", "date"), '"May"', "field a: expected a date such as 2024-05-01, got 'May'"),
        ({"type": "fixed", "name": "F", "size": 2}, '"abc"', "field a: expected 2 bytes, got b'abc'"),
    ],
)
def test_avro_errors_name_the_field(kind, given, message):
    with pytest.raises(ValueError) as raised:
        from_text(avro(record(a=kind)), f'{{"a": {given}}}'.encode())
    assert str(raised.value) == message


def test_protobuf_from_a_dict_a_message_and_text(order):
    canonical = {
        "notes": {"1": "a"},
        "lines": [{"price": {"cents": "5", "unit": "USD"}}],
        "orderId": str(2**64 - 1),
        "at": "2024-05-01T12:00:00.123Z",
        "count": 0,
        "blob": "AP8=",
        "paid": True,
        "parent": {},
        "lasts": "1.500s",
    }
    message = json_format.ParseDict(canonical, message_class(order)())
    native = {"notes": {1: "a"}, "lines": [{"price": {"cents": 5, "unit": 1}}], "order_id": 2**64 - 1, "at": AT}
    native |= {"count": 0, "blob": b"\0\xff", "paid": True, "parent": {}, "lasts": timedelta(seconds=1.5), "card": None}
    row = {name: value if isinstance(value, str) else json.dumps(value) for name, value in canonical.items()}
    texts = [json.dumps(canonical), json.dumps({**row, "cash": "", "due": ""})]
    encoded = {encoder(order)(native), encoder(order)(message), *(of_text(order, text) for text in texts)}
    assert encoded == {message.SerializeToString(deterministic=True)}


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ({"lines": [{"x": 1}]}, "field lines[0].x: not a field of shop.Order.Line; allowed: sku, price"),
        ({"count": -1}, "field count: expected an integer from 0 to 4294967295, got -1"),
        ({"card": "a", "cash": 1}, "field cash: card is set too; allowed: one field of payment"),
        ({"lines": [{"price": {"unit": "X"}}]}, "field lines[0].price.unit: expected one of EUR, USD, got 'X'"),
        ({"lasts": "long"}, "field lasts: expected the JSON form of google.protobuf.Duration, got 'long'"),
        (FileDescriptorSet(), "expected a message shop.Order, got a message google.protobuf.FileDescriptorSet"),
    ],
)
def test_protobuf_errors_name_the_field(order, value, message):
    with pytest.raises(ValueError) as raised:
        encoder(order)(value)
    assert str(raised.value) == message


def test_spark_type_of_protobuf(order):
    assert spark_type(order) == (
        "struct<`notes`:map<string,string>,"
        "`lines`:array<struct<`sku`:string,`price`:struct<`cents`:bigint,`unit`:string>>>,"
        "`order_id`:decimal(20,0),`at`:timestamp,`count`:bigint,`blob`:binary,`paid`:boolean,`card`:string,"
        "`cash`:float,`parent`:string,`lasts`:struct<`seconds`:bigint,`nanos`:int>,"
        "`due`:struct<`year`:int,`month`:int,`day`:int>>"
    )


def test_a_descriptor_set_gives_the_same_codec_in_any_order(order, tmp_path):
    files = [file for name, file in descriptors.files_of(order).items() if not name.startswith("google/")]
    (tmp_path / "order.desc").write_bytes(FileDescriptorSet(file=files[::-1]).SerializeToString())
    assert load("protobuf", tmp_path / "order.desc", "shop.Order", False) == order
    (tmp_path / "alone.desc").write_bytes(FileDescriptorSet(file=files[-1:]).SerializeToString())
    with pytest.raises(BadInput, match=r"common/money\.proto, which order\.proto imports, is missing"):
        load("protobuf", tmp_path / "alone.desc", "Order", False)
    names = [file.name for file in FileDescriptorSet.FromString(base64.b64decode(order.schema)).file]
    assert [*names[:2], names[-1]] == ["common/unit.proto", "common/money.proto", "order.proto"]


def test_a_file_is_read_again_when_an_import_changes(tmp_path):
    (tmp_path / "a.proto").write_text('syntax = "proto2"; import "b.proto"; message A { required B b = 1; }')
    (tmp_path / "b.proto").write_text('syntax = "proto3"; message B { int32 n = 1; }')
    first = load("protobuf", tmp_path / "a.proto", "", False)
    assert load("protobuf", tmp_path / "a.proto", "", False) is first
    with pytest.raises(ValueError, match="field b: missing, and required"):
        encoder(first)({})
    (tmp_path / "b.proto").write_text('syntax = "proto3"; message B { int64 n = 1; }')
    os.utime(tmp_path / "b.proto", (1, 1))
    assert spark_type(load("protobuf", tmp_path / "a.proto", "", False)) == "struct<`b`:struct<`n`:bigint>>"


@pytest.mark.parametrize(
    ("format", "name", "content", "message", "says"),
    [
        ("avro", None, None, "", "format avro needs a schema file or a schema registry"),
        ("avro", "a.avsc", None, "", "cannot read the schema: No such file"),
        ("avro", "a.avsc", "{", "", "invalid JSON"),
        ("avro", "a.avsc", '{"type": "array"}', "", "lacks the attribute 'items'"),
        ("avro", "a.avsc", '"Money"', "", "unknown type Money"),
        ("avro", "a.avsc", "5", "", "not an Avro schema|unknown type"),
        ("avro", "a.avsc", '"int"', "A", "format avro has no message name"),
        ("text", "a.avsc", '"int"', "", "format text takes no schema file"),
        ("protobuf", "a.desc", "message A {}", "", "not a FileDescriptorSet"),
        ("protobuf", "a.proto", 'syntax = "proto3";\nmessage {', "", r"protoc: a\.proto:2:9"),
        ("protobuf", "a.proto", 'import "b.proto";', "", r"protoc: b\.proto: File not found"),
        ("protobuf", "a.proto", "message A {} message B {}", "", "name the message; allowed: A, B"),
        ("protobuf", "a.proto", "message A {}", "C", "message C is not defined; allowed: A"),
    ],
)
def test_a_schema_that_cannot_be_used_is_bad_input(tmp_path, format, name, content, message, says):
    if content:
        (tmp_path / name).write_text(content)
    with pytest.raises(BadInput, match=says):
        load(format, name and tmp_path / name, message, False)


def test_only_some_formats_have_a_registry():
    assert load("avro", None, "", True) == Codec(format="avro", registry=True)
    with pytest.raises(BadInput, match="allowed: avro, protobuf, json"):
        load("long", None, "", True)


def test_the_libraries_of_the_formats_are_imported_only_when_needed():
    modules = "schema_files, encoders, spark_types, embedded_registry"
    code = f"import sys; from onceproof.harness.codecs import {modules}; print(*sys.modules)"
    imported = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout.split()
    assert not {"fastavro", "google.protobuf", "grpc_tools"} & set(imported)
