"""Read rows and records as effects, and find the episode to which each belongs.

An effect belongs to the episode whose tokens it has, and a response to that of its request. One without a token
belongs to the episode with which it shares a generated id, as the lines of an order do. All others are *shared*, such
as a total or the stock of a product.

A number counts as a generated id if a sequence made it, if it is a table's only key column, or if it refers to such a
number. So does a code with letters and digits, such as ORD-7F3A09C1, if no two episodes of the standard have the same.
Hiding an id would hide that it has changed, so further effects say where each id occurs (`links`).

A reader does not change after `learn`. Items can then be `masked` in any parts, and `attribute` gives the same for any
group of them that has whole episodes and all items with their ids. That is how Spark divides the work.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from copy import copy
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any

from onceproof.harness.episodes import links, numbers, requests
from onceproof.harness.episodes.cells import Flattener, Item, binary_columns, with_bytes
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
from onceproof.harness.episodes.secrecy import Secrecy
from onceproof.harness.episodes.templates import Templates
from onceproof.harness.record import item_texts
from onceproof.harness.record.item_texts import ItemTexts
from onceproof.harness.record.written import Written

_CODE = re.compile(r"[\w/#-]{8,}", re.ASCII)


@dataclass(kw_only=True)
class Effects:
    """All that a program has written.

    `of_episodes` has the records in the order of their logs, and `places` the partition and the offset of each effect
    there, or None.
    A number below `SHARED` there has an orphan (`orphans`), whose effects are among the shared ones too.
    `highest_ids` has the last number of each numbered column, and `unread` the outputs that could not be read whole.
    """

    of_episodes: dict[int, list[Effect]] = field(default_factory=dict)
    places: dict[int, list[tuple[int, int] | None]] = field(default_factory=dict)
    shared: Counter[Effect] = field(default_factory=Counter)
    tables: frozenset[str] = frozenset()
    highest_ids: frozenset[int] = frozenset()
    unread: frozenset[str] = frozenset()

    def of(self, episode: int) -> Sequence[Effect]:
        """Return the effects of an episode."""
        return self.of_episodes.get(episode, ())

    def add(self, episode: int, effect: Effect, place: tuple[int, int] | None = None) -> None:
        """Add the next effect of an episode."""
        if episode in self.of_episodes:
            self.of_episodes[episode].append(effect)
            self.places[episode].append(place)
        else:
            self.of_episodes[episode] = [effect]
            self.places[episode] = [place]


class EffectReader:
    """Reads the outputs of one run. `before` is what they held before its first input."""

    def __init__(self, renaming: Renaming, before: Sequence[Written], promises: Promises, *, began_s: float) -> None:
        self.renaming = renaming
        self.promises = promises
        self._latest = promises.latest
        self._common: set[Column] | None = None
        self._unnumbered: set[Column] = set()
        self._linked: set[Column] | None = None
        self._secrecy = Secrecy(renaming.steps) if requests.secrets(renaming.steps) else None
        earlier_texts = (text for output in before for text in item_texts.each_text(output.items))
        self._masking = Masking(renaming, began_s, earlier_texts)
        self._shared_keys = {(name, item.key) for name, item in self._keyed(before, self._items(before, 0))}
        self._codes: set[Column] = set()
        self._references: set[Column] = set()
        self._origins: dict[Column, Column] = {}
        self.stored_ids: set[Column] = set()
        self._earlier_ids: set[str] | None = None  # of a program that answers, once it has a standard

    def learn(self, earlier: Sequence[Written], later: Sequence[Written], episodes: int) -> None:
        """Learn which rows are shared and which numbers are ids, from two moments with one episode between them."""
        self._linked = None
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
        self._linked = links.linked_fields(_without_responses(later, self._owned(later, episodes)), self._common)

    def _learn_ids(self, outputs: Sequence[Written], items: Items) -> None:
        self._earlier_ids = links.generated_ids(items)
        responses = [output.name for output in outputs if output.answers == "writes"]
        known = links.generated_ids({name: items[name] for name in items if name not in responses})
        self.stored_ids = {
            (name, path) for name in responses for item in items[name] for path, drawn in item.ids if drawn in known
        }

    def read(self, outputs: Sequence[Written], episodes: int) -> Effects:
        """Return the effects of the episodes whose numbers are below `episodes`."""
        effects = self._effects(outputs, self._owned(outputs, episodes))
        effects.highest_ids = frozenset(numbers.highest_ids(outputs))
        return effects

    def masked(self, part: Written, outputs: Sequence[Written], episodes: int) -> list[Item]:
        """Return an item for each row or record in a part of one of these outputs, after `learn`."""
        items = self._flattened(part, episodes)
        self._hide_drawn_ids(part, items, self._numbered(outputs))
        return items

    def attribute(self, outputs: Sequence[Written], items: Items) -> Effects:
        """Return the effects of a group of `masked` items, without `highest_ids`."""
        items = {name: self._in_force(name, of_output) for name, of_output in items.items()}
        links.follow_ids(items, self._common)
        return self._effects(outputs, items)

    def leading_ids(self, output: str, item: Item) -> set[str]:
        """Return the ids for which an item must be in one group with all others that have them, after `learn`."""
        is_repeated = REPEATED in item.cells
        return {generated for path, generated in item.ids if is_repeated or (output, path) not in (self._common or ())}

    def _effects(self, outputs: Sequence[Written], items: Items) -> Effects:
        tables = frozenset(output.name for output in outputs if output.is_table)
        effects = Effects(tables=tables, unread=frozenset(output.name for output in outputs if output.is_partial))
        # Any response may be missing, so none is a place where an id must be.
        stored = {output.name: items[output.name] for output in outputs if output.answers != "writes"}
        _mark_unstored_ids(items, stored)
        _mark_reused_ids({name: items[name] for name in items.keys() - stored.keys()}, self.stored_ids, self._common)
        orphans = {} if self._earlier_ids is None else links.orphans(stored, self._earlier_ids, self._common or ())
        for output in outputs:
            _add_effects(effects, output, items[output.name], orphans)
        written = _without_responses(outputs, items)
        common = links.common_fields(items) if self._common is None else self._common
        linked = links.linked_fields(written, common) if self._linked is None else self._linked
        for episode, link in links.of_items(written, common, linked, tables):
            effects.add(episode, link)
        return effects

    def _items(self, outputs: Sequence[Written], episodes: int) -> Items:
        flattened = {output.name: self._flattened(output, episodes) for output in outputs}
        for position, item in enumerate(item for of_output in flattened.values() for item in of_output):
            item.position = position
        return {name: self._in_force(name, of_output) for name, of_output in flattened.items()}

    def _flattened(self, output: Written, episodes: int) -> list[Item]:
        masking = copy(self._masking)
        masking.tokens = self.renaming.tokens(episodes)
        flattener = Flattener(output.name, masking, self.promises.waivers)
        binary = binary_columns(output)
        key_fields = _key_fields(output)

        def flatten(content: Mapping[str, Any]) -> Item:
            return flattener.item(with_bytes(content, binary), key_fields)

        if isinstance(output.items, ItemTexts):
            templates = Templates(masking, lambda text: flatten(item_texts.loads_item(text)))
            items = list(map(templates.item, output.items.texts()))
        else:
            items = list(map(flatten, map(self._secrecy.hide, output.items) if self._secrecy else output.items))
        for item, place in zip(items, output.places, strict=False):
            item.place = place
        for item, episode in zip(items, map(self.renaming.episode_of, output.marks), strict=False):
            item.episodes = frozenset([episode if 0 <= episode < episodes else SHARED])
        return items

    def _in_force(self, output: str, items: Sequence[Item]) -> Sequence[Item]:
        """Return the items that count: of a topic that is `latest`, only the last record of each key."""
        if output not in self._latest:
            return items
        last = {item.key: item for item in items}
        return [item for item in items if last[item.key] is item and item.cells.get("value") != "null"]

    def _keyed(self, outputs: Sequence[Written], items: Items) -> Iterator[tuple[str, Item]]:
        """Yield the items that a later one with the same key would replace. A unique index takes any NULLs."""
        for output in outputs:
            if (output.key and not output.answers) or output.name in self._latest:
                keyed = (item for item in items[output.name] if "null" not in map(item.cells.get, output.key))
                yield from ((output.name, item) for item in keyed)

    def _owned(self, outputs: Sequence[Written], episodes: int) -> Items:
        """Return the items with their generated numbers hidden, and with the episodes that their ids lead to."""
        items = self._items(outputs, episodes)
        if self._linked is None:  # it is still learning
            self._unnumbered |= self._numbered(outputs) - numbers.numbered_columns(outputs, items)
        numbered = self._numbered(outputs)
        for output in outputs:
            self._hide_drawn_ids(output, items[output.name], numbered)
        links.follow_ids(items, self._common)
        return items

    def _numbered(self, outputs: Sequence[Written]) -> set[Column]:
        possible = {(output.name, column) for output in outputs for column in numbers.id_columns(output)}
        return possible - self._unnumbered

    def _hide_drawn_ids(self, output: Written, items: Sequence[Item], numbered: set[Column]) -> None:
        targets = {path: (name, path) for name, path in numbered | self._references if name == output.name}
        targets |= {path: target for (name, path), target in self._origins.items() if name == output.name}
        foreign_keys = {path: target for path, target in output.references.items() if target in numbered}
        targets |= {path: self._origins.get(target, target) for path, target in foreign_keys.items()}
        codes = {path for name, path in self._codes if name == output.name}
        shared_keys = {key for name, key in self._shared_keys if name == output.name}
        for item in items:
            if item.key in shared_keys:
                item.episodes = frozenset([SHARED])
                continue
            if targets:
                self._hide_numbers(item, targets)
            if codes:
                _hide_codes(item, codes)

    def _hide_numbers(self, item: Item, targets: Mapping[str, Column]) -> None:
        for path, text in item.cells.items():
            target = targets.get(field_of(path)) if text.isdecimal() else None
            if target and (target in self._references or (target[0], f"[{text}]") not in self._shared_keys):
                item.hide_id(path, f"{target} {text}")


def _without_responses(outputs: Sequence[Written], items: Items) -> Items:
    return {output.name: items[output.name] for output in outputs if not output.answers}


def _add_effects(effects: Effects, output: Written, items: Sequence[Item], orphans: Mapping[int, int]) -> None:
    key_fields = _key_fields(output)
    known: dict[int, Effect] = {}  # speed: equal items have the same object as their cells
    for item in items:
        effect = known.get(id(item.cells))
        if effect is None:
            effect = known[id(item.cells)] = _effect(output.name, item.cells, key_fields)
        if item.position in orphans:
            effects.add(SHARED - 1 - orphans[item.position], effect)
        if (episode := item.owner) == SHARED:
            cells = {path: without_ids(text) for path, text in item.cells.items()}
            effects.shared[_effect(output.name, cells, key_fields)] += 1
        else:
            effects.add(episode, effect, item.place)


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
