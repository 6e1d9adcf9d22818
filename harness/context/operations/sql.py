"""The operations of an SQL session. A statement within a transaction has no lasting effect until its commit.

BEGIN                                        (none)
INSERT INTO orders VALUES (17, 'paid')       INSERT INTO orders
INSERT INTO outbox (event) VALUES ($1)       INSERT INTO outbox
COMMIT                                       COMMIT of orders+outbox       a write
"""

import re
import zlib
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from itertools import groupby
from typing import Literal, NamedTuple

from onceproof.harness.context.operations.operation import Operation
from onceproof.harness.episodes.sql import tokens
from onceproof.harness.episodes.sql.tokens import SqlError, Token

_Kind = Literal["begin", "commit", "rollback", "autocommit-on", "autocommit-off", "read", "write", "other"]
_PARAMETER = re.compile(r"(?<![\w$])\$[0-9]+")
_VALUES = ("string", "integer", "constant")
_READS = ("SELECT", "WITH", "TABLE", "VALUES", "(")
_WRITES = {"INSERT": "INSERT INTO", "REPLACE": "REPLACE INTO", "MERGE": "MERGE INTO", "DELETE": "DELETE FROM"}
_WRITES |= {verb: verb for verb in ("UPDATE", "TRUNCATE", "COPY", "CALL", "EXECUTE")}
_DEFINITIONS = ("CREATE", "ALTER", "DROP", "DO")
_BUILT_IN = re.compile(
    r"(pg|current|txid)_\w+|\w+_lock|now|version|database|set_config|(next|curr|last)val|last_insert_id"
)
_BEFORE_NAME = ("INTO", "FROM", "ONLY", "IGNORE", "LOW_PRIORITY", "HIGH_PRIORITY", "DELAYED", "QUICK", "TABLE")


class _Statement(NamedTuple):
    """A write has the `tables` that it names."""

    kind: _Kind
    label: str = ""
    shape: str = ""
    tables: tuple[str, ...] = ()


class SqlSession:
    """That of one connection."""

    def __init__(self) -> None:
        self._has_begun = False
        self._autocommits = True
        self._uncommitted: list[_Statement] = []

    def execute(self, text: str) -> Iterator[Operation]:
        """Yield the operations of some statements, whose strings have PostgreSQL's syntax."""
        for statement in _statements(text):
            if statement.kind in ("read", "write"):
                yield self._of_data(statement)
            elif statement.kind != "other":
                yield from self._of_transaction(statement.kind)

    def _of_data(self, statement: _Statement) -> Operation:
        is_in_transaction = self._has_begun or not self._autocommits
        if statement.kind == "write" and is_in_transaction:
            self._uncommitted.append(statement)
        return Operation(statement.label, statement.kind == "write" and not is_in_transaction, statement.shape)

    def _of_transaction(self, kind: _Kind) -> Iterator[Operation]:
        """MySQL also commits when autocommit is turned on, or when the next transaction begins."""
        if kind in ("autocommit-on", "autocommit-off"):
            was_on, self._autocommits = self._autocommits, kind == "autocommit-on"
            if was_on or kind == "autocommit-off":
                return
        self._has_begun = kind == "begin"
        written, self._uncommitted = self._uncommitted, []
        if written:
            tables = "+".join(dict.fromkeys(table for statement in written for table in statement.tables))
            verb = "ROLLBACK" if kind == "rollback" else "COMMIT"
            shape = " ".join(sorted({statement.shape for statement in written}))
            yield Operation(f"{verb} of {tables}" if tables else verb, kind != "rollback", shape)


@lru_cache(maxsize=1_000)  # speed: a prepared statement comes again and again
def _statements(text: str) -> list[_Statement]:
    read: list[Token] = []
    with suppress(SqlError):  # the beginning of a statement still says what it is
        read.extend(tokens.split(_PARAMETER.sub("0", text)))
    parts = groupby(read, key=lambda token: token.keyword == ";")
    return [_statement(list(part)) for is_separator, part in parts if not is_separator]


def _statement(words: Sequence[Token]) -> _Statement:
    keywords = [word.keyword for word in words]
    verb = keywords[0]
    if verb not in (*_READS, *_WRITES, *_DEFINITIONS):
        return _Statement(_kind_of_control(words))
    shape = _shape(words)
    if verb in _DEFINITIONS:
        return _Statement("write", verb, shape)
    if writes := list(_writes(words)):
        label = " and ".join(f"{does} {table}".strip() for does, table in writes)
        return _Statement("write", label, shape, tuple(table for _, table in writes if table))
    if table := _name(words[_place_of_from(keywords) :]):
        return _Statement("read", f"SELECT FROM {table}", shape)
    if keywords[0] == "SELECT" and "(" in keywords[2:5] and (function := _name(words[1:])):
        kind: _Kind = "read" if _BUILT_IN.fullmatch(function) else "write"  # nothing says what a user's function does
        return _Statement(kind, f"SELECT {function}()", shape, (f"{function}()",))
    return _Statement("other")


def _kind_of_control(words: Sequence[Token]) -> _Kind:
    keywords = [word.keyword for word in words]
    if keywords[0] == "BEGIN" or keywords[:2] == ["START", "TRANSACTION"]:
        return "begin"
    if keywords[0] in ("COMMIT", "END"):
        return "commit"
    if keywords[0] in ("ROLLBACK", "ABORT") and "TO" not in keywords:  # that would be a savepoint
        return "rollback"
    if keywords[0] == "SET" and "AUTOCOMMIT" in keywords[:-2]:
        value = words[keywords.index("AUTOCOMMIT") + 2].text.strip("'").upper()
        return "autocommit-off" if value in ("0", "OFF", "FALSE") else "autocommit-on"
    return "other"


def _writes(words: Sequence[Token]) -> Iterator[tuple[str, str]]:
    """Yield what a statement does to each table. After WITH, each part in parentheses may write."""
    is_with = words[0].keyword == "WITH"
    for place, word in enumerate(words):
        begins_part = not place or (is_with and words[place - 1].keyword in ("(", ")"))
        if begins_part and word.keyword in _WRITES and (table := _name(words[place + 1 :])):
            yield _WRITES[word.keyword], table


def _place_of_from(keywords: Sequence[str]) -> int:
    """Return where the FROM of a query is. That of a function such as `extract(year FROM at)` is none."""
    functions: list[bool] = []
    for place, keyword in enumerate(keywords):
        following = keywords[place + 1] if place + 1 < len(keywords) else ""
        if keyword == "(":
            functions.append(following not in _READS)
        elif keyword == ")":
            del functions[-1:]
        elif keyword == "FROM" and following != "(" and not any(functions[-1:]):
            return place
    return len(keywords)


def _name(words: Sequence[Token]) -> str:
    """Return the name with which some words begin, without its schema; empty if they begin with none."""
    place = 0
    while place < len(words) and words[place].keyword in _BEFORE_NAME:
        place += 1
    while place + 2 < len(words) and words[place + 1].keyword == ".":
        place += 2
    return words[place].identifier if place < len(words) else ""


def _shape(words: Sequence[Token]) -> str:
    """Return a digest of a statement's words, which is the same for any values, and for any number of them."""
    names = (
        word.identifier for word in words if word.kind not in _VALUES and word.keyword not in ("NULL", "TRUE", "FALSE")
    )
    return f"{zlib.crc32(' '.join(dict.fromkeys(names)).encode()):08x}"
