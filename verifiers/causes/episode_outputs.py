"""The outputs of a run with episodes, each with its input, as the causes know those of any other run.

Of the effects that a step leaves on an output, one stands for all. A step that leaves none needs no output there, and
neither does one whose episode has effects there that the standard lacks, such as a wrong total. Whether an episode
lacks or has anything is taken from the judged outcome.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import cache

import pyarrow.parquet as pq

from onceproof.harness.base.grouping import grouped
from onceproof.harness.episodes import evidence
from onceproof.harness.episodes.effect import Effect
from onceproof.harness.episodes.standard import Standard
from onceproof.harness.record import provenance
from onceproof.verifiers.evidence import episodes
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.facts import Facts
from onceproof.verifiers.evidence.tables import Tables


@dataclass
class EpisodeOutputs:
    """`needed` has the packed places of the inputs that must have an output, and `rows` the outputs that they have."""

    needed: list[int] = field(default_factory=list)
    rows: list[dict[str, int | None]] = field(default_factory=list)


@cached
def by_output(facts: Facts) -> dict[str, EpisodeOutputs]:
    """Return them for the name of each output."""
    found = defaultdict[str, EpisodeOutputs](EpisodeOutputs)
    if not isinstance(facts, Tables) or not (facts.folder / evidence.OF_RUN).is_dir():
        return found
    run = episodes.of_run(facts)
    witnesses = cache(lambda length: list(_witnesses(run.standard, length)))
    differences = grouped((copy.episode, difference) for copy, difference in run.outcome.damages)
    effects = run.all_effects()
    ledger = (
        row for path in facts.ledger_files for row in pq.read_table(path).to_pylist() if row["offset"] is not None
    )
    inputs = {row["number"]: provenance.packed_place(row["partition"], row["offset"]) for row in ledger}
    for copy in (copy for copy in run.copy_table if copy.mode != "paired"):
        own = zip(effects.of(copy.episode), effects.places.get(copy.episode, ()), strict=True)
        places = grouped(own)
        judged = differences.get(copy.episode, ())
        missing = {effect for difference in judged for effect in difference.missing}
        extra = {effect for difference in judged for effect in difference.extra}
        changed = {effect.output for effect in extra.difference(run.standard.beginnings[copy.length])}
        for step, effect in witnesses(copy.length):
            is_needed = effect.output not in changed and (effect in places or effect in missing)
            if is_needed and (place := inputs.get(copy.numbers[step])) is not None:
                found[effect.output].needed.append(place)
                for partition, offset in (written or (None, None) for written in places.get(effect, ())):
                    found[effect.output].rows.append({"partition": partition, "offset": offset, "told_0": place})
    return found


def _witnesses(standard: Standard, length: int) -> Iterator[tuple[int, Effect]]:
    at_rest = Counter(standard.beginnings[length])
    for step in range(length):
        lasting = {effect.output: effect for effect in standard.added_by(step) if at_rest[effect] == 1}
        yield from ((step, effect) for effect in lasting.values())
