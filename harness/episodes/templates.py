"""Make items of JSON texts without parsing most of them. This only saves time: `Flattener` says what an item is.

    {"key":"c-312000016","event":"fcc9e97f-…"}      both have the outline {"key":"c-‹1›","event":"<id>"}
    {"key":"c-312000080","event":"0b1d77a2-…"}

The first text with an outline is flattened. Its item becomes the template for the others only if it shows that all
the replaced values have vanished from the cells, and that each generated id is one of them.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from onceproof.harness.episodes.cells import Item
from onceproof.harness.episodes.masking import Masking, Traces

_TEMPLATES_MAX = 2_000
_HIDES_A_NEIGHBOUR = re.compile(r'\\[^"\\]')  # as `\n` does, which ends in a letter
# A number that is more than the replaced value is rounded or shifted before it is masked.
_IN_A_NUMBER = re.compile(r"\d\.\0|[:,\[]\s*-\0|\x01(?:\.\d|[eE][+-]?\d+\s*[,}\]])")
_NO_EPISODE = frozenset[int]()


class _Template(NamedTuple):
    """`key` is a format for the replaced values, and `ids` has the field and the index of each generated id."""

    key: str
    cells: Mapping[str, str]
    has_episode: bool
    ids: Sequence[tuple[str, int]]


class Templates:
    """Those of one output. `flatten` returns the item of a text."""

    def __init__(self, masking: Masking, flatten: Callable[[str], Item]) -> None:
        self._masking = masking
        self._flatten = flatten
        self._templates: dict[str, _Template | None] = {}

    def item(self, text: str) -> Item:
        """Return what `flatten` would."""
        if "\\" in text and _HIDES_A_NEIGHBOUR.search(text):
            return self._flatten(text)
        traces = Traces()
        outline, replaced = self._masking.outline(text, traces)
        if len(traces.episodes) > 1:
            return self._flatten(text)
        template = self._templates.get(outline)
        if template is None:
            item = self._flatten(text)
            if outline not in self._templates and len(self._templates) < _TEMPLATES_MAX:
                is_exact = not _IN_A_NUMBER.search(outline)
                self._templates[outline] = _template(item, replaced, traces) if is_exact else None
            return item
        key, cells, has_episode, ids = template
        episodes = frozenset(traces.episodes) if has_episode else _NO_EPISODE
        own_ids = tuple([(path, traces.ids[index]) for path, index in ids]) if ids else ()
        return Item(key.format(*replaced), cells, episodes, own_ids)


def _template(item: Item, replaced: Sequence[str], traces: Traces) -> _Template | None:
    """Return the template of an item; None if another text with its outline could have other cells."""
    shown = "\n".join(f"{path}\n{text}" for path, text in item.cells.items())
    if any(value in shown for value in replaced) or not item.episodes <= traces.episodes:
        return None
    if any(generated not in traces.ids for _, generated in item.ids):
        return None
    key = _key_format(item.key, replaced)
    plain = [value.replace("-", "").lower() for value in set(replaced)]
    if key is None or len(set(plain)) < len(plain):  # nothing says which of two spellings of an id a field has
        return None
    ids = [(path, traces.ids.index(generated)) for path, generated in item.ids]
    return _Template(key, item.cells, bool(item.episodes), ids)


def _key_format(key: str, replaced: Sequence[str]) -> str | None:
    """Return a key with the index of each replaced value in its place; None if one of them is part of another."""
    key = key.replace("{", "{{").replace("}", "}}")
    for value in sorted(set(replaced), key=len, reverse=True):
        if value in key and any(value in other and other != value for other in replaced):
            return None
        key = key.replace(value, f"{{{replaced.index(value)}}}")
    return key
