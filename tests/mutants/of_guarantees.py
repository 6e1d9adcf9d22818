"""Mutants of what at-least-once and at-most-once allow in the outputs of episodes."""

from tests.mutants.catalogue import Expected
from tests.mutants.episode_changes import (
    add_control,
    lose_record,
    measure_twice,
    move_revenue,
    remove_repeats,
    repeat_record,
    set_total,
)
from tests.mutants.of_episodes import TOPIC_EXACTLY_ONCE, of_episodes
from tests.rundata import RunData

_TOPIC_AT_MOST_ONCE = {"outputs": {"output": {"guarantee": "at-most-once"}}}
_TABLES_AT_LEAST_ONCE = {"app": {"guarantee": "at-least-once"}}


@of_episodes(described=_TABLES_AT_LEAST_ONCE)
def repeat_allowed_in_tables(run: RunData) -> Expected:
    """Harmless: at-least-once tables have an order twice."""
    set_total(run.episodes, 600)
    move_revenue(run.episodes, 250)
    return {}


@of_episodes(described=_TABLES_AT_LEAST_ONCE | TOPIC_EXACTLY_ONCE)
def repeat_allowed_only_in_tables(run: RunData) -> Expected:
    """An order is twice in an at-least-once table, and on an exactly-once topic."""
    remove_repeats(run.episodes)
    set_total(run.episodes, 600)
    return repeat_record(run.episodes, "jam")


@of_episodes(described=_TABLES_AT_LEAST_ONCE)
def step_dropped_at_least_once(run: RunData) -> Expected:
    """An at-least-once total lacks an order."""
    add_control(run)
    return set_total(run.episodes, 100)


@of_episodes(described=_TABLES_AT_LEAST_ONCE, unknown="what the output's guarantee allows")
def amount_unexplained(run: RunData) -> Expected:
    """Nothing is asserted: an at-least-once total is too high, by an amount that no order has."""
    add_control(run)
    set_total(run.episodes, 351)
    return {}


@of_episodes(described=_TABLES_AT_LEAST_ONCE)
def several_repeats_allowed(run: RunData) -> Expected:
    """Harmless: an at-least-once total has one order three times, and the other one twice."""
    set_total(run.episodes, 800)
    return {}


@of_episodes(described=_TABLES_AT_LEAST_ONCE)
def amount_that_no_repeats_add_up_to(run: RunData) -> Expected:
    """An at-least-once total is too high by an amount that no order has, and the program adds each repeated order."""
    measure_twice(add_control(run), cents=(700, 1_400))
    return set_total(run.episodes, 351)


@of_episodes(described=_TABLES_AT_LEAST_ONCE, unknown="what the output's guarantee allows")
def amount_of_a_program_that_does_not_add_repeats(run: RunData) -> Expected:
    """Nothing is asserted: an at-least-once total is too high, and repeated orders do not simply add up."""
    measure_twice(add_control(run), cents=(351, 700))
    set_total(run.episodes, 351)
    return {}


@of_episodes(described=_TOPIC_AT_MOST_ONCE)
def loss_allowed(run: RunData) -> Expected:
    """Harmless: an at-most-once topic lacks a record."""
    remove_repeats(run.episodes)
    lose_record(run.episodes, "tea")
    return {}


@of_episodes(described=_TOPIC_AT_MOST_ONCE)
def repeat_at_most_once(run: RunData) -> Expected:
    """An at-most-once topic lacks one record, and has another one twice."""
    add_control(run)
    remove_repeats(run.episodes)
    lose_record(run.episodes, "tea")
    return repeat_record(run.episodes, "oil")
