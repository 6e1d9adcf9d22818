"""Mutants of an application's runs: what each level of proof finds, and what it cannot see.

    level 0    the log and the transactions: sequence numbers, epochs, committed offsets, what is in which transaction
    level 1    and the input of each output: lost, duplicate, phantom, reordered, bait
    level 2    and what outputs contain (`of_models`)

A mutant is in the catalogue once for each level that it names, as `level-1-output-lost`.
"""

from collections.abc import Callable

from tests.mutants import of_claims, of_sequences
from tests.mutants.catalogue import (
    APP_EACH,
    APP_LEVEL_0,
    APP_LEVEL_1,
    Expected,
    commit,
    each_of,
    into_another_partition,
    lose,
    move_position,
    mutant,
    of_transaction,
    pick,
    place_of,
    same_transaction,
    turns,
)
from tests.mutants.contents import NO_INPUT, bait_for, exchange, invent, neighbours, repeat, set_fields
from tests.mutants.of_coordinators import at
from tests.rundata import Row, RunData

Change = Callable[[RunData], Expected]
_RUNS = (APP_LEVEL_0, APP_LEVEL_1, APP_EACH)


def at_levels(*levels: int) -> Callable[[Change], Change]:
    """Put a function into the catalogue for the recorded run of each of these levels."""

    def add(change: Change) -> Change:
        for level in levels:
            mutant(_RUNS[level], prefix=f"level-{level}-")(change)
        return change

    return add


def _committed(run: RunData, partition: int) -> list[Row]:
    return [each for each in turns(run, partition) if each["fate"] == "visible"]


@at_levels(0, 1, 2)
def as_recorded(run: RunData) -> Expected:
    """Harmless: the load has bait, and the transaction of a killed instance was aborted."""
    assert len(run.load) > len(run.ledger) == len(run.outputs)
    assert any(each["fate"] == "aborted" for each in run.commits)
    return {}


# What the input of each output shows


@at_levels(1, 2)
def output_lost(run: RunData) -> Expected:
    """An input below the committed offset has no output."""
    return lose(run, pick(run))


@at_levels(1, 2)
def output_twice(run: RunData) -> Expected:
    """An input has two equal outputs."""
    row = pick(run)
    return {"duplicate": {place_of(row), place_of(repeat(run, row))}}


@at_levels(1, 2)
def output_of_no_input(run: RunData) -> Expected:
    """An output has a number that no input has."""
    return {"phantom": {place_of(invent(run, pick(run), NO_INPUT))}}


@at_levels(1, 2)
def output_without_an_id(run: RunData) -> Expected:
    """A further output lacks the field that names its input."""
    return {"phantom": {place_of(invent(run, pick(run), None))}}


@at_levels(1, 2)
def bait_read(run: RunData) -> Expected:
    """An output was made from an input that the generator aborted."""
    row = pick(run)
    return {"aborted-read": {place_of(invent(run, row, bait_for(run, row)["number"]))}}


@at_levels(1, 2)
def outputs_swapped(run: RunData) -> Expected:
    """Two outputs of a transaction are in the wrong order."""
    row, after = neighbours(run)
    exchange(run, row, after)
    return {"reordered": {place_of(after)}}


@at_levels(1, 2)
def last_offset_one_too_low(run: RunData) -> Expected:
    """The last committed offset of a partition is that of its last input, not the one after it."""
    move_position(run, 0, -1)
    return {"offset-divergence": {max(map(place_of, each_of(run, "output", 0)))}}


@at_levels(1, 2)
def offset_committed_early(run: RunData) -> Expected:
    """A transaction committed the offset of the next one as well."""
    early, late = _committed(run, 0)[3:5]
    early["position"] = late["position"]
    return {"offset-divergence": {place_of(row) for row in each_of(run, "output", 0) if same_transaction(row, late)}}


@at_levels(2)
def output_in_another_partition(run: RunData) -> Expected:
    """An output is not in the partition of its input, where `[outputs]` says that it is."""
    return {"corrupted": {place_of(into_another_partition(run, pick(run)))}}


# What the log and the transactions show


@at_levels(0, 1, 2)
def offsets_apart(run: RunData) -> Expected:
    """The consumer committed the offsets of one transaction, outside of it."""
    return of_claims.offset_in_no_transaction(run)


@at_levels(0, 1, 2)
def outputs_apart(run: RunData) -> Expected:
    """One batch of outputs is not transactional."""
    return of_claims.outputs_in_no_transaction(run)


@at_levels(0, 1, 2)
def older_epoch(run: RunData) -> Expected:
    """The last batch of the restarted instance has the epoch of the killed one."""
    visible = [each for each in run.batches if each["topic"] == f"{run.prefix}output" and each["fate"] == "visible"]
    late = max(visible, key=lambda each: (int(each["producer_epoch"]), int(each["first"])))
    for each in at(run, "output", late["partition"], late["first"]):
        each["producer_epoch"] = 0
    return {"zombie-write": {("output", late["partition"], late["first"])}}


@at_levels(0, 1, 2)
def zombie_commits(run: RunData) -> Expected:
    """The offsets of the killed instance's open transaction were committed after those of its successor."""
    late = []
    for each in (each for each in run.commits if each["fate"] == "aborted"):
        successor = next(one for one in _committed(run, each["partition"]) if one["position"] > each["position"])
        own = {name: each[name] for name in ("worker", "incarnation", "transaction", "position")}
        late.append({**successor, **own, "offset": successor["offset"] + 0.5})
    commit(run, late)
    return {"zombie-write": {("input", each["partition"], each["position"]) for each in late}}


@at_levels(0, 1, 2)
def aborted_and_visible(run: RunData) -> Expected:
    """An instance aborted a transaction, and its outputs are visible."""
    row = pick(run)
    run.outcome(row)["type"] = "fail"
    return {"aborted-read": {place_of(each) for each in of_transaction(run, row)}}


@at_levels(0, 1, 2)
def half_committed(run: RunData) -> Expected:
    """A transaction was committed in one partition and aborted in another."""
    row = pick(run)
    part = [each["offset"] for each in of_transaction(run, row) if each["partition"] == 0]
    assert len(part) < len(of_transaction(run, row))
    run.hide("output", 0, min(part), max(part))
    return {"torn-transaction": {("output", 0, min(part))}}


@at_levels(0)
def batch_missing(run: RunData) -> Expected:
    """The sequence numbers of a producer leave some out."""
    return of_sequences.sequence_with_a_gap(run)


@at_levels(0)
def batch_twice(run: RunData) -> Expected:
    """The sequence numbers of a producer go back by one batch."""
    return of_sequences.sequence_that_repeats(run)


@at_levels(0)
def offset_goes_back(run: RunData) -> Expected:
    """A committed offset is below the one before it."""
    first, _, third = _committed(run, 0)[2:5]
    third["position"] = first["position"]
    return {"offset-divergence": {("input", 0, first["position"])}}


# What a level cannot see


@at_levels(0)
def output_never_sent(run: RunData) -> Expected:
    """Harmless as far as this level sees: an input has no output, and no sequence number is missing."""
    run.remove_output(pick(run))
    return {}


@at_levels(0)
def output_sent_twice(run: RunData) -> Expected:
    """Harmless as far as this level sees: an output was sent twice, with two sequence numbers."""
    output_twice(run)
    return {}


@at_levels(0)
def output_of_bait(run: RunData) -> Expected:
    """Harmless as far as this level sees: an output was made from an input that the generator aborted."""
    bait_read(run)
    return {}


@at_levels(0)
def outputs_in_another_order(run: RunData) -> Expected:
    """Harmless as far as this level sees: two outputs of a transaction are in the wrong order."""
    outputs_swapped(run)
    return {}


@at_levels(0)
def offset_below_an_output(run: RunData) -> Expected:
    """Harmless as far as this level sees: the last committed offset of a partition is one too low."""
    last_offset_one_too_low(run)
    return {}


@at_levels(0, 1)
def field_not_compared(run: RunData) -> Expected:
    """Harmless as far as this level sees: an output has a wrong amount."""
    set_fields(run, pick(run), amount=-1)
    return {}


@at_levels(1)
def output_in_any_partition(run: RunData) -> Expected:
    """Harmless: an output is not in the partition of its input, and `[outputs]` does not say where it must be."""
    into_another_partition(run, pick(run))
    return {}
