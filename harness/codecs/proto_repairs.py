"""Make the text of a Protobuf schema that a registry accepts acceptable to protoc.

Confluent's registry has a more tolerant parser, and Kafka Connect's converter relies on that. No repair changes how a
message is encoded, or moves a line.

Custom options other than `confluent.field_meta` are removed, and so are imports that are repeated or have no schema
reference. A package such as `db-1.shop` becomes `db_1.shop`.
"""

import re
from collections.abc import Callable, Mapping
from typing import Any

from google.protobuf.descriptor_pb2 import FileDescriptorProto

_STRING = r""""(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'"""
_COMMENT_OR_STRING = re.compile(rf"//[^\n]*|/\*.*?\*/|{_STRING}", re.DOTALL)
_IMPORT = re.compile(r"""\bimport\s*(?:public|weak)?\s*["']( *)["']\s*;""")
_CUSTOM_OPTION = re.compile(r"\boption\s*\(|[\[,]\s*\(")


def imports(text: str) -> list[str]:
    """Return the names of the files that a text imports."""
    return [text[slice(*found.span(1))] for found in _IMPORT.finditer(_code(text))]


def has_custom_options(text: str) -> bool:
    """Return whether a text uses an option that Protobuf itself does not declare."""
    return _CUSTOM_OPTION.search(_code(text)) is not None


def with_built_in_imports(text: str, built_in: Mapping[str, FileDescriptorProto]) -> str:
    """Add the import of each built-in file of which the text names a type or an option without importing it."""
    code = _code(text)
    names = set(re.findall(r"(?<![\w.])\.?((?:google|confluent)\.[\w.]+)", code))
    imported = set(imports(text))
    imported |= {
        built_in[name].dependency[at] for name in imported & set(built_in) for at in built_in[name].public_dependency
    }
    for name, file in built_in.items():
        declarations: tuple[Any, ...] = (*file.message_type, *file.enum_type, *file.extension)
        declared = {f"{file.package}.{each.name}" for each in declarations}
        if name not in imported and declared & names:
            text += f'\nimport "{name}";'
    return text


def without_extras(text: str, available: Callable[[str], bool]) -> str:
    """Remove custom options, and imports that are repeated or not available; make the package an identifier."""
    code, seen = _code(text), set()
    for found in _IMPORT.finditer(code):
        name = text[slice(*found.span(1))]
        if name in seen or not available(name):
            text = _blank(text, *found.span())
        seen.add(name)
    while option := _CUSTOM_OPTION.search(code):
        start, end = _option_span(code, option.start())
        text, code = _blank(text, start, end), _blank(code, start, end)
    if package := re.search(r"\bpackage\s+([\w.-]+)\s*;", code):  # Debezium's has the topic prefix, as in `db-1.shop`
        legal = re.sub(r"(?<![^.])(?=\d)|-", "_", package[1])
        text = re.sub(rf"(?<![\w-]){re.escape(package[1])}(?=\.|\s*;)", legal, text)
    return text


def _option_span(code: str, start: int) -> tuple[int, int]:
    """Return the span of a statement `option`, or of an option in brackets with one of its separators."""
    depth, end = 0, len(code)
    for at in range(start + 1, len(code)):
        if not depth and code[at] in ";,]":
            end = at
            break
        depth += (code[at] in "([{") - (code[at] in ")]}")
    if code[start] == ",":
        return start, end
    return start + (code[start] == "[" and code[end : end + 1] == ","), end + 1


def _code(text: str) -> str:
    """Return a text of the same length in which comments and the contents of strings are spaces."""

    def blank(found: re.Match[str]) -> str:
        inside = found[0][0] != "/"
        return _blank(found[0], inside, len(found[0]) - inside)

    return _COMMENT_OR_STRING.sub(blank, text)


def _blank(text: str, start: int, end: int) -> str:
    return text[:start] + re.sub(r"[^\n]", " ", text[start:end]) + text[end:]
