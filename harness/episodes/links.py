"""Follow the ids that a program generates, and describe where they occur, as effects of the output `LINKS`.

the places of an id       a cell for each field that has it, with the name of that field's output
the order under a key     its `key` is the name of a topic, and its cells are the records with one generated key
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence

from onceproof.harness.base.grouping import grouped
from onceproof.harness.episodes.cells import Item
from onceproof.harness.episodes.effect import LINKS, SHARED, Effect, serialize

Column = tuple[str, str]  # an output and a field
Items = Mapping[str, Sequence[Item]]


def common_fields(items: Items) -> set[Column]:
    """Return the fields in which several episodes have one id, such as that of a process or a batch."""
    owners: dict[tuple[Column, str], int] = {}
    ids = _own_ids(items, ())
    return {column for column, episode, generated in ids if owners.setdefault((column, generated), episode) != episode}


def _own_ids(items: Items, common: Collection[Column]) -> Iterator[tuple[Column, int, str]]:
    """Yield the field, the episode and the value of each id that was generated for one episode."""
    for name, of_output in items.items():
        for item in (item for item in of_output if item.ids and item.owner != SHARED):
            for path, generated in item.ids:
                if (name, path) not in common:
                    yield (name, path), item.owner, generated


def follow_ids(items: Items, common: Collection[Column] | None) -> None:
    """Give each item without a token the episode with which it shares a generated id.

    Unless the `common` fields are known, they are looked for in each round, also among the items of the last one.
    An id may have several episodes, as when a counter in memory starts again. Equal items then go to each of them in
    turn, the latest first, so that one lacks an item only if there are too few for all.
    """
    waiting = [
        (name, item) for name, of_output in items.items() for item in of_output if item.ids and not item.episodes
    ]
    while waiting:
        owners = owners_of_ids(items, common_fields(items) if common is None else common)
        turns = Counter[tuple[str, str, str]]()
        for name, item in waiting:
            item.episodes = frozenset(_take_turns(name, item, owners, turns))
        if not any(item.episodes for _, item in waiting):
            return
        waiting = [(name, item) for name, item in waiting if not item.episodes]


def _take_turns(
    output: str, item: Item, owners: Mapping[str, Sequence[int]], turns: Counter[tuple[str, str, str]]
) -> Iterator[int]:
    """Yield, for each known id of an item, the episode whose turn it is to get such an item, and count that turn."""
    for generated in {generated for _, generated in item.ids if generated in owners}:
        candidates = owners[generated]
        content = serialize(item.cells) if len(candidates) > 1 else ""
        yield candidates[turns[output, generated, content] % len(candidates)]
        turns[output, generated, content] += 1


def owners_of_ids(items: Items, common: Collection[Column]) -> dict[str, list[int]]:
    """Return the episodes that have each generated id, the latest first."""
    pairs = {(generated, episode) for _, episode, generated in _own_ids(items, common)}
    return grouped(sorted(pairs, key=lambda pair: -pair[1]))


def generated_ids(items: Items) -> set[str]:
    """Return all generated ids."""
    return {generated for of_output in items.values() for item in of_output for _, generated in item.ids}


def orphans(items: Items, earlier: Collection[str], common: Collection[Column]) -> dict[int, int]:
    """Group the items of no episode by the new ids that they share. Return the group of each, by its position.

    A group is known by the position of its first item.
    """
    parents: dict[str, str] = {}

    def root(generated: str) -> str:
        while parents.setdefault(generated, generated) != generated:
            generated = parents[generated]
        return generated

    first_ids = {}
    for name, of_output in items.items():
        for item in (item for item in of_output if not item.episodes):
            new = [generated for path, generated in item.ids if generated not in earlier and (name, path) not in common]
            for generated in new:
                parents[root(generated)] = root(new[0])
                first_ids[item.position] = new[0]
    firsts: dict[str, int] = {}
    return {position: firsts.setdefault(root(generated), position) for position, generated in first_ids.items()}


def _columns_of_ids(items: Items, common: Collection[Column]) -> dict[tuple[int, str], set[Column]]:
    places = defaultdict[tuple[int, str], set[Column]](set)
    for column, episode, generated in _own_ids(items, common):
        places[episode, generated].add(column)
    return places


def linked_fields(items: Items, common: Collection[Column]) -> set[Column]:
    """Return the fields that have an id which another field has too."""
    return {column for columns in _columns_of_ids(items, common).values() if len(columns) > 1 for column in columns}


def of_items(
    items: Items, common: Collection[Column], linked: Collection[Column], tables: Collection[str]
) -> Iterator[tuple[int, Effect]]:
    """Yield each link with its episode. An id in only one column of a table needs none, unless that is `linked`."""
    for (episode, _), columns in _columns_of_ids(items, common).items():
        if len(columns) > 1 or any(column in linked or column[0] not in tables for column in columns):
            yield episode, Effect(LINKS, "", serialize({f"{name}.{path}": name for name, path in sorted(columns)}))
    for topic in (name for name in items if name not in tables):
        keyed = (item for item in items[topic] if item.ids and has_generated_key(item))
        for (episode, _), records in grouped(((item.owner, item.key), serialize(item.cells)) for item in keyed).items():
            if episode != SHARED and len(in_order := dict.fromkeys(records)) > 1:
                cells = {f"{index:04}": record for index, record in enumerate(in_order)}
                yield episode, Effect(LINKS, topic, serialize(cells))


def has_generated_key(record: Item) -> bool:
    """Return whether the order of the records with its key is a link."""
    return any(path.startswith("key") for path, _ in record.ids)
