"""Mutants of how far a doubt reaches. Each has a doubt, and a damage just inside or just outside of what it covers."""

from tests.mutants.catalogue import Expected
from tests.mutants.episode_changes import (
    PACED,
    STANDARD,
    add_control,
    delay_record,
    effect,
    found,
    hold_in_outbox,
    last_copy,
    lose_record,
    lose_row,
    move_revenue,
    remove_repeats,
    repeat_record,
    set_cells,
    set_total,
)
from tests.mutants.of_episodes import ENDS_OTHERWISE, MAY_COME, TOPIC_EXACTLY_ONCE, of_episodes, text_changed
from tests.rundata import Row, RunData

_IN_QUESTION = "a question about this output"
_REFUNDS = {"episodes": {"endings": {"outbox.item": ["refund*"]}}}


def _asking(name: str) -> Row:
    return {"effects": {"questions": [f"{name}: Is that intended?"]}} | TOPIC_EXACTLY_ONCE


def _refund_oil(run: RunData) -> None:
    """Let the third order end as a refund, which is not announced, and takes the customer's total back."""
    lose_record(run.episodes, "oil")
    set_cells(effect(run.episodes, "outbox", "oil"), {"item": "refunded"})
    set_cells(effect(run.episodes, "totals", "700"), {"cents": "0"})


# Rows that hold work


@of_episodes()
def lost_beside_a_held_row(run: RunData) -> Expected:
    """A record is missing, and the row that is not sent yet is that of another customer."""
    add_control(run)
    hold_in_outbox(run.episodes, "oil")
    return lose_record(run.episodes, "jam")


@of_episodes(unknown=MAY_COME)
def total_behind_a_held_row(run: RunData) -> Expected:
    """Nothing is asserted: a total lacks the order whose row is not sent yet."""
    add_control(run)
    hold_in_outbox(run.episodes, "jam")
    set_total(run.episodes, 100)
    return {}


@of_episodes()
def repeat_beside_a_held_row(run: RunData) -> Expected:
    """A total has the order twice whose row is not sent yet, and no program could take it back."""
    hold_in_outbox(run.episodes, "jam")
    return set_total(run.episodes, 600)


@of_episodes()
def lost_beside_a_held_episode(run: RunData) -> Expected:
    """A record is missing, and the row that is not sent yet is in another episode."""
    add_control(run)
    hold_in_outbox(run.episodes, "oil")
    return lose_record(run.episodes, "oil", PACED)


@of_episodes()
def lost_before_a_later_record(run: RunData) -> Expected:
    """The last episode lacks its first record, which the program has passed, since the next ones are there."""
    add_control(run)
    return lose_record(run.episodes, "tea", last_copy(run.episodes)["episode"])


@of_episodes()
def lost_beside_cleaned_up_rows(run: RunData) -> Expected:
    """A total is gone, and the rows that the standard episode has lost too are in another table."""
    add_control(run)
    lose_row(run.episodes, "outbox", "tea", STANDARD)
    lose_row(run.episodes, "outbox", "tea")
    return lose_row(run.episodes, "totals", "700")


# A standard that varies


@of_episodes(unknown="also with one step at a time")
def unsteady_record_missing(run: RunData) -> Expected:
    """Nothing is asserted: the missing record is the one in which the measurements of the standard differ."""
    add_control(run)
    _mark_unsteady(run, "oil")
    lose_record(run.episodes, "oil")
    return {}


@of_episodes()
def lost_beside_an_unsteady_record(run: RunData) -> Expected:
    """A record is missing, and the measurements of the standard differ in another one."""
    add_control(run)
    _mark_unsteady(run, "oil")
    return lose_record(run.episodes, "jam")


def _mark_unsteady(run: RunData, item: str) -> None:
    record = effect(run.episodes, "output", item)
    run.episodes.standard["unsteady"] = [[record["output"], record["key"], record["content"]]]


# Questions


@of_episodes(described=_asking("output.repeats"), unknown=_IN_QUESTION)
def repeat_in_question(run: RunData) -> Expected:
    """Nothing is asserted: records are there twice, and the user has not said whether they may be."""
    return {}


@of_episodes(described=_asking("output.repeats"))
def lost_while_repeats_are_in_question(run: RunData) -> Expected:
    """A record is missing, which no answer about repeats would allow."""
    add_control(run)
    return lose_record(run.episodes, "oil")


@of_episodes(described=_asking("output.order"), unknown=_IN_QUESTION)
def order_in_question(run: RunData) -> Expected:
    """Nothing is asserted: two records are swapped, and the user has not said whether they may be."""
    add_control(run)
    remove_repeats(run.episodes)
    delay_record(run.episodes, "tea")
    return {}


@of_episodes(described=_asking("output.order"))
def repeat_while_order_is_in_question(run: RunData) -> Expected:
    """A record is there twice, which no answer about the order would allow."""
    remove_repeats(run.episodes)
    return repeat_record(run.episodes, "oil")


@of_episodes(described=_asking("totals.cents"))
def row_lost_while_a_field_is_in_question(run: RunData) -> Expected:
    """A row is missing, which no waiver of one of its columns would allow."""
    add_control(run)
    remove_repeats(run.episodes)
    return lose_row(run.episodes, "totals", "700")


@of_episodes(described=_asking("output.value.receipt"))
def text_changed_while_another_field_is_in_question(run: RunData) -> Expected:
    """A record has another item, and the question is about its receipt."""
    return text_changed(run)


# Open episodes and shared totals


@of_episodes(unknown=MAY_COME)
def total_lacks_an_open_episode(run: RunData) -> Expected:
    """Nothing is asserted: the revenue lacks just the order whose row is not sent yet."""
    add_control(run)
    hold_in_outbox(run.episodes, "oil")
    move_revenue(run.episodes, -700)
    return {}


@of_episodes(unknown=MAY_COME)
def total_beside_an_open_episode_of_records(run: RunData) -> Expected:
    """Nothing is asserted: the revenue is too high, and no standard says whether a step that may come lowers it."""
    add_control(run)
    lose_record(run.episodes, "oil", last_copy(run.episodes)["episode"])
    move_revenue(run.episodes, 250)
    return {}


# Other endings that the user allows


@of_episodes(described=_REFUNDS)
def ending_allowed(run: RunData) -> Expected:
    """Harmless: an order has ended as a refund, which the description allows."""
    add_control(run)
    _refund_oil(run)
    return {}


@of_episodes(described=_REFUNDS)
def lost_beside_an_allowed_ending(run: RunData) -> Expected:
    """A record is missing, and the refund is that of another customer."""
    add_control(run)
    _refund_oil(run)
    return lose_record(run.episodes, "jam")


@of_episodes(described=_REFUNDS)
def duplicate_in_an_allowed_ending(run: RunData) -> Expected:
    """The customer whose order is refunded has two totals."""
    set_cells(effect(run.episodes, "outbox", "oil"), {"item": "refunded"})
    run.episodes.effects.append(dict(effect(run.episodes, "totals", "700")))
    return found("duplicate", "totals")


@of_episodes(described=_REFUNDS, unknown="nothing says that its amounts are right")
def new_amount_in_an_allowed_ending(run: RunData) -> Expected:
    """Nothing is asserted: a refund leaves a total of -700, which may be intended or a second refund."""
    add_control(run)
    _refund_oil(run)
    set_cells(effect(run.episodes, "totals", "0"), {"cents": "-700"})
    return {}


@of_episodes(described=_REFUNDS, unknown=ENDS_OTHERWISE)
def total_after_an_allowed_ending(run: RunData) -> Expected:
    """Nothing is asserted: the revenue lacks a refunded order, and no invariant says whether it should."""
    add_control(run)
    _refund_oil(run)
    move_revenue(run.episodes, -700)
    return {}
