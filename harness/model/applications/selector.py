"""A selector says where a record has a value, such as the id of its input or a column of the model.

key                  value                  the whole key or value, as its codec decodes it
key: $.region        json: $.order.id       a field of the decoded key or value, in whichever format it is written
json: $.payload | $.id                      a field of the JSON that a string field contains
header: source                              the last header of that name
sql: hex(value)                             Spark SQL over the bytes `key` and `value`
"""

import re
from dataclasses import dataclass
from typing import Literal

# `__pydantic_config__` of a document, which also holds for the dataclasses in it. Workers load the classes but not
# pydantic, which would double their start.
NO_OTHER_FIELDS = {"extra": "forbid"}
_FORMS = "key, value, json: $.PATH, header: NAME, key: $.PATH, sql: EXPRESSION"
_PATH = re.compile(r"\$[^\\\x00-\x1f]+")
_QUOTED_OR_PIPE = re.compile(r"""\['[^']*'\]|\["[^"]*"\]|(?P<pipe>\| *)(?=\$[.\[])""")
_HEADER = re.compile(r"[^\x00-\x1f]{1,200}")


@dataclass(frozen=True, kw_only=True)
class Selector:
    """A place in a record.

    `text` is the path in a key or value (empty for all of it), the name of a header, or the SQL. `payload` is the
    number at the start of a payload of onceproof's own (`harness/record/payload.py`).
    """

    kind: Literal["key", "value", "header", "sql", "payload"]
    text: str = ""


PAYLOAD = Selector(kind="payload")


def nested_paths(path: str) -> list[str]:
    """Split `$.payload | $.id` into its paths. Each selects in the JSON text that the one before has selected."""
    paths = []
    start = 0
    for found in _QUOTED_OR_PIPE.finditer(path):
        if found["pipe"]:
            paths.append(path[start : found.start()].rstrip())
            start = found.end()
    return [*paths, path[start:]]


def parse(text: str) -> Selector:
    """Return the selector that a scenario writes in one of the forms above. Raises ValueError for any other text."""
    kind, _, rest = (part.strip() for part in text.partition(":"))
    if kind in ("key", "json") and any("[*]" in path for path in nested_paths(rest)[:-1]):
        raise ValueError(f"{text!r:.80}: the path before | must select one string; allowed: [*] only after the last |")
    if kind == "key" and (not rest or _PATH.fullmatch(rest)):
        return Selector(kind="key", text=rest)
    if (kind == "value" and not rest) or (kind == "json" and _PATH.fullmatch(rest)):
        return Selector(kind="value", text=rest)
    if kind == "header" and _HEADER.fullmatch(rest):
        return Selector(kind="header", text=rest)
    if kind == "sql" and rest:
        return Selector(kind="sql", text=rest)
    raise ValueError(f"{text!r:.80}: allowed: {_FORMS}")
