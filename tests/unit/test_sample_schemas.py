"""Schemas as projects have them encode the samples, and a draft's copy of them gives the same codec."""

import json
from pathlib import Path

import pytest

from onceproof.cli import parser
from onceproof.cli.applications import init_options
from onceproof.harness.base.errors import BadInput
from onceproof.harness.codecs import encoders, schema_files
from onceproof.suite.drafting import sample_formats, sample_summary
from onceproof.suite.drafting.text import Table
from onceproof.workloads import sample_load


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def record(name, **types):
    return {"type": "record", "name": name, "fields": [{"name": field, "type": kind} for field, kind in types.items()]}


def read(files, row, *options):
    for name, content in {**files, "scans.jsonl": row}.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(content if isinstance(content, str) else json.dumps(content))
    [found] = init_options.samples(parser.parse(["init", "--sample=scans.jsonl", *options]), Path())
    table = Table(("inputs", "scans"))
    Path("chaos").mkdir(exist_ok=True)
    for name, data in sample_formats.describe(table, found, stem="scans", folder=Path("chaos")).items():
        Path("chaos", name).write_bytes(data)
    for key, form in table.keys.items():
        codec = schema_files.load(form["name"], Path("chaos", form["schema"]), form.get("message", ""), True)
        assert codec == getattr(found, key.removesuffix("_format"))
    assert "with a schema id" in sample_summary.text(found)
    return found


def sent(samples, part="value"):
    return encoders.encoder(getattr(samples, part))(sample_load.spelled(getattr(samples.records[0], part)))[5:]


WEIGHT = record("post.Weight", grams="int")
SCAN = record("post.Scan", net="Weight", gross="post.Weight")
WHOLE = record("post.Scan", net=WEIGHT, gross="Weight")
ROW = {"net": {"grams": 1}, "gross": {"grams": 2}}


@pytest.mark.parametrize(
    "files",
    [
        {"scan.json": WHOLE},
        {"scan.avsc": f'/* "a */ // b\n{json.dumps(WHOLE | {"doc": "see //c /*"})}'},
        {"scan.json": {"subject": "scans-value", "id": 8, "schema": json.dumps(WHOLE)}},
        {"scan.avsc": SCAN, "units/any.avsc": WEIGHT, "broken.avsc": "{"},
        {"avro/events/scan.avsc": SCAN, "avro/common/units.avsc": [WEIGHT]},
        {"scan.json": SCAN, "weight.json": WEIGHT},
        {"all.avsc": [WEIGHT, SCAN]},
        {"scan.avro": WHOLE},
        {"all.avsc": [SCAN, WEIGHT]},
    ],
)
def test_avro(files):
    assert sent(read(files, ROW, "--schema", next(iter(files)))) == b"\2\4"


def test_unrelated_types_are_a_union_unless_one_is_named():
    files = {"all.avsc": [record("Lost", why="string"), WEIGHT]}
    assert sent(read(files, {"grams": 3}, "--schema=all.avsc")) == b"\2\6"
    assert sent(read(files, {"grams": 3}, "--schema=all.avsc", "--message=Weight")) == b"\6"


def test_protobuf_imports_from_the_projects_root_and_needs_no_file_of_options():
    head = 'syntax = "proto3"; package post; import "lint/rules.proto";'
    files = {
        "api/post/scan.proto": head + 'import "post/weight.proto"; message Scan { Weight net = 1; }',
        "api/post/weight.proto": head + "message Weight { int32 grams = 1 [(lint.rule).min = 1]; }",
    }
    assert sent(read(files, {"net": {"grams": 5}}, "--schema=api/post/scan.proto")) == b"\0\x0a\2\x08\5"


def test_protobuf_from_a_registrys_answer():
    answer = {"schemaType": "PROTOBUF", "schema": 'syntax = "proto3"; message Weight { int32 grams = 1; }'}
    assert sent(read({"a.json": answer}, {"grams": 5}, "--schema=a.json")) == b"\0\x08\5"


def test_a_json_schema_includes_the_files_that_it_refers_to():
    files = {
        "scan.json": {"properties": {"net": {"$ref": "units.json#/a"}}},
        "units.json": {"a": {"$ref": "#/b"}, "b": {}},
    }
    assert json.loads(read(files, ROW, "--schema=scan.json").value.schema) == {
        "properties": {"net": {"$ref": "#/definitions/file1/a"}},
        "definitions": {"file1": {"a": {"$ref": "#/definitions/file1/b"}, "b": {}}},
    }


def test_keys_and_values_may_have_schemas_of_the_same_name():
    files = {"key/a.avsc": '"string"', "value/a.avsc": WEIGHT}
    found = read(files, '"d3"\t{"grams": 1}', "--key-schema=key/a.avsc", "--schema=value/a.avsc")
    assert (sent(found, "key"), sent(found)) == (b"\4d3", b"\2")


@pytest.mark.parametrize(("spelling", "fee"), [("bytes", "07"), ("bytes", {"bytes": "07"}), ("base64", "MDc=")])
def test_the_bytes_of_a_decimal_are_not_taken_for_digits(spelling, fee):
    files = {
        "a.avsc": record("A", fee=["null", {"type": "bytes", "logicalType": "decimal", "precision": 8, "scale": 3}])
    }
    with pytest.raises(BadInput, match="--avro-decimals"):
        read(files, {"fee": fee}, "--schema=a.avsc")
    assert sent(read(files, {"fee": fee}, "--schema=a.avsc", f"--avro-decimals={spelling}")) == b"\x02\x0407"


@pytest.mark.parametrize(
    ("files", "cause"),
    [
        ({"a.avsc": SCAN}, "unknown type post.Weight; allowed"),
        ({"a.avsc": SCAN, "b.avsc": WEIGHT, "c.avsc": record("post.Weight")}, "define post.Weight differently"),
        ({"a.avsc": '{"type":"map","values":' * 3_000 + '"int"' + "}" * 3_000}, "nested too deeply"),
        ({"a.json": ROW}, "neither an Avro schema nor a JSON Schema"),
        ({"a.json": {"$ref": "b.json"}}, "refers to .*b.json"),
        ({"a.proto": "message A {} message B {}"}, "A, B; choose one with --message"),
        ({"a.proto": 'import "b.proto"; message A { optional B b = 1; }'}, "b.proto: File not found.*allowed"),
    ],
)
def test_a_schema_that_cannot_be_used_is_refused_with_a_remedy(files, cause):
    with pytest.raises(BadInput, match=cause):
        read(files, ROW, "--schema", next(iter(files)))
