"""The questions about samples that nothing keeps in order."""

from collections.abc import Iterator, Sequence

from onceproof.harness.episodes import words
from onceproof.harness.episodes.pair_ends import Swap
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.model.applications.effects import Pair, PairRule
from onceproof.suite.drafting.experiment.swaps import Swaps
from onceproof.suite.drafting.questions import Question, Setting

_QUESTIONS_MAX = 3  # the other pairs are named as a blind spot


def of_swaps(swaps: Swaps, promises: Promises) -> Iterator[Question]:
    """Yield a question for the first pairs whose orders end differently, and one if the program has stopped at one."""
    yield from (_about_ends(swap, swaps) for swap in swaps.differing(promises)[:_QUESTIONS_MAX])
    if swaps.stopped_at:
        yield _after_stop(swaps.stopped_at, swaps.untried)


def _rule(pair: Pair, rule: PairRule) -> Setting:
    return Setting(("episodes", "pairs"), pair.name, rule)


def _about_ends(swap: Swap, swaps: Swaps) -> Question:
    earlier, later = (step + 1 for step in swap.pair)
    samples = "; ".join(words.of_step(swaps.load.renaming.steps[step]) for step in swap.pair)
    output, usual, swapped = words.side_by_side(swap.differences[0])[0]
    others = [difference.output for difference in swap.differences[1:]]
    also = f" They also differ in {words.listed(others)}." if others else ""
    return Question(
        name=f"order-{earlier}-{later}",
        text=f"Nothing keeps samples {swap.pair.name} in order ({samples}). With {earlier} first, {output} has "
        f"{usual}. With {later} first, it has {swapped}.{also} May they end differently? If not, the program must "
        "cope with either order.",
        if_yes=[_rule(swap.pair, "either-end")],
        if_no=[_rule(swap.pair, "same-end")],
        if_unanswered=(),
    )


def _after_stop(pair: Pair, untried: Sequence[Pair]) -> Question:
    """The pairs that came after it were not tried, and may stop it as well."""
    ordered = [_rule(risky, "ordered") for risky in (pair, *untried)]
    return Question(
        name=f"order-{pair.earlier + 1}-{pair.later + 1}",
        text=f"The program stopped working when sample {pair.later + 1} came before sample {pair.earlier + 1}, "
        "although Kafka does not keep them in order. Does something else keep the samples in order?",
        if_yes=ordered,
        if_no=[_rule(pair, "same-end")],
        if_unanswered=ordered,
    )
