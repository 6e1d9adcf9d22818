"""Rules of `harness/episodes/guarantees.py` on constructed differences, on both sides of their borders."""

import pytest

from onceproof.harness.episodes import guarantees
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.promises import Promises
from tests.unit.small_standards import keyless, verdicts, writing
from tests.unit.two_orders import effect


def bill(cents):
    return [effect("bills", "a", cents=str(cents))]


SUMS = writing(bill(41), bill(110))
OTHER_BILL = effect("bills", "b")


def judged(missing, extra, guarantee="at-least-once", *, states=SUMS.beginnings, cls="wrong-aggregate", **fields):
    difference = Difference(output="bills", cls=cls, missing=tuple(missing), extra=tuple(extra), **fields)
    return guarantees.apply(difference, SUMS, Promises(default=guarantee), states)


@pytest.mark.parametrize(("also_missing", "is_allowed"), [([], True), ([OTHER_BILL], False)])
def test_a_repeat_is_not_allowed_to_hide_a_missing_row(also_missing, is_allowed):
    assert judged([*bill(110), *also_missing], bill(151), happened="repeated").is_allowed == is_allowed


def test_no_repeat_moves_an_amount_from_one_row_to_another():
    usual = [keyless("bills", cents="41"), keyless("bills", cents="69")]
    actual = [keyless("bills", cents="50"), keyless("bills", cents="60")]
    assert verdicts([judged(usual, actual)]) == [("bills", "guarantee")]


@pytest.mark.parametrize(("states", "asks"), [(SUMS.beginnings, True), ([], False)])
def test_histories_are_asked_whether_an_amount_is_a_sum_only_if_it_is_a_state(states, asks):
    found = judged(bill(110), bill(111), states=states)
    assert (found.doubts, bool(found.histories)) == ({"guarantee"}, asks)


@pytest.mark.parametrize(
    ("guarantee", "missing", "verdict"),
    [
        pytest.param("at-least-once", [OTHER_BILL], "corrupted", id="no repeat changes a text"),
        pytest.param("at-least-once", [], "guarantee", id="a repeat may add one"),
        pytest.param("at-most-once", [OTHER_BILL], "guarantee", id="a loss may change one"),
    ],
)
def test_other_text_is_open_if_the_guarantee_may_explain_it(guarantee, missing, verdict):
    found = judged(missing, [effect("bills", "b", note="new")], guarantee, cls="corrupted")
    assert verdicts([found]) == [("bills", verdict)]
