"""The text of a schema file as people have it: in UTF-16, with comments, or inside a registry's answer.

Functions raise ValueError with one line, and OSError.
"""

import json
import re
from pathlib import Path
from typing import Any

from onceproof.harness.base import encodings, files

BYTES_MAX = 20_000_000
TOO_DEEP = "types are nested too deeply; allowed: about a hundred levels"
# An unclosed string or comment matches up to the end, so that no text is scanned twice.
_STRING_OR_COMMENT = re.compile(r'"(?:[^"\\]++|\\.)*+"?|//[^\n]*|/\*.*?(?:\*/|\Z)', re.DOTALL)


def read_bytes(path: Path) -> bytes:
    """Return the bytes of a schema file."""
    if not path.is_dir() and files.regular(path) > BYTES_MAX:
        raise ValueError(f"the schema is too large; allowed: at most {BYTES_MAX:,} bytes")
    return path.read_bytes()


def read_document(path: Path) -> Any:
    """Return the JSON of a file. It may have comments, which Avro's Java parser allows."""
    return _parse(encodings.decoded(read_bytes(path)))


def read_json(path: Path) -> Any:
    """Return the Avro schema or JSON Schema in a file."""
    document = read_document(path)
    return _parse(document["schema"]) if registry_type(document) else document


def registry_type(document: Any) -> str:
    """Return AVRO, JSON or PROTOBUF for the answer of a Schema Registry; empty for any other JSON."""
    is_answer = isinstance(document, dict) and isinstance(document.get("schema"), str) and "type" not in document
    return str(document.get("schemaType", "AVRO")) if is_answer else ""


def _parse(text: str) -> Any:
    def blank_comment(found: re.Match[str]) -> str:
        return found[0] if found[0].startswith('"') else re.sub(r"[^\n]", " ", found[0])

    try:
        return json.loads(_STRING_OR_COMMENT.sub(blank_comment, text))
    except json.JSONDecodeError as error:
        raise ValueError(f"invalid JSON: {error}") from None
    except RecursionError:
        raise ValueError(TOO_DEEP) from None
