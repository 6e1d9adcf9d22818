"""What Spark's Python workers do with the outputs of a run with episodes. The rules are those of `harness/episodes`.

    mask       stored rows     ->  an item for each, with the `home` in which it would be if it had no generated id
    compare    sorted groups   ->  a `Comparison` of each few thousand items
    do_all     stored rows     ->  both at once, for a run that one task can hold

The home of an item with one episode is that episode. Any other has a home of its own, from `_HOMELESS` on.
"""

import json
import pickle
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from importlib.metadata import version
from itertools import groupby
from operator import itemgetter
from typing import Any

import numpy as np
import pyarrow as pa

from onceproof.harness.base.errors import in_a_line
from onceproof.harness.base.memory import collector_paused
from onceproof.harness.episodes import links, suspects
from onceproof.harness.episodes.cells import Item
from onceproof.harness.episodes.effect import SHARED, Effect
from onceproof.harness.episodes.evidence import Evidence
from onceproof.harness.episodes.reading import Effects
from onceproof.harness.episodes.suspects import Comparison
from onceproof.harness.record import written_table
from onceproof.harness.record.written import Written
from onceproof.harness.record.written_table import integers, strings

COPY = -1  # in place of the output of a row that stands for a sent episode, whose `owner` is its length
DAMAGE = -2  # the same of a row whose `cells` say why stored rows cannot be read
NOBODY = -2  # the `owner` of an item without a token
_HOMELESS = 1 << 40
ITEMS = pa.schema(
    [
        ("home", pa.int64()),
        ("output", pa.int32()),
        ("position", pa.int64()),
        ("partition", pa.int32()),
        ("offset", pa.int64()),
        ("owner", pa.int64()),
        ("key", pa.string()),
        ("cells", pa.string()),
        ("ids", pa.string()),
    ]
)
RESULT = pa.schema([("result", pa.binary())])
RELEASE = pa.schema([("release", pa.string())])
Batches = Iterator[pa.RecordBatch]


@dataclass(frozen=True, kw_only=True)
class Tasks:
    """Those of one stored run. With `keeps_all`, a comparison has the effects of all episodes."""

    evidence: Evidence
    keeps_all: bool = False

    def mask(self, batches: Batches) -> Batches:
        """Yield the `ITEMS` of rows of the table `episode_outputs`."""
        for batch in batches:
            try:
                with collector_paused():
                    parts = written_table.split(batch, self.evidence.outputs)
                    masked = [self._masked(part, rows) for part, rows in parts]
            except ValueError as error:
                row = {"home": _HOMELESS, "output": DAMAGE, "position": 0, "owner": 0, "cells": in_a_line(error)}
                masked = [pa.RecordBatch.from_pylist([row], ITEMS)]
            yield from masked

    def compare(self, batches: Batches) -> Batches:
        """Yield the `RESULT` of `ITEMS` that are sorted by their `group`, output and position."""
        for groups in _whole_groups(batches, "group"):
            with collector_paused():
                result = self._compare_items(groups)
            yield _packed(result)

    def compare_masked(self, batches: Batches) -> Batches:
        """Yield the same of the effects that release 0.6.0 stored, and of their copies, sorted by `episode`."""
        for episodes in _whole_groups(batches, "episode"):
            yield _packed(self._compare_masked(episodes))

    def do_all(self, lengths: Mapping[int, int], batches: Batches) -> Batches:
        """Yield the `RESULT` of all rows of `episode_outputs`, and of the episodes with these lengths."""
        evidence = self.evidence
        assert evidence.reader is not None
        try:
            look = written_table.of_batches(_in_order(batches), evidence.outputs)
            effects = evidence.reader.read(look, evidence.episodes)
        except ValueError as error:
            yield _packed(in_a_line(error))
        else:
            yield _packed(self._compared(lengths, effects))

    def _masked(self, part: Written, rows: pa.RecordBatch) -> pa.RecordBatch:
        evidence = self.evidence
        reader = evidence.reader
        assert reader is not None
        items = reader.masked(part, evidence.outputs, evidence.episodes)
        index = [output.name for output in evidence.outputs].index(part.name)
        owners = np.array([item.owner if item.episodes else NOBODY for item in items], np.int64)
        has_keys = part.name in reader.promises.latest
        cells = {id(item.cells): item.cells for item in items}
        texts = {identity: json.dumps(of_item) for identity, of_item in cells.items()}
        columns = [
            np.where(owners >= 0, owners, _HOMELESS + rows["position"].to_numpy()),
            np.full(len(items), index, np.int32),
            rows["position"],
            rows["partition"],
            rows["offset"],
            owners,
            [item.key if has_keys or (item.ids and links.has_generated_key(item)) else None for item in items],
            [texts[id(item.cells)] for item in items],
            [_ids_text(item, reader.leading_ids(part.name, item)) if item.ids else None for item in items],
        ]
        return pa.record_batch(columns, schema=ITEMS)

    def _compare_items(self, rows: pa.RecordBatch) -> Comparison | str:
        evidence = self.evidence
        assert evidence.reader is not None
        outputs = rows["output"].to_numpy()
        if (outputs == DAMAGE).any():
            return str(rows.filter(outputs == DAMAGE)["cells"][0])
        copies = rows.filter(outputs == COPY)
        lengths = dict(zip(integers(copies["home"]), integers(copies["owner"]), strict=True))
        items = {output.name: _items(rows.filter(outputs == index)) for index, output in enumerate(evidence.outputs)}
        return self._compared(lengths, evidence.reader.attribute(evidence.outputs, items))

    def _compare_masked(self, rows: pa.RecordBatch) -> Comparison:
        effects = Effects(tables=frozenset(self.evidence.summary.tables))
        lengths = {}
        known: dict[Effect, Effect] = {}
        for episode, of_episode in groupby(rows.to_pylist(), itemgetter("episode")):
            for row in _in_log_order(of_episode):
                effect = Effect(row["output"], row["key"], row["content"])
                if row["length"] is not None:
                    lengths[episode] = row["length"]
                elif episode == SHARED:
                    effects.shared[effect] += 1
                else:
                    place = None if row["offset"] is None else (row["partition"], row["offset"])
                    effects.add(episode, known.setdefault(effect, effect), place)
        return self._compared(lengths, effects)

    def _compared(self, lengths: Mapping[int, int], effects: Effects) -> Comparison:
        return suspects.compare(self.evidence.summary.standard, lengths, effects, keeps_all=self.keeps_all)


def tell_release(batches: Batches) -> Batches:
    """Yield the `RELEASE` of onceproof that the worker has, for each batch."""
    return (pa.record_batch({"release": [version("onceproof")]}) for _ in batches)


def unpacked(result: bytes) -> Comparison | str:
    """Return a `RESULT`: a comparison, or why the stored rows cannot be read."""
    unpickled: Comparison | str = pickle.loads(result)
    return unpickled


def _packed(result: Comparison | str) -> pa.RecordBatch:
    return pa.record_batch({"result": [pickle.dumps(result)]})


def _in_order(batches: Batches) -> Sequence[pa.RecordBatch]:
    every = list(batches)
    return pa.Table.from_batches(every).sort_by("position").to_batches() if every else []


def _whole_groups(batches: Batches, column: str) -> Batches:
    """Yield the same sorted rows in batches that divide no group."""
    unfinished: list[pa.RecordBatch] = []
    for batch in filter(len, batches):
        groups = batch[column].to_numpy()
        last_begins = int(np.searchsorted(groups, groups[-1]))
        if last_begins:
            yield _joined([*unfinished, batch.slice(0, last_begins)])
            unfinished = []
        unfinished.append(batch.slice(last_begins))
    if unfinished:
        yield _joined(unfinished)


def _joined(batches: Sequence[pa.RecordBatch]) -> pa.RecordBatch:
    return pa.Table.from_batches(batches).combine_chunks().to_batches()[0]


def _ids_text(item: Item, leading: set[str]) -> str:
    """Return each id on a line: 1 if it is `leading` or else 0, its value, a tab, and its field. Both are JSON."""
    return "\n".join(
        f"{generated in leading:d}{_quoted(generated)}\t{_quoted_field(path)}" for path, generated in item.ids
    )


def _ids(text: str) -> tuple[tuple[str, str], ...]:
    lines = (line[1:].partition("\t") for line in text.split("\n"))
    return tuple([(_parsed(path), json.loads(generated)) for generated, _, path in lines])


_quoted = json.encoder.encode_basestring_ascii
_quoted_field = lru_cache(maxsize=10_000)(json.dumps)
_parsed = lru_cache(maxsize=10_000)(json.loads)


def _items(rows: pa.RecordBatch) -> list[Item]:
    count = len(rows)
    places: Sequence[tuple[int, int] | None] = [None] * count
    if not rows["offset"].null_count:
        places = list(zip(integers(rows["partition"]), integers(rows["offset"]), strict=True))
    contents = rows["cells"].dictionary_encode()
    cells = list(map(_parsed, strings(contents.dictionary)))
    keys = [key or "" for key in strings(rows["key"])]
    own_cells = [cells[index] for index in integers(contents.indices)]
    episodes = [frozenset(() if owner == NOBODY else (owner,)) for owner in integers(rows["owner"])]
    ids = [_ids(text) if text else () for text in strings(rows["ids"])]
    return list(map(Item, keys, own_cells, episodes, ids, places, integers(rows["position"])))


def _in_log_order(rows: Iterable[dict[str, Any]]) -> list[dict[str, Any]]:
    """Sort the stored effects of an episode by their places, unless these contradict the order of a key's records."""
    by_turn = sorted(rows, key=lambda row: (row["nth"] or 0, row["output"] or "", row["content"] or ""))
    by_place = sorted(by_turn, key=lambda row: (row["output"] or "", row["partition"] or 0, row["offset"] or 0))
    turns: dict[tuple[str, str], int] = {}
    for row in by_place:
        key = (row["output"], row["key"])
        if (row["nth"] or 0) < turns.get(key, 0):
            return by_turn
        turns[key] = row["nth"] or 0
    return by_place
