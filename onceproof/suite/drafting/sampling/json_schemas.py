"""Join a JSON Schema and the files that it refers to, since a program cannot fetch those from the run's registry."""

from pathlib import Path
from typing import Any
from urllib.parse import unquote

from onceproof.harness.codecs import schema_text

_FILES_MAX = 200


def bundle(schema: Any, path: Path) -> Any:
    """Return the schema of a file with each file of a `$ref` among its `definitions`. Raises ValueError, OSError."""
    pointers = {path.resolve(): "#"}
    definitions: dict[str, Any] = {}

    def pointer_to(file: Path) -> str:
        if file not in pointers:
            if not file.is_file() or len(pointers) > _FILES_MAX:
                raise ValueError(f"it refers to {file}; allowed: a $ref to a file that exists, for {_FILES_MAX} files")
            name = f"file{len(pointers)}"
            pointers[file] = f"#/definitions/{name}"
            included = schema_text.read_json(file)
            if isinstance(included, dict):  # with an id of its own, its pointers would start there
                included = {key: value for key, value in included.items() if key not in ("$id", "id", "$schema")}
            definitions[name] = rewrite(included, file)
        return pointers[file]

    def rewrite(node: Any, file: Path) -> Any:
        if isinstance(node, list):
            return [rewrite(element, file) for element in node]
        if not isinstance(node, dict):
            return node
        result = {name: rewrite(child, file) for name, child in node.items()}
        if isinstance(node.get("$ref"), str):
            target, _, fragment = node["$ref"].partition("#")
            if ":" not in target:
                pointer = pointer_to((file.parent / unquote(target)).resolve() if target else file)
                is_anchor = fragment[:1] not in ("", "/")
                result["$ref"] = f"#{fragment}" if is_anchor else pointer + fragment
        return result

    bundled = rewrite(schema, path.resolve())
    if definitions:
        bundled["definitions"] = {**bundled.get("definitions", {}), **definitions}
    return bundled
