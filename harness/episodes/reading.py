"""Read rows and records as effects, and find the episode to which each belongs.

An effect belongs to the episode whose tokens it has, and a response to that of its request. One without a token
belongs to the episode with which it shares a generated id, as the lines of an order do. All others are *shared*, such
as a total or the stock of a product.

A number counts as a generated id if a sequence made it, if it is a table's only key column, or if it refers to such a
number. So does a code with letters and digits, such as ORD-7F3A09C1, if no two episodes of the standard have the same.
Hiding an id would hide that it has changed, so further effects say where each id occurs (`links`).
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache

from onceproof.harness.episodes import links, numbers
from onceproof.harness.episodes.cells import Flattener, Item, with_bytes
from onceproof.harness.episodes.effect import (
    GENERATED_ID,
    REPEATED,
    REUSED_ID,
    SHARED,
    UNSTORED_ID,
    Effect,
    field_of,
    serialize,
    without_ids,
)
from onceproof.harness.episodes.links import Column, Items
from onceproof.harness.episodes.masking import Masking
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.record.written import Written

_CODE = re.compile(r"[\w/#-]{8,}", re.ASCII)


@dataclass(kw_only=True)
class Effects:
    """All that a program has written.

    `of_episodes` has the records of each key in their order, and `places` the partition and the offset of each.
    A number below `SHARED` there has an orphan (`orphans`), whose effects are among the shared ones too.
    `highest_ids` has the last number of each numbered column, and `unread` the outputs that could not be read whole.
    """

    of_episodes: dict[int, list[Effect]] = field(default_factory=dict)
    places: dict[int, list[tuple[int, int] | None]] = field(default_factory=dict)
    shared: Counter[Effect] = field(default_factory=Counter)
    tables: frozenset[str] = frozenset()
    highest_ids: frozenset[int] = frozenset()
    unread: frozenset[str] = frozenset()


class EffectReader:
    """Reads the outputs of one run. `before` is what they held before its first input."""

    def __init__(self, renaming: Renaming, before: Sequence[Written], promises: Promises, *, began_s: float) -> None:
        self.renaming = renaming
        self.promises = promises
        self._latest = promises.latest
        self._common: set[Column] | None = None
        self._unnumbered: set[Column] = set()
        self._masking = Masking(renaming, began_s, (str(item) for output in before for item in output.items))
        self._shared_keys = {(name, item.key) for name, item in self._keyed(before, self._items(before, 0))}
        self._codes: set[Column] = set()
        self._references: set[Column] = set()
        self._origins: dict[Column, Column] = {}
        self.stored_ids: set[Column] = set()
        self._earlier_ids: set[str] | None = None  # of a program that answers, once it has a standard

    def learn(self, earlier: Sequence[Written], later: Sequence[Written], episodes: int) -> None:
        """Learn which rows are shared and which numbers are ids, from two moments with one episode between them."""
        items = self._items(later, episodes)
        self._references = set(numbers.undeclared_references(later, items))
        if any(output.answers for output in later):
            owned = self._owned(later, episodes)
            unowned = {name for name, of_output in owned.items() if all(item.owner == SHARED for item in of_output)}
            self._origins = numbers.origins(later, items, unowned=unowned)
        self._codes = set(_drawn_codes(items))
        self._common = links.common_fields(self._owned(later, episodes))
        if any(output.answers for output in later):
            self._learn_ids(later, self._owned(later, episodes))
        owners = {(name, item.key): item.episodes for name, item in self._keyed(later, self._owned(later, episodes))}
        for name, item in self._keyed(earlier, self._owned(earlier, episodes)):
            if not item.episodes or owners.get((name, item.key), item.episodes) != item.episodes:
                self._shared_keys.add((name, item.key))

    def _learn_ids(self, outputs: Sequence[Written], items: Items) -> None:
        self._earlier_ids = links.generated_ids(items)
        responses = [output.name for output in outputs if output.answers == "writes"]
        known = links.generated_ids({name: items[name] for name in items if name not in responses})
        self.stored_ids = {
            (name, path) for name in responses for item in items[name] for path, drawn in item.ids if drawn in known
        }

    def read(self, outputs: Sequence[Written], episodes: int) -> Effects:
        """Return the effects of the episodes whose numbers are below `episodes`."""
        items = self._owned(outputs, episodes)
        tables = frozenset(output.name for output in outputs if output.is_table)
        unread = frozenset(output.name for output in outputs if output.is_partial)
        effects = Effects(tables=tables, highest_ids=frozenset(numbers.highest_ids(outputs)), unread=unread)
        # Any response may be missing, so none is a place where an id must be.
        stored = {output.name: items[output.name] for output in outputs if output.answers != "writes"}
        _mark_unstored_ids(items, stored)
        _mark_reused_ids({name: items[name] for name in items.keys() - stored.keys()}, self.stored_ids, self._common)
        orphans = {} if self._earlier_ids is None else links.orphans(stored, self._earlier_ids, self._common or ())
        for output in outputs:
            key_fields = _key_fields(output)
            for item in items[output.name]:
                if (orphan := orphans.get(id(item))) is not None:
                    effect = _effect(output.name, item.cells, key_fields)
                    effects.of_episodes.setdefault(SHARED - 1 - orphan, []).append(effect)
                if (episode := item.owner) == SHARED:
                    cells = {path: without_ids(text) for path, text in item.cells.items()}
                    effects.shared[_effect(output.name, cells, key_fields)] += 1
                else:
                    effects.of_episodes.setdefault(episode, []).append(_effect(output.name, item.cells, key_fields))
                    effects.places.setdefault(episode, []).append(item.place)
        written = {output.name: items[output.name] for output in outputs if not output.answers}
        for episode, link in links.of_items(written, self._common_fields(items), tables):
            effects.of_episodes[episode].append(link)
        return effects

    def _items(self, outputs: Sequence[Written], episodes: int) -> Items:
        self._masking.tokens = self.renaming.tokens(episodes)
        found = {}
        for output in outputs:
            flattener = Flattener(output.name, self._masking, self.promises.waivers)
            items = [flattener.item(content, _key_fields(output)) for content in with_bytes(output)]
            for item, place in zip(items, output.places, strict=False):
                item.place = place
            for item, episode in zip(items, map(self.renaming.episode_of, output.marks), strict=False):
                item.episodes = frozenset([episode if 0 <= episode < episodes else SHARED])
            if output.name in self._latest:
                last = {item.key: item for item in items}
                items = [item for item in last.values() if item.cells.get("value") != "null"]
            found[output.name] = items
        return found

    def _keyed(self, outputs: Sequence[Written], items: Items) -> Iterator[tuple[str, Item]]:
        """Yield the items that a later one with the same key would replace. A unique index takes any NULLs."""
        for output in outputs:
            if (output.key and not output.answers) or output.name in self._latest:
                keyed = (item for item in items[output.name] if "null" not in map(item.cells.get, output.key))
                yield from ((output.name, item) for item in keyed)

    def _owned(self, outputs: Sequence[Written], episodes: int) -> Items:
        """Return the items with their generated numbers hidden, and with the episodes that their ids lead to."""
        items = self._items(outputs, episodes)
        numbered = numbers.numbered_columns(outputs, items) - self._unnumbered
        self._unnumbered |= {
            (output.name, column) for output in outputs for column in numbers.id_columns(output)
        } - numbered
        for output in outputs:
            targets = {path: (name, path) for name, path in numbered | self._references if name == output.name}
            targets |= {path: target for (name, path), target in self._origins.items() if name == output.name}
            foreign_keys = {path: target for path, target in output.references.items() if target in numbered}
            targets |= {path: self._origins.get(target, target) for path, target in foreign_keys.items()}
            codes = {path for name, path in self._codes if name == output.name}
            for item in items[output.name]:
                if (output.name, item.key) in self._shared_keys:
                    item.episodes = frozenset([SHARED])
                    continue
                if targets:
                    self._hide_numbers(item, targets)
                if codes:
                    _hide_codes(item, codes)
        links.follow_ids(items, self._common)
        return items

    def _common_fields(self, items: Items) -> set[Column]:
        return links.common_fields(items) if self._common is None else self._common

    def _hide_numbers(self, item: Item, targets: Mapping[str, Column]) -> None:
        for path, text in item.cells.items():
            target = targets.get(field_of(path)) if text.isdecimal() else None
            if target and (target in self._references or (target[0], f"[{text}]") not in self._shared_keys):
                item.hide_id(path, f"{target} {text}")


def _mark_unstored_ids(items: Items, stored: Items) -> None:
    """Mark each id in the response to a retry that nothing else has, as when a duplicate gets a new one."""
    repeated = [item for name in items.keys() - stored.keys() for item in items[name] if REPEATED in item.cells]
    known = links.generated_ids(stored) if repeated else set()
    for item in repeated:
        unstored = {path for path, generated in item.ids if generated not in known}
        item.cells = {path: UNSTORED_ID if path in unstored else text for path, text in item.cells.items()}


def _mark_reused_ids(responses: Items, stored_ids: Collection[Column], common: Collection[Column] | None) -> None:
    """Mark each id that an earlier episode got too, since nothing says whose effects those with that id are."""
    owners = links.owners_of_ids(responses, common or ())
    for name, of_output in responses.items():
        for item in (item for item in of_output if item.owner != SHARED):
            own_ids = ((path, generated) for path, generated in item.ids if (name, path) in stored_ids)
            reused = {path for path, generated in own_ids if owners.get(generated, [item.owner])[-1] != item.owner}
            if reused:
                item.cells = {path: REUSED_ID if path in reused else text for path, text in item.cells.items()}


def _key_fields(output: Written) -> tuple[str, ...]:
    return output.key if output.is_table else ("key",)


def _effect(output: str, cells: Mapping[str, str], key_fields: tuple[str, ...]) -> Effect:
    return _shared_effect(output, tuple(cells.items()), key_fields)


@lru_cache(maxsize=20_000)  # speed and memory: the copies have few different effects
def _shared_effect(output: str, cells: Collection[tuple[str, str]], key_fields: Collection[str]) -> Effect:
    key = {path: text for path, text in cells if path.partition(".")[0].partition("[")[0] in key_fields}
    names_something = any(text != "null" and GENERATED_ID not in text for text in key.values())
    return Effect(output, serialize(key) if names_something else "", serialize(dict(cells)))


def _drawn_codes(items: Items) -> Iterator[Column]:
    """Yield the fields that have a new code in each episode. An amount is never one."""
    texts = defaultdict[Column, set[tuple[int, str]]](set)
    for name, of_output in items.items():
        for item in (item for item in of_output if item.owner != SHARED):
            for path, text in item.cells.items():
                if text != "null":
                    texts[name, field_of(path)].add((item.owner, text))
    for column, values in texts.items():
        codes = {text for _, text in values}
        is_new = len(codes) == len(values) and len({episode for episode, _ in values}) > 1
        is_mixed = all(re.search(pattern, "".join(codes)) for pattern in ("[0-9]", "[A-Za-z]"))
        if is_new and is_mixed and all(map(_CODE.fullmatch, codes)):
            yield column


def _hide_codes(item: Item, fields: Collection[str]) -> None:
    for path, text in item.cells.items():
        if field_of(path) in fields and _CODE.fullmatch(text):
            item.hide_id(path, text)
