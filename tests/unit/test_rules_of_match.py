"""Rules of `harness/episodes/match.py` on constructed episodes, on both sides of their borders."""

import pytest

from onceproof.harness.episodes.match import Matcher
from onceproof.harness.episodes.promises import Promises
from tests.unit.small_standards import READS, TABLES, response, verdicts, writing
from tests.unit.two_orders import effect, episode

UNKNOWN = episode(ending="unknown")
REJECTED = episode(ending="rejected", status=409)
CANCELS = {"endings": {"orders.status": ["CANCELLED"]}}
ORDER = effect("orders", "a", status="PLACED")
CANCELLED = effect("orders", "a", status="CANCELLED")
PLACED = effect("placed", "a")
FIRST = [ORDER, PLACED]
NEXT_PLACED = effect("placed", "b")
SECOND = [effect("bills", "b"), NEXT_PLACED]
JOB = effect("jobs", "b")


def matched(copy, has, steps=(FIRST, SECOND), **promised):
    measured = writing(*steps, statuses=[200, 200])
    return Matcher(measured, Promises(**promised), TABLES).match(copy, has)


@pytest.mark.parametrize(("promised", "found"), [(CANCELS, []), ({}, [("orders", "phantom")])])
def test_an_allowed_ending_may_write_what_a_rejected_call_would(promised, found):
    match = matched(REJECTED, [CANCELLED], steps=([ORDER], [CANCELLED]), **promised)
    assert verdicts(match.differences) == found


def test_an_ending_has_explained_only_the_differences_that_are_not_left():
    match = matched(episode(length=1), [CANCELLED, PLACED, PLACED], **CANCELS)
    assert verdicts(match.differences) == [("placed", "duplicate")]
    assert [difference.output for difference in match.explained] == ["orders"]


@pytest.mark.parametrize(
    ("further", "lengths"),
    [
        pytest.param(effect("bills", "b", note="new"), (1, 2), id="an unknown row in its table"),
        pytest.param(JOB, (1,), id="an unknown row in another table"),
        pytest.param(PLACED, (1,), id="an earlier record twice in its topic"),
    ],
)
def test_a_call_has_begun_only_if_something_new_is_where_it_writes(further, lengths):
    assert matched(UNKNOWN, [*FIRST, further]).lengths == lengths


def test_a_record_that_a_call_writes_once_more_shows_that_it_has_begun():
    steps = ([PLACED], [PLACED, effect("mails", "a")])
    assert verdicts(matched(UNKNOWN, [PLACED, PLACED], steps).differences) == [("mails", "lost")]


@pytest.mark.parametrize(("last_step", "lengths"), [([], (1, 2)), (SECOND, (1,))])
def test_a_call_without_effects_of_its_own_may_have_taken_place_beside_an_earlier_loss(last_step, lengths):
    match = matched(UNKNOWN, [ORDER], steps=(FIRST, last_step))
    assert verdicts(match.differences) == [("placed", "lost")]
    assert match.lengths == lengths


def test_a_record_without_its_row_is_a_phantom_and_an_earlier_loss_stays_a_loss():
    match = matched(UNKNOWN, [PLACED, NEXT_PLACED])
    assert verdicts(match.differences) == [("orders", "lost"), ("placed", "phantom")]


def test_a_record_is_no_phantom_if_a_row_in_another_state_may_hold_the_work():
    match = matched(UNKNOWN, [*FIRST, NEXT_PLACED, JOB])
    assert verdicts(match.differences) == [("bills", "lost"), ("jobs", "ends-otherwise")]


def test_a_failed_read_does_not_excuse_a_record_without_its_row():
    steps = ([*FIRST, response(2, READS)], SECOND)
    failed = response(2, READS, status="500 Internal Server Error")
    match = matched(UNKNOWN, [*FIRST, NEXT_PLACED, failed], steps)
    assert verdicts(match.differences) == [(READS, "unread"), ("placed", "phantom")]
