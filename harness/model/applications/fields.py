"""The fields of a JSON document by their paths, to propose a selector in the place of one that finds nothing.

of('{"order": {"id": 7}}')      {"$.order.id": "7"}

A text that is a JSON object has fields too, such as `$.payload | $.id`.
"""

import difflib
import json
import re
from collections.abc import Iterable, Iterator

_DEPTH_MAX = 6


def of(document: str | bytes | None) -> dict[str, str]:
    """Return each text and whole number outside of arrays, as a selector gives it; nothing if this is no JSON."""
    try:
        found = below("$", json.loads(document or ""))
        plain = {
            path: str(each) for path, each in found if type(each) in (str, int) and path != "$" and "[*]" not in path
        }
    except (ValueError, RecursionError):
        return {}
    nested: dict[str, str] = {}
    for path, text in plain.items():
        if text.lstrip().startswith("{"):
            nested |= {f"{path} | {inner}": value for inner, value in of(text).items()}
    return plain | nested


def below(path: str, value: object, depth: int = 0) -> Iterator[tuple[str, object]]:
    """Yield the selector and the value of each field below a path such as `json: $` that is no array or object."""
    if isinstance(value, list):
        if depth < _DEPTH_MAX and "[*]" not in path:
            yield from (it for each in value for it in below(f"{path}[*]", each, depth + 1))
    elif not isinstance(value, dict):
        yield path, value
    elif depth < _DEPTH_MAX:
        for name, each in value.items():
            if re.fullmatch(r"[^'?\\\x00-\x1f]+", name):
                yield from below(path + (f".{name}" if re.fullmatch(r"\w+", name) else f"['{name}']"), each, depth + 1)


def likeness(written: str, other: str) -> float:
    """Return how much two selectors look alike, from 0 to 1."""
    return difflib.SequenceMatcher(None, written.lower().replace(" | $", ""), other.lower().replace(" | $", "")).ratio()


def nearest(written: str, selectors: Iterable[str]) -> str:
    """Return the selector that looks most like the written one; empty if there is none."""
    return max(sorted(selectors), key=lambda each: likeness(written, each), default="")
