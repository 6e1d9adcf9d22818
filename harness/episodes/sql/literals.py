"""Name the literals of a statement after their table and column.

    INSERT INTO customers (id, name) VALUES (1, 'Ann')       customers.id, customers.name
    UPDATE customers SET cents = cents + 5 WHERE id IN (1)   a literal of customers without a column, customers.id

The names only make `rename` readable. No verdict depends on them, so this need not understand every statement.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace

from onceproof.harness.episodes.sql.tokens import Token

_BEFORE_TABLE = ("INTO", "UPDATE", "FROM", "JOIN", "USING", "CALL")
_NO_TABLE = ("SET", "OF", "SKIP", "NOWAIT", "NULL")
_COMPARISONS = ("=", "<>", "!=", "<", "<=", ">", ">=", "LIKE", "ILIKE")
_NOTHING = Token(kind="mark", text="", start=0)


@dataclass(frozen=True, kw_only=True)
class Named:
    """A literal. `column` is empty unless the statement shows that it is a whole value of one."""

    token: Token
    table: str
    column: str


@dataclass(kw_only=True)
class _Scope:
    """What holds inside a pair of parentheses. Its items are the values of `columns`, or all of one `listed` column."""

    table: str = ""
    columns: Sequence[str] | None = None
    listed: tuple[str, str] | None = None
    item: int = 0
    inserted: list[str] = field(default_factory=list)
    has_rows: bool = False


class Statement:
    """The tokens of one statement, without its semicolon."""

    def __init__(self, tokens: Sequence[Token]) -> None:
        self._tokens = tokens
        self._aliases: dict[str, str] = {}
        self.verb = tokens[0].keyword
        self.written: list[str] = []
        self.assigned: list[str] = []
        self.literals = [] if self.verb == "DO" else list(self._name_literals())

    @property
    def kind(self) -> str:
        """What it does, without its values, such as `UPDATE customers (name)`."""
        columns = f"({', '.join(self.assigned)})" if self.assigned else ""
        return " ".join(filter(None, [self.verb, ", ".join(self.written), columns]))

    def _at(self, index: int) -> Token:
        return self._tokens[index] if 0 <= index < len(self._tokens) else _NOTHING

    def _name_literals(self) -> Iterator[Named]:
        is_function = self.verb == "SELECT" and self._at(2).keyword == "("
        scopes = [_Scope(table=self._at(1).identifier if is_function else "")]
        is_assigning = False
        for index, token in enumerate(self._tokens):
            scope = scopes[-1]
            if token.kind in ("integer", "string"):
                table, column = self._place_of(index, scope)
                yield Named(token=token, table=table, column=column)
            elif token.keyword in _BEFORE_TABLE:
                self._enter_table(index, scope)
            elif token.keyword in ("(", "["):
                scopes.append(self._inner_scope(index, scope))
            elif token.keyword in (")", "]") and len(scopes) > 1:
                scopes.pop()
            elif token.keyword == ",":
                scope.item += 1
            elif token.kind == "word":
                scope.has_rows = token.keyword == "VALUES"
            if len(scopes) == 1 and token.keyword in ("SET", "WHERE"):
                is_assigning = token.keyword == "SET"
            if is_assigning and token.keyword == "=" and self._at(index - 2).keyword in ("SET", ","):
                self.assigned.append(self._at(index - 1).identifier)

    def _enter_table(self, index: int, scope: _Scope) -> None:
        """Take the table after a keyword, with its alias and the columns of an INSERT."""
        keyword = self._at(index).keyword
        last = index + 1 + (self._at(index + 1).keyword == "ONLY")
        if not self._at(last).identifier or self._at(last).keyword in _NO_TABLE:
            return
        while self._at(last + 1).keyword == ".":
            last += 2
        scope.table = self._at(last).identifier
        if keyword in ("INTO", "UPDATE") or self._at(index - 1).keyword == "DELETE":
            self.written.append(scope.table)
        has_as = self._at(last + 1).keyword == "AS"
        self._aliases[self._at(last + 1 + has_as).identifier] = scope.table
        opening = last + 1 + 2 * has_as
        scope.inserted = []
        while keyword == "INTO" and self._at(opening).keyword in ("(", ","):
            scope.inserted.append(self._at(opening + 1).identifier)
            opening += 2

    def _inner_scope(self, index: int, outer: _Scope) -> _Scope:
        inner = _Scope(table=outer.table)
        if self._at(index - 1).keyword == "IN":
            return replace(inner, listed=self._column_at(index - 2, outer))
        return replace(inner, columns=outer.inserted) if outer.has_rows else inner

    def _column_at(self, index: int, scope: _Scope) -> tuple[str, str]:
        table = scope.table
        if self._at(index - 1).keyword == ".":
            qualifier = self._at(index - 2).identifier
            table = self._aliases.get(qualifier, qualifier)
        return table, self._at(index).identifier

    def _place_of(self, index: int, scope: _Scope) -> tuple[str, str]:
        before = index - 1
        if self._at(before).keyword == "-" and self._at(before - 1).keyword in (*_COMPARISONS, "(", ","):
            before -= 1
        following = index + (3 if self._at(index + 1).keyword == "::" else 1)
        if self._at(following).kind == "operator":
            return scope.table, ""
        if self._at(before).keyword in _COMPARISONS:
            return self._column_at(before - 1, scope)
        is_item = self._at(before).keyword in ("(", ",")
        if is_item and scope.listed:
            return scope.listed
        if is_item and scope.columns is not None:
            return scope.table, scope.columns[scope.item] if scope.item < len(scope.columns) else str(scope.item + 1)
        return scope.table, ""
