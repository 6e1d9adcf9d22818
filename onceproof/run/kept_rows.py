"""Find the inputs without an output that a table still keeps for a retry. No name of a table or column counts.

    input   output   its row
    1..90   yes      done = true
    91      no       done = false     kept: its row is in another state than those of delivered inputs
    92      no       done = true      not kept: nothing tells it from a delivered input
    93      no       none             not kept

If delivered inputs have no rows, as in an outbox that deletes what it has sent, any row keeps its input. A row belongs
to the input whose id it has, also inside JSON, where each member of an array counts as a row. A state is the value of
a field, or whether it is NULL. A field that copies a field of the inputs is no state, and neither is one in which
delivered inputs have many values.

Some delivered inputs may be in the waiting state too, since a relay can be killed before it marks what it has sent.
"""

import json
from collections import ChainMap, Counter, defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, NamedTuple

Fields = Mapping[str, str]  # the values that are not NULL, by their paths
_Path = tuple[str | int, ...]  # the names of fields, and the indexes in arrays
_USUAL_SHARE = 1 / 3  # of the delivered inputs, which makes a state a usual one
_COVERED_SHARE = 3 / 4  # of the delivered inputs, which the usual states must have together
_DEPTH_MAX = 8
_TUPLE_MAX = 8  # an array in an array with at most so many members is a tuple, such as [id, status]


@dataclass(frozen=True, kw_only=True)
class DueInput:
    """An input that needs an output. `content` is what it consists of."""

    number: int
    id: str
    content: Mapping[str, Any]
    is_delivered: bool


@dataclass(frozen=True, kw_only=True)
class Kept:
    """The `numbers` of inputs that a table keeps, and the `evidence` in words."""

    numbers: frozenset[int]
    evidence: str


class _Part(NamedTuple):
    """A row, or a member of an `array` in it. An id is sought among its `own` fields, which are in no further array.

    The `state` of a member also has the fields of what encloses it.
    """

    array: str
    own: Fields
    state: ChainMap[str, str]


_Owned = Sequence[tuple[DueInput, ChainMap[str, str]]]


def find(table: str, rows: Sequence[Mapping[str, Any]], inputs: Sequence[DueInput]) -> list[Kept]:
    """Return the undelivered inputs that these rows keep, each with one piece of evidence."""
    parts = [part for row in rows for part in _parts(row)]
    by_id: dict[str, list[DueInput]] = defaultdict(list)
    for due in inputs:
        by_id[due.id].append(due)
    candidates: list[Kept] = []
    for path in _id_paths(parts, by_id):
        owned = [(due, part.state) for part in parts if path in part.own for due in by_id.get(part.own[path], ())]
        if all(due.is_delivered for due, _ in owned):
            continue
        candidates.append(_by_presence(table, owned, inputs))
        if any(due.is_delivered for due, _ in owned):  # speed: without these, no state is a usual one
            candidates += _by_state(table, owned)
    found = []
    explained: set[int] = set()
    for kept in sorted(candidates, key=lambda kept: -len(kept.numbers)):
        if further := kept.numbers - explained:
            found.append(Kept(numbers=further, evidence=kept.evidence))
            explained |= further
    return found


def _parts(row: Mapping[str, Any]) -> Iterator[_Part]:
    """Yield a row and the members of its arrays. All members of an array have the same paths."""
    leaves = list(_leaves(row))
    own_fields: dict[_Path, dict[str, str]] = defaultdict(dict)
    for path, value in leaves:
        indexes = [place for place, step in enumerate(path) if isinstance(step, int)]
        member = path[: indexes[-1] + 1] if indexes else ()
        own_fields[member][_starred(path)] = value
    all_fields = {_dotted(path): value for path, value in leaves}
    yield _Part(array="", own=own_fields.get((), {}), state=ChainMap(all_fields))
    for member, own in own_fields.items():
        if member:
            enclosing = [own_fields[member[:end]] for end in range(len(member)) if member[:end] in own_fields]
            yield _Part(array=_starred(member), own=own, state=ChainMap(own, *enclosing))


def _id_paths(parts: Sequence[_Part], by_id: Mapping[str, object]) -> list[str]:
    """Return the fields that have the most ids. An amount or an offset has far fewer, by chance.

    An array is a table of its own, so a short outbox counts beside a long list of all ids.
    """
    ids: dict[tuple[str, str], set[str]] = defaultdict(set)
    for part in parts:
        for path, value in part.own.items():
            if value in by_id:
                ids[part.array, path].add(value)
    most: Counter[str] = Counter()
    for (array, _), found in ids.items():
        for rival in (array, ""):
            most[rival] = max(most[rival], len(found))
    return [path for (array, path), found in ids.items() if 2 * len(found) >= most[array]]


def _by_presence(table: str, owned: _Owned, inputs: Sequence[DueInput]) -> Kept:
    numbers = {due.number for due, _ in owned}
    if any(due.is_delivered for due in inputs):
        numbers &= _in_unusual_state([(due, due.number in numbers) for due in inputs])
    return Kept(
        numbers=frozenset(numbers), evidence=f"the table {table} has rows for them, unlike for delivered inputs"
    )


def _by_state(table: str, owned: _Owned) -> Iterator[Kept]:
    for path in _varying_paths(owned):
        numbers = _in_unusual_state([(due, row.get(path)) for due, row in owned])
        numbers |= _in_unusual_state([(due, path in row) for due, row in owned])
        if numbers and not _copies_input(path, owned):
            evidence = f"their rows in the table {table} differ from those of delivered inputs in `{path}`"
            yield Kept(numbers=frozenset(numbers), evidence=evidence)


def _varying_paths(owned: _Owned) -> list[str]:
    """Leave out the fields that enclose all of these members, since they set none apart. A snapshot has thousands."""
    uses = Counter(id(fields) for _, state in owned for fields in state.maps)
    varying = {id(fields): fields for _, state in owned for fields in state.maps if uses[id(fields)] < len(owned)}
    return sorted({path for fields in varying.values() for path in fields})


def _in_unusual_state(states: Sequence[tuple[DueInput, Hashable]]) -> set[int]:
    """Return the numbers of the undelivered inputs whose state sets them apart from the delivered ones."""
    delivered = Counter(state for due, state in states if due.is_delivered)
    total = delivered.total()
    usual = {state for state, count in delivered.items() if count >= _USUAL_SHARE * total}
    if not usual or sum(delivered[state] for state in usual) < _COVERED_SHARE * total:
        return set()
    missing = [(due.number, state) for due, state in states if not due.is_delivered]
    unusual = {number for number, state in missing if state not in usual}
    if 2 * len(unusual) > len({number for number, _ in missing}):
        return unusual
    return {number for number, state in missing if state not in delivered}  # a rare state is in some rows by chance


def _copies_input(path: str, owned: _Owned) -> bool:
    """Return whether a field of the rows always equals the same field of their inputs."""
    first, _ = next(pair for pair in owned if path in pair[1])
    origins = {origin for origin, _ in _flatten(first.content)}
    for due, row in owned:
        content = dict(_flatten(due.content))
        origins = {origin for origin in origins if content.get(origin) == row.get(path)}
        if not origins:
            return False
    return True


def _flatten(value: Any) -> Iterator[tuple[str, str]]:
    return ((_dotted(path), leaf) for path, leaf in _leaves(value))


def _dotted(path: _Path) -> str:
    return ".".join(map(str, path))


def _starred(path: _Path) -> str:
    return ".".join("*" if isinstance(step, int) else step for step in path)


def _leaves(value: Any, path: _Path = ()) -> Iterator[tuple[_Path, str]]:
    value = _decode(value)
    if isinstance(value, Mapping | list):
        for step, member in _members(value, path) if len(path) < _DEPTH_MAX else ():
            yield from _leaves(member, (*path, step))
    elif isinstance(value, bool):  # SQLite stores it as a number
        yield path, str(int(value))
    elif value is not None:
        yield path, str(value)


def _members(value: Mapping[Any, Any] | list[Any], path: _Path) -> list[tuple[str | int, Any]]:
    """Return the members of an array with their indexes, and those of an object or a tuple with their names."""
    if isinstance(value, Mapping):
        return [(str(name), member) for name, member in value.items()]
    is_tuple = bool(path) and isinstance(path[-1], int) and len(value) <= _TUPLE_MAX
    return [(str(index) if is_tuple else index, member) for index, member in enumerate(value)]


def _decode(value: Any) -> Any:
    """Return bytes as text, also in PostgreSQL's hexadecimal form, and text that is JSON as its object or array."""
    with suppress(ValueError, RecursionError):
        if isinstance(value, str) and value.startswith("\\x"):
            value = bytes.fromhex(value[2:])
        if isinstance(value, bytes):
            value = value.decode(errors="replace")
        if isinstance(value, str) and value.startswith(("{", "[")):
            value = json.loads(value)
    return value
