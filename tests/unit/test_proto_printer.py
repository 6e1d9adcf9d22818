"""The embedded registry returns a descriptor as text, of which protoc makes the same descriptor."""

import base64

import pytest

from onceproof.harness.codecs import descriptors
from onceproof.harness.codecs.schema_store import SchemaStore

pytestmark = pytest.mark.long
FILES = {
    "proto3": r"""syntax = "proto3"; package a.b; import public "google/protobuf/timestamp.proto";
        import "confluent/meta.proto"; option java_package = "é\"x"; option optimize_for = CODE_SIZE;
        message M { option (confluent.message_meta) = { doc: "a\nb" tags: ["x", "y"] };
          map<string, M> early = 1; message Inner { optional sint64 n = 1 [json_name = "N"]; }
          oneof choice { Inner inner = 2; bytes raw = 3 [deprecated = true]; } map<int32, E> late = 4;
          repeated fixed32 many = 5 [packed = false, (confluent.field_meta).doc = "d"]; optional bool flag = 6;
          reserved 9, 20 to max; reserved "old"; google.protobuf.Timestamp at = 7; }
        enum E { option allow_alias = true; A = 0; B = 0; C = -1 [deprecated = true]; reserved 5 to 6; reserved "D"; }
        service S { rpc One(M) returns (stream M); rpc Two(stream M) returns (M) { option deprecated = true; } }""",
    "proto2": r"""import "google/protobuf/descriptor.proto";
        extend google.protobuf.FieldOptions { repeated double weights = 50001; }
        message M { message First {} repeated group Line = 1 { required string s = 2 [default = "é\"\n"]; }
          message Last {} optional bytes b = 3 [default = "\377\0"]; optional double d = 4 [default = -inf];
          enum E { X = 1; } optional E e = 5 [default = X, (weights) = 1.5, (weights) = 2];
          oneof o { int32 i = 6; } extensions 100 to max; extend M { optional int32 more = 100; } }""",
    "editions": """edition = "2023"; option features.field_presence = IMPLICIT;
        message M { int32 n = 1 [features.field_presence = EXPLICIT]; repeated M all = 2; reserved old; }""",
}


@pytest.mark.parametrize("syntax", FILES)
def test_a_descriptor_and_its_text_are_one_schema(tmp_path, syntax):
    (tmp_path / "m.proto").write_text(FILES[syntax], encoding="utf-8")
    file, store = descriptors.compile_file(tmp_path / "m.proto")["m.proto"], SchemaStore()
    given = store.parse({"schemaType": "PROTOBUF", "schema": base64.b64encode(file.SerializeToString()).decode()})
    assert "message M {" in given.fields["schema"]
    again = store.parse(given.fields)
    assert descriptors.from_registry("m", again.serialized, {}) == descriptors.from_registry("m", given.serialized, {})
    assert again.guid == given.guid
