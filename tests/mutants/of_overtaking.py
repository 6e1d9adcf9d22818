"""Mutants of `programs/dispatch.py`, whose episodes are an order, its cancellation, and an order with another id.

A gateway writes `placed` and `cancelled`, and a consumer of both writes the table `shipments`.
"""

from functools import partial

from tests.mutants.catalogue import OVERTAKING, Expected, mutant
from tests.mutants.episode_changes import add_control, set_cells
from tests.mutants.episode_run import EpisodeRun
from tests.mutants.of_requests import OVERTAKEN, UNANSWERED
from tests.mutants.request_changes import add_again, at, chosen, end_at, measure, remove, written_by
from tests.rundata import Row

_ORDER, _CANCELLATION, _OTHER_ORDER = range(3)
_WITHOUT_TABLE = {"effects": {"waive": {"shipments": "Without it, no row shows that an order is known."}}}
of_overtaking = partial(mutant, OVERTAKING, prefix="overtaking-")


def _leave_open(run: EpisodeRun) -> Row:
    """Let the shipment of a cancelled order stay open."""
    copy = chosen(run.episodes)
    [shipment] = written_by(run.episodes, copy, _CANCELLATION, "shipments")
    set_cells(shipment, {"status": "OPEN"})
    return copy


def _measure_orders(run: EpisodeRun, *, status: str) -> None:
    """Add a control run in which the order's shipment has this status if the cancellation can overtake the order."""
    control = add_control(run)
    usual = control.standard["beginnings"][-1]
    overtaken = [[output, key, content.replace("CANCELLED", status)] for output, key, content in usual]
    measure(control, [1, 0, 2], 3, overtaken, [202] * 3)
    measure(control, [0, 1, 2], 0, overtaken, [202] * 3)
    measure(control, [0, 1, 2], 1, usual, [202] * 3)
    measure(control, [0, 1, 2], 2, usual, [202] * 3)


@of_overtaking()
def as_recorded(run: EpisodeRun) -> Expected:
    """Harmless: the consumer was killed."""
    return {}


# A request that may have overtaken another


@of_overtaking(unknown=OVERTAKEN)
def not_measured(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a cancelled order is open, and the control run has tried no other order of the requests."""
    add_control(run)
    _leave_open(run)
    return {}


@of_overtaking()
def ruled_out(run: EpisodeRun) -> Expected:
    """A cancelled order is open, and without faults it is cancelled in whichever order the requests come."""
    _measure_orders(run, status="CANCELLED")
    return at(_leave_open(run), "wrong-aggregate", "shipments")


@of_overtaking(unknown=OVERTAKEN)
def explained(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a cancelled order is open, as it is without faults if the cancellation comes first."""
    _measure_orders(run, status="OPEN")
    _leave_open(run)
    return {}


@of_overtaking()
def lost_with_another_id(run: EpisodeRun) -> Expected:
    """The order that has no id in common with another request has no shipment."""
    add_control(run)
    copy = chosen(run.episodes)
    remove(run.episodes, written_by(run.episodes, copy, _OTHER_ORDER, "shipments"))
    return at(copy, "lost", "shipments")


@of_overtaking()
def lost_in_another_episode(run: EpisodeRun) -> Expected:
    """A cancellation may have overtaken its order, and another episode lacks the shipment of its other order."""
    _measure_orders(run, status="OPEN")
    _leave_open(run)
    copy = chosen(run.episodes, 1)
    remove(run.episodes, written_by(run.episodes, copy, _OTHER_ORDER, "shipments"))
    return at(copy, "lost", "shipments")


@of_overtaking()
def lost_by_the_gateway(run: EpisodeRun) -> Expected:
    """An acknowledged cancellation has no record, so it has overtaken nothing, and its order is open."""
    add_control(run)
    copy = _leave_open(run)
    remove(run.episodes, written_by(run.episodes, copy, _CANCELLATION, "cancelled"))
    return at(copy, "lost", "cancelled") | at(copy, "wrong-aggregate", "shipments")


@of_overtaking()
def duplicate(run: EpisodeRun) -> Expected:
    """A cancelled order has two shipments, which no order of the requests explains."""
    copy = chosen(run.episodes)
    add_again(run.episodes, written_by(run.episodes, copy, _CANCELLATION, "shipments"))
    return at(copy, "duplicate", "shipments")


# A call that the program may have forgotten


def _fail_cancellation(run: EpisodeRun, *, status: int = 500, alone: int = 0) -> None:
    """Let a cancellation fail. The control run has sent one `alone`, and got that status, unless it is 0."""
    control = add_control(run)
    if alone:
        measure(control, [_CANCELLATION], 1, [], [alone])
    end_at(run.episodes, _CANCELLATION, "unknown", status=status, has_effects=False)


@of_overtaking(described=_WITHOUT_TABLE, unknown=UNANSWERED)
def forgetting_not_measured(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a cancellation got 500, as it may if the program has forgotten the order."""
    _fail_cancellation(run)
    return {}


@of_overtaking(described=_WITHOUT_TABLE, unknown=UNANSWERED)
def forgetting_would_explain(run: EpisodeRun) -> Expected:
    """Nothing is asserted: a cancellation got 500, as it does without faults if no order came before."""
    _fail_cancellation(run, alone=500)
    return {}


@of_overtaking(described=_WITHOUT_TABLE)
def forgetting_ruled_out(run: EpisodeRun) -> Expected:
    """Harmless: a cancellation got 500, and without an order it would have got 202."""
    _fail_cancellation(run, alone=202)
    return {}


@of_overtaking(described=_WITHOUT_TABLE)
def no_response_shows_no_forgetting(run: EpisodeRun) -> Expected:
    """Harmless: a cancellation got no response at all, which says nothing about the order."""
    _fail_cancellation(run, status=0)
    return {}


@of_overtaking()
def not_forgotten_since_it_has_a_row(run: EpisodeRun) -> Expected:
    """Harmless: a cancellation got 500, and a table has its order."""
    _fail_cancellation(run)
    return {}
