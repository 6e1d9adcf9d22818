"""Decode keys and values, and compare them exactly, in Spark. The UDFs are Java, so executors need no Python.

The type of a model's column decides what an output's value must be:

    binary              the same bytes; a JSON string with them in Base64 or as UTF-8
    string              the same bytes; a number, boolean, array, object or whole decoded value that the string is the
                        JSON of. Two strings, and a raw key or value, are compared only byte for byte.
    integer, decimal    the same number: 1.50 = 1.5 = 15e-1
    double, float       the same double, or the same float if either side is one; NaN = NaN
    timestamp, date     the same instant, as a logical type, ISO 8601 text (UTC unless it says) or epoch milliseconds
    array               the same items in the same order
    struct, map         the same fields in any order; a struct's NULL field may be missing
    variant             the same JSON by structure

A number, boolean or timestamp also equals text that spells it. A tolerance is absolute and does not apply to integers.
All fields of a tombstone are NULL. What cannot be decoded, and a field of raw bytes that are not JSON, equals nothing.

A record is a struct with key, value and header (binary), and `computed` if a locator says `sql`.
"""

import hashlib
import json
import math
import re
import threading
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any, Literal
from weakref import WeakSet

import pyspark
from pyspark.sql import Column, SparkSession
from pyspark.sql import functions as F
from pyspark.sql.types import DataType, StructType

from onceproof.harness.artifacts import jars as fetched
from onceproof.harness.artifacts import spark_modules
from onceproof.harness.base.errors import BadInput
from onceproof.harness.codecs import schema_ids
from onceproof.harness.codecs.codec import Codec
from onceproof.harness.model.applications.selector import nested_paths
from onceproof.verifiers.spark import value_paths, value_types

_SOURCES = Path(__file__).with_name("java") / "onceproof" / "values"
_DIFFERENCES = "array<struct<index: int, expected: string, actual: string, fields: array<string>>>"
_RETURN_TYPES = {  # by class in Functions.java
    "Problem": "string",
    "AsJson": "string",
    "PlainField": "string",
    "AsText": "string",
    "KeyOfModel": "string",
    "KeyOfOutput": "string",
    "ModelDifferences": _DIFFERENCES,
    "ReferenceDifferences": _DIFFERENCES,
    "VaryingPaths": "array<string>",
}
_FIELDS = re.compile(r"\$(\.\w+)+", re.ASCII)
_lock = threading.Lock()
_registered: WeakSet[SparkSession] = WeakSet()


@dataclass(frozen=True)
class Decoder:
    """A codec, and for the Schema Registry's wire format the writers' schemas by id (`schema_ids`).

    The Avro schema of the codec, if it has one, is the reader's: its aliases, defaults and promotions apply.
    """

    codec: Codec
    schemas: Mapping[int, Codec] = field(default_factory=dict, hash=False)


@dataclass(frozen=True)
class Locator:
    """Where an output has a column of the model. Raises BadInput for a malformed path."""

    kind: Literal["key", "value", "header", "sql"]
    """`sql` is the field of the column's name in the record's struct `computed`."""
    path: str = ""
    """As for `get_json_object`, into the decoded value or raw bytes that are JSON. Empty for the whole."""

    def __post_init__(self) -> None:
        value_paths.parse_nested(self.path)


def jars() -> list[Path]:
    """Return the jars of the UDFs. Raises HarnessError when Maven Central does not answer or they do not compile."""
    protobuf = fetched.protobuf()
    return [fetched.compiled("values", sorted(_SOURCES.glob("*.java")), [protobuf, *fetched.of_pyspark()]), protobuf]


def module_jars() -> list[Path]:
    """Return the jars behind Spark's own `from_avro` and `from_protobuf`, as far as they can be had."""
    return spark_modules.available(pyspark.__version__)


def problem(decoder: Decoder, data: Column) -> Column:
    """Return why the bytes cannot be decoded, in one line; NULL if they can, or are NULL."""
    if decoder.codec.format in ("raw", "bytes"):
        return F.lit(None).cast("string")
    return _call("Problem", _decoder(decoder), data)


def as_json(decoder: Decoder, data: Column) -> Column:
    """Return the decoded value as JSON; NULL if the bytes are NULL or cannot be decoded.

    Of the formats raw, text and json it is the text itself, without the header of the wire format.
    """
    return data.cast("string") if decoder.codec.format == "raw" else _call("AsJson", _decoder(decoder), data)


def at_path(decoder: Decoder, data: Column, path: str) -> Column:
    """Return what `get_json_object` selects in `as_json`, by each of the `nested_paths` in turn."""
    outermost, *inner_paths = nested_paths(path)
    selected = _at_one_path(decoder, data, outermost)
    for inner in inner_paths:
        selected = F.get_json_object(selected, inner)
    return selected


def _at_one_path(decoder: Decoder, data: Column, path: str) -> Column:
    any_value = F.get_json_object(as_json(decoder, data), path)
    if decoder.codec.format not in ("avro", "protobuf", "json") or not _FIELDS.fullmatch(path):
        return any_value
    plain = _call("PlainField", {**_decoder(decoder), "path": path.split(".")[1:]}, data)
    return F.coalesce(plain, any_value)  # speed: an id is plain as a rule, and then no JSON is written and parsed


def as_text(decoder: Decoder, data: Column) -> Column:
    """Return the same as `as_json`, but a scalar without quotes."""
    return data.cast("string") if decoder.codec.format == "raw" else _call("AsText", _decoder(decoder), data)


def key_of_model(column: Column, type: DataType) -> Column:
    """Return the canonical text of a model's key: different keys have different texts, and NULL stays NULL."""
    return _call("KeyOfModel", value_types.describe(type), value_types.encode(column, type))


def key_of_output(
    type: DataType, locator: Locator, key_decoder: Decoder, value_decoder: Decoder, record: Column
) -> Column:
    """Return the text that `key_of_model` gives to the key of this type that a record has.

    A key that cannot be read as this type begins with `invalid:`. One text cannot stand for two keys, so a string key
    equals only the text that `as_text` or `get_json_object` gives, and a binary key is never read as Base64.
    """
    settings = {"type": value_types.describe(type), "locator": _locator("key", locator)}
    return _call("KeyOfOutput", settings | _decoders(key_decoder, value_decoder), record)


def model_row(frame_schema: StructType, names: Iterable[str]) -> Column:
    """Return these columns of a model's frame as a row for `differences`."""
    return value_types.row(frame_schema, names)


def computed_row(schema: StructType, names: Iterable[str]) -> Column:
    """Return these columns of a frame as the struct `computed` of a record."""
    return value_types.row(schema, names)


def differences(
    expected: Column,
    actual: Column,
    *,
    schema: StructType,
    locators: Mapping[str, Locator],
    key: Decoder,
    value: Decoder,
    tolerance: float = 0,
    repeats: bool = False,
) -> Column:
    """Match an array of records with an array of `model_row`, and return an array of what has no match.

    `schema` has the compared columns, each of which has a locator. As many records as possible get a row of their own,
    earlier ones first; with `repeats`, a further record that equals any row is accepted too. An entry has

        index       of an unmatched record in `actual`; -1 for an unmatched row that no other entry shows
        expected    the unmatched row with the fewest different columns, as a JSON object; NULL if there is none
        actual      the record's columns, as a JSON object; NULL if index is -1
        fields      the columns in which the two differ; empty if one is NULL

    A NULL array counts as empty. Raises BadInput for a negative tolerance.
    """
    columns = [_locator(name, locators[name]) for name in schema.names]
    settings = {"locators": columns} | _decoders(key, value) | _matching(tolerance, repeats)
    return _call("ModelDifferences", settings, expected, actual)


def reference_differences(
    expected: Column,
    actual: Column,
    *,
    key: Decoder,
    value: Decoder,
    ignore: Sequence[str] = (),
    tolerance: float = 0,
    repeats: bool = False,
) -> Column:
    """Return the same as `differences` for two arrays of records, whose columns are `key` and `value`.

    They are compared by structure after decoding, without the paths in `ignore`. Raw bytes are compared as JSON if they
    are an object or an array. Raises BadInput for a malformed path or a negative tolerance.
    """
    paths = [[root, *steps] for root, steps in (value_paths.parse(path, ["key", "value"]) for path in ignore)]
    settings = {"ignore": paths} | _decoders(key, value) | _matching(tolerance, repeats)
    return _call("ReferenceDifferences", settings, expected, actual)


def varying_paths(first: Column, second: Column, *, key: Decoder, value: Decoder) -> Column:
    """Return the sorted paths in which two records differ, as `ignore` takes them: `key`, `value.items[*].id`.

    Arrays of different lengths differ as a whole. There are no paths if a record is NULL.
    """
    return _call("VaryingPaths", _decoders(key, value), first, second)


def _decoder(decoder: Decoder) -> dict[str, Any]:
    schemas = {key: asdict(each) for key, each in decoder.schemas.items() if key == schema_ids.unscoped(key)}
    return {"codec": asdict(decoder.codec), "schemas": schemas}


def _decoders(key: Decoder, value: Decoder) -> dict[str, Any]:
    return {"key": _decoder(key), "value": _decoder(value)}


def _locator(column: str, locator: Locator) -> dict[str, Any]:
    return {"column": column, "kind": locator.kind, "paths": value_paths.parse_nested(locator.path)}


def _matching(tolerance: float, repeats: bool) -> dict[str, Any]:
    if not 0 <= tolerance < math.inf:
        raise BadInput(
            f"tolerance {tolerance}: numbers cannot be compared with this tolerance; allowed: a finite number, 0 or "
            "more"
        )
    return {"tolerance": tolerance, "repeats": repeats}


def register(spark: SparkSession) -> None:
    """Register the UDFs in a session, unless it has them. One made by `newSession` needs that."""
    with _lock:
        if spark not in _registered:
            for name, returns in _RETURN_TYPES.items():
                spark.udf.registerJavaFunction(f"onceproof_{name}", f"onceproof.values.Functions${name}", returns)
            _registered.add(spark)


def _call(function: str, settings: Mapping[str, Any], *arguments: Column) -> Column:
    """Return the call of a UDF, after registering all of them in the session of this process."""
    # The active session is whichever called `createDataFrame` last, such as that of `sql_analysis`.
    register(SparkSession._instantiatedSession or SparkSession.active())
    text = json.dumps(settings).encode()
    digest = hashlib.sha256(function.encode() + text).digest()
    # Without an alias, Spark would name the column by its SQL, which contains the schemas.
    return F.call_udf(f"onceproof_{function}", F.lit(digest + text), *arguments).alias(function)
