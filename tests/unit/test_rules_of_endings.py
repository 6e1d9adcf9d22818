"""Rules of `harness/episodes/endings.py` on an order that a later step pays, on both sides of their borders."""

import pytest

from onceproof.harness.episodes import endings
from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.promises import Promises
from tests.unit.small_standards import keyless, verdicts, writing
from tests.unit.two_orders import effect

LISTED = {"orders.status": ["CANCELLED"], "events.type": ["CANCELLED"]}
ACCOUNT = effect("bills", "a", cents="0")
CHARGED = effect("bills", "a", cents="250")
WELCOME = keyless("mails", to="‹a›", text="welcome")
RECEIPT = keyless("mails", to="‹a›", text="receipt")
PAID = effect("orders", "a", status="PAID")
CANCELLED = effect("orders", "a", status="CANCELLED")
PAYMENT = effect("events", "a", type="PAID", by="card", cents="250")
SAGA = writing([ACCOUNT, WELCOME], [CHARGED, RECEIPT, PAID, PAYMENT])


def changed(usual, actual, cls="corrupted", **fields):
    return Difference(output=actual.output, cls=cls, missing=(usual,) if usual else (), extra=(actual,), **fields)


def left_of(difference, **promised):
    """Return what is left of a difference in an episode whose order is cancelled."""
    promises = Promises(endings=LISTED, **promised)
    return verdicts(endings.unexplained([difference], [CANCELLED], SAGA, promises))


@pytest.mark.parametrize(
    ("cls", "marks"), [("corrupted", [CANCELLED]), ("wrong-aggregate", [CANCELLED]), ("duplicate", []), ("phantom", [])]
)
def test_neither_a_duplicate_nor_a_phantom_marks_an_ending(cls, marks):
    assert endings.marks([changed(None, CANCELLED, cls)], SAGA, Promises(endings=LISTED)) == marks


@pytest.mark.parametrize(
    ("missing", "left"),
    [
        pytest.param(WELCOME, [("mails", "lost")], id="an earlier record"),
        pytest.param(CHARGED, [("bills", "lost")], id="an earlier row that its step changes"),
        pytest.param(RECEIPT, [], id="a record of its step in the topic of an earlier one"),
    ],
)
def test_an_ending_explains_no_loss_of_what_was_there_before_its_row(missing, left):
    assert left_of(Difference(output=missing.output, cls="lost", missing=(missing,))) == left


@pytest.mark.parametrize(
    ("step", "left"),
    [
        ("opened", [("events", "lost")]),
        ("authorised", [("events", "differs")]),
        ("shipped", []),
    ],
)
def test_an_ending_that_is_an_amount_begins_at_its_own_record(step, left):
    usual = {name: effect("events", "a", type=name) for name in ("opened", "authorised", "shipped")}
    saga = writing([usual["opened"]], [usual["authorised"], PAYMENT, usual["shipped"]])
    unpaid = effect("events", "a", type="PAID", by="card", cents="0")
    loss = Difference(output="events", cls="lost", missing=(usual[step],))
    promises = Promises(endings={"events.cents": ["0"]})
    assert verdicts(endings.unexplained([loss], [unpaid], saga, promises)) == left


def test_what_a_guarantee_allows_beside_an_ending_is_still_counted():
    dropped = Difference(output="mails", cls="lost", missing=(RECEIPT,), is_allowed=True)
    assert left_of(dropped) == [("mails", "allowed")]


@pytest.mark.parametrize(
    ("usual", "cells", "left"),
    [
        pytest.param(PAYMENT, {"type": "FAILED"}, [("events", "corrupted")], id="in the listed field"),
        pytest.param(PAYMENT, {"type": "PAID", "by": "voucher"}, [], id="in another field"),
        pytest.param(None, {"type": "REFUNDED"}, [], id="in a further record"),
    ],
)
def test_an_ending_explains_no_unlisted_value_in_the_place_of_a_usual_one(usual, cells, left):
    assert left_of(changed(usual, effect("events", "a", **cells))) == left


@pytest.mark.parametrize(
    ("cells", "has_invariants", "left"),
    [
        pytest.param({"type": "PAID", "cents": "99"}, False, [("events", "amounts-of-ending")], id="a new amount"),
        pytest.param({"type": "PAID", "cents": "99"}, True, [], id="invariants check it"),
        pytest.param({"type": "PAID", "cents": "0"}, False, [], id="zero"),
        pytest.param({"type": "CANCELLED", "cents": "99"}, False, [], id="a record that only the ending writes"),
    ],
)
def test_an_ending_leaves_a_new_amount_of_a_usual_record_open(cells, has_invariants, left):
    difference = changed(PAYMENT, effect("events", "a", by="card", **cells))
    assert left_of(difference, has_invariants=has_invariants) == left


def test_an_ending_explains_no_earlier_row_that_a_rejected_call_has_deleted():
    assert left_of(Difference(output="bills", cls="phantom", missing=(CHARGED,))) == [("bills", "phantom")]


@pytest.mark.parametrize(("refunds", "differing"), [(("100", "200"), [1, 2]), (("100", "100"), [])])
def test_rows_without_a_key_must_have_the_same_amounts_after_the_same_ending(refunds, differing):
    effects = {episode: [keyless("bills", refund=refund)] for episode, refund in enumerate(refunds, 1)}
    assert [episode for episode, _ in endings.disagreeing(effects, SAGA)] == differing
