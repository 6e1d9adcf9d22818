"""The rows of a CSV or TSV file with a header row, each as an object of text fields."""

import csv
import itertools
import re
from collections import Counter
from collections.abc import Generator, Iterator
from pathlib import Path

from onceproof.harness.base.errors import BadInput
from onceproof.workloads.load_files import fields, text_file
from onceproof.workloads.load_files.fields import Row
from onceproof.workloads.load_files.text_file import ROW_CHARACTERS_MAX, TOO_LONG, TextFile

_DELIMITERS = ",;|"
_EXCEL_DELIMITER = re.compile(r"sep=([^\"\r\n])[\r\n]*")
_COMMENTS = ("#", "//", "--")
_QUOTED = re.compile(r'"[^"]*"')


def of_file(path: Path, *, default_delimiter: str) -> Generator[Row, None, None]:
    """Yield each row that has a field that is not empty. Raises BadInput with the line on which a broken row begins.

    The delimiter is the one that a first line such as `sep=;` names. Otherwise the header row decides: a tab if it has
    one, or else the most frequent of comma, semicolon and bar.
    """
    with text_file.opened(path) as file:
        rows = _split(file, default_delimiter)
        where, header = next(rows, ("", []))
        names = [name.strip() for name in header]
        first = list(itertools.islice(rows, 2))
        if says := _no_header(names, [cells for _, cells in first]):
            raise BadInput(f"{where}: {says}; allowed: a file that begins with its header row")
        for name, times in Counter(filter(None, names)).items():
            if times > 1:
                allowed = "a header row with a different name for each column"
                raise BadInput(f"{where}: {times} columns are named {fields.shortened(name)!r}; allowed: {allowed}")
        for where, cells in itertools.chain(first, rows):
            if len(cells) != len(names) and cells[0].lstrip().startswith(_COMMENTS):
                raise BadInput(f"{where}: {_comment(cells[0])}; allowed: a header row and records, without comments")
            if len(cells) != len(names):
                raise BadInput(
                    f"{where}: {len(cells)} fields, but the header row ({fields.shortened(', '.join(names))}) has "
                    f"{len(names)}; allowed: a field for each column, in double quotes if it contains the delimiter"
                )
            # A delimiter at the end of each line makes a column with neither name nor content.
            yield Row(where, tuple((name, cell) for name, cell in zip(names, cells, strict=True) if name or cell))


def _comment(text: str) -> str:
    return f"{fields.shortened(text)!r} seems to be a comment"


def _no_header(names: list[str], below: list[list[str]]) -> str:
    """Return what the first row is if it cannot name the columns of the rows below; otherwise an empty string."""
    if not below:
        return ""
    second, named = [each.strip() for each in below[0]], list(filter(None, names))
    # A header may begin with # too. A comment of one field hides the delimiter, so the rows below have one as well.
    alone = len(names) == 1 and (second[0].startswith(_COMMENTS) or set(second[0]) & set(f"{_DELIMITERS}\t"))
    if names[0].startswith(_COMMENTS) and (alone or any(len(each) != len(names) for each in below)):
        return _comment(names[0])
    if _is_title(names, below):
        return f"{fields.shortened(names[0])!r} seems to be a title, since the rows below have more fields"
    has_gaps = len(named) < len(list(filter(None, second))) and not {"value", "payload"} & {*map(str.lower, named)}
    are_names = len(second) == len(names) and all(re.fullmatch(r"|[^\W\d][\w .()/%-]*", each) for each in second)
    if len(below) > 1 and are_names and (has_gaps or len(set(named)) < len(named)):
        return "this row and the next seem to be two header rows, since this one does not give each column its own name"
    return ""


def _is_title(names: list[str], below: list[list[str]]) -> bool:
    """Return whether the first row has only its first field. A spreadsheet fills a title's row with empty ones."""
    if len(below) < 2 or (len(names) > 1 and names[0].lower() in ("value", "payload")):  # records ignore other columns
        return False
    return not any(names[1:]) and all(any(cells[1:]) for cells in below)


def _split(file: TextFile, default_delimiter: str) -> Iterator[tuple[str, list[str]]]:
    """Yield place and fields of each row that is not empty, the header row first."""
    lines, skipped, delimiter = file.lines(), 0, ""
    for first in lines:
        if named := _EXCEL_DELIMITER.fullmatch(first):
            delimiter = named[1]
        elif first.strip():
            break
        skipped += 1
    else:
        return
    bare = _QUOTED.sub("", first)
    delimiter = delimiter or ("\t" if "\t" in bare else max(default_delimiter + _DELIMITERS, key=bare.count))
    padded = bare.count(delimiter) == bare.count(f"{delimiter} ") > 0
    line, characters = skipped + 1, 0

    def bounded() -> Iterator[str]:
        nonlocal characters
        for each in itertools.chain([first], lines):
            characters += len(each)
            if characters > ROW_CHARACTERS_MAX:
                raise BadInput(
                    f"{file.where(line)}: this row is too long, or a quote is never closed: it has {TOO_LONG}"
                )
            yield each

    csv.field_size_limit(max(csv.field_size_limit(), ROW_CHARACTERS_MAX))  # one limit for the process; 128 KiB at first
    reader = csv.reader(bounded(), delimiter=delimiter, skipinitialspace=padded, strict=True)
    try:
        for cells in reader:
            if any(cells) and not (len(cells) == 1 and cells[0].isspace()):
                yield file.where(line), cells
            line, characters = skipped + reader.line_num + 1, 0
    except csv.Error as error:
        allowed = 'a quoted field ends with a quote, and has "" for each quote in it'
        raise BadInput(f"{file.where(line)}: not CSV: {error}; allowed: {allowed}") from None
