"""Changing any one byte or field of an output is found, and spelling an equal value differently is not.

Python's libraries serialize seeded orders and say which changed bytes still mean the same order. Each output is
compared with the typed row of a model, and with the original record as a reference.
"""

import base64
import io
import json
import random
import struct
from collections.abc import Callable
from dataclasses import dataclass
from decimal import Decimal

import fastavro
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from google.protobuf.unknown_fields import UnknownFieldSet
from pyspark.sql import functions as F
from pyspark.sql.types import StructType

from onceproof.verifiers.spark import values
from tests.unit.serialized import HEADER, Proto, avro, avro_bytes, avro_record, plain, registered

SEED, ORDERS = 20, 4
ORDER = pa.struct(
    {
        "id": pa.int64(),
        "name": pa.string(),
        "price": pa.float64(),
        "paid": pa.bool_(),
        "blob": pa.binary(),
        "counts": pa.list_(pa.int64()),
        "tags": pa.map_(pa.string(), pa.int64()),
    }
)
AVRO = avro_record(
    id="long",
    name="string",
    price="double",
    paid="boolean",
    blob="bytes",
    counts={"type": "array", "items": "long"},
    tags={"type": "map", "values": "long"},
)
PROTO = Proto("""syntax = "proto3"; message Other { string other = 9; }
message Order { int64 id = 1; string name = 2; double price = 3; bool paid = 4; bytes blob = 5;
  repeated sint64 counts = 6; map<string, int64> tags = 7; }""")


def draw(rng):
    return {
        "id": rng.randrange(2**53, 2**62),
        "name": "".join(rng.choices('az "\\\né\ufffd😀', k=6)),
        "price": rng.uniform(1, 1000),
        "paid": rng.random() < 0.5,
        "blob": b"\xff" + rng.randbytes(3),
        "counts": rng.sample(range(-300, 300), 3),
        "tags": {name: rng.randrange(1, 99) for name in rng.sample(["a", "bb", "c d", "é"], 2)},
    }


def changed_fields(order):
    changes = {
        "id": [order["id"] + 1],
        "name": [order["name"] + " "],
        "price": [order["price"] * (1 + 2**-51)],
        "paid": [not order["paid"]],
        "blob": [b"\xfe" + order["blob"][1:]],
        "counts": [order["counts"][::-1], order["counts"][1:]],
        "tags": [{}, order["tags"] | {"z": 0}],
    }
    return [order | {name: value} for name, others in changes.items() for value in others]


def changed_bytes(data, rng):
    for at, byte in enumerate(data):
        for other in {byte ^ 1, byte ^ 0x80, rng.randrange(256)} - {byte}:
            yield data[:at] + bytes([other]) + data[at + 1 :]
        yield data[:at] + data[at + 1 :]
    yield data + b"\0"


def reordered(order):
    return dict(reversed((order | {"tags": dict(reversed(order["tags"].items()))}).items()))


def to_json(order, **options):
    return json.dumps(order | {"blob": base64.b64encode(order["blob"]).decode()}, **options).encode()


def json_spellings(order):
    exponent = to_json(order).replace(b"%d," % order["id"], b"%d0.0e-1," % order["id"])
    return [to_json(reordered(order), indent=2), to_json(order, ensure_ascii=False) + b"\n", exponent]


def from_json(data):
    order = json.loads(data.decode(), parse_float=Decimal)
    blob = base64.b64decode(order["blob"])
    assert base64.b64encode(blob).decode() == order["blob"]
    return order | {"price": float(order["price"]), "blob": blob}


def from_avro(data):
    stream = io.BytesIO(data)
    order = fastavro.schemaless_reader(stream, AVRO)
    assert not stream.read()
    return order


def from_protobuf(data):
    message = PROTO.type("Order").FromString(data)
    assert not UnknownFieldSet(message)
    order = {name: getattr(message, name) for name in ORDER.names}
    return order | {"counts": list(message.counts), "tags": dict(message.tags)}


def protobuf_spellings(order):
    """Concatenated messages are merged, so these are the fields, and the entries of the map, in reverse order."""
    parts = [{"tags": {name: value}} for name, value in reordered(order)["tags"].items()]
    parts += [{name: value} for name, value in reordered(order).items() if name != "tags"]
    return [b"".join(PROTO.bytes("Order", **part) for part in parts)]


@dataclass
class Format:
    decoder: values.Decoder
    write: Callable
    read: Callable
    spellings: Callable = lambda value: []
    field: str = ""  # of an order, if only that is the value

    def in_wire_format(self, header=HEADER):
        def read(data):
            assert data.startswith(header)
            return self.read(data[len(header) :])

        def spellings(order):
            return [header + each for each in self.spellings(order)]

        return Format(registered(self.decoder), lambda order: header + self.write(order), read, spellings)

    def means(self, data, value):
        try:
            return self.read(data) == value
        except Exception:
            return False


def serde(format, layout, field):
    return Format(plain(format), struct.Struct(layout).pack, lambda data: struct.unpack(layout, data)[0], field=field)


FORMATS = {
    "raw": Format(plain("raw"), to_json, from_json, json_spellings),
    "json": Format(plain("json"), to_json, from_json, json_spellings),
    "avro": Format(
        avro(AVRO), lambda order: avro_bytes(AVRO, order), from_avro, lambda order: [avro_bytes(AVRO, reordered(order))]
    ),
    "protobuf": Format(
        PROTO.decoder("Order"), lambda order: PROTO.bytes("Order", **order), from_protobuf, protobuf_spellings
    ),
    "bytes": Format(plain("bytes"), bytes, bytes, field="blob"),
    "text": Format(plain("text"), str.encode, bytes.decode, field="name"),
    "long": serde("long", ">q", "id"),
    "double": serde("double", ">d", "price"),
}
FORMATS |= {f"{name} with registry": FORMATS[name].in_wire_format() for name in ("json", "avro")}
FORMATS["protobuf with registry"] = FORMATS["protobuf"].in_wire_format(HEADER + b"\x02\x02")


def cases(rng):
    """Yield outputs, each with whether it must be found different; None if it means the same by chance."""
    for order in (draw(rng) for _ in range(ORDERS)):
        for name, format in FORMATS.items():
            value = order[format.field] if format.field else order
            original = format.write(value)
            outputs = {data: None if format.means(data, value) else True for data in changed_bytes(original, rng)}
            outputs |= dict.fromkeys(map(format.write, [] if format.field else changed_fields(order)), True)
            outputs |= dict.fromkeys([original, *format.spellings(value)], False)
            for data, differs in outputs.items():
                yield {"format": name, "order": order, "original": original, "output": data, "differs": differs}


def records(column):
    return F.array(F.struct(F.lit(None).cast("binary").alias("key"), F.col(column).alias("value")))


@pytest.mark.long
def test_every_change_is_found_and_no_other_spelling(spark, tmp_path):
    columns = {"format": pa.string(), "order": ORDER, "original": pa.binary(), "output": pa.binary()}
    table = pa.Table.from_pylist(list(cases(random.Random(SEED))), pa.schema(columns | {"differs": pa.bool_()}))
    pq.write_table(table, tmp_path / "cases.parquet")
    frame = spark.read.parquet(str(tmp_path / "cases.parquet")).select("*", "order.*").where("differs IS NOT NULL")
    found = F.lit(None)
    for name, format in FORMATS.items():
        schema = StructType([frame.schema[format.field or "order"]])
        decoders = {"key": plain("raw"), "value": format.decoder}
        row, locators = values.model_row(schema, schema.names), dict.fromkeys(schema.names, values.Locator("value"))
        by_model = values.differences(F.array(row), records("output"), schema=schema, locators=locators, **decoders)
        by_reference = values.reference_differences(records("original"), records("output"), **decoders)
        found = F.when(F.col("format") == name, F.array(F.size(by_model), F.size(by_reference))).otherwise(found)
    wrong = F.expr("found != array_repeat(cast(differs AS int), 2)")
    sample = F.when(wrong, F.concat_ws(" ", "format", F.hex("original"), F.hex("output"), F.to_json("found")))
    summary = F.struct(F.count_if("differs").alias("changes"), F.slice(F.collect_list(sample), 1, 9).alias("wrong"))
    query = frame.withColumn("found", found).agg(F.to_json(summary).alias("summary"))
    result = json.loads(query._jdf.collectAsList()[0].getString(0))  # collect() leaves a socket open
    assert result["wrong"] == []
    assert result["changes"] > 10_000
