"""The values of a JSON file, each as the file spells it."""

import json
import re
from collections.abc import Generator, Iterator
from pathlib import Path

from onceproof.harness.base.errors import BadInput
from onceproof.workloads.load_files import text_file
from onceproof.workloads.load_files.fields import DECODER, Json, Row
from onceproof.workloads.load_files.text_file import ROW_CHARACTERS_MAX, TOO_LONG, TextFile

_SPACE = " \t\r\n"
_NOT_SPACE = re.compile(f"[^{_SPACE}]")
_PIECE_CHARACTERS = 65_536
# This near the end of a piece, a number, a literal or an escape may go on in the next piece.
_TOKEN_CHARACTERS_MAX = 16
TOO_DEEP = "arrays or objects are nested too deeply; allowed: a few hundred levels"


def of_lines(path: Path) -> Generator[Row, None, None]:
    """Yield the value on each line that is not blank. Raises BadInput at the first line that has anything else."""
    with text_file.opened(path) as file:
        for number, line in enumerate(file.lines(), 1):
            text = line.removeprefix("\ufeff").rstrip(_SPACE)  # files that were joined keep their byte order marks
            if not text.strip():
                continue
            try:
                DECODER.decode(text)
            except json.JSONDecodeError as error:
                allowed = "one JSON value on each line; in a .json file, also values of several lines"
                problem = f"not JSON: {_problem(error)} at column {error.colno}"
                raise BadInput(f"{file.where(number)}: {problem}; allowed: {allowed}") from None
            except RecursionError:
                raise BadInput(f"{file.where(number)}: {TOO_DEEP}") from None
            yield Row(file.where(number), Json(text.lstrip(_SPACE)))


def of_document(path: Path) -> Generator[Row, None, None]:
    """Yield the elements of a file that is one array, or else the values that follow each other in it.

    Raises BadInput with the line on which the first broken value begins.
    """
    with text_file.opened(path) as file:
        scanner = _Scanner(file)
        if scanner.take("["):
            yield from _elements(scanner)
        else:
            while scanner.peek():
                yield scanner.value(scanner.where())


def _elements(scanner: "_Scanner") -> Iterator[Row]:
    number = 0
    while not scanner.take("]"):
        if number and not scanner.take(","):
            found = repr(scanner.peek()) if scanner.peek() else "the end of the file"
            raise BadInput(f"{scanner.where()}: not JSON: {found} after element {number}; allowed: ',' or ']'")
        number += 1
        yield scanner.value(f"{scanner.where()}, element {number}")  # a whole array may be on one line
    if scanner.peek():
        raise BadInput(
            f"{scanner.where()}: text after the array; allowed: one array, or one value on each line of a .jsonl file"
        )


def _problem(error: json.JSONDecodeError) -> str:
    return error.msg[0].lower() + error.msg[1:].removesuffix(" at")


def _line_breaks(text: str) -> int:
    return text.count("\n") + text.count("\r") - text.count("\r\n")


class _Scanner:
    """Reads JSON values from a file, with one value and one piece of the file in memory."""

    def __init__(self, file: TextFile) -> None:
        self._file, self._text, self._at, self._line = file, "", 0, 1

    def where(self) -> str:
        """Return the line of the next character that is not white space."""
        self.peek()
        return self._file.where(self._line)

    def peek(self) -> str:
        """Skip white space and return the next character; an empty string at the end of the file."""
        while not (found := _NOT_SPACE.search(self._text, self._at)):
            self._advance(max(self._at, len(self._text) - 1))  # the last character may be half of a CRLF
            if not self._extend():
                return ""
        self._advance(found.start())
        return found.group()

    def take(self, character: str) -> bool:
        """Skip this character if it is the next one, and return whether it was."""
        found = self.peek() == character
        self._at += found
        return found

    def value(self, where: str) -> Row:
        """Return the value that begins at the next character."""
        self.peek()
        while True:
            try:
                _, end = DECODER.raw_decode(self._text, self._at)
            except json.JSONDecodeError as error:
                cut = error.msg.startswith("Unterminated") or self._near_end(error.pos)
                if cut and self._extend_value(where):
                    continue
                line = self._line + _line_breaks(self._text[self._at : error.pos])
                raise self._not_json(where, f"{_problem(error)} on line {line}") from None
            except RecursionError:
                raise BadInput(f"{where}: {TOO_DEEP}") from None
            if not (self._near_end(end) and self._extend_value(where)):
                break
        text, following = self._text[self._at : end], self._text[end : end + 1]
        if text[-1] not in '}]"' and following not in f"{_SPACE},]":  # or 2024-01-31 would be four numbers
            raise self._not_json(where, f"{following!r} directly after a value")
        self._advance(end)
        return Row(where, Json(text))

    @staticmethod
    def _not_json(where: str, problem: str) -> BadInput:
        return BadInput(f"{where}: not JSON: {problem}; allowed: one array, or JSON values one after the other")

    def _near_end(self, position: int) -> bool:
        return position > len(self._text) - _TOKEN_CHARACTERS_MAX

    def _advance(self, position: int) -> None:
        if position > self._at:
            self._line += _line_breaks(self._text[self._at : position])
            self._at = position
            if self._text[position - 1 : position + 1] == "\r\n":  # the line feed will be counted
                self._line -= 1

    def _extend_value(self, where: str) -> bool:
        if len(self._text) - self._at > ROW_CHARACTERS_MAX:
            raise BadInput(f"{where}: {TOO_LONG}")
        return self._extend()

    def _extend(self) -> bool:
        """Read on, and return whether there was more. Doubling keeps the repeated parsing of a long value linear."""
        unread = len(self._text) - self._at
        characters = max(_PIECE_CHARACTERS, min(unread, ROW_CHARACTERS_MAX - unread))
        piece = self._file.piece(characters, line=self._line)
        if piece:
            self._text, self._at = self._text[self._at :] + piece, 0
        return bool(piece)
