"""What is wrong with the effects of one episode on one output.

    lost              an effect of the standard is missing
    duplicate         it is there too often
    wrong-aggregate   a row or a record has other amounts, or the state of an earlier step
    corrupted         it has other text, or a generated id is no longer the same in all of its places
    reordered         the records of a key are in another order
    phantom           it has effects of a call that has not taken place

A difference is *open* if it has a doubt: a correct program might have left it. Each difference has doubts of its own.
"""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from typing import Literal, Self, get_args

from onceproof.harness.base.grouping import grouped
from onceproof.harness.episodes.effect import Effect, differing_fields
from onceproof.harness.episodes.histories import History

Class = Literal["lost", "duplicate", "wrong-aggregate", "corrupted", "reordered", "phantom"]
Happened = Literal["", "dropped", "repeated"]
Doubt = Literal[  # of several, a reason names the first
    "question",
    "varies",
    "ends-otherwise",
    "amounts-of-ending",
    "differs",
    "mixed-orders",
    "history",
    "unanswered",
    "retry-refused",
    "part-of-batch",
    "other-response",
    "guarantee",
    "not-processed",
    "unread",
    "deleted",
    "no-order",
    "may-come",
    "overtaken",
]


@dataclass(frozen=True, kw_only=True)
class Doubted:
    """What the differences of episodes and of totals have in common.

    It `is_allowed` if the output's guarantee allows it. It is final only once the outputs have stayed as they are for
    `patience_s`. The ends of the `histories` would decide some of its `doubts`.
    """

    doubts: frozenset[Doubt] = frozenset()
    histories: frozenset[History] = frozenset()
    is_allowed: bool = False
    patience_s: float = 0.0

    @property
    def doubt(self) -> Doubt | Literal[""]:
        """The first of its doubts; empty if it has none."""
        return min(self.doubts, key=get_args(Doubt).index) if self.doubts else ""

    def in_doubt(self, doubt: Doubt, histories: Iterable[History] = ()) -> Self:
        """Return it with a further doubt, which the ends of these histories would decide."""
        return replace(self, doubts=self.doubts | {doubt}, histories=self.histories.union(histories))


@dataclass(frozen=True, kw_only=True)
class Difference(Doubted):
    """The effects that an output lacks, and those that it has instead.

    If the standard gives them when some `steps` are dropped or repeated, `happened` says which. The
    `steps_alike` would give them as well.
    """

    output: str
    cls: Class
    missing: tuple[Effect, ...] = ()
    extra: tuple[Effect, ...] = ()
    happened: Happened = ""
    steps: tuple[int, ...] = ()
    steps_alike: tuple[int, ...] = ()

    def pairs(self) -> list[tuple[Effect | None, Effect | None]]:
        """Return each missing effect beside the extra one that is most like it."""
        if self.cls == "reordered":
            return list(zip(self.missing, self.extra, strict=False))
        extra = list(self.extra)
        found: list[tuple[Effect | None, Effect | None]] = []
        for effect in self.missing:
            alike = [other for other in extra if other.key == effect.key or len(self.missing) == len(self.extra)]
            ranked = [(other.key != effect.key, len(differing_fields(effect, other)), other) for other in alike]
            found.append((effect, min(ranked)[-1] if ranked else None))
            if ranked:
                extra.remove(min(ranked)[-1])
        return found + [(None, effect) for effect in extra]

    @property
    def fields(self) -> set[str]:
        """The fields that differ; none if a whole row or record is missing or extra."""
        pairs = [(one, other) for one, other in self.pairs() if one and other]
        if not len(pairs) == len(self.missing) == len(self.extra) or self.cls == "reordered":
            return set()
        return {field for one, other in pairs for field in differing_fields(one, other)}

    @property
    def is_repeat(self) -> bool:
        """Whether it is exactly what repeated steps give."""
        return self.happened == "repeated"

    @property
    def kind(self) -> str:
        """Which kind of question, as the end of its name, could allow it."""
        if self.cls == "reordered":
            return "order"
        return "" if self.happened == "dropped" or self.cls == "phantom" else "repeats"

    def as_other_ending(self, histories: Iterable[History] = ()) -> "Difference":
        """Return it as a state that the standard never has, and which no dropped or repeated step explains."""
        other = Difference(output=self.output, cls="corrupted", missing=self.missing, extra=self.extra)
        return other.in_doubt("ends-otherwise", histories)

    def is_loss_of(self, step: int) -> bool:
        """Return whether it is the loss of just this step."""
        return self.cls == "lost" and self.steps == (step,)

    def may_follow_from(self, steps: Collection[int]) -> bool:
        """Return whether a doubt about these steps covers it. Nothing that happens to a step explains a duplicate."""
        concerned = self.steps or steps
        return self.cls != "duplicate" and any(step in steps for step in concerned)


def joined(differences: Iterable[Difference]) -> list[Difference]:
    """Return an episode's differences with one loss for all steps that an output lacks under the same doubts."""
    kinds = grouped(
        ((difference.output, difference.doubts if difference.cls == "lost" else position), difference)
        for position, difference in enumerate(differences)
    )
    return [
        replace(
            alike[0],
            missing=tuple(effect for difference in alike for effect in difference.missing),
            extra=tuple(effect for difference in alike for effect in difference.extra),
            steps=tuple(sorted({step for difference in alike for step in difference.steps})),
            histories=frozenset(history for difference in alike for history in difference.histories),
        )
        for alike in kinds.values()
    ]
