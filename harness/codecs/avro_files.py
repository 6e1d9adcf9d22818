"""An Avro schema whose types are spread over several files, as one schema.

A type that the file does not define is looked for in the schemas in its folder and below it, and then in all of an
enclosing folder named avro, schema or schemas. Types may be listed in any order, and may use each other.
"""

import json
import os
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Any

from onceproof.harness.codecs import avro_schemas, schema_text

_FOLDERS_MAX = 2_000
_NAMED = ("record", "error", "enum", "fixed")
_PRIMITIVES = ("null", "boolean", "int", "long", "float", "double", "bytes", "string")
_Index = dict[str, list[tuple[Path, dict[str, Any]]]]


def read(path: Path) -> tuple[str, set[Path]]:
    """Return the JSON of the whole schema, and the files that gave it types. Raises ValueError and OSError."""
    document = schema_text.read_json(path)
    text = json.dumps(document, separators=(",", ":"))
    with suppress(ValueError):
        avro_schemas.parse(text)
        return text, set()
    joiner = _Joiner(path.resolve())
    text = json.dumps(joiner.expand(document, ""), separators=(",", ":"))
    avro_schemas.parse(text)
    return text, joiner.sources


class _Joiner:
    """Puts the definition of each type where it is first used."""

    def __init__(self, path: Path) -> None:
        self.sources: set[Path] = set()
        self._path = path
        self._defined: dict[str, dict[str, Any]] = {}
        self._indexes: dict[int, _Index] = {}

    def expand(self, node: Any, namespace: str) -> Any:
        """Return a type with the definitions that it lacks. What is malformed stays, for the parser to refuse."""
        if isinstance(node, list):
            return [self.expand(branch, namespace) for branch in node]
        if isinstance(node, str):
            name = _full_name(node, namespace)
            return node if node in _PRIMITIVES or name in self._defined else self.expand(self._find(name), "")
        if not isinstance(node, dict):
            return node
        if name := _defined_name(node, namespace):
            node = _with_namespace(node, name)
            if self._defined.get(name) == node:
                return name
            self._defined[name] = node
            namespace = node["namespace"]
        elif isinstance(node.get("type"), str) and node["type"] not in (*_PRIMITIVES, *_NAMED, "array", "map"):
            return self.expand(node["type"], namespace)
        result = node | {key: self.expand(node[key], namespace) for key in ("items", "values") if key in node}
        if fields := _fields(node):
            result["fields"] = [field | {"type": self.expand(field["type"], namespace)} for field in fields]
        return result

    def _find(self, name: str) -> dict[str, Any]:
        folder = self._path.parent
        roots = [parent for parent in folder.parents if parent.name.lower() in ("avro", "schema", "schemas")]
        suffixes = (".avsc", self._path.suffix)
        scopes = [iter([self._path]), *(_files(top, suffixes) for top in (folder, *roots[:1]))]
        for distance, scope in enumerate(scopes):
            if distance not in self._indexes:
                self._indexes[distance] = _index(scope)
            if not (found := self._indexes[distance].get(name)):
                continue
            source, definition = found[0]
            for other, other_definition in found:
                if other_definition != definition:
                    raise ValueError(f"{source} and {other} define {name} differently; allowed: one definition")
            self.sources.add(source)
            return definition
        raise ValueError(f"unknown type {name}; allowed: a type that this file or an .avsc file beside it defines")


def _files(folder: Path, suffixes: tuple[str, ...]) -> Iterator[Path]:
    for parent, folders, names in islice(os.walk(folder), _FOLDERS_MAX):
        folders[:] = sorted(name for name in folders if not name.startswith("."))
        paths = (Path(parent, name) for name in sorted(names))
        yield from (path for path in paths if path.suffix in suffixes and os.path.isfile(path))  # noqa: PTH113


def _index(paths: Iterator[Path]) -> _Index:
    """Return the definitions of each type. Those inside other types, often copies, count only if no other does."""
    outer: _Index = defaultdict(list)
    inner: _Index = defaultdict(list)
    for path in paths:
        with suppress(OSError, ValueError, RecursionError):  # a neighbour need not be a schema
            for name, definition, is_inner in _definitions(schema_text.read_json(path), "", is_inner=False):
                (inner if is_inner else outer)[name].append((path, definition))
    return {**inner, **outer}


def _definitions(node: Any, namespace: str, *, is_inner: bool) -> Iterator[tuple[str, dict[str, Any], bool]]:
    if isinstance(node, list):
        for branch in node:
            yield from _definitions(branch, namespace, is_inner=is_inner)
    elif isinstance(node, dict):
        if name := _defined_name(node, namespace):
            yield name, _with_namespace(node, name), is_inner
            namespace = name.rpartition(".")[0]
        children = [node.get("items"), node.get("values"), *(field["type"] for field in _fields(node))]
        yield from _definitions(children, namespace, is_inner=True)


def _fields(node: dict[str, Any]) -> list[dict[str, Any]]:
    fields = node.get("fields")
    if isinstance(fields, list) and all(isinstance(field, dict) and "type" in field for field in fields):
        return fields
    return []


def _defined_name(node: dict[str, Any], namespace: str) -> str:
    if node.get("type") in _NAMED and isinstance(node.get("name"), str):
        return _full_name(node["name"], node.get("namespace", namespace))
    return ""


def _with_namespace(node: dict[str, Any], full_name: str) -> dict[str, Any]:
    namespace, _, name = full_name.rpartition(".")
    return node | {"name": name, "namespace": namespace}


def _full_name(name: str, namespace: str) -> str:
    return f"{namespace}.{name}" if namespace and "." not in name else name
