"""Rules of `harness/episodes/generated_ids.py` on constructed links, on both sides of their borders."""

import pytest

from onceproof.harness.episodes import generated_ids
from onceproof.harness.episodes.effect import LINKS, Effect, serialize
from onceproof.harness.episodes.promises import Promises
from tests.unit.small_standards import verdicts


def link(*columns):
    return Effect(LINKS, "", serialize({column: column.partition(".")[0] for column in columns}))


def order_of_key(*types):
    records = {f"{place:04}": serialize({"type": name}) for place, name in enumerate(types)}
    return Effect(LINKS, "placed", serialize(records))


OF_ORDER = link("orders.id", "placed.order")
OF_BILL = link("bills.id", "placed.order")
IN_RECORD = link("placed.order")


def compared(expected, actual, **promised):
    return list(generated_ids.differences(expected, actual, Promises(**promised), {"orders.id", "bills.id"}))


@pytest.mark.parametrize(("unordered", "found"), [([], [("placed", "reordered")]), (["placed"], [])])
def test_the_records_with_a_generated_key_have_an_order_unless_their_topic_has_none(unordered, found):
    expected = [order_of_key("created", "paid")]
    actual = [order_of_key("paid", "created")]
    assert verdicts(compared(expected, actual, unordered=unordered)) == found


@pytest.mark.parametrize(
    ("further", "found"),
    [
        pytest.param(IN_RECORD, ("placed", "phantom"), id="where the key of a row belongs"),
        pytest.param(link("placed.event"), ("placed", "differs"), id="in another field"),
        pytest.param(link("orders.id"), ("orders", "differs"), id="in that table"),
    ],
)
def test_a_further_id_is_a_phantom_only_if_it_should_name_a_row_and_names_none(further, found):
    assert verdicts(compared([OF_ORDER], [OF_ORDER, further])) == [found]


@pytest.mark.parametrize(
    ("promised", "found"),
    [
        ({}, [("placed", "corrupted")]),
        ({"guarantees": {"placed": "at-least-once"}}, [("placed", "differs")]),
        ({"guarantees": {"bills": "at-most-once"}}, []),
        ({"waivers": ["bills"]}, []),
    ],
)
def test_an_id_that_has_left_a_place_is_wrong_if_all_of_its_outputs_are_exactly_once(promised, found):
    assert verdicts(compared([OF_ORDER, OF_BILL], [OF_ORDER, IN_RECORD], **promised)) == found


@pytest.mark.parametrize(("actual", "missing"), [(IN_RECORD, (OF_BILL,)), (link("mails.id"), ())])
def test_an_id_is_shown_beside_a_missing_one_only_if_that_has_all_of_its_places(actual, missing):
    (found,) = compared([OF_BILL], [actual])
    assert found.missing == missing
