"""Mutants of what a difference of episodes is weighed against: the control run, the description and the standard."""

from tests.mutants.catalogue import Expected
from tests.mutants.episode_changes import (
    BAIT,
    PACED,
    STANDARD,
    add_control,
    effect,
    end_calmly,
    ignore_oil,
    lose_record,
    move_revenue,
    never_write,
    of_load,
    set_first_totals,
    set_total,
)
from tests.mutants.of_episodes import of_episodes
from tests.rundata import RunData

_NO_CONTROL = "no control run"
_DIFFER_ANYWAY = "differ without any fault;"


def _waived(output: str) -> dict[str, object]:
    return {"effects": {"waive": {output: "It may differ."}}}


# The control run


@of_episodes(unknown=_NO_CONTROL)
def control_absent(run: RunData) -> Expected:
    """Nothing is asserted: a total lacks an order, the revenue has one too many, and there is no control run."""
    set_total(run.episodes, 100)
    move_revenue(run.episodes, 250)
    return {}


@of_episodes()
def calm_episodes_in_place_of_control(run: RunData) -> Expected:
    """Ten totals lack an order, and more than half of the episodes came after the faults and are right."""
    end_calmly(run, of_load(run) // 2 + 1)
    return set_first_totals(run.episodes, 100, episodes=10)


@of_episodes(unknown=_NO_CONTROL)
def too_few_calm_episodes(run: RunData) -> Expected:
    """Nothing is asserted: what happens to every Nth episode may not have recurred among the calm ones."""
    end_calmly(run, (of_load(run) - 1) // 2)
    set_first_totals(run.episodes, 100, episodes=12)
    return {}


@of_episodes(unknown=_NO_CONTROL)
def calm_episodes_right_by_chance(run: RunData) -> Expected:
    """Nothing is asserted: two totals lack an order, and sampling would often spare half of the episodes."""
    end_calmly(run, of_load(run) // 2 + 1)
    set_first_totals(run.episodes, 100, episodes=2)
    return {}


@of_episodes(unknown=_NO_CONTROL)
def calm_episodes_differ(run: RunData) -> Expected:
    """Nothing is asserted: the episodes whose totals lack an order came after the faults."""
    end_calmly(run, of_load(run))
    set_first_totals(run.episodes, 100, episodes=10)
    return {}


@of_episodes(unknown=_NO_CONTROL)
def calm_episodes_and_a_prize(run: RunData) -> Expected:
    """Nothing is asserted: no dropped or repeated order gives these totals, so the first customers may be meant to."""
    end_calmly(run, of_load(run) // 2 + 1)
    set_first_totals(run.episodes, 5_350, episodes=10)
    return {}


@of_episodes(unknown=_DIFFER_ANYWAY)
def control_differs(run: RunData) -> Expected:
    """Nothing is asserted: a total is wrong in the control run too."""
    set_total(add_control(run), 100, PACED)
    set_total(run.episodes, 100)
    return {}


@of_episodes(unknown="only if their steps come in one batch")
def control_differs_in_bursts(run: RunData) -> Expected:
    """Nothing is asserted: a total is wrong in the control run too, in an episode that was sent at once."""
    set_total(add_control(run), 100)
    set_total(run.episodes, 100, PACED)
    return {}


@of_episodes(unknown=_DIFFER_ANYWAY)
def control_with_other_effects(run: RunData) -> Expected:
    """Nothing is asserted: the control run agrees with its own standard, which has other effects."""
    ignore_oil(add_control(run))
    set_total(run.episodes, 100)
    return {}


@of_episodes(unknown=_DIFFER_ANYWAY)
def control_with_another_step(run: RunData) -> Expected:
    """Nothing is asserted: the revenue is wrong, and the standard of the control run does not move it."""
    never_write(add_control(run), "revenue")
    move_revenue(run.episodes, -250)
    return {}


@of_episodes()
def control_with_another_step_elsewhere(run: RunData) -> Expected:
    """A total lacks an order, and the standard of the control run differs only in the revenue."""
    never_write(add_control(run), "revenue")
    return set_total(run.episodes, 100)


@of_episodes()
def control_differs_elsewhere(run: RunData) -> Expected:
    """A record is missing, and the control run has only a wrong total."""
    set_total(add_control(run), 100, PACED)
    return lose_record(run.episodes, "oil")


@of_episodes()
def repeat_although_control_differs(run: RunData) -> Expected:
    """Of two wrong totals, only the exact repeat is a finding if the control run differs."""
    set_total(add_control(run), 100)
    set_total(run.episodes, 100, PACED)
    return set_total(run.episodes, 600)


@of_episodes(unknown=_NO_CONTROL)
def standard_has_moved(run: RunData) -> Expected:
    """Nothing is asserted: a total looks like a repeat, but that of the standard episode has grown too."""
    set_total(run.episodes, 600)
    set_total(run.episodes, 600, STANDARD)
    return {}


@of_episodes()
def standard_has_moved_elsewhere(run: RunData) -> Expected:
    """A total is exactly what a repeat gives, and the standard episode differs only on the topic."""
    lose_record(run.episodes, "oil", STANDARD)
    return set_total(run.episodes, 600)


@of_episodes(unknown=_DIFFER_ANYWAY)
def differs_without_a_fault(run: RunData) -> Expected:
    """Nothing is asserted: a total is wrong in a run in which no fault has begun."""
    run.events = [event for event in run.events if not event["event"].startswith("fault-")]
    set_total(run.episodes, 100, PACED)
    return {}


@of_episodes(described={"episodes": {"independent": True}})
def independent(run: RunData) -> Expected:
    """A total lacks an order. Independent episodes need no control run."""
    return set_total(run.episodes, 100)


# Questions and waivers


@of_episodes(
    described={"effects": {"questions": ["totals.cents: May it grow?", "revenue: May it grow?"]}},
    unknown="a question about this output",
)
def question_open(run: RunData) -> Expected:
    """Nothing is asserted: the two wrong outputs have open questions."""
    add_control(run)
    set_total(run.episodes, 600)
    move_revenue(run.episodes, 250)
    return {}


@of_episodes(described={"effects": {"questions": ["totals_by_day: May it grow?"]}})
def question_about_another_output(run: RunData) -> Expected:
    """A total is wrong, and the open question only begins with the name of its table."""
    return set_total(run.episodes, 600)


@of_episodes(described=_waived("totals"))
def table_waived(run: RunData) -> Expected:
    """Harmless: a wrong total, and that of an aborted order, are in a waived table."""
    set_total(run.episodes, 600)
    run.episodes.effects.append({**effect(run.episodes, "totals", "700"), "episode": BAIT})
    return {}


@of_episodes(described=_waived("revenue"))
def only_the_shared_total_waived(run: RunData) -> Expected:
    """A total and the revenue are wrong, and only the revenue is waived."""
    add_control(run)
    move_revenue(run.episodes, 250)
    return set_total(run.episodes, 600)


@of_episodes(described=_waived("totals"))
def control_differs_in_a_waived_table(run: RunData) -> Expected:
    """A record is missing, and the standard of the control run differs only in a waived table."""
    add_control(run)
    never_write(run.control, "totals")
    expected = lose_record(run.episodes, "oil")
    never_write(run.episodes)
    return expected


# Standards that prove nothing


@of_episodes(unknown="before the effects of the samples were measured", needs_spark=True)
def standard_not_measured(run: RunData) -> Expected:
    """Nothing is asserted: the run has stored no episodes."""
    run.episodes = None
    return {}


@of_episodes(unknown="has no effect that this run can compare", needs_spark=True)
def standard_without_effects(run: RunData) -> Expected:
    """Nothing is asserted: all episodes agree, since none has an effect."""
    never_write(run.episodes, "output", "totals", "outbox", "revenue")
    return {}


@of_episodes(unknown="the samples have no effect in output", needs_spark=True)
def output_unreached(run: RunData) -> Expected:
    """Nothing is asserted: no episode has a record on the described topic."""
    never_write(run.episodes, "output")
    return {}


@of_episodes(described={"outputs": {"output": {"each": "0..1"}}})
def only_a_shared_total(run: RunData) -> Expected:
    """Harmless: the episodes only move the revenue, and the topic is optional."""
    never_write(run.episodes, "output", "totals", "outbox")
    return {}


@of_episodes(unknown="sample 3 caused nothing", needs_spark=True)
def sample_without_effect(run: RunData) -> Expected:
    """Nothing is asserted: the third sample causes nothing."""
    never_write(run.episodes, "revenue")
    ignore_oil(run.episodes)
    return {}


@of_episodes(described={"episodes": {"without_effect": [3]}})
def sample_listed_without_effect(run: RunData) -> Expected:
    """Harmless: the third sample causes nothing, and the description says so."""
    never_write(run.episodes, "revenue")
    ignore_oil(run.episodes)
    return {}
