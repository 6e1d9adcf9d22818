"""Leave out of a run's folder the tables that its verdict does not need.

A test server may also hold the data of other projects, and a run reads all of it. A table that is the same at each
moment has no effect and moves no total. It may still explain the ids in other outputs, as a catalogue of products
does. So it is left out only if the standard is the same without it.
"""

import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import fields, replace
from typing import Any

from onceproof.harness.episodes.evidence import Measurement
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.standard import Moments
from onceproof.harness.record.written import Written


def left_out(
    measurement: Measurement, look: Sequence[Written], promises: Promises, queries: Collection[str]
) -> tuple[Measurement, list[Written]]:
    """Return a measurement and the last look without those tables. A table that one of the `queries` names stays."""
    in_queries = _letters(" ".join(queries))
    moments = measurement.moments
    looks = [moments.before, moments.beginnings, moments.whole, *moments.between, *moments.again]
    unchanged = {
        table.name
        for table in look
        if table.is_table and table.items and not table.answers and all(table in earlier for earlier in looks)
    }
    names = {name for name in unchanged if _letters(name) not in in_queries}
    if names and not _has_same_standard(measurement, names, promises):
        names = set(_needless(measurement, names, promises))
    return _without(measurement, names), [output for output in look if output.name not in names]


def _letters(text: str) -> str:
    return re.sub(r"[^a-z0-9]", "", text.lower())


def _needless(measurement: Measurement, names: Collection[str], promises: Promises) -> Iterator[str]:
    for name in sorted(names):
        if _has_same_standard(measurement, [name], promises):
            measurement = _without(measurement, [name])
            yield name


def _has_same_standard(measurement: Measurement, names: Collection[str], promises: Promises) -> bool:
    def effects(measured: Measurement) -> list[Any]:
        _, standard = measured.derive(promises)
        shared = [(effect, count) for effect, count in standard.shared_after if effect.output not in names]
        return [standard.beginnings, sorted(shared)]

    return effects(measurement) == effects(_without(measurement, names))


def _without(measurement: Measurement, names: Collection[str]) -> Measurement:
    def kept(value: Any) -> Any:
        if not isinstance(value, list | tuple):
            return value
        return type(value)(kept(part) for part in value if not (isinstance(part, Written) and part.name in names))

    parts = {field.name: kept(getattr(measurement.moments, field.name)) for field in fields(Moments)}
    return replace(measurement, moments=Moments(**parts))
