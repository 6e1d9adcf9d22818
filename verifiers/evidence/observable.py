"""Ask the model which inputs of a state are observable: those without which it would give other rows.

The model is replayed on the inputs of some record keys, with and without the inputs in question. That stands for the
whole if these keys alone give the same rows as all inputs do; otherwise it is replayed on all of them.

The number of observable inputs is therefore an estimate from samples.
"""

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from functools import reduce

import numpy as np
from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.verifiers.evidence.moments import Moment
from onceproof.verifiers.evidence.replay import CHOICE, NO_KEY, Choice, Key, NotReplayable, by_value, replaying
from onceproof.verifiers.spark.frames import columns

_SAMPLED_INPUTS = 5_000
_NEWEST_OF_A_STRETCH = 8
_AT_ONCE = 16  # choices in one query
_TRIED_MIN, _TRIED_MAX, _TRIED_INPUTS = 40, 200, 400_000  # inputs that are left out alone; all inputs of these choices
_Rows = dict[Key, int]  # a digest of the rows of each key


def changed_rows(moment: Moment, dropped: Sequence[Choice], *, counting: bool) -> tuple[list[int], int]:
    """Return how many rows, at least, the loss of each set of inputs changes. Raises NotReplayable.

    If it is `counting`, also return about how many inputs are observable. The last input of each key is tried, and one
    of its earlier ones stands for them all, where the rows go by record key.
    """
    replay = moment.state.replay
    grouping, groups = replay.places.grouping, by_value(replay.places.grouping)
    if not groups:
        return [0] * len(dropped), 0
    sampled = groups[:: max(2, len(grouping) // _SAMPLED_INPUTS)] if counting else []
    is_last = np.isin(replay.everything, [each[-1] for each in groups], kind="table")
    wanted = [some[np.argsort(~is_last[some], kind="stable")[:_NEWEST_OF_A_STRETCH]] for some in dropped]
    keys = grouping[np.concatenate([*wanted, [each[0] for each in sampled]]).astype(np.int64)]
    probes = _probes(sampled)
    whole, base, *others = _rows(moment, np.flatnonzero(np.isin(grouping, keys)), [*dropped, *probes])
    by_record_key = base.items() <= whole.items() and NO_KEY not in keys
    changes = [_changes(base, each) if by_record_key else 0 for each in others]
    if again := [nth for nth in range(len(dropped)) if not changes[nth]]:
        _, _, *others = _rows(moment, replay.everything, [dropped[nth] for nth in again])
        for nth, each in zip(again, others, strict=True):
            changes[nth] = _changes(whole, each)
    if counting and not (by_record_key and 2 * len(base) >= len(sampled)):
        if (count := _by_trial(moment)) is not None:
            return changes[: len(dropped)], count
        with suppress(NotReplayable):
            groups = sampled = [each for each in replay.members(moment.state.compared).values() if len(each)]
        probes = _probes(sampled)
        changes[len(dropped) :] = [_changes(whole, each) for each in _rows(moment, replay.everything, probes)[2:]]
    return changes[: len(dropped)], _estimate(groups, probes, changes[len(dropped) :], len(grouping))


def had_effect(moment: Moment, inputs: Choice) -> bool:
    """Return whether some inputs changed the state when they came. Raises NotReplayable."""
    if not len(inputs):
        return False
    _, then, without = _rows(moment, moment.state.replay.everything[: inputs.max() + 1], [inputs])
    return then != without


def _by_trial(moment: Moment) -> int | None:
    """Return the count from replays that each lack one input; None if too few of these can be made."""
    replay, compared = moment.state.replay, moment.state.compared
    every = replay.everything
    if (most := min(_TRIED_MAX, _TRIED_INPUTS // len(every))) < _TRIED_MIN:
        return None
    tried = [
        np.random.default_rng(nth).choice(each) for nth, each in enumerate(np.array_split(every, most)) if len(each)
    ]
    found = [Counter[Key]() for _ in range(len(tried) + 1)]
    with suppress(NotReplayable), replaying():
        rows = compared.own(replay.rows_of_each([every, *(np.delete(every, each) for each in tried)]))
        _add_digests(moment, rows.select(CHOICE, compared.key, compared.row), found)
        return round(len(every) * sum(each != found[0] for each in found[1:]) / len(tried))
    return None


def _probes(groups: Sequence[Choice]) -> list[Choice]:
    """Return the last input of each group, and an earlier one."""
    earlier = [each[nth * 7_919 % (len(each) - 1)] for nth, each in enumerate(groups) if len(each) > 1]
    return [np.array(some, dtype=np.int64) for some in ([each[-1] for each in groups], earlier)] if groups else []


def _estimate(groups: Sequence[Choice], probes: Sequence[Choice], changes: Sequence[int], inputs: int) -> int:
    counts = len(groups), sum(map(len, groups)) - len(groups)
    shares = (min(1, changed / len(some)) if len(some) else 0 for some, changed in zip(probes, changes, strict=True))
    return min(inputs, round(sum(share * count for share, count in zip(shares, counts, strict=False))))


def _changes(one: _Rows, other: _Rows) -> int:
    return len({key for key, _ in one.items() ^ other.items()})


def _rows(moment: Moment, some: Choice, dropped: Sequence[Choice]) -> list[_Rows]:
    """Return the rows of the model for all inputs, for `some` of them, and for these without each of `dropped`."""
    choices = [some, *(np.setdiff1d(some, each, assume_unique=True) for each in dropped)]
    state, compared = moment.state, moment.state.compared
    found = [Counter[Key]() for _ in range(len(choices) + 1)]
    whole = state.groups.select(F.lit(0).alias(CHOICE), "key", F.explode("expected").alias("row"))
    if len(some) * len(choices) <= _TRIED_INPUTS:
        with suppress(NotReplayable), replaying():  # speed: one pass over the inputs
            rows = compared.own(state.replay.rows_of_each(choices)).select(
                F.col(CHOICE) + 1, compared.key, compared.row
            )
            _add_digests(moment, whole.unionAll(rows), found)
            return [dict(each) for each in found]
    with replaying():
        frames = (compared.own(state.replay.rows(each)) for each in choices)
        numbered = [
            whole,
            *(it.select(F.lit(nth + 1).alias(CHOICE), compared.key, compared.row) for nth, it in enumerate(frames)),
        ]
        for first in range(0, len(numbered), _AT_ONCE):
            _add_digests(moment, reduce(DataFrame.unionAll, numbered[first : first + _AT_ONCE]), found)
    return [dict(each) for each in found]


def _add_digests(moment: Moment, rows: DataFrame, found: Sequence[Counter[Key]]) -> None:
    for nth, key, digest in zip(*columns(rows.select(CHOICE, "key", F.xxhash64(F.to_json("row")))), strict=True):
        if key not in moment.in_windows:
            found[nth][key] += digest
