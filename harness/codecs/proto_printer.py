"""Print a Protobuf file descriptor as the text of a .proto file, in which its messages have the same indexes."""

from collections.abc import Iterable, Iterator
from typing import Any

from google.protobuf import text_encoding, text_format
from google.protobuf.descriptor_pb2 import DescriptorProto, Edition, EnumDescriptorProto, FileDescriptorProto
from google.protobuf.descriptor_pb2 import FieldDescriptorProto as Field
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass

_NUMBER_MAX = 536_870_911


def text(file: FileDescriptorProto, pool: DescriptorPool) -> str:
    """Return the text of a file, whose custom options are defined in `pool`."""
    return "".join(f"{line}\n" for line in _Printer(file, pool).lines())


def _block(head: str, lines: Iterable[str]) -> Iterator[str]:
    yield f"{head} {{"
    yield from (f"  {line}" for line in lines)
    yield "}"


def _quoted(text: str | bytes) -> str:
    return f'"{text_encoding.CEscape(text.encode() if isinstance(text, str) else text, as_utf8=False)}"'


class _Printer:
    def __init__(self, file: FileDescriptorProto, pool: DescriptorPool) -> None:
        self._file, self._pool = file, pool
        self._syntax = file.syntax or "proto2"

    def lines(self) -> Iterator[str]:
        file = self._file
        edition = Edition.Name(file.edition).removeprefix("EDITION_")
        yield f'edition = "{edition}";' if self._syntax == "editions" else f'syntax = "{self._syntax}";'
        if file.package:
            yield f"package {file.package};"
        for at, name in enumerate(file.dependency):
            yield f"import {'public ' if at in file.public_dependency else ''}{_quoted(name)};"
        yield from self._statements(file.options)
        for message in file.message_type:
            yield from _block(f"message {message.name}", self._message(message))
        yield from self._declarations(file)
        for service in file.service:
            yield from _block(f"service {service.name}", self._service(service))

    def _service(self, service: Any) -> Iterator[str]:
        yield from self._statements(service.options)
        for each in service.method:
            takes = f"{'stream ' * each.client_streaming}{each.input_type}"
            head = f"rpc {each.name}({takes}) returns ({'stream ' * each.server_streaming}{each.output_type})"
            yield from _block(head, self._statements(each.options)) if each.HasField("options") else [f"{head};"]

    def _declarations(self, scope: FileDescriptorProto | DescriptorProto) -> Iterator[str]:
        for enum in scope.enum_type:
            yield from _block(f"enum {enum.name}", self._enum(enum))
        for field in scope.extension:
            yield from _block(f"extend {field.extendee}", self._field(field, {}))

    def _enum(self, enum: EnumDescriptorProto) -> Iterator[str]:
        yield from self._statements(enum.options)
        for value in enum.value:
            yield f"{value.name} = {value.number}{self._brackets([], value.options)};"
        yield from (f"reserved {each.start} to {each.end};" for each in enum.reserved_range)
        yield from self._reserved_names(enum.reserved_name)

    def _reserved_names(self, names: Iterable[str]) -> Iterator[str]:
        return (f"reserved {name if self._syntax == 'editions' else _quoted(name)};" for name in names)

    def _message(self, message: DescriptorProto) -> Iterator[str]:
        # `map<K, V>` declares no message that an index counts. So an entry message that stands before another message
        # is spelt out, as Confluent's registry does with all.
        nested, implied = list(message.nested_type), {}
        while nested and nested[-1].options.map_entry:
            entry = nested.pop()
            implied[entry.name] = entry
        groups = {each.type_name.rpartition(".")[2] for each in message.field if each.type == Field.TYPE_GROUP}
        implied |= {each.name: each for each in nested if each.name in groups}
        yield from self._statements(message.options)
        opened = set()
        for field in message.field:
            # A group declares its message where its field is, so the messages with lower indexes come first.
            while field.type == Field.TYPE_GROUP and nested:
                if (earlier := nested.pop(0)).name == field.type_name.rpartition(".")[2]:
                    break
                if earlier.name not in implied:
                    yield from _block(f"message {earlier.name}", self._message(earlier))
            if not field.HasField("oneof_index") or field.proto3_optional:
                yield from self._field(field, implied)
            elif field.oneof_index not in opened:
                opened.add(at := field.oneof_index)
                members = (each for each in message.field if each.HasField("oneof_index") and each.oneof_index == at)
                body = [line for each in members for line in self._field(each, implied)]
                oneof = message.oneof_decl[at]
                yield from _block(f"oneof {oneof.name}", [*self._statements(oneof.options), *body])
        for each in (each for each in nested if each.name not in implied):
            yield from _block(f"message {each.name}", self._message(each))
        yield from self._declarations(message)
        for word, ranges in (("extensions", message.extension_range), ("reserved", message.reserved_range)):
            yield from (f"{word} {span.start} to {min(span.end - 1, _NUMBER_MAX)};" for span in ranges)
        yield from self._reserved_names(message.reserved_name)

    def _field(self, field: Field, implied: dict[str, DescriptorProto]) -> Iterator[str]:
        given = [f"json_name = {_quoted(field.json_name)}"] if field.HasField("json_name") else []
        if field.HasField("default_value"):
            value = field.default_value  # that of bytes has its escapes already
            value = {Field.TYPE_STRING: _quoted(value), Field.TYPE_BYTES: f'"{value}"'}.get(field.type, value)
            given.append(f"default = {value}")
        tail = f"= {field.number}{self._brackets(given, field.options)}"
        plain = field.label == Field.LABEL_OPTIONAL and (self._syntax != "proto2" or field.HasField("oneof_index"))
        label = "" if plain and not field.proto3_optional else f"{Field.Label.Name(field.label)[6:].lower()} "
        own = implied.get(field.type_name.rpartition(".")[2])
        if own is not None and field.type == Field.TYPE_GROUP:
            yield from _block(f"{label}group {own.name} {tail}", self._message(own))
        elif own is not None and own.options.map_entry and field.label == Field.LABEL_REPEATED:
            yield f"map<{', '.join(map(self._type, own.field))}> {field.name} {tail};"
        else:
            yield f"{label}{self._type(field)} {field.name} {tail};"

    @staticmethod
    def _type(field: Field) -> str:
        return field.type_name or Field.Type.Name(field.type).removeprefix("TYPE_").lower()

    def _statements(self, options: Message) -> Iterator[str]:
        return (f"option {each};" for each in self._options(options))

    def _brackets(self, given: list[str], options: Message) -> str:
        each = [*given, *self._options(options)]
        return f" [{', '.join(each)}]" if each else ""

    def _options(self, options: Message) -> Iterator[str]:
        try:
            kind = self._pool.FindMessageTypeByName(options.DESCRIPTOR.full_name)
            options = GetMessageClass(kind).FromString(options.SerializeToString())
        except KeyError:  # no file imports descriptor.proto, so none defines an option
            pass
        for field, value in options.ListFields():
            name = f"({field.full_name})" if field.is_extension else field.name
            for each in value if field.is_repeated else [value]:
                if isinstance(each, Message):
                    yield f"{name} = {{ {text_format.MessageToString(each, as_one_line=True, as_utf8=True)} }}"
                elif field.enum_type is not None:
                    yield f"{name} = {field.enum_type.values_by_number[each].name}"
                elif isinstance(each, str | bytes):
                    yield f"{name} = {_quoted(each)}"
                else:
                    yield f"{name} = {str(each).lower()}"
