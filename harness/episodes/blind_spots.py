"""What episodes with this standard cannot show. `init` and the verdict both say it."""

from collections.abc import Collection, Iterable, Iterator

from onceproof.harness.episodes import shared, words
from onceproof.harness.episodes.effect import GENERATED_ID, LINKS, field_of
from onceproof.harness.episodes.pair_ends import Swap
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.standard import Standard


def steps_without_effect(standard: Standard, promises: Promises) -> list[int]:
    """Return the steps that change no compared effect of their own episode, and the reads that get an error."""
    writing = (step for step in range(standard.steps) if step not in (*standard.reading_steps, *standard.rolled_back))
    return sorted([*(step for step in writing if not standard.changes_by(step, promises)), *standard.failed_reads])


def of_standard(
    standard: Standard, promises: Promises, tables: Collection[str], *, repeats_a_key: bool
) -> Iterator[str]:
    """Yield each blind spot as a sentence."""
    yield (
        "what the program makes of your samples without faults is taken as right; so a mistake that it always makes "
        "is not found, and neither is one that needs other inputs, or later timestamps that close a window"
    )
    if not repeats_a_key:
        yield "no two samples have the same key, so a mistake that needs two records of one key is not found"
    effects = [
        *standard.known,
        *(effect for effect, _ in standard.shared_after if effect.output in standard.shared_outputs),
    ]
    effects = [effect for effect in effects if effect.output != LINKS and not promises.waives(effect.output)]
    for mask, what in (("<time", "the times"), (GENERATED_ID, "the values of the generated ids")):
        cells = ((effect.output, path) for effect in effects for path, text in effect.cells.items() if mask in text)
        if fields := sorted({f"{output}.{field_of(path)}" for output, path in cells}):
            yield f"{what} in {words.listed(fields)} are not compared"
    if emptied := [table for table in standard.emptied if not promises.waives(table)]:
        yield f"the program deletes the rows of {words.listed(emptied)} again, so only its other outputs are compared"
    if standard.shares_rows:
        yield from _of_shared(standard, promises, tables)


def of_swaps(swaps: Iterable[Swap], standard: Standard, promises: Promises) -> Iterator[str]:
    """Yield a sentence on the pairs of steps whose order matters, if the user has not said whether it may."""
    unanswered = [swap for swap in swaps if swap.pair not in promises.pairs and needs_answer(swap, standard)]
    if unanswered:
        first = unanswered[0]
        other_pairs = [swap.pair.name for swap in unanswered[1:]]
        further = f" (as does that of {words.listed(other_pairs)})" if other_pairs else ""
        yield (
            f"nothing keeps samples {first.pair.name} in order, and their result depends on the order{further}. "
            f'If both orders must give the same result, set "{first.pair.name}" = "same-end" in [episodes.pairs]. '
            f'If each order may have its own result, set it to "either-end". '
            f"With the samples swapped, the difference is {words.example(first.differences[0])}"
        )


def needs_answer(swap: Swap, standard: Standard) -> bool:
    """Return whether one of two steps is a record. A caller knows in which order it has sent its own requests."""
    return not (standard.statuses and all(standard.statuses[step] for step in swap.pair))


def _of_shared(standard: Standard, promises: Promises, tables: Collection[str]) -> Iterator[str]:
    if standard.is_late:
        yield "the effects that all episodes share are not compared in a run whose fault hits the first batch"
        return
    moved = {total.effect.output for total in shared.steps_of(standard, promises, tables)}
    if moved:
        yield (
            f"all episodes share effects in {words.listed(sorted(moved))}, which are compared only as totals; a loss "
            "and a duplicate can cancel each other there"
        )
    if moved and standard.statuses:
        yield "a run is unknown if no id shows whether a request without an answer has moved those totals"
    if unmoved := sorted(set(standard.shared_outputs) - moved):
        yield (
            f"a whole episode leaves the shared rows of {words.listed(unmoved)} as they were, so its loss or its "
            "repetition does not show there"
        )
    if overwritten := [step for step in range(standard.steps) if _is_overwritten(standard, promises, step)]:
        yield f"later samples overwrite all that is written for {words.of_samples(overwritten)}, so a loss may not show"


def _is_overwritten(standard: Standard, promises: Promises, step: int) -> bool:
    changed = standard.changes_by(step, promises)
    return bool(changed) and set(changed).isdisjoint(standard.beginnings[-1])
