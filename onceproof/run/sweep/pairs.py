"""Choose the pairs of steps of one episode that are worth a trial, and the writes at which one of them should wait."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import zip_longest

from onceproof.harness.base.grouping import grouped
from onceproof.harness.context.operations.operation import Recorded
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.episodes.standard import Standard
from onceproof.harness.episodes.step_order import StepOrder
from onceproof.harness.model.applications.effects import Pair, PairRule
from onceproof.harness.model.plans import trials
from onceproof.harness.model.plans.trials import Strike
from onceproof.run.sweep.kinds import form_of
from onceproof.run.sweep.operations import occurrences, target_of


def to_swap(renaming: Renaming, order: StepOrder, rules: Mapping[Pair, PairRule]) -> list[Pair]:
    """Return one of each sort of unordered pairs, and all that the user has promised.

    Samples of two inputs come first. A pair that is like an `ordered` one is left out.
    """

    def likeness(pair: Pair) -> tuple[object, ...]:
        samples = (renaming.steps[step] for step in pair)
        names = tuple((sample.source, sample.call and sample.call.name) for sample in samples)
        return names, tuple(form_of(renaming, step) for step in pair), len(order.common_ids(pair))

    def rank(pair: Pair) -> tuple[bool, int, int]:
        return pair not in rules, -len(order.common_ids(pair)), len(order.deferred(pair))

    ordered = {likeness(pair) for pair, rule in rules.items() if rule == "ordered" and pair.later < len(renaming.steps)}
    unordered = order.unordered_pairs()
    promised = [pair for pair in unordered if rules.get(pair) == "same-end"]
    sorts = grouped((likeness(pair), pair) for pair in sorted(unordered, key=rank))
    chosen = [pairs[0] for sort, pairs in sorts.items() if sort not in ordered]
    by_inputs = grouped((frozenset(renaming.steps[step].source for step in pair), pair) for pair in chosen)
    in_turn = zip_longest(*(by_inputs[inputs] for inputs in sorted(by_inputs, key=len, reverse=True)))
    return list(dict.fromkeys([*promised, *(pair for pairs in in_turn for pair in pairs if pair)]))


def to_delay(order: StepOrder, standard: Standard) -> Pair | None:
    """Return two records of one key, of which the later one replaces or follows what the earlier one has written."""

    def meets(pair: Pair) -> bool:
        written = {effect[:2] for effect in standard.added_by(pair.earlier) if effect.key}
        changed = (*standard.added_by(pair.later), *standard.removed_by(pair.later))
        return not written.isdisjoint(effect[:2] for effect in changed)

    return next(filter(meets, order.pairs_of_one_key()), None)


def holds(operations: Sequence[Recorded], of_other: Sequence[Recorded]) -> Iterator[Strike]:
    """Yield an overlap at each change that may rest on something which another step changes meanwhile.

    That is the first change on each server after a read, or an insert after a change that may have found no row.
    """
    changed = [other for other in of_other if other.server and other.operation.is_change]
    unprotected: set[str] = set()
    earlier: list[Recorded] = []
    for recorded, nth in zip(operations, occurrences(operations), strict=True):
        if not recorded.server:
            continue
        if not recorded.operation.is_change:
            if any(_share_data(recorded, other) for other in changed):
                unprotected = {other.server for other in operations}
        elif recorded.server in unprotected or _inserts_after_change(recorded, earlier, changed):
            unprotected.discard(recorded.server)
            yield Strike("overlap", target_of(recorded), nth)
        earlier.append(recorded)


def _inserts_after_change(change: Recorded, earlier: Sequence[Recorded], of_other: Sequence[Recorded]) -> bool:
    same = [other for other in earlier if _share_data(change, other)]
    follows_change = bool(same) and same[-1].operation.is_change and not _is_insert(same[-1])
    return _is_insert(change) and follows_change and any(_share_data(change, other) for other in of_other)


def _is_insert(recorded: Recorded) -> bool:
    return recorded.operation.label.startswith(trials.INSERTS)


def _share_data(one: Recorded, other: Recorded) -> bool:
    """A label that is coarse, or names a function, may stand for any data."""
    labels = one.operation.label, other.operation.label
    is_opaque = one.operation.is_coarse or any(label.endswith("()") for label in labels)
    return one.server == other.server and (is_opaque or trials.share_data(*labels))
