"""Rules of `harness/episodes/shared.py` on constructed totals, on both sides of their borders."""

from collections import Counter
from dataclasses import replace
from decimal import Decimal

import pytest

from onceproof.harness.episodes import shared
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import Effects
from onceproof.harness.episodes.shared import COUNT, OpenEpisodes, Total
from tests.unit.small_standards import TABLES, keyless
from tests.unit.two_orders import effect, standard, total

NONE_OPEN = OpenEpisodes(episodes=0, doubt="may-come", may_exceed=False)
TICK = keyless("ticks", kind="tick")
JOB = keyless("jobs", kind="retry")
ENDS_OTHERWISE = {"ends-otherwise"}


def sold(amount):
    return {effect("stock", "all", sold=str(amount)): 1}


def moving(before, after, **fields):
    return standard(shared_before=list(before.items()), shared_after=list(after.items()), **fields)


SELLS_TEN = moving(sold(90), sold(100))  # 100 further episodes bring it to 1,100
TICKS = moving({TICK: 1}, {TICK: 2})  # and this to 102


def differences(measured, has, *, lengths=None, last_ids=(), odd_records=0, **promised):
    effects = Effects(tables=TABLES, shared=Counter(has), highest_ids=frozenset(last_ids))
    whole = lengths or {(2,): 100}
    return shared.differences(measured, Promises(**promised), effects, whole, NONE_OPEN, odd_records=odd_records)


@pytest.mark.parametrize(
    ("path", "actual", "cls", "kind"),
    [("cents", 11, "wrong-aggregate", "repeats"), (COUNT, 11, "duplicate", "repeats"), (COUNT, 9, "lost", "")],
)
def test_the_class_and_the_question_of_a_total_follow_its_direction(path, actual, cls, kind):
    difference = replace(total(actual), total=Total(TICK, path))
    assert (difference.cls, difference.kind) == (cls, kind)


@pytest.mark.parametrize(("latest", "paths"), [([], {COUNT}), (["prices"], {COUNT, "cents"})])
def test_records_are_only_counted_unless_the_latest_is_a_state(latest, paths):
    totals = shared.totals([(effect("prices", "all", cents="5"), 1)], Promises(latest=latest), TABLES)
    assert {found.path for found in totals} == paths


def test_a_total_that_stays_has_no_step():
    steps = shared.steps_of(SELLS_TEN, Promises(), TABLES)
    assert {found.path: step for found, step in steps.items()} == {"sold": 10}


# Rounding


@pytest.mark.parametrize(
    ("expected", "actual", "is_equal"),
    [
        ("1000000000000", "1000000000001", False),
        ("1000", "1000.00000001", True),
        ("1000.00000001", "1000", True),
        ("1000", "1000.000001", False),
    ],
)
def test_whole_numbers_are_exact_and_fractions_may_differ_in_their_last_digits(expected, actual, is_equal):
    constant = moving(sold(expected), sold(expected))
    assert (not differences(constant, sold(actual))) == is_equal


@pytest.mark.parametrize("statuses", [[], [200, 200]])
@pytest.mark.parametrize(
    ("first", "error", "is_excused"),
    [("100000.333333", "0.00005", True), ("100000.333333", "0.0002", False), ("100000.25", "0.00005", False)],
)
def test_the_error_of_a_step_adds_up_only_if_it_was_measured_on_a_rounded_double(statuses, first, error, is_excused):
    measured = moving(sold(Decimal(first) - 1), sold(first), statuses=statuses)
    actual = Decimal(first) + 100 + Decimal(error)
    assert (not differences(measured, sold(actual))) == is_excused


# Doubts


@pytest.mark.parametrize(("actual", "expected"), [(99, 100), (111, 110)])
def test_a_total_beyond_what_unanswered_calls_explain_is_compared_with_the_nearer_bound(actual, expected):
    measured = replace(SELLS_TEN, statuses=[200, 200], shared_between=[list(sold(90).items())])
    (found,) = differences(measured, sold(actual), lengths={(1, 2): 1})
    assert (found.expected, found.doubts) == (expected, set())


@pytest.mark.parametrize(
    ("measured", "has", "last_of_standard", "last_id", "doubts"),
    [
        pytest.param(SELLS_TEN, sold(1105), 100, 1105, {"differs"}, id="the last id"),
        pytest.param(SELLS_TEN, sold(1105), 100, 7, set(), id="only in the standard"),
        pytest.param(SELLS_TEN, sold(1105), 7, 1105, set(), id="only in the end"),
        pytest.param(SELLS_TEN, sold(1105), 99, 7, {"differs"}, id="the next id"),
        pytest.param(SELLS_TEN, sold(1095), 99, 7, set(), id="no id is skipped backwards"),
        pytest.param(TICKS, {TICK: 105}, 2, 105, set(), id="a count"),
    ],
)
def test_an_amount_that_follows_the_ids_of_a_table_is_open(measured, has, last_of_standard, last_id, doubts):
    (found,) = differences(replace(measured, highest_ids=[last_of_standard]), has, last_ids=[last_id])
    assert found.doubts == doubts


def test_the_amounts_of_a_row_that_the_standard_has_not_are_open_also_under_at_most_once():
    found = differences(standard(), sold(5), default="at-most-once")
    assert [(difference.doubt, difference.is_allowed) for difference in found] == [("ends-otherwise", False)] * 2


def test_a_total_that_is_gone_may_have_ended_otherwise():
    assert [found.doubts for found in differences(SELLS_TEN, {})] == [ENDS_OTHERWISE] * 2


@pytest.mark.parametrize(("ticks", "doubts"), [(101, set()), (105, ENDS_OTHERWISE), (106, set())])
def test_each_odd_record_may_be_counted_once(ticks, doubts):
    (found,) = differences(TICKS, {TICK: ticks}, odd_records=3)
    assert found.doubts == doubts


@pytest.mark.parametrize(("odd_records", "outputs"), [(0, ["dead-letters"]), (1, [])])
def test_odd_records_may_be_passed_on(odd_records, outputs):
    found = differences(TICKS, {TICK: 102, keyless("dead-letters"): 1}, odd_records=odd_records)
    assert [difference.output for difference in found] == outputs


@pytest.mark.parametrize(
    ("has", "hides_work", "doubts"),
    [
        pytest.param({TICK: 101}, False, set(), id="nothing holds it"),
        pytest.param({TICK: 101, JOB: 1}, False, {"may-come"}, id="a new row"),
        pytest.param({TICK: 101}, True, {"may-come"}, id="hidden work"),
        pytest.param({TICK: 103, JOB: 1}, True, set(), id="too far"),
    ],
)
def test_what_a_total_lacks_may_come_if_something_can_hold_it(has, hides_work, doubts):
    found = differences(TICKS, has, hides_work=hides_work)
    assert [difference.doubts for difference in found if difference.output == "ticks"] == [doubts]


@pytest.mark.parametrize(
    ("measured", "has", "doubts"), [(SELLS_TEN, sold(1090), {"guarantee"}), (TICKS, {TICK: 101}, set())]
)
def test_repeats_may_lower_an_amount_but_no_count(measured, has, doubts):
    (found,) = differences(measured, has, default="at-least-once")
    assert (found.doubts, found.is_allowed) == (doubts, False)
