"""The rules of decoding and of comparing by type, as tables. Each table is evaluated in one query."""

import json
import math
import struct
from decimal import Decimal

import pytest
from pyspark.sql import functions as F
from pyspark.sql.types import StructType

from onceproof.harness.base.errors import BadInput
from onceproof.verifiers.spark import values
from onceproof.verifiers.spark.values import Locator
from tests.unit.serialized import HEADER, Proto, avro, avro_bytes, avro_record, plain, registered

RAW, BYTES, TEXT, JSON = map(plain, ("raw", "bytes", "text", "json"))
LONG, FLOAT, DOUBLE = map(plain, ("long", "float", "double"))
PROTO = Proto("""syntax = "proto3"; package t;
import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
message Small { int64 n = 1; message Inner { string s = 1; } }
enum Color { RED = 0; BLUE = 1; }
message All { uint64 big_one = 1; fixed32 u = 2; Color color = 3; bytes b = 4; optional int32 o = 5; Small small = 6;
  map<int32, string> m = 7; repeated float f = 8; google.protobuf.Timestamp at = 9; google.protobuf.Int32Value w = 10; }
""")
SMALL, ALL = PROTO.decoder("t.Small"), PROTO.decoder("t.All")
PROTO2 = Proto('syntax = "proto2"; message Old { optional string s = 1; required int32 n = 2; }').decoder("Old")
FULL = {"big_one": 2**64 - 1, "u": 2**32 - 1, "color": 1, "b": b"\xff", "o": 0, "small": {}, "m": {3: "x"}, "f": [0.1]}


def logical(type, name, **more):
    return {"type": type, "logicalType": name, **more}


MILLIS = logical("long", "timestamp-millis")
LOGICAL = avro_record(
    d=logical("bytes", "decimal", precision=30, scale=2),
    at=logical("long", "timestamp-micros"),
    local=logical("long", "local-timestamp-millis"),
    day=logical("int", "date"),
    time=logical("int", "time-millis"),
    e={"type": "enum", "name": "E", "symbols": ["A", "B"]},
    u=["null", "string"],
    x={"type": "fixed", "name": "X", "size": 2},
    nan="double",
)
LOGICAL_VALUE = {"d": Decimal("12345678901234567.89"), "at": 1, "local": 0, "day": 1, "time": 5, "e": "B", "u": "x"}
LOGICAL_BYTES = avro_bytes(LOGICAL, LOGICAL_VALUE | {"x": b"\xff\0", "nan": math.nan})
NULLABLE = avro_record(n="long", s=["null", "string"])


def binary(data):
    return F.lit(data.encode() if isinstance(data, str) else data).cast("binary")


def record(value=None, key=None, header=None, **more):
    parts = {"key": binary(key), "value": binary(value), "header": binary(header), **more}
    return F.struct(*(column.alias(name) for name, column in parts.items()))


def evaluate(frame, columns):
    """Return the value of each column in the only row of a frame."""
    query = frame.select(F.to_json(F.array(*columns), {"ignoreNullFields": "false"}).alias("all"))
    return json.loads(query._jdf.collectAsList()[0].getString(0))  # collect() leaves a socket open


def literals(spark, expressions):
    return spark.range(1).selectExpr(*(f"{sql} AS m{index}" for index, sql in enumerate(expressions)))


DECODED = [  # decoder, bytes, JSON, text
    (RAW, "a b", "a b", "a b"),
    (BYTES, b"\xff", '"/w=="', "/w=="),
    (TEXT, "é\ufffd", "é\ufffd", "é\ufffd"),
    (JSON, None, None, None),
    (JSON, ' "a\\u0062" ', ' "a\\u0062" ', "ab"),
    (JSON, '"\\ud83d"', '"\\ud83d"', '"\\ud83d"'),
    (registered(JSON), HEADER + b'{"a": 1.50}', '{"a": 1.50}', '{"a": 1.50}'),
    (plain("short"), b"\xff\xfe", "-2", "-2"),
    (plain("integer"), b"\0\0\1\0", "256", "256"),
    (LONG, b"\x7f" + b"\xff" * 7, str(2**63 - 1), str(2**63 - 1)),
    (FLOAT, struct.pack(">f", 0.1), "0.1", "0.1"),
    (DOUBLE, struct.pack(">d", -math.inf), '"-Infinity"', "-Infinity"),
    (avro("string"), b"\x02a", '"a"', "a"),
    (avro(["null", "long"]), b"\0", "null", None),
    (avro({"type": "array", "items": "int"}), b"\x01\x02\x02\x02\x04\0", "[1,2]", "[1,2]"),
    (registered(avro("bytes")), HEADER + b"\xff", '"/w=="', "/w=="),
    (
        avro(LOGICAL),
        LOGICAL_BYTES,
        *2
        * [
            '{"d":12345678901234567.89,"at":"1970-01-01T00:00:00.000001Z","local":"1970-01-01T00:00:00",'
            '"day":"1970-01-02","time":5,"e":"B","u":"x","x":"/wA=","nan":"NaN"}'
        ],
    ),
    (
        ALL,
        b"",
        *2 * ['{"big_one":0,"u":0,"color":"RED","b":"","o":null,"small":null,"m":{},"f":[],"at":null,"w":null}'],
    ),
    (
        ALL,
        PROTO.bytes("t.All", **FULL, at={"seconds": 1}, w={"value": 0}),
        *2
        * [
            '{"big_one":18446744073709551615,"u":4294967295,"color":"BLUE","b":"/w==","o":0,"small":{"n":0},'
            '"m":{"3":"x"},"f":[0.1],"at":"1970-01-01T00:00:01Z","w":0}'
        ],
    ),
    (SMALL, b"\x08\x01\x10\x02", *2 * ['{"n":1,"(unknown fields)":"EAI="}']),
    (registered(ALL), HEADER + b"\0\x08\x05", '{"n":5}', '{"n":5}'),
    (registered(ALL), HEADER + b"\x04\0\0\x0a\x01a", '{"s":"a"}', '{"s":"a"}'),
]
UNDECODABLE = [
    (TEXT, b"\xff", "invalid UTF-8"),
    (JSON, b'"\xed\xa0\x80"', "invalid UTF-8"),
    (JSON, "", "invalid JSON: no value"),
    (JSON, "{} {}", "invalid JSON: more text follows the value"),
    (JSON, '{"a":{"b":1,"b":1}}', 'invalid JSON: duplicate key "b"'),
    (JSON, '{"a":\n', "invalid JSON: Unexpected end-of-input"),
    (JSON, "1e99999999999", "invalid JSON: exponent out of range"),
    (JSON, "[" * 5000, "invalid JSON: Document nesting depth"),
    (LONG, b"\0" * 4, "the format long has 8 bytes, not 4"),
    (registered(JSON), "{}", "magic byte 0x7b"),
    (registered(JSON), b"\0\0", "2 bytes; the Schema Registry's wire format has at least 5"),
    (registered(JSON), b"\0\0\0\0\x08{}", "unknown schema id 8"),
    (values.Decoder(registered(JSON).codec, {7: SMALL.codec}), HEADER, "schema id 7 has the format protobuf, not json"),
    (avro("long"), b"\x02\x02", "invalid Avro: 1 bytes follow the value"),
    (avro("int"), avro_bytes("long", 2**31), "invalid Avro: integer overflow"),
    (avro("boolean"), b"\x02", "invalid Avro: 0x02 is not a boolean"),
    (avro("string"), b"\x02\xff", "invalid Avro: invalid UTF-8"),
    (avro("bytes"), avro_bytes("long", 2**31 - 9), "invalid Avro: the bytes end within the value"),
    (avro({"type": "array", "items": "null"}), avro_bytes("long", 2**30), "invalid Avro: a block claims"),
    (avro(avro_record(next=["null", "R"])), b"\x02" * 9000, "invalid Avro: more than 500 levels"),
    (avro(["null", "long"]), b"\x04", "invalid Avro: union index 2; allowed: 0 to 1"),
    (avro("nothing"), b"", "invalid avro schema"),
    (SMALL, b"\x08", "invalid Protobuf"),
    (SMALL, b"\x08\x01\x0c", "invalid Protobuf"),
    (PROTO2, b"\x0a\x01\xff\x10\x01", "invalid Protobuf: Protocol message had invalid UTF-8"),
    (PROTO2, b"", "invalid Protobuf: Message missing required fields: n"),
    (registered(ALL), HEADER + b"\x02\x04", "invalid Protobuf: the schema has no message with the index 2"),
]


def decoded(spark, cases):
    functions = (values.problem, values.as_json, values.as_text)
    return evaluate(spark.range(1), [F.array(*(f(each[0], binary(each[1])) for f in functions)) for each in cases])


def test_decoded_values_have_their_json_form(spark):
    assert decoded(spark, DECODED) == [[None, as_json, as_text] for _, _, as_json, as_text in DECODED]


def test_a_field_is_what_spark_selects_in_the_json(spark):
    document = '{"s":"a\\"é\\n","half":"\\ud800","n":1.50,"i":-0,"o":{"s":"","0":"zero"},"a":["x"],"none":null}'
    cases = [
        *(
            (JSON, document, path)
            for path in ("s", "half", "n", "i", "o", "o.s", "o.0", "a", "a[0]", "a.0", "none", "x")
        ),
        *((avro(LOGICAL), LOGICAL_BYTES, name) for name in (*LOGICAL_VALUE, "x", "nan")),
        *((avro(NULLABLE), avro_bytes(NULLABLE, {"n": -(2**63), "s": None}), name) for name in "ns"),
        (SMALL, b"\x08\x01", "n"),
        (JSON, '{"s":"a","s":"b"}', "s"),
    ]
    pairs = [
        F.array(
            values.at_path(decoder, binary(data), f"$.{path}"),
            F.get_json_object(values.as_json(decoder, binary(data)), f"$.{path}"),
        )
        for decoder, data, path in cases
    ]
    ours, sparks = zip(*evaluate(spark.range(1), pairs), strict=True)
    assert ours == sparks
    assert {'a"é\n', "B", "1", str(-(2**63))} < set(ours)


def test_bytes_in_another_format_are_a_problem_of_one_line(spark):
    for (_, _, begins), (problem, *texts) in zip(UNDECODABLE, decoded(spark, UNDECODABLE), strict=True):
        assert problem.startswith(begins)
        assert problem.isprintable()
        assert texts == [None, None]


def field(model, equal, different, **options):
    """Cases in which the column is the field `a` of raw JSON."""
    return whole(model, RAW, *([f'{{"a":{each}}}' for each in texts] for texts in (equal, different)), "$.a", **options)


def whole(model, decoder, equal, different, path="", tolerance=0):
    outputs = [(each, True) for each in equal] + [(each, False) for each in different]
    return [(model, decoder, path, tolerance, output, same) for output, same in outputs]


RULES = [
    *whole("X'ff00'", RAW, [b"\xff\0"], [b"\xfe\0", '"/wA="', None]),
    *whole("cast(X'ff' AS string)", RAW, [b"\xff"], [b"\xfe", "\ufffd"]),
    *whole("''", RAW, [""], [None]),
    *whole("'{\"a\":1}'", RAW, ['{"a":1}'], ['{"a": 1}']),
    *whole("'{\"a\":1}'", JSON, ['{ "a": 1.0 }'], ['{"a":"1"}', '{"a":1,"b":null}', '"{\\"a\\": 1}"']),
    *whole("'\"x\"'", JSON, ['"\\u0078"'], ['"y"']),
    *whole("cast(NULL AS string)", JSON, [None], ["null", "x"]),
    *whole("cast(NULL AS int)", RAW, [None, "{}", '{"a":null}'], ["garbage", "", '{"b":1,"b":1}', b"\xff"], "$.a"),
    *whole("42", RAW, ["42", "42.0"], ["042", "42 ", "43"]),
    *whole("array(1, 2)", RAW, ["[1,2]"], ["[1,2"]),
    *whole("1", RAW, ['{"x y":[0,{"z":1}]}'], ['{"x y":[{"z":1}]}'], "$['x y'][1].z"),
    *whole("'[1,2]'", RAW, ['[{"id":1},{},{"id":2}]'], ['[{"id":1}]'], "$[*].id"),
    *whole("'\"x\"'", RAW, ['[{"id":"x"}]'], ["[]"], "$[*].id"),
    *field("9007199254740993", ["9007199254740993", '"9007199254740993"'], ["9007199254740992", "true", "null"]),
    *field("1.50", ["1.5", "15e-1", '"1.50"'], ["1.501", "1.5000000000000000000000000001", "1e999999999"]),
    *field("12345678901234567.89", ["12345678901234567.890"], ["12345678901234568"]),
    *field("0.1D", ["0.1", "0.10000000000000001"], ["0.10000000149011612"]),
    *field("0.1F", ["0.1", "0.10000000149011612"], ["0.1000001"]),
    *field("double('NaN')", ['"NaN"'], ["0", "null"]),
    *field("double('Infinity')", ['"Infinity"'], ["1e999"]),
    *field("1.0D", ["1.1", "0.9"], ["1.11", "1e999999999", '"NaN"'], tolerance=0.1),
    *field("array(1.0)", ["[1.1]"], ["[1.11]"], tolerance=0.1),
    *field("1", ["1.0"], ["1.1", "2"], tolerance=5),
    *field("true", ["true", '"true"'], ["1", "false"]),
    *field("'x'", ['"\\u0078"'], ['"X"', '["x"]']),
    *field("'?'", [], ['"\\ud83d"']),
    *field("'1.0'", ["1", '"1.0"'], ['"1"']),
    *field("'1.2345678901234568E16'", ["12345678901234567.89"], ["12345678901234569"]),
    *field("'true'", ["true"], ["false"]),
    *field("X'6869'", ['"aGk="', '"hi"'], ['"aGl="', '"ho"']),
    *field(
        "TIMESTAMP'2024-01-02 03:04:05.006'",
        ['"2024-01-02T03:04:05.006Z"', '"2024-01-02 03:04:05.006"', '"2024-01-02T04:04:05.006+01:00"', "1704164645006"],
        ['"2024-01-02T03:04:05.006000001Z"', '"2024-01-02T03:04:05.006+01:00"', "1704164645", "1e99"],
    ),
    *field("TIMESTAMP_NTZ'1500-01-01 00:00:00'", ['"1500-01-01T00:00"'], ['"1500-01-10T00:00"']),
    *field("DATE'1970-01-02'", ['"1970-01-02"', "86400000"], ['"1970-01-02T00:00:01Z"', '"1970-02-30"', "1"]),
    *field("array('a', NULL)", ['["a",null]'], ['[null,"a"]', '["a"]']),
    *field("array(cast(X'ff' AS string))", [], ['["\ufffd"]']),
    *field("named_struct('x', 1, 'y', NULL)", ['{"y":null,"x":1}', '{"x":1}'], ['{"x":1,"z":null}', '{"x":1,"y":0}']),
    *field("named_struct('y', NULL)", ["{}"], ["null"]),
    *field("cast(NULL AS struct<y: int>)", ["null"], ["{}"]),
    *field("map(1, 'a', 2, NULL)", ['{"2":null,"1":"a"}'], ['{"1":"a"}', '{"1":"a","2":null,"3":"c"}']),
    *field('parse_json(\'{"x":[1.5,"b"]}\')', ['{"x":[15e-1,"b"]}'], ['{"x":["1.5","b"]}']),
    *field("INTERVAL 1 DAY", ["\"INTERVAL '1' DAY\""], ["1"]),
    *whole("5", LONG, [struct.pack(">q", 5)], [struct.pack(">q", 6), "5"]),
    *whole("0.1D", FLOAT, [struct.pack(">f", 0.1)], [struct.pack(">f", 0.2)]),
    *whole("0.1", DOUBLE, [struct.pack(">d", 0.1)], [struct.pack(">d", math.nextafter(0.1, 1))]),
    *whole("9007199254740993", DOUBLE, [], [struct.pack(">d", 2.0**53)]),
    *whole("timestamp_millis(1)", avro(MILLIS), [b"\x02"], [b"\x04"]),
    *whole("1", avro(MILLIS), [b"\x02"], [b"\x04"]),
    *whole("'{\"n\":1}'", avro(NULLABLE), [b"\x02\0"], [b"\x02\x02\0"]),
    *whole("X'0200'", avro(NULLABLE), [b"\x02\0"], [b"\x04\0"]),
    *whole("X'ff00'", avro(LOGICAL), [LOGICAL_BYTES], [LOGICAL_BYTES + b"\0"], "$.x"),
    *whole("named_struct('n', 1)", SMALL, [b"\x08\x01", b"\x08\x81\0"], [b"\x08\x01\x10\x02"]),
    *whole("1", SMALL, [b"\x08\x01\x10\x02"], [b""], "$.n"),
    *whole("'RED'", ALL, [b""], [b"\x18\x09"], "$.color"),
]


def compare(frame, name, record, locator, decoder=RAW, tolerance=0):
    schema = StructType([frame.schema[name]])
    expected = F.array(values.model_row(schema, [name]))
    options = {"key": RAW, "value": decoder, "tolerance": tolerance}
    return values.differences(expected, F.array(record), schema=schema, locators={name: locator}, **options)


@pytest.mark.long
def test_the_type_of_a_column_decides_what_is_equal(spark):
    frame = literals(spark, [rule[0] for rule in RULES])
    columns = [
        F.size(compare(frame, f"m{index}", record(output), Locator("value", path), decoder, tolerance)) == 0
        for index, (_, decoder, path, tolerance, output, _) in enumerate(RULES)
    ]
    found = zip(RULES, evaluate(frame, columns), strict=True)
    assert [(rule[0], *rule[-2:]) for rule, same in found if same != rule[-1]] == []


COMPUTED = [  # model, computed, equal
    ("1.5", "'1.50'", True),
    ("'1.50'", "'1.5'", False),
    ("'7'", "7", True),
    ("7", "X'37'", True),
    ("cast(X'ff' AS string)", "cast(X'fe' AS string)", False),
    ("'2024-01-02 03:04:05'", "TIMESTAMP'2024-01-02 03:04:05'", True),
    ("array(1, 2)", "'[1, 2]'", True),
    ("'[1, 2]'", "array(1, 2)", True),
    ("map('a', array(DATE'2024-01-02'))", "named_struct('a', array('2024-01-02'))", True),
    ("named_struct('a', 1)", "parse_json('{\"a\": 1}')", True),
    ("NULL", "cast(NULL AS string)", True),
    ("NULL", "''", False),
]


def test_a_computed_column_keeps_its_type(spark):
    frame = literals(spark, [case[0] for case in COMPUTED])
    others = literals(spark, [case[1] for case in COMPUTED])
    frame = frame.crossJoin(others.select(values.computed_row(others.schema, others.columns).alias("computed")))
    output = record(computed=F.col("computed"))
    columns = [F.size(compare(frame, name, output, Locator("sql"))) == 0 for name in others.columns]
    assert evaluate(frame, columns) == [case[2] for case in COMPUTED]


KEYS = [  # model, its text, decoder, path, outputs with that text, other outputs with their texts
    ("'k7'", "k7", RAW, "", ["k7"], {None: None, "": "", '"k7"': '"\\"k7\\""'}),
    ("cast(X'ff' AS string)", "hex:ff", RAW, "", [b"\xff"], {"hex:ff": '"hex:ff"', b"\xfe": "hex:fe"}),
    ("X'0000000000000080'", "hex:0000000000000080", LONG, "", [struct.pack(">q", 128)], {"x": "invalid:x"}),
    ("'7'", "7", LONG, "", [struct.pack(">q", 7)], {}),
    ("'7'", "7", JSON, "$.id", ['{"id":7}', '{"id":"7"}'], {"{}": None, '{"id":"\\ud83d"}': 'invalid:"\\ud83d"'}),
    ("100", "100", RAW, "", ["100", "1e2"], {"100.5": "100.5", "abc": "invalid:abc"}),
    ("1.50", "1.5", JSON, "", ["15e-1"], {"null": "invalid:null"}),
    ("0.1D", "0.1", FLOAT, "", [struct.pack(">f", 0.1)], {}),
    ("DATE'1970-01-02'", "1970-01-02", RAW, "", ["1970-01-02", "86400000"], {"1": "invalid:1"}),
    ("cast(NULL AS int)", None, RAW, "$.id", [None, "{}"], {"x": "invalid:x"}),
    (
        "named_struct('s', cast(NULL AS string), 'n', 1, 'at', array(timestamp_millis(0)))",
        '{"at":["1970-01-01T00:00:00Z"],"n":1}',
        RAW,
        "",
        ['{"n":1.0, "at":[0]}', '{"at":["1970-01-01"],"s":null,"n":"1"}'],
        {'{"z":1}': 'invalid:{"z":1}'},
    ),
]


def test_equal_keys_have_one_text_and_others_another(spark):
    frame = literals(spark, [case[0] for case in KEYS])
    columns, expected = [], []
    for column, (_, text, decoder, path, equal, others) in zip(frame.schema, KEYS, strict=True):
        outputs = dict.fromkeys(equal, text) | others
        locator = Locator("key", path)
        texts = (values.key_of_output(column.dataType, locator, decoder, RAW, record(key=each)) for each in outputs)
        columns.append(F.array(values.key_of_model(F.col(column.name), column.dataType), *texts))
        expected.append([text, *outputs.values()])
    assert evaluate(frame, columns) == expected


def matched(spark, rows, outputs, **options):
    """Return the entries for rows of (a, b), given as SQL, and raw JSON outputs."""
    frame = spark.sql(f"SELECT * FROM VALUES {rows} AS t(a, b)")
    expected = frame.coalesce(1).agg(F.collect_list(values.model_row(frame.schema, ["a", "b"])).alias("rows"))
    locators = {"a": Locator("value", "$[0]"), "b": Locator("value", "$[1]")}
    actual = F.lit(None) if outputs is None else F.array(*map(record, outputs))
    found = values.differences(
        F.col("rows"), actual, schema=frame.schema, locators=locators, key=RAW, value=RAW, **options
    )
    return [tuple(entry.values()) for entry in evaluate(expected, [found])[0]]


def test_an_output_moves_earlier_ones_to_other_rows(spark):
    rows = "(1.0, 0), (2.0, 0), (3.0, 0)"
    assert matched(spark, rows, ["[1.5,0]", "[2.5,0]", "[1,0]"], tolerance=0.5) == []


def test_an_unmatched_output_shows_the_nearest_unmatched_row(spark):
    assert matched(spark, "(1, 'x'), (2, 'y'), (3, 'z')", ['[1,"x"]', '[3,"w"]']) == [
        (1, '{"a":3,"b":"z"}', '{"a":3,"b":"w"}', ["b"]),
        (-1, '{"a":2,"b":"y"}', None, []),
    ]


def test_the_later_of_two_equal_outputs_is_unmatched_unless_they_may_repeat(spark):
    outputs = ["[1,1]", "[2,2]", "[1,1]"]
    assert matched(spark, "(1, 1), (2, 2)", outputs) == [(2, None, '{"a":1,"b":1}', [])]
    assert matched(spark, "(1, 1), (2, 2)", outputs, repeats=True) == []
    assert matched(spark, "(1, 1), (1, 1)", outputs[:1], repeats=True) == [(-1, '{"a":1,"b":1}', None, [])]


def test_no_outputs_leave_every_row_unmatched(spark):
    for outputs in (None, []):
        assert matched(spark, "(1, X'ff')", outputs) == [(-1, '{"a":1,"b":"hex:ff"}', None, [])]


def test_a_long_value_is_cut_around_the_difference(spark):
    [(_, *shown, _)] = matched(spark, f"(1, '{'x' * 5000}A{'y' * 5000}')", [f'[1,"{"x" * 5000}B{"y" * 5000}"]'])
    assert [json.loads(each)["b"] for each in shown] == [f"...{'x' * 100}{letter}{'y' * 199}..." for letter in "AB"]


def test_many_outputs_in_any_order_are_matched_in_time(spark):
    frame = spark.range(50_000).selectExpr("id AS n", "cast(cast(id * 11 % 50001 AS string) AS binary) AS value")
    lists = frame.agg(F.collect_list(values.model_row(frame.schema, ["n"])), F.collect_list(F.struct("value")))
    schema, locators = StructType([frame.schema["n"]]), {"n": Locator("value")}
    found = values.differences(lists[0], lists[1], schema=schema, locators=locators, key=RAW, value=RAW)
    [[entry]] = evaluate(lists, [found])
    assert (entry["expected"], entry["actual"]) == ('{"n":49990}', '{"n":"50000"}')


VARYING = [  # decoder, first, second, paths
    (RAW, '{"a":1,"b":[1.0]}', '{ "b":[1], "a":1e0 }', []),
    (RAW, "1", "1.0", ["value"]),
    (RAW, b"\xff", b"\xfe", ["value"]),
    (RAW, "{}", None, ["value"]),
    (TEXT, "{}", "{ }", ["value"]),
    (JSON, "null", None, ["value"]),
    (JSON, "null", " null", []),
    (JSON, '"x"', "x", ["value"]),
    (JSON, "x", "x", []),
    (RAW, '{"a":0.1}', '{"a":0.10000000000000001}', ["value.a"]),
    (RAW, '{"o":{"at":1,"n":"1"},"z":null}', '{"o":{"at":2,"n":1}}', ["value.o.at", "value.o.n", "value.z"]),
    (RAW, '{"i":[{"id":1},{"id":2}],"j":[1]}', '{"i":[{"id":1},{"id":3}],"j":[]}', ["value.i[*].id", "value.j"]),
    (RAW, '{"a.b":1,"it\'s":1,"":1}', '{"a.b":2,"it\'s":2,"":2}', ['value[""]', 'value["it\'s"]', "value['a.b']"]),
    (SMALL, b"\x08\x01", b"\x08\x01\x10\x02", ["value['(unknown fields)']"]),
]


def test_records_are_equal_exactly_if_all_varying_paths_are_ignored(spark):
    paths, equal = [], []
    for decoder, first, second, expected in VARYING:
        paths.append(values.varying_paths(record(first), record(second), key=RAW, value=decoder))
        twice = [F.array(record(each), record(each)) for each in (first, second)]
        for ignore in (expected, *([other for other in expected if other != each] for each in expected)):
            found = values.reference_differences(*twice, key=RAW, value=decoder, ignore=ignore)
            equal.append((F.size(found) == 0) == (ignore == expected))
    assert evaluate(spark.range(1), paths) == [case[3] for case in VARYING]
    assert evaluate(spark.range(1), equal) == [True] * len(equal)


def test_a_reference_compares_keys_too(spark):
    first, second = F.array(record('{"x":1.0}', "a")), F.array(record('{"x":1.1}', "b"))
    found = values.reference_differences(first, second, key=RAW, value=JSON, tolerance=0.1)
    shown = {"expected": '{"key":"a","value":{"x":1.0}}', "actual": '{"key":"b","value":{"x":1.1}}'}
    assert evaluate(spark.range(1), [found]) == [[{"index": 0, **shown, "fields": ["key"]}]]


@pytest.mark.parametrize("path", ["a.b", "$.a[", "$..a", "$[-1]", "$a"])
def test_a_malformed_path_is_refused(path):
    with pytest.raises(BadInput, match=r"^path .*: this is not a valid path to a field; allowed: \$, then any of"):
        Locator("value", path)
