"""Bring Spark's values to the Java UDFs without loss.

Spark hands a string to a UDF with U+FFFD in the place of invalid UTF-8, and a timestamp in the JVM's time zone and the
Julian calendar. So such a value travels in a struct whose only field names its kind, which SparkValues.java reads:

    'k7'  →  {onceproof_text: X'6b37'}        DATE'1970-01-03'  →  {onceproof_date: 2}

The result has no maps and no variants, so Spark can sort and group it.
"""

from collections.abc import Iterable
from typing import Any

from pyspark.sql import Column
from pyspark.sql import functions as F
from pyspark.sql import types as T

_KINDS: dict[type[T.DataType], str] = {
    T.BinaryType: "bytes",
    T.BooleanType: "boolean",
    T.IntegralType: "integer",
    T.DecimalType: "decimal",
    T.FloatType: "float",
    T.DoubleType: "double",
    T.TimestampType: "instant",
    T.TimestampNTZType: "local",
    T.DateType: "date",
    T.ArrayType: "array",
    T.MapType: "map",
    T.StructType: "struct",
    T.VariantType: "variant",
}


def _kind(type: T.DataType) -> str:
    """Return the kind of a type. Any other, such as an interval, is compared as its text."""
    return next((kind for base, kind in _KINDS.items() if isinstance(type, base)), "text")


def describe(type: T.DataType) -> dict[str, Any]:
    """Return a type as the JSON that Keys.java reads."""
    described: dict[str, Any] = {"kind": _kind(type)}
    if isinstance(type, T.StructType):
        described["fields"] = {field.name: describe(field.dataType) for field in type}
    elif isinstance(type, T.ArrayType):
        described["item"] = describe(type.elementType)
    elif isinstance(type, T.MapType):
        described["item"] = describe(type.valueType)
    return described


def row(schema: T.StructType, names: Iterable[str]) -> Column:
    """Return a struct of these columns of a frame, each of them encoded."""
    columns = {name: F.col("`" + name.replace("`", "``") + "`") for name in names}
    return F.struct(*(encode(column, schema[name].dataType).alias(name) for name, column in columns.items()))


def encode(column: Column, type: T.DataType) -> Column:
    """Return a column of this type in the form in which it travels."""
    if isinstance(type, T.ArrayType):
        return F.transform(column, lambda item: encode(item, type.elementType))
    kind = _kind(type)
    content = _content(column, type, kind)
    return column if content is None else F.struct(content.alias(f"onceproof_{kind}"))


def _content(column: Column, type: T.DataType, kind: str) -> Column | None:
    """Return the field of the struct; None for a type that travels as it is."""
    if isinstance(type, T.StructType):
        fields = (encode(column.getField(field.name), field.dataType).alias(field.name) for field in type)
        return F.when(column.isNotNull(), F.struct(*fields))
    if isinstance(type, T.MapType):
        return F.transform(
            F.map_entries(column),
            lambda entry: F.struct(encode(entry["key"], type.keyType), encode(entry["value"], type.valueType)),
        )
    match kind:
        case "text":
            return column.cast("string").cast("binary")
        case "variant":
            return F.to_json(column).cast("binary")
        case "instant":
            return F.unix_micros(column)
        case "date":
            return F.unix_date(column)
        case "local":
            return column
    return None
