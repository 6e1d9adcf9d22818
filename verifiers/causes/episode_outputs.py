"""The outputs of a run with episodes, each with its input, as the causes know those of any other run.

Of the effects that a step leaves on an output, one stands for all. A step that leaves none needs no output there, and
neither does one whose episode has effects there that the standard lacks, such as a wrong total.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import cache, partial

import pyarrow.parquet as pq

from onceproof.harness.episodes import evidence
from onceproof.harness.episodes.effect import Effect
from onceproof.harness.episodes.standard import Standard
from onceproof.harness.record import provenance
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.facts import Facts

_Place = tuple[int | None, int | None]


@dataclass
class EpisodeOutputs:
    """`needed` has the packed places of the inputs that must have an output, and `rows` the outputs that they have."""

    needed: list[int] = field(default_factory=list)
    rows: list[dict[str, int | None]] = field(default_factory=list)


@cached
def by_output(facts: Facts) -> dict[str, EpisodeOutputs]:
    """Return them for the name of each output."""
    folder = facts.folder / evidence.OF_RUN
    found = defaultdict[str, EpisodeOutputs](EpisodeOutputs)
    if not folder.is_dir():
        return found
    standard = evidence.read_summary(folder).standard
    witnesses = cache(lambda length: list(_witnesses(standard, length)))
    written = defaultdict[int, dict[Effect, list[_Place]]](partial(defaultdict, list))
    for row in pq.read_table(folder / evidence.EFFECTS_FILE).to_pylist():
        effect = Effect(row["output"], row["key"], row["content"])
        written[row["episode"]][effect].append((row["partition"], row["offset"]))
    ledger = (
        row for path in facts.ledger_files for row in pq.read_table(path).to_pylist() if row["offset"] is not None
    )
    inputs = {row["number"]: provenance.packed_place(row["partition"], row["offset"]) for row in ledger}
    for copy in evidence.read_copies([folder / evidence.COPIES_FILE]):
        effects = written[copy.episode]
        changed = {effect.output for effect in effects.keys() - standard.beginnings[copy.length]}
        for step, effect in witnesses(copy.length):
            if effect.output not in changed and (place := inputs.get(copy.numbers[step])) is not None:
                found[effect.output].needed.append(place)
                for partition, offset in effects[effect]:
                    found[effect.output].rows.append({"partition": partition, "offset": offset, "told_0": place})
    return found


def _witnesses(standard: Standard, length: int) -> Iterator[tuple[int, Effect]]:
    at_rest = Counter(standard.beginnings[length])
    for step in range(length):
        lasting = {effect.output: effect for effect in standard.added_by(step) if at_rest[effect] == 1}
        yield from ((step, effect) for effect in lasting.values())
