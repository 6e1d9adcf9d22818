"""Lines as kafka-console-consumer and `kcat -K` print them. Every column but the value is optional.

    CreateTime:1767225600000   Partition:0   Offset:7   type:order,trace:9f   c-4   {"id": 7}

The first three have labels. Headers and keys have none, so `user:4` alone could be either.
"""

import re
import shlex
from collections.abc import Sequence
from typing import NamedTuple

from onceproof.harness.base.errors import BadInput
from onceproof.suite.drafting.sampling import json_text
from onceproof.suite.drafting.sampling.export import Export, Exported, Reading

_LABEL = re.compile(
    r"(CreateTime|LogAppendTime|Partition|Offset|Delivery|Epoch):(?:(-?[0-9]{1,19})|NOT_PRESENT)|NO_TIMESTAMP"
)
_HEADER = re.compile(r"[\w.$/-]+:")
_NEXT_HEADER = re.compile(rf",(?={_HEADER.pattern})")
_NO_HEADERS = "NO_HEADERS"
_NULLS = ("null", "NULL", "")  # of the console consumer, of kcat with -Z, and of kcat


class Line(NamedTuple):
    """A line without its line break, and its place for messages."""

    where: str
    text: str


def has_columns(text: str) -> bool:
    """Return whether a line begins with a label, or has something before a JSON value."""
    return bool(_LABEL.match(text) or _separator_before_json(text))


def export(lines: Sequence[Line], reading: Reading) -> Export:
    """Return the records of lines. Raises BadInput if their columns are unclear, or a line lacks one."""
    if reading.format == "lines":
        records = [Exported(key=None, value=_as_bytes(line.text), where=line.where) for line in lines]
        return Export(records=records, format="lines")
    separator = reading.separator or "\t"
    columns = reading.format or _detect_columns(lines, reading.separator)
    return Export(records=[_record(line, columns, separator) for line in lines], format=columns)


def _separator_before_json(text: str) -> str:
    """Return the punctuation before the JSON with which a line ends; empty if the line is not of that kind."""
    if json_text.is_json(text):
        return ""
    if json_text.is_document(text.rpartition("\t")[2]):
        return "\t"
    start = text.find("{", json_text.document_end(text))
    if start < 1 or not json_text.is_document(text[start:]):
        return ""
    punctuation = re.search(r"""[^\w}\]"]{1,5}$""", text[:start])
    return punctuation[0] if punctuation else ""


def _detect_columns(lines: Sequence[Line], given_separator: str) -> str:
    separator = given_separator or "\t"
    bodies = [Line(line.where, _split_labels(line.text, separator)[1]) for line in lines]
    for line in bodies:
        _refuse_rewritten(line, separator)
    divided = [line for line in bodies if separator in line.text and not json_text.is_json(line.text)]
    if not divided and not given_separator:
        _require_whole_values(bodies)
        return "values"
    firsts = [line.text.partition(separator)[0] for line in divided]
    has_headers = _NO_HEADERS in firsts
    may_have_headers = has_headers or (bool(firsts) and all(map(_HEADER.match, firsts)))
    if given_separator and not may_have_headers:
        return "key,value"
    rests = [line.text.partition(separator)[2] for line in divided]
    has_third = all(separator in rest and not json_text.is_json(rest) for rest in rests)
    is_export = has_headers or bool(given_separator) or any(has_columns(line.text) for line in lines)
    if is_export and has_third and may_have_headers:
        return "headers,key,value"
    if has_headers:
        return "headers,value"
    if is_export and not has_third and not may_have_headers:
        return "key,value"
    raise BadInput(
        f"{divided[0].where}: the first column, {firsts[0][:40]!r}, may be the key, the headers or a part of the "
        "value; allowed: --sample-format with key,value or headers,value or headers,key,value, or with lines to send "
        "each line as it is"
    )


def _refuse_rewritten(line: Line, separator: str) -> None:
    """Raise BadInput if a line, without its labels, has another separator or a spreadsheet's quotes."""
    if label := _LABEL.match(line.text):
        raise BadInput(
            f"{line.where}: no {separator!r} after {label[0]}; allowed: --key-separator with the text between the "
            "columns, or --sample-format lines to send each line as it is"
        )
    if f'{separator}"{{""' in separator + line.text:
        raise BadInput(
            f"{line.where}: the JSON has doubled quotes, as a spreadsheet saves it; allowed: the consumer's own "
            "output, a .csv or .tsv file with a header row, or --sample-format lines to send each line as it is"
        )


def _require_whole_values(lines: Sequence[Line]) -> None:
    for line in lines:
        if line.text.rstrip().endswith("{"):
            raise BadInput(
                f"{line.where}: JSON of several lines begins here, after other text; allowed: a file with only JSON, "
                "or --sample-format lines to send each line as it is"
            )
        if separator := _separator_before_json(line.text):
            raise BadInput(
                f"{line.where}: there is text before the JSON, which may be the key; allowed: "
                f"--key-separator={shlex.quote(separator)}, or --sample-format lines to send each line as it is"
            )
    texts = [line for line in lines if not json_text.is_json(line.text)]
    if texts and sum(json_text.is_document(line.text) for line in lines) > len(texts):
        raise BadInput(
            f"{texts[0].where}: not JSON, but most other lines are; allowed: a file without this line, or "
            "--sample-format lines to send each line as it is"
        )


def _split_labels(text: str, separator: str) -> tuple[dict[str, int], str]:
    """Return the numbers of the labelled columns, and the rest of the line."""
    labels = {}
    position = 0
    while (label := _LABEL.match(text, position)) and text.startswith(separator, label.end()):
        if label[2]:
            labels[label[1]] = int(label[2])
        position = label.end() + len(separator)
    return labels, text[position:]


def _record(line: Line, columns: str, separator: str) -> Exported:
    labels, rest = _split_labels(line.text, separator)
    cells = {"headers": _NO_HEADERS, "key": ""}
    for column in columns.split(",")[:-1]:
        end = _key_end(rest, separator) if column == "key" else rest.find(separator)
        if end < 0:
            raise BadInput(
                f"{line.where}: no {separator!r} after the {column}; allowed: the columns {columns} on each line, or "
                "another --sample-format or --key-separator"
            )
        cells[column] = rest[:end]
        rest = rest[end + len(separator) :]
    return Exported(
        key=None if cells["key"] in _NULLS else _as_bytes(cells["key"]),
        value=None if rest in _NULLS else _as_bytes(rest),
        headers=_headers(cells["headers"], line.where),
        timestamp_ms=labels.get("CreateTime", labels.get("LogAppendTime")),
        partition=str(labels.get("Partition", "")),
        offset=labels.get("Offset") if "Partition" in labels else None,
        where=line.where,
    )


def _key_end(text: str, separator: str) -> int:
    """Return where the key ends, or -1. It may contain the separator if it is JSON, or the value is JSON or null."""
    first = text.find(separator, json_text.document_end(text))
    if first < 0 or separator == "\t":
        return first
    for end in (first, text.find(separator + "{", first), text.find(separator + "[", first)):
        if end >= 0 and json_text.is_document(text[end + len(separator) :]):
            return end
    key, _, last = text.rpartition(separator)
    return len(key) if last in _NULLS else first


def _headers(text: str, where: str) -> list[tuple[str, bytes | None]]:
    if text in (_NO_HEADERS, ""):
        return []
    if ":" not in text:
        raise BadInput(f"{where}: headers {text[:40]!r}; allowed: NAME:VALUE,NAME:VALUE, or another --sample-format")
    headers = (header.partition(":") for header in _NEXT_HEADER.split(text))
    return [(name, None if value == "null" else _as_bytes(value)) for name, _, value in headers]


def _as_bytes(text: str) -> bytes:
    """Return the bytes of the file. Those that are no text are refused later, unless they are a number key."""
    try:
        return text.encode(errors="surrogateescape")
    except UnicodeEncodeError:
        return text.encode(errors="surrogatepass")
