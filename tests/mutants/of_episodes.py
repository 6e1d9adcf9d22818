"""Mutants of a run with episodes. The place of a finding is its output, -1 and its episode.

The tables `totals`, `outbox` and `revenue` are exactly-once, and the topic `output` is at-least-once.
"""

from copy import deepcopy
from functools import partial

from tests.mutants.catalogue import EPISODES, Expected, forget, mutant
from tests.mutants.episode_changes import (
    BAIT,
    BURST,
    LINKS,
    PACED,
    SHARED,
    STANDARD,
    add_control,
    add_effect,
    copy_of,
    delay_record,
    effect,
    found,
    hold_in_outbox,
    last_copy,
    leave_last_uncommitted,
    leave_receipt_in_outbox,
    lose_record,
    lose_row,
    move_revenue,
    remove_repeats,
    repeat_record,
    set_cells,
    set_total,
)
from tests.rundata import RunData

TOPIC_EXACTLY_ONCE = {"outputs": {"output": {"guarantee": "exactly-once"}}}
MAY_COME = "may still hold the work"
ENDS_OTHERWISE = "the samples never end so"
_MAY_BE_INTENDED = "a correct program may do that"
UNPROCESSED = "has not committed all steps"
of_episodes = partial(mutant, EPISODES, prefix="episodes-")


# The classes


@of_episodes()
def as_recorded(run: RunData) -> Expected:
    """Harmless: the program has sent some records again after the kill."""
    return {}


@of_episodes()
def record_lost(run: RunData) -> Expected:
    """The at-least-once topic lacks a record, and the control run is clean."""
    add_control(run)
    return lose_record(run.episodes, "oil")


@of_episodes()
def record_of_another_episode(run: RunData) -> Expected:
    """A record has the ids of the next episode, so that both together have the right effects."""
    add_control(run)
    remove_repeats(run.episodes)
    effect(run.episodes, "output", "oil")["episode"] = PACED
    return found("lost", "output")


@of_episodes()
def row_lost(run: RunData) -> Expected:
    """A customer has no total."""
    add_control(run)
    return lose_row(run.episodes, "totals", "700")


@of_episodes()
def all_effects_lost(run: RunData) -> Expected:
    """The last episode has left nothing, and so nothing from which to retry it."""
    add_control(run)
    episode = last_copy(run.episodes)["episode"]
    run.episodes.effects = [row for row in run.episodes.effects if row["episode"] != episode]
    return {"lost": {(output, -1, episode) for output in ("output", "totals", "outbox")}}


@of_episodes(described=TOPIC_EXACTLY_ONCE)
def recorded_repeats_forbidden(run: RunData) -> Expected:
    """The records that were sent again are on an exactly-once topic. Repeats need no control run."""
    return {"duplicate": {("output", -1, episode) for episode in remove_repeats(deepcopy(run.episodes))}}


@of_episodes()
def row_doubled(run: RunData) -> Expected:
    """A row is there twice, although only the topic may have repeats."""
    run.episodes.effects.append(dict(effect(run.episodes, "outbox", "tea")))
    return found("duplicate", "outbox")


@of_episodes()
def step_added_twice(run: RunData) -> Expected:
    """A total is exactly what a repeated order gives, which needs no control run."""
    return set_total(run.episodes, 600)


@of_episodes()
def total_off_by_one(run: RunData) -> Expected:
    """A total is wrong by an amount that no order has."""
    add_control(run)
    return set_total(run.episodes, 351)


@of_episodes()
def amount_in_another_episode(run: RunData) -> Expected:
    """One episode has the cents that another one lacks, so the sum of all is right."""
    add_control(run)
    set_total(run.episodes, 100)
    set_total(run.episodes, 600, PACED)
    return {"wrong-aggregate": {("totals", -1, BURST), ("totals", -1, PACED)}}


@of_episodes(described=TOPIC_EXACTLY_ONCE)
def text_changed(run: RunData) -> Expected:
    """A record has a text that no sample has."""
    add_control(run)
    remove_repeats(run.episodes)
    set_cells(effect(run.episodes, "output", "jam"), {"value.item": "ham"})
    return found("corrupted", "output")


@of_episodes(described=TOPIC_EXACTLY_ONCE)
def generated_id_changed(run: RunData) -> Expected:
    """A record has another receipt than its row."""
    add_control(run)
    remove_repeats(run.episodes)
    leave_receipt_in_outbox(run.episodes)
    add_effect(run.episodes, LINKS, {"output.value.receipt": "output"})
    return found("corrupted", "output")


@of_episodes()
def records_swapped(run: RunData) -> Expected:
    """The two records of a key are in the other order."""
    add_control(run)
    delay_record(run.episodes, "tea")
    return found("reordered", "output")


@of_episodes(described={"outputs": {"output": {"order": "none"}}})
def swapped_without_an_order(run: RunData) -> Expected:
    """Harmless: two records are swapped on a topic that promises no order."""
    delay_record(run.episodes, "tea")
    return {}


@of_episodes()
def earlier_record_repeated(run: RunData) -> Expected:
    """Harmless: the first record of a key comes again after the second, and the effects are stored in reverse."""
    repeat_record(run.episodes, "tea")
    run.episodes.effects.reverse()
    return {}


@of_episodes(needs_spark=True)
def bait_read(run: RunData) -> Expected:
    """An aborted order has a total."""
    run.episodes.effects.append({**effect(run.episodes, "totals", "700"), "episode": BAIT})
    return found("aborted-read", "totals", SHARED)


@of_episodes()
def shared_total_too_high(run: RunData) -> Expected:
    """The revenue has an order twice."""
    add_control(run)
    return move_revenue(run.episodes, 250)


@of_episodes()
def shared_total_too_low(run: RunData) -> Expected:
    """The revenue lacks a cent."""
    add_control(run)
    return move_revenue(run.episodes, -1)


# The doubts


@of_episodes(unknown=MAY_COME)
def waits_in_the_outbox(run: RunData) -> Expected:
    """Nothing is asserted: a record is missing, and its row is not marked as sent."""
    add_control(run)
    hold_in_outbox(run.episodes, "oil")
    return {}


@of_episodes(unknown=MAY_COME)
def last_record_missing(run: RunData) -> Expected:
    """Nothing is asserted: a stored episode lacks its last record, and the program has finished no later one."""
    add_control(run)
    lose_record(run.episodes, "oil", last_copy(run.episodes)["episode"])
    return {}


@of_episodes(unknown=ENDS_OTHERWISE)
def flag_differs(run: RunData) -> Expected:
    """Nothing is asserted: only the flag of a row differs."""
    add_control(run)
    set_cells(effect(run.episodes, "outbox", "oil"), {"sent": "0"})
    return {}


@of_episodes(described=TOPIC_EXACTLY_ONCE)
def duplicate_beside_a_flag(run: RunData) -> Expected:
    """An unfinished episode has a record twice, which nothing can undo."""
    remove_repeats(run.episodes)
    set_cells(effect(run.episodes, "outbox", "oil"), {"sent": "0"})
    return repeat_record(run.episodes, "oil")


@of_episodes(unknown=ENDS_OTHERWISE)
def dead_letter(run: RunData) -> Expected:
    """Nothing is asserted: a record is on a topic that the samples do not reach."""
    add_control(run)
    add_effect(run.episodes, "dead-letters", {"value.error": "timeout"})
    return {}


@of_episodes(unknown=ENDS_OTHERWISE)
def restarts_counted(run: RunData) -> Expected:
    """Nothing is asserted: there is a shared row that no episode moves."""
    add_control(run)
    add_effect(run.episodes, "revenue", {"shop": "restarted"}, SHARED)
    return {}


@of_episodes(unknown=_MAY_BE_INTENDED)
def repeat_with_a_new_id(run: RunData) -> Expected:
    """Nothing is asserted: a repeated record has a new receipt."""
    add_control(run)
    repeat_record(run.episodes, "oil")
    add_effect(run.episodes, LINKS, {"output.value.receipt": "output"})
    return {}


@of_episodes(unknown="before any fault are gone")
def old_rows_cleaned_up(run: RunData) -> Expected:
    """Nothing is asserted: a row is gone, also of the standard episode, which once had it."""
    add_control(run)
    run.episodes.effects.remove(effect(run.episodes, "outbox", "tea", STANDARD))
    run.episodes.effects.remove(effect(run.episodes, "outbox", "tea"))
    return {}


@of_episodes(unknown="got their steps in order")
def steps_without_order(run: RunData) -> Expected:
    """Nothing is asserted: two records are swapped, but their inputs may have been too."""
    add_control(run)
    delay_record(run.episodes, "tea")
    copy_of(run.episodes)["in_order"] = False
    return {}


@of_episodes(unknown="got their steps in order")
def shared_total_without_order(run: RunData) -> Expected:
    """Nothing is asserted: only the revenue is wrong, and the steps of one episode may have been swapped."""
    add_control(run)
    move_revenue(run.episodes, 250)
    copy_of(run.episodes)["in_order"] = False
    return {}


@of_episodes(unknown=UNPROCESSED)
def step_unprocessed(run: RunData) -> Expected:
    """Nothing is asserted: a total and the revenue lack an order whose offset is not committed."""
    add_control(run)
    episode = leave_last_uncommitted(run)
    run.episodes.effects.remove(effect(run.episodes, "totals", "700", episode))
    move_revenue(run.episodes, -700)
    return {}


@of_episodes(unknown=UNPROCESSED)
def step_never_arrived(run: RunData) -> Expected:
    """Nothing is asserted: a record is missing whose input was never acknowledged, and the input topic was not read."""
    add_control(run)
    run.mode = "ledger"
    run.inputs = []
    forget(run, copy_of(run.episodes)["numbers"][-1])
    lose_record(run.episodes, "oil")
    return {}


@of_episodes()
def lost_while_another_is_unprocessed(run: RunData) -> Expected:
    """A record is missing, and the uncommitted order is that of another episode."""
    add_control(run)
    leave_last_uncommitted(run)
    return lose_record(run.episodes, "oil")
