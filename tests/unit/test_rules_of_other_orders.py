"""Rules of `harness/episodes/other_orders.py` on two calls with one id, on both sides of their borders."""

from collections import Counter

import pytest

from onceproof.harness.episodes import histories
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.histories import End
from onceproof.harness.episodes.other_orders import OtherOrders
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import Effects
from tests.unit.small_standards import TABLES, keyless, writing
from tests.unit.two_orders import OF_LOAD, effect, episode

CREATED = effect("events", "a", type="created")
PAID = effect("events", "a", type="paid")
BILL = effect("bills", "a")
NO_BILL = Difference(output="bills", cls="lost", missing=(BILL,))
SWAPPED = Difference(output="events", cls="reordered", missing=(CREATED, PAID), extra=(PAID, CREATED))
HURRIED = histories.hurried(2)
WITH_DELAY = HURRIED | {histories.delayed(2, 0, 1)}
CONSUMED = {"may_compensate": True}
OVERTAKEN = {"overtaken"}


def judged(difference, records=(CREATED, PAID), *, partitions=(0, 0), other_end=None, shared=(), **promised):
    """Return a difference of an episode with these records. Each other order leaves the effects of `other_end`."""
    ends = [End(history=history, effects=other_end, statuses=[200, 200], withheld=[]) for history in WITH_DELAY]
    calls = {"statuses": [200, 200], "follows": [[], [0]], "ends": ends if other_end else []}
    measured = writing([CREATED], [PAID, BILL], **calls)
    effects = Effects(tables=TABLES, shared=Counter(shared))
    for offset, record in enumerate(records):
        effects.add(OF_LOAD, record, (partitions[offset], offset))
    return OtherOrders(measured, Promises(**promised), effects).unless_overtaken(episode(), difference)


@pytest.mark.parametrize(("cls", "doubts"), [("corrupted", OVERTAKEN), ("phantom", set())])
def test_no_order_explains_a_phantom(cls, doubts):
    assert judged(Difference(output="bills", cls=cls, extra=(BILL,))).doubts == doubts


@pytest.mark.parametrize(("promised", "doubts"), [(CONSUMED, OVERTAKEN), ({}, set())])
def test_a_call_is_passed_on_unseen_only_if_a_program_reads_an_output(promised, doubts):
    assert judged(NO_BILL, records=(), downstream=["events", "bills"], **promised).doubts == doubts


@pytest.mark.parametrize(
    ("partitions", "promised", "orders"),
    [
        pytest.param((0, 0), CONSUMED, HURRIED, id="behind the other"),
        pytest.param((0, 1), CONSUMED, WITH_DELAY, id="on another partition"),
        pytest.param((0, 1), {}, HURRIED, id="no consumer"),
        pytest.param((0, 0), CONSUMED | {"unordered": ["events"]}, WITH_DELAY, id="no order"),
        pytest.param((0, 0), CONSUMED | {"fanned_out": ["events"]}, WITH_DELAY, id="several consumers"),
    ],
)
def test_a_later_record_may_overtake_unless_one_consumer_reads_both_in_order(partitions, promised, orders):
    assert judged(NO_BILL, partitions=partitions, **promised).histories == orders


@pytest.mark.parametrize(("difference", "orders"), [(NO_BILL, WITH_DELAY), (SWAPPED, HURRIED)])
def test_the_wrong_order_of_a_topic_does_not_excuse_itself(difference, orders):
    assert judged(difference, (PAID, CREATED), **CONSUMED).histories == orders


@pytest.mark.parametrize(("other_end", "doubts"), [([PAID, CREATED, BILL], OVERTAKEN), ([CREATED, PAID, BILL], set())])
def test_a_wrong_order_stays_open_only_if_a_history_has_it_too(other_end, doubts):
    assert judged(SWAPPED, (PAID, CREATED), other_end=other_end).doubts == doubts


@pytest.mark.parametrize(("status", "doubts"), [("CANCELLED", OVERTAKEN), ("UNLISTED", set())])
def test_a_program_that_always_finishes_must_end_as_a_history_unless_an_ending_has_no_episode(status, doubts):
    promised = {"always_finishes": True, "endings": {"orders.status": ["CANCELLED"]}}
    found = judged(NO_BILL, other_end=[CREATED], shared=[keyless("orders", status=status)], **promised)
    assert found.doubts == doubts
