"""The operations of an SQL session. A statement within a transaction has no lasting effect until its commit.

BEGIN                                        (none)
INSERT INTO orders VALUES (17, 'paid')       INSERT INTO orders
INSERT INTO outbox (event) VALUES ($1)       INSERT INTO outbox
COMMIT                                       COMMIT of orders+outbox       a write
"""

from collections.abc import Iterable, Iterator, Sequence

from onceproof.harness.context.operations import statements
from onceproof.harness.context.operations.operation import Operation
from onceproof.harness.context.operations.statements import Statement

_OF_DATA = ("read", "write")
_VERBS = {"prepare": "PREPARE", "rollback": "ROLLBACK"}


class SqlSession:
    """That of one connection. Once its transaction `has_failed`, PostgreSQL takes a commit for a rollback."""

    def __init__(self) -> None:
        self._has_begun = False
        self._autocommits = True
        self._uncommitted: list[Statement] = []
        self.has_failed = False

    def in_postgresql(self, texts: Iterable[str]) -> Iterator[Operation]:
        """Yield the operations of statements that are sent together. Outside a transaction, they are one."""
        sent = [statement for text in texts for statement in statements.of_text(text)]
        kinds = [statement.kind for statement in sent if statement.kind != "other"]
        if not self._has_begun and kinds.count("write") > 1 and set(kinds).issubset(_OF_DATA):
            sent = [Statement("begin"), *sent, Statement("commit")]
        return self._execute(sent)

    def in_mysql(self, text: str) -> Iterator[Operation]:
        """Yield the operations of statements. One that defines something commits, and is committed."""
        for statement in statements.of_text(text):
            if statement.defines:
                yield from self._execute([Statement("commit")])
                yield from SqlSession()._execute([statement])
            else:
                yield from self._execute([statement])

    def _execute(self, sent: Sequence[Statement]) -> Iterator[Operation]:
        for statement in sent:
            if statement.kind in _OF_DATA:
                yield self._of_data(statement)
            elif statement.kind in ("autocommit-on", "autocommit-off"):
                was_off = not self._autocommits
                self._autocommits = statement.kind == "autocommit-on"
                if was_off and self._autocommits:
                    yield from self._end(statement)
            elif statement.kind != "other":
                yield from self._end(statement)

    def _of_data(self, statement: Statement) -> Operation:
        is_in_transaction = self._has_begun or not self._autocommits
        is_uncommitted = statement.kind == "write" and is_in_transaction
        if is_uncommitted:
            self._uncommitted.append(statement)
        is_write = statement.kind == "write" and not is_in_transaction
        return Operation(statement.label, is_write, statement.shape, is_uncommitted=is_uncommitted)

    def _end(self, control: Statement) -> Iterator[Operation]:
        """End the transaction, as MySQL also does when the next one begins."""
        self._has_begun = control.kind == "begin" or control.is_chained
        written = self._uncommitted
        self._uncommitted = []
        if written:
            tables = "+".join(dict.fromkeys(table for statement in written for table in statement.tables))
            verb = "ROLLBACK" if self.has_failed else _VERBS.get(control.kind, "COMMIT")
            shape = " ".join(sorted({statement.shape for statement in written}))
            yield Operation(f"{verb} of {tables}" if tables else verb, verb != "ROLLBACK", shape)
        elif control.kind == "commit-prepared":
            yield Operation("COMMIT PREPARED", is_write=True)
