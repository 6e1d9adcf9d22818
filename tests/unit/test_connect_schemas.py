"""Schemas in the forms in which Kafka Connect's converters and Debezium register them."""

import json
from decimal import Decimal

import pytest

from onceproof.harness.codecs import avro_schemas, descriptors, schema_files
from onceproof.harness.codecs.codec import Codec
from onceproof.harness.codecs.encoders import encoder
from onceproof.harness.codecs.spark_types import spark_type
from onceproof.verifiers.spark import values
from tests.unit.schemas import avro, logical, record
from tests.unit.test_values import decoded

SMALLINT = '[(confluent.field_meta) = {\n params: [\n {\n value: "int16",\n key: "connect.type"\n }\n ]\n }]'
INT = "struct<`n`:int>"
PROTOS = {
    "an option without its import": (f"message V {{ int32 n = 1 {SMALLINT}; }}", INT),
    "options of a file, a message and an enum": (
        """option (confluent.file_meta).doc = "f"; message V { option (.confluent.message_meta) = { doc: "m" };
        enum E { option (confluent.enum_meta).doc = "e"; A = 0 [(confluent.enum_value_meta).doc = "a"]; } E n = 1; }""",
        "struct<`n`:string>",
    ),
    "types without their imports": (
        "message V { confluent.type.Decimal d = 1; .google.protobuf.Timestamp t = 2; google.type.DayOfWeek w = 3; }",
        "struct<`d`:struct<`value`:binary,`precision`:bigint,`scale`:int>,`t`:timestamp,`w`:string>",
    ),
    "unknown options": (
        """import "acme/rules.proto"; option (acme.owner) = "a;]"; message V { // [(
        int32 n = 1 [(acme.rule).range = { in: [1, 2] }, (acme.b) = 1, deprecated = true, (acme.c) = ","];
        repeated int32 r = 2 [(acme.a) = 1, (confluent.field_meta) = { of_tomorrow: 1 }]; }""",
        "struct<`n`:int,`r`:array<int>>",
    ),
    "an import in other letters": (
        'import "google/type/Date.proto"; message V { google.type.Date d = 1; }',
        "struct<`d`:struct<`year`:int,`month`:int,`day`:int>>",
    ),
    "an import twice": (
        'import "google/type/date.proto"; import "google/type/date.proto"; message V { int32 n = 1; }',
        INT,
    ),
    "a topic prefix as the package": (
        "package db-1.2shop.orders; message V { .db-1.2shop.orders.V.Row after = 1; message Row { int32 n = 1; } }",
        f"struct<`after`:{INT}>",
    ),
    "a map whose entry has another name": (
        """message V { repeated ConnectDefault2Entry tags = 1;
        message ConnectDefault2Entry { option map_entry = true; string key = 1; int32 value = 2; } }""",
        "struct<`tags`:map<string,int>>",
    ),
}
DECIMALS = [  # attributes, a number, its encoding, its type
    ({"precision": 3, "scale": 5}, "0.00123", b"\x02\x7b", "decimal(5,5)"),
    ({"precision": 2, "scale": -3}, "12000", b"\x02\x0c", "decimal(5,0)"),
    ({"precision": 64, "scale": 127}, f"0.{'0' * 126}1", b"\x02\x01", "string"),
    ({"precision": 0, "scale": 1}, "-0.1", b"\x02\xff", "string"),
    ({"precision": 9, "scale": 1, "type": "fixed", "name": "F", "size": 1}, "0.5", b"\x05", "decimal(9,1)"),
]


def registered(text):
    file = descriptors.from_registry("v.proto", f'syntax = "proto3";\n{text}', {})
    return Codec(format="protobuf", schema=descriptors.schema_of(file.name, {file.name: file}))


@pytest.mark.long
@pytest.mark.parametrize("case", PROTOS)
def test_protobuf_that_protoc_would_refuse(case):
    text, expected = PROTOS[case]
    assert spark_type(registered(text)) == expected


@pytest.mark.long
def test_an_error_is_not_hidden_by_an_unknown_option():
    with pytest.raises(ValueError, match=r'registered\.proto:3:1: "Absent" is not defined'):
        registered("message V { int32 n = 1 [(acme.a) = 1];\nAbsent a = 2; }")


@pytest.mark.long
def test_a_schema_file_needs_no_built_in_import(tmp_path):
    (tmp_path / "own.proto").write_text('syntax = "proto3"; message Own {}')
    message = f"message V {{ int32 n = 1 {SMALLINT}; Own own = 2; }}"
    (tmp_path / "v.proto").write_text(f'syntax = "proto3"; import "own.proto"; {message}')
    assert encoder(schema_files.load("protobuf", tmp_path / "v.proto", "", False))({"n": 5}) == b"\x08\x05"


def test_a_copy_of_a_built_in_file_is_not_imported_twice(tmp_path):
    (tmp_path / "day.proto").write_text('syntax = "proto3"; package google.type; message Date { int32 year = 1; }')
    (tmp_path / "v.proto").write_text('syntax = "proto3"; import "day.proto"; message V { google.type.Date d = 1; }')
    assert list(descriptors.compile_file(tmp_path / "v.proto")) == ["day.proto", "v.proto"]


def test_every_file_that_confluents_registry_has_built_in_is_built_in():
    known = {
        "confluent": "meta type/decimal",
        "google/protobuf": "any api descriptor duration empty field_mask source_context struct timestamp type wrappers",
        "google/type": "calendar_period color date datetime dayofweek decimal expr fraction interval latlng money month"
        " phone_number postal_address quaternion timeofday",
    }
    names = {f"{folder}/{name}.proto" for folder, files in known.items() for name in files.split()}
    assert names - set(descriptors.built_in()) == set()


@pytest.mark.parametrize(("attributes", "number", "data", "kind"), DECIMALS)
def test_a_decimal_of_a_database_is_encoded(attributes, number, data, kind):
    schema = {**logical("bytes", "decimal"), **attributes}
    assert (encoder(avro(schema))(Decimal(number)), spark_type(avro(schema))) == (data, kind)
    inlined = json.loads(avro_schemas.inline('"Row"', [json.dumps(record("Row", amount=schema))]))
    assert inlined["fields"][0]["type"].items() >= schema.items()


@pytest.mark.long
def test_a_decimal_of_a_database_is_decoded(spark):
    cases = [(values.Decoder(avro({**logical("bytes", "decimal"), **each[0]})), each[2]) for each in DECIMALS]
    assert [(problem, Decimal(text)) for problem, _, text in decoded(spark, cases)] == [
        (None, Decimal(each[1])) for each in DECIMALS
    ]


def test_a_reference_may_have_attributes():
    row = record("Value", n="int")
    envelope = record("db-1.shop.Envelope", before=["null", row], after={"type": "Value", "connect.name": "Value"})
    assert spark_type(avro(envelope)) == f"struct<`before`:{INT},`after`:{INT}>"
