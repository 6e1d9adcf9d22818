"""Schemas for the tests of codecs."""

import json

from google.protobuf.message_factory import GetMessageClass

from onceproof.harness.codecs import descriptors
from onceproof.harness.codecs.codec import Codec

MONEY = 'syntax = "proto3"; package shop; import "common/unit.proto"; message Money { int64 cents = 1; Unit unit = 2; }'
UNIT = 'syntax = "proto3"; package shop; enum Unit { EUR = 0; USD = 1; }'
ORDER = """syntax = "proto3";
package shop;
import "common/money.proto";
import "google/protobuf/duration.proto";
import "google/protobuf/timestamp.proto";
import "google/protobuf/wrappers.proto";
import "google/type/date.proto";
message Order {
  map<int32, string> notes = 1;
  message Line { string sku = 1; Money price = 2; }
  repeated Line lines = 2;
  uint64 order_id = 3;
  google.protobuf.Timestamp at = 4;
  google.protobuf.UInt32Value count = 5;
  bytes blob = 6;
  bool paid = 7;
  oneof payment { string card = 8; float cash = 9; }
  Order parent = 10;
  google.protobuf.Duration lasts = 11;
  google.type.Date due = 12;
}
message Refund { sint32 number = 1; }
"""


def write_protos(folder):
    (folder / "common").mkdir()
    for name, text in {"common/money.proto": MONEY, "common/unit.proto": UNIT, "order.proto": ORDER}.items():
        (folder / name).write_text(text)
    return folder / "order.proto"


def message_class(codec):
    return GetMessageClass(descriptors.message_of(codec))


def record(record_name="R", /, **fields):
    return {"type": "record", "name": record_name, "fields": [{"name": n, "type": t} for n, t in fields.items()]}


def logical(kind, name, **more):
    return {"type": kind, "logicalType": name, **more}


def avro(schema, registry=False):
    return Codec(format="avro", schema=json.dumps(schema), registry=registry)
