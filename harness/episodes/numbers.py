"""Find the fields that hold a number which the program has drawn, although no foreign key says so."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence, Set

from onceproof.harness.base.text import is_named_id
from onceproof.harness.episodes.effect import SHARED, field_of
from onceproof.harness.episodes.links import Column, Items
from onceproof.harness.record.written import Written

_PLURALS = ("", "e", "y", "s", "es", "ies")
_UNMISTAKABLE = 100_000  # a run moves each sequence to a range of its own above this


def id_columns(output: Written) -> set[str]:
    """Return the columns of a table that may have drawn numbers."""
    return {*output.numbered, *(output.key if len(output.key) == 1 and not output.answers else ())}


def numbered_columns(outputs: Sequence[Written], items: Items) -> set[Column]:
    """Return the columns with numbers that the database or the program has drawn. A renamed id is none of these."""
    return {
        (output.name, column)
        for output in outputs
        for column in id_columns(output)
        if all(item.cells.get(column, "").isdecimal() for item in items[output.name])
    }


def highest_ids(outputs: Sequence[Written]) -> Iterator[int]:
    """Yield the last number of each such column."""
    for output in outputs:
        for column in id_columns(output):
            if numbers := [row[column] for row in output.items if type(row.get(column)) is int]:
                yield max(numbers)


def undeclared_references(outputs: Sequence[Written], items: Items) -> Iterator[Column]:
    """Yield the fields that always have the number of a row of their own episode, as an event about that row does."""
    numbers = {column: {pair for pair in pairs if pair[0] != SHARED} for column, pairs in _numbers(items).items()}
    numbered = numbered_columns(outputs, items)
    for column, values in numbers.items():
        is_in_several = len({episode for episode, _ in values}) > 1
        if is_in_several and column not in numbered and any(values <= numbers.get(ids, set()) for ids in numbered):
            yield column


def origins(outputs: Sequence[Written], items: Items, *, unowned: Set[str]) -> dict[Column, Column]:
    """Return where the numbers of some fields come from: from a table, or else from the responses to a request.

    A server makes up the ids of what a request creates, so often nothing else ties a row or a record to its episode.
    Two counters in step look like one id, so tables share a key only if one of them is among the `unowned` outputs.
    """
    pairs = _numbers(items)
    texts = {column: {text for _, text in of_column} for column, of_column in pairs.items()}
    of_tables = sorted(numbered_columns(outputs, items) & texts.keys())
    responses = [output.name for output in outputs if output.answers == "writes"]
    of_responses = [column for column in sorted(pairs) if column[0] in responses and _is_new(column, pairs[column])]
    sequences = {(output.name, column) for output in outputs for column in output.numbered}
    found: dict[Column, Column] = {}
    for column, values in texts.items():
        if len(values) < 2:
            continue
        is_large = min(map(int, values)) > _UNMISTAKABLE
        is_clear = is_large or _is_named_id(column) or column[0] in responses
        tables = _having(values, of_tables, texts)
        may_be_copied = is_large and len(tables) > 1 and len(sequences.intersection(tables)) <= 1
        if may_be_copied and not unowned.isdisjoint(output for output, _ in (column, *tables)):
            found[column] = max(tables, key=lambda ids: (ids in sequences, len(texts[ids])))
            continue
        if column in of_tables:
            continue
        kept_up = [ids for ids in tables if _keeps_up(values, texts[ids])]
        named = [ids for ids in (tables if is_clear else kept_up) if _names(column, ids)]
        is_shared = all(episode == SHARED for episode, _ in pairs[column])
        if len(named) == 1 or (is_clear and len(tables) == 1):
            found[column] = (named or tables)[0]
        elif kept_up and (is_shared or may_be_copied):
            found[column] = column  # it is no amount, although nothing says whose numbers it has
        elif is_clear and not tables and (first := _having(values, of_responses, texts)):
            found[column] = first[0]
    return found


def _keeps_up(values: Collection[str], ids: Collection[str]) -> bool:
    """Return whether a field has most of some ids, and the latest. An amount is the same in each copy."""
    return 2 * len(values) > len(ids) and max(ids, key=int) in values


def _numbers(items: Items) -> dict[Column, set[tuple[int, str]]]:
    """Return the whole numbers in each field, each with its episode."""
    numbers = defaultdict[Column, set[tuple[int, str]]](set)
    for name, of_output in items.items():
        for item in of_output:
            for path, text in item.cells.items():
                if text.isdecimal() and text.isascii() and len(text) < 40:
                    numbers[name, field_of(path)].add((item.owner, text))
    return numbers


def _having(values: set[str], columns: Collection[Column], texts: dict[Column, set[str]]) -> list[Column]:
    return [column for column in columns if values <= texts[column]]


def _names(column: Column, ids: Column) -> bool:
    """Return whether a field is named after the key of a table, as `order_id` is after `orders.id`."""
    name = column[1].rpartition(".")[2].lower()
    noun = re.sub(r"[ey]?_?id$", "", name)
    table = re.split(r"[./]", ids[0])[-1].lower()
    return bool(noun) and column[0] != ids[0] and (name == ids[1].lower() or table.removeprefix(noun) in _PLURALS)


def _is_named_id(column: Column) -> bool:
    return column[1] in ("key", "location") or is_named_id(column[1].rpartition(".")[2])


def _is_new(column: Column, pairs: Collection[tuple[int, str]]) -> bool:
    own = [(episode, text) for episode, text in pairs if episode != SHARED]
    is_in_several = len({episode for episode, _ in own}) > 1
    return _is_named_id(column) and is_in_several and len({text for _, text in own}) == len(own)
