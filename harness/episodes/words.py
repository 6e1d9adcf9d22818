"""Samples, effects and their differences, as a person reads them."""

import re
from collections.abc import Collection, Iterable, Sequence
from decimal import Decimal
from itertools import islice
from os.path import commonprefix

from onceproof.harness.base.text import shown
from onceproof.harness.codecs.encoders import json_text
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import LINKS, Effect, differing_fields, field_of, unmarked
from onceproof.harness.episodes.fields import Step
from onceproof.harness.episodes.shared import COUNT, SharedDifference, Total

NOTHING = "(nothing)"
_UUID = re.compile(r"\b([0-9a-f]{4})[0-9a-f]{4}(?:-[0-9a-f]{4}){3}-[0-9a-f]{8}([0-9a-f]{4})\b", re.IGNORECASE)
_LINE_MAX = 200
_CELL_MAX = 60
_CONTEXT = 20  # characters before a difference in a long field
_ROW_MAX = 100
_LISTED_MAX = 8
_CONTRASTED_MAX = 2


def shortened(text: str, most: int = _LINE_MAX) -> str:
    """Return the beginning of a text, in one line."""
    line = shown(" ".join(text[: 4 * most].split()))
    return line if len(line) <= most else f"{line[: most - 1]}…"


def listed(items: Iterable[object]) -> str:
    """Return the first few items, and how many more there are."""
    texts = [str(item) for item in items]
    more = f" and {len(texts) - _LISTED_MAX:,} more" if len(texts) > _LISTED_MAX else ""
    return ", ".join(texts[:_LISTED_MAX]) + more


def of_samples(steps: Sequence[int]) -> str:
    """Return `sample 3` or `samples 3, 5` for steps, which count from 0."""
    return f"{'sample' if len(steps) == 1 else 'samples'} {listed(step + 1 for step in steps)}"


def of_step(step: Step) -> str:
    """Return a sample with its topic and its key, or as the call that it is."""
    if step.call is not None:
        return shortened(_brief(f"{step.source}: {step.call.sample}"))
    key, value = (part if isinstance(part, str) else json_text(part) for part in map(step.record.get, ("key", "value")))
    return shortened(_brief(f"{step.source}, key {key}: {value}"))


def of_effect(effect: Effect | None, first: Collection[str] = ()) -> str:
    """Return the fields of an effect. Its key and the fields `first` come before the others, which may be cut off."""
    if effect is None:
        return NOTHING
    if effect.output == LINKS:
        return f"one generated id in {' and '.join(effect.cells)}"
    in_key = effect.key_cells
    paths = sorted(effect.cells, key=lambda path: (path not in in_key, field_of(path) not in first, "headers." in path))
    cells = (f"{path.removeprefix('value.')}={shortened(_brief(effect.cells[path]), _CELL_MAX)}" for path in paths)
    return shortened(unmarked(", ".join(cells)))


def _brief(text: str) -> str:
    return _UUID.sub(r"\1…\2", unmarked(text))


def of_total(total: Total) -> str:
    """Return what a total is of."""
    what = "the count" if total.path == COUNT else total.path
    return f"{what} of ({of_effect(total.effect)})" if total.effect.cells else what


def of_amount(amount: Decimal) -> str:
    """Return a number without an exponent."""
    return f"{amount.normalize():,f}"


def side_by_side(difference: Difference | SharedDifference) -> list[list[str]]:
    """Return rows of the output, what was expected, and what is there."""
    if isinstance(difference, SharedDifference):
        expected = f"{of_total(difference.total)} is {of_amount(difference.expected)}"
        if difference.highest is not None:
            expected += f" to {of_amount(difference.highest)}"
        return [[difference.output, expected, f"it is {of_amount(difference.actual)}"]]
    rows = []
    for wanted, actual in difference.pairs():
        fields = differing_fields(wanted, actual) if wanted and actual else ()
        if difference.cls == "duplicate":
            rows.append([difference.output, of_effect(actual), "the same, once more"])
        elif wanted is None and actual is not None and actual.output == LINKS:
            why = "which no row has" if difference.cls == "phantom" else "as when a repeated record gets a new one"
            found = f"a further id in {' and '.join(actual.cells)}, {why}"
            rows.append([difference.output, "as many generated ids as without faults", found])
        else:
            rows.append([difference.output, of_effect(wanted, fields), of_effect(actual, fields)])
    return rows


def example(difference: Difference | SharedDifference) -> str:
    """Return the first row of a difference as a part of a sentence."""
    output, expected, actual = side_by_side(difference)[0]
    return f"in {output}, expected: {expected}; found: {actual}"


def contrast(difference: Difference | SharedDifference) -> str:
    """Return only what differs in the first row of a difference, as in `totals.cents was 2899 instead of 3499`."""
    output = difference.output
    if isinstance(difference, SharedDifference):
        what = f"in {output}, {shortened(of_total(difference.total), _ROW_MAX)}"
        return f"{what} was {of_amount(difference.actual)} instead of {of_amount(difference.expected)}"
    wanted, actual = difference.pairs()[0]
    row = shortened(of_effect(wanted or actual), _ROW_MAX)
    if actual is None:
        return f"{output} lacked ({row})"
    if wanted is None and actual.output == LINKS:
        return f"{' and '.join(actual.cells)} had a further id"
    if wanted is None:
        return f"{output} had ({row}) {'twice' if difference.cls == 'duplicate' else 'in addition'}"
    if difference.cls == "reordered":
        return f"{output} had ({shortened(of_effect(actual), _ROW_MAX)}) before ({row})"
    paths = sorted({path for path, _ in wanted.cells.items() ^ actual.cells.items()})
    changes = (
        f"{output}.{path} was {_cell(actual, wanted, path)} instead of {_cell(wanted, actual, path)}" for path in paths
    )
    return ", and ".join(islice(changes, _CONTRASTED_MAX))


def _cell(effect: Effect, other: Effect, path: str) -> str:
    """Return a field, without the beginning that would hide where it differs from that of the `other` effect."""
    if path not in effect.cells:
        return "absent"
    text = _brief(effect.cells[path])
    agreeing = len(commonprefix([text, _brief(other.cells.get(path, ""))]))  # noqa: RUF071  # these are no paths
    if agreeing > _CELL_MAX - _CONTEXT:
        text = f"…{text[agreeing - _CONTEXT :]}"
    return shortened(text, _CELL_MAX) or "empty"


def waivers_for(difference: Difference | SharedDifference) -> list[str]:
    """Return the narrowest waivers under which there would be no such difference."""
    if isinstance(difference, SharedDifference):
        fields = {field_of(difference.total.path)} - {COUNT}
    elif any(effect.output == LINKS for effect in difference.extra):
        return list(difference.extra[0].cells)
    else:
        fields = difference.fields
    return sorted(f"{difference.output}.{field}" for field in fields) or [difference.output]
