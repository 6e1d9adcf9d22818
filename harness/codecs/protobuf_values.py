"""Serialize Python values and the text of load files as Protobuf messages.

Fields have their .proto names or their JSON names. Text follows Protobuf's JSON mapping: bytes are Base64, and 64-bit
integers may be strings. A null, and an empty string for a field that is not a string or bytes, leave the field unset.
"""

import base64
import json
from collections.abc import Mapping
from datetime import timedelta
from typing import Any

from google.protobuf import json_format
from google.protobuf.descriptor import Descriptor, FieldDescriptor
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass

from onceproof.harness.codecs import scalars
from onceproof.harness.codecs.scalars import FieldError, mismatch

_INTEGERS = {
    FieldDescriptor.CPPTYPE_INT32: (32, True),
    FieldDescriptor.CPPTYPE_INT64: (64, True),
    FieldDescriptor.CPPTYPE_UINT32: (32, False),
    FieldDescriptor.CPPTYPE_UINT64: (64, False),
}
_FREE_FORM = ("google.protobuf.Struct", "google.protobuf.Value", "google.protobuf.ListValue")


def is_wrapper(descriptor: Descriptor) -> bool:
    """Return whether a message is one of the well-known types that wrap a scalar, such as Int64Value."""
    return descriptor.file.name == "google/protobuf/wrappers.proto"


def is_map(field: Any) -> bool:
    """Return whether a field is a map."""
    return field.message_type is not None and field.message_type.GetOptions().map_entry


def serialize(descriptor: Descriptor, value: object, text: bool) -> bytes:
    """Return the binary encoding of a dict or a generated message. Raises FieldError."""
    message: Any = GetMessageClass(descriptor)()
    _fill(message, value, text)
    if not message.IsInitialized():
        raise FieldError("missing, and required", message.FindInitializationErrors()[0])
    return bytes(message.SerializeToString(deterministic=True))


def _fill(message: Any, value: object, text: bool) -> None:
    descriptor = message.DESCRIPTOR
    name = descriptor.full_name
    message.SetInParent()
    if isinstance(value, Message):
        if value.DESCRIPTOR.full_name != name:
            raise FieldError(f"expected a message {name}, got a message {value.DESCRIPTOR.full_name}")
        message.MergeFromString(value.SerializePartialToString())
    elif is_wrapper(descriptor) and not isinstance(value, Mapping):
        message.value = _scalar(descriptor.fields[0], value, text)
    elif name == "google.protobuf.Timestamp" and not isinstance(value, Mapping):
        message.seconds, message.nanos = divmod(scalars.epoch_ns(value), 10**9)
    elif name == "google.protobuf.Duration" and isinstance(value, timedelta):
        message.FromTimedelta(value)
    elif (
        name in _FREE_FORM
        or (name in ("google.protobuf.Duration", "google.protobuf.FieldMask") and isinstance(value, str))
        or (name == "google.protobuf.Any" and isinstance(value, Mapping) and "@type" in value)
    ):
        try:
            json_format.Parse(json.dumps(value, default=float), message, descriptor_pool=descriptor.file.pool)
        except (json_format.ParseError, TypeError, ValueError):
            raise mismatch(value, f"the JSON form of {name}") from None
    else:
        _fill_fields(message, scalars.mapping(value, text), text)


def _fill_fields(message: Any, given: Mapping[Any, object], text: bool) -> None:
    descriptor = message.DESCRIPTOR
    for name, value in given.items():
        field = descriptor.fields_by_name.get(name) if isinstance(name, str) else None
        field = field or next((each for each in descriptor.fields if each.json_name == name), None)
        if field is None:
            raise scalars.unknown_field(name, descriptor.full_name, [each.name for each in descriptor.fields])
        if value is None or (text and value == "" and not _can_be_empty(field)):
            continue
        try:
            if field.containing_oneof and (other := message.WhichOneof(field.containing_oneof.name)):
                raise FieldError(f"{other} is set too; allowed: one field of {field.containing_oneof.name}")
            _set(message, field, value, text)
        except FieldError as error:
            raise error.inside(f".{name}") from None


def _can_be_empty(field: Any) -> bool:
    if field.is_repeated:
        return False
    if field.message_type is not None and is_wrapper(field.message_type):
        field = field.message_type.fields[0]
    if field.message_type is not None:
        return bool(field.message_type.full_name == "google.protobuf.Value")
    return bool(field.cpp_type == FieldDescriptor.CPPTYPE_STRING)


def _set(message: Any, field: Any, value: object, text: bool) -> None:
    target = getattr(message, field.name)
    if is_map(field):
        keys, values = (field.message_type.fields_by_name[name] for name in ("key", "value"))
        for key, item in scalars.mapping(value, text).items():
            try:
                if values.message_type is None:
                    target[_scalar(keys, key, True)] = _scalar(values, item, text)
                else:
                    _fill(target[_scalar(keys, key, True)], item, text)
            except FieldError as error:
                raise error.inside(f"[{key!r}]") from None
    elif field.is_repeated:
        for index, item in enumerate(scalars.sequence(value, text)):
            try:
                if field.message_type is None:
                    target.append(_scalar(field, item, text))
                else:
                    _fill(target.add(), item, text)
            except FieldError as error:
                raise error.inside(f"[{index}]") from None
    elif field.message_type is None:
        setattr(message, field.name, _scalar(field, value, text))
    else:
        _fill(target, value, text)


def _scalar(field: Any, value: object, text: bool) -> object:
    if field.cpp_type in _INTEGERS:
        bits, signed = _INTEGERS[field.cpp_type]
        return scalars.integer(value, bits, text, signed=signed)
    match field.type:
        case FieldDescriptor.TYPE_FLOAT:
            return scalars.real(value, 32, text)
        case FieldDescriptor.TYPE_DOUBLE:
            return scalars.real(value, 64, text)
        case FieldDescriptor.TYPE_BOOL:
            return scalars.boolean(value, text)
        case FieldDescriptor.TYPE_STRING:
            return scalars.string(value)
        case FieldDescriptor.TYPE_ENUM:
            return _enum(field.enum_type, value, text)
    if isinstance(value, bytes | bytearray):
        return bytes(value)
    if not (text and isinstance(value, str)):
        raise mismatch(value, "bytes")
    try:
        return base64.b64decode(value + "=" * (-len(value) % 4), altchars="-_", validate=True)
    except ValueError:
        raise mismatch(value, "bytes as Base64") from None


def _enum(enum: Any, value: object, text: bool) -> int:
    if isinstance(value, str) and value.isascii() and value in enum.values_by_name:
        return int(enum.values_by_name[value].number)
    if scalars.number(value, text) is not None:
        number = scalars.integer(value, 32, text)
        if not enum.is_closed or number in enum.values_by_number:
            return number
    raise mismatch(value, f"one of {', '.join(each.name for each in enum.values)}")
