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
    yield from map(_about_ends, swaps.differing(promises)[:_QUESTIONS_MAX])
    if swaps.stopped_at:
        yield _after_stop(swaps.stopped_at, swaps.untried)


def _rule(pair: Pair, rule: PairRule) -> Setting:
    return Setting(("episodes", "pairs"), pair.name, rule)


def _about_ends(swap: Swap) -> Question:
    earlier, later = (step + 1 for step in swap.pair)
    contrast = words.contrast(swap.differences[0])
    others = [difference.output for difference in swap.differences[1:]]
    also = f" The ends also differ in {words.listed(others)}." if others else ""
    return Question(
        name=f"order-{earlier}-{later}",
        text=f"Kafka does not keep samples {earlier} and {later} in order. When sample {later} came first, "
        f"{contrast}.{also} May the end depend on their order? If not, the program must cope with either order.",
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
