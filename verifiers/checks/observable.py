"""Check that a loss during each fault would have shown. Otherwise the run is `unknown: vacuous`.

An input is *observable* if its loss changes what is compared. One that needs an output of its own is. One that a model
filters out is not, and neither is an update that a later one overwrites before the state is compared:

    a=1  [fault: a=2  b=3]  a=4  b=5        without a=2 and b=3, the last values are the same: vacuous
    a=1  [fault: a=2  b=3]  a=4             without them, b differs

Each fault's stretch (`stretches`) must have an observable input at the first moment after it at which the state is
compared (`moments`). If the inputs that were in flight when it hit had an effect, that must still be there. So must
that of the inputs that a process committed last while its writes were held.
"""

from collections.abc import Sequence
from contextlib import suppress

import numpy as np
from numpy.typing import NDArray
from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.record.events import Outcome, OutputsDisturbed
from onceproof.harness.record.results import OBSERVABLE
from onceproof.verifiers.evidence import model_rows, moments, observable, repeated_ids, stretches, suspects
from onceproof.verifiers.evidence.check import Check, Judged, Limit, Need, Reason, Tables, counted
from onceproof.verifiers.evidence.moments import Moment
from onceproof.verifiers.evidence.replay import Choice, NotReplayable, Places
from onceproof.verifiers.evidence.stretches import Stretch
from onceproof.verifiers.spark.frames import integers

CLAIM = "if the inputs that were sent during a fault had been lost, the compared outputs would show it"
_MOST = 0.9
_OVERWRITTEN = (
    "later inputs overwrote the inputs that were sent during it; give the load more keys, or leave more time before "
    "the next fault"
)
_WITHOUT_EFFECT = (
    "no input that was sent during it changes the compared outputs; send more inputs that do, or let their windows "
    "close"
)
_BY_REFERENCE = (
    "later inputs reuse the keys of all inputs that were sent during it; give the load more keys, or write the model "
    "as a query"
)


def _has_own_outputs(pipeline: Pipeline) -> bool:
    """Return whether the description says which inputs need an output."""
    required = any(each.least for each in pipeline.sinks if each.compared)
    return pipeline.identified and (required or pipeline.expectation.counted)


def _judge(tables: Tables) -> Judged:
    pipeline, expectation = tables.pipeline, tables.pipeline.expectation
    if _has_own_outputs(pipeline):
        if not expectation.counted and len(pipeline.sources) == 1 and repeated_ids.later_inputs(tables) is None:
            return Judged(compared={OBSERVABLE: tables.sizes("inputs")["inputs"]})
        return _of_inputs(tables, suspects.expected(tables).where("input.least > 0"), _WITHOUT_EFFECT)
    if expectation.of_state:
        return _of_state(tables)
    if expectation.compare == "steps":
        return _of_inputs(tables, model_rows.rows(tables) if expectation.model else tables.ledger, _WITHOUT_EFFECT)
    last = tables.expected_inputs.groupBy("partition", "grouping").agg(F.max("number").alias("number"))
    return _of_inputs(tables, last, _BY_REFERENCE)


def _of_inputs(tables: Tables, found: DataFrame, why: str) -> Judged:
    """Return the result if the inputs with these numbers are the observable ones."""
    own = tables.expected_inputs.join(found.select("number"), "number", "left_semi")
    [numbers] = integers(own.select("number"))
    due = stretches.due(tables, numbers)
    blind = (each for each in _stretches(tables) if not len(_between(due, each.first, each.healed)))
    return Judged(compared={OBSERVABLE: len(numbers)}, reasons=[_vacuous(each, why) for each in blind])


def _stretches(tables: Tables) -> list[Stretch]:
    """Return the stretches in which inputs were sent. Whether a fault met an idle pipeline is asked in `vacuity`."""
    return [each for each in stretches.of_faults(tables) if each.first < each.healed]


def _between(due: NDArray[np.float64], first: float, last: float) -> Choice:
    return np.flatnonzero((first <= due) & (due <= last))


def _of_state(tables: Tables) -> Judged:
    every = moments.of_run(tables)
    if not every or any(each.wrong for each in every):
        return Judged(compared={})
    blind, count = dict.fromkeys(_stretches(tables), _WITHOUT_EFFECT), 0
    for name in tables.pipeline.compared:
        own = [each for each in every if each.state.compared.sink.name == name and not (each.rested and each.undecided)]
        waiting, seen = list(blind), list[int]()
        for moment in own:
            due = [each for each in waiting if moment.rested is None or each.healed_at <= moment.rested.at]
            waiting = [each for each in waiting if each not in due]
            with suppress(NotReplayable):
                seen.append(_look(tables, moment, due, blind))
        count = max([count, *seen])
    inputs = tables.sizes("inputs")["inputs"]
    rests = sum(each.rested is not None for each in every) // len(tables.pipeline.compared)
    also = f", and the state was also compared after {counted(rests, 'fault')}" if rests else ""
    says = f"about {count:,} of the {inputs:,} inputs are observable in the final state{also}"
    return Judged(
        compared={OBSERVABLE: count},
        reasons=[_vacuous(each, why) for each, why in blind.items()],
        limits=[Limit(kind="blind-spot", classes=["lost"], says=says)] * (count < _MOST * inputs),
    )


def _look(tables: Tables, moment: Moment, faults: Sequence[Stretch], blind: dict[Stretch, str]) -> int:
    """Take the faults whose loss would show at a moment out of `blind`. Return the observable inputs at the end."""
    if moment.rested and not faults:
        return 0
    due = stretches.due(tables, moment.state.replay.places.number)
    in_flight = [_between(due, each.first, each.injected) for each in faults]
    changes, count = observable.changed_rows(moment, in_flight, counting=moment.rested is None)
    for stretch, early, changed in zip(faults, in_flight, changes, strict=True):
        is_early_overwritten = not changed and observable.had_effect(moment, early)
        committed = _committed_while_held(tables, moment.state.replay.places, stretch.fault)
        if is_early_overwritten or _is_overwritten(moment, committed):
            blind[stretch] = _OVERWRITTEN
        elif (
            changed
            or observable.changed_rows(moment, [_between(due, stretch.first, stretch.healed)], counting=False)[0][0]
        ):
            del blind[stretch]
    return count


def _committed_while_held(tables: Tables, places: Places, fault: str) -> Choice:
    """Return the inputs of each process's last commit while writes were held. One that commits first has lost them."""
    last_commits = {
        commit.process: commit
        for held in tables.events.of(OutputsDisturbed, fault=fault, mode="held")
        for commit in tables.events.of(Outcome, type="ok")
        if held.since <= commit.at <= held.at
    }
    is_committed = np.zeros(len(places.number), dtype=bool)
    for commit in last_commits.values():
        for partition, (first, end) in commit.sources.items():
            is_committed |= (places.partition == int(partition)) & (first <= places.offset) & (places.offset < end)
    return np.flatnonzero(is_committed)


def _is_overwritten(moment: Moment, inputs: Choice) -> bool:
    if not len(inputs):
        return False
    [changed], _ = observable.changed_rows(moment, [inputs], counting=False)
    return not changed and observable.had_effect(moment, inputs)


def _vacuous(stretch: Stretch, why: str) -> Reason:
    says = f"fault {stretch.fault}: a loss would have left no trace, since {why}"
    return Reason(kind="vacuous", code="loss-not-observable", says=says, last_at=stretch.healed_at)


_COMPARED = Need(
    says="the scenario does not say which inputs need an output",
    met=lambda tables: _has_own_outputs(tables.pipeline) or tables.pipeline.expectation.compare != "each",
)
CHECK = Check(name="observable", claim=CLAIM, run=_judge, needs=(_COMPARED,))
