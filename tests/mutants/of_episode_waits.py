"""Mutants of when a difference is final: after a wait that was cut short, and if a program always finishes."""

from tests.mutants.catalogue import Expected
from tests.mutants.episode_changes import (
    BURST,
    PACED,
    SHARED,
    add_control,
    cut_wait_short,
    found,
    hold_in_outbox,
    last_copy,
    leave_last_uncommitted,
    lose_record,
    lose_row,
    move_revenue,
    set_total,
)
from tests.mutants.of_episodes import MAY_COME, UNPROCESSED, of_episodes
from tests.rundata import RunData

_ALWAYS_FINISHES = {"episodes": {"always_finishes": True}}


# A wait that was cut short


@of_episodes(unknown=MAY_COME)
def record_missing_after_a_short_wait(run: RunData) -> Expected:
    """Nothing is asserted: a record has been missing for only 11 s."""
    add_control(run)
    cut_wait_short(run, rested_s=11)
    lose_record(run.episodes, "oil")
    return {}


@of_episodes()
def record_lost_after_12_s(run: RunData) -> Expected:
    """A record has been missing for 12 s, and its row looks like any other."""
    add_control(run)
    cut_wait_short(run, rested_s=12)
    return lose_record(run.episodes, "oil")


@of_episodes(described={"effects": {"waive": {"jobs": "They come and go."}}}, unknown=MAY_COME)
def record_missing_beside_a_waived_table(run: RunData) -> Expected:
    """Nothing is asserted: a record has been missing for 64 s, and its work may be in a waived table."""
    add_control(run)
    cut_wait_short(run, rested_s=64)
    lose_record(run.episodes, "oil")
    return {}


@of_episodes(unknown=MAY_COME)
def row_missing_after_64_s(run: RunData) -> Expected:
    """Nothing is asserted: a job that runs once a minute could still find the order that has no total."""
    add_control(run)
    cut_wait_short(run, rested_s=64)
    lose_row(run.episodes, "totals", "700")
    return {}


@of_episodes()
def row_lost_after_65_s(run: RunData) -> Expected:
    """A customer has had no total for 65 s."""
    add_control(run)
    cut_wait_short(run, rested_s=65)
    return lose_row(run.episodes, "totals", "700")


@of_episodes()
def surplus_after_3_s(run: RunData) -> Expected:
    """A total and the revenue have had an order twice for 3 s, and another episode lacks a record that may come."""
    add_control(run)
    cut_wait_short(run, rested_s=3)
    lose_record(run.episodes, "oil", PACED)
    set_total(run.episodes, 600)
    move_revenue(run.episodes, 250)
    return {"wrong-aggregate": {("totals", -1, BURST), ("revenue", -1, SHARED)}}


@of_episodes(unknown=MAY_COME)
def surplus_after_2_s(run: RunData) -> Expected:
    """Nothing is asserted: a total has had an order twice for only 2 s."""
    cut_wait_short(run, rested_s=2)
    set_total(run.episodes, 600)
    return {}


@of_episodes(unknown=MAY_COME)
def total_too_low_after_64_s(run: RunData) -> Expected:
    """Nothing is asserted: a job that runs once a minute could still add an order to the revenue."""
    add_control(run)
    cut_wait_short(run, rested_s=64)
    move_revenue(run.episodes, -700)
    return {}


# A program that always finishes


@of_episodes(described=_ALWAYS_FINISHES)
def stuck_in_the_outbox(run: RunData) -> Expected:
    """A record is missing whose row is not marked as sent, and the program must be done by now."""
    add_control(run)
    hold_in_outbox(run.episodes, "oil")
    return found("lost", "output")


@of_episodes(described=_ALWAYS_FINISHES)
def last_record_lost(run: RunData) -> Expected:
    """The last episode lacks its last record, and the program must be done by now."""
    add_control(run)
    return lose_record(run.episodes, "oil", last_copy(run.episodes)["episode"])


@of_episodes(described=_ALWAYS_FINISHES, unknown=MAY_COME)
def not_yet_stuck_in_the_outbox(run: RunData) -> Expected:
    """Nothing is asserted: the program always finishes, but its row has waited for only 64 s."""
    add_control(run)
    cut_wait_short(run, rested_s=64)
    hold_in_outbox(run.episodes, "oil")
    return {}


@of_episodes(described=_ALWAYS_FINISHES, unknown=UNPROCESSED)
def unprocessed_although_it_always_finishes(run: RunData) -> Expected:
    """Nothing is asserted: the promise is about work that the program has taken, and this order is not committed."""
    add_control(run)
    lose_record(run.episodes, "oil", leave_last_uncommitted(run))
    return {}
