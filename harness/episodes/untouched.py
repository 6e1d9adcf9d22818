"""Leave out of a run's folder the rows that its verdict does not need.

A test server may also hold the data of other projects, and a run reads all of it. A shared row that is the same at each
moment moves no total, and neither does one of a waived table. So the verdict is the same without them.
"""

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import replace

from onceproof.harness.episodes.effect import Effect
from onceproof.harness.episodes.reading import Effects
from onceproof.harness.episodes.standard import Standard

Counted = Iterable[tuple[Effect, int]]


def left_out(standard: Standard, effects: Effects, waives: Callable[[str], bool]) -> tuple[Standard, Effects]:
    """Return both without those rows. A table in which the standard changes a shared row stays whole."""
    last = effects.shared.items()
    moments = [standard.shared_before, *standard.shared_between, standard.shared_after]
    # Rows that differ only in their amounts add up to one total.
    moved = {effect.without_amounts() for moment in moments for effect, _ in last ^ set(moment)}

    def is_needed(effect: Effect) -> bool:
        if effect.output in standard.shared_outputs or effect.output not in effects.tables:
            return True
        return not waives(effect.output) and effect.without_amounts() in moved

    def needed(shared: Counted) -> list[tuple[Effect, int]]:
        return [(effect, count) for effect, count in shared if is_needed(effect)]

    smaller = replace(
        standard,
        shared_before=needed(standard.shared_before),
        shared_between=list(map(needed, standard.shared_between)),
        shared_after=needed(standard.shared_after),
    )
    return smaller, replace(effects, shared=Counter(dict(needed(last))))
