"""Which samples a sweep takes for one kind, which of them it tries, and what it calls them."""

import pytest

from onceproof.harness.episodes.fields import Call, Step
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.model.applications.effects import FIRST_ID_MIN
from onceproof.run.sweep.kinds import kinds_of
from tests.unit.made_trials import recorded
from tests.unit.small_standards import writing
from tests.unit.two_orders import effect

INSERTS = recorded("INSERT INTO orders*")
UPDATES = recorded("UPDATE orders*")


def event(source="orders", **value):
    return Step(source=source, record={"value": value})


def call(name):
    return Step(source="api", record={}, call=Call(position=1, name=name, sample={}))


def kinds(steps, of_steps, standard=None):
    renaming = Renaming(steps, [("orders", "value.id")], FIRST_ID_MIN)
    standard = standard or writing(*([effect("orders", str(step))] for step in range(len(steps))))
    return [(kind.step, kind.name) for kind in kinds_of(renaming, of_steps, standard, Promises())]


def test_one_sample_stands_for_those_with_its_operations():
    steps = [event(type="Placed"), event(type="Placed"), event(type="Paid")]
    assert kinds(steps, [INSERTS, INSERTS, UPDATES]) == [(1, "Placed"), (2, "Paid")]


@pytest.mark.parametrize(
    ("other", "is_variant"),
    [
        ({"type": "delivery", "qty": 5, "urgent": False}, True),
        ({"type": "count", "qty": 5, "urgent": True}, True),
        ({"type": "count", "delta": 5, "urgent": False}, True),
        ({"type": "count", "qty": 7, "urgent": False}, False),
    ],
)
def test_a_sample_with_the_same_operations_and_other_words_or_fields_is_a_variant(other, is_variant):
    renaming = Renaming([event(**other), event(type="count", qty=5, urgent=False)], [], FIRST_ID_MIN)
    standard = writing([effect("orders", "a")], [effect("orders", "b")])
    found = kinds_of(renaming, [UPDATES, UPDATES], standard, Promises())
    expected = [(1, [], False), (0, [], True)] if is_variant else [(1, [0], False)]
    assert [(kind.step, kind.alike, kind.is_variant) for kind in found] == expected


@pytest.mark.parametrize("steps", [[event("orders"), event("returns")], [call("POST /a"), call("POST /b")]])
def test_samples_of_other_inputs_or_routes_are_other_kinds(steps):
    assert [step for step, _ in kinds(steps, [INSERTS, INSERTS])] == [0, 1]


def test_a_write_that_comes_several_times_makes_another_kind():
    steps = [event(type="Placed"), event(type="Placed"), event(type="Placed"), event(type="Paid")]
    of_steps = [INSERTS * 3, INSERTS * 2, INSERTS, UPDATES]
    assert kinds(steps, of_steps) == [(1, "Placed"), (2, "Placed"), (3, "Paid")]


def test_a_sample_with_an_effect_is_preferred_to_its_repeat():
    standard = writing([effect("orders", "a")], [])
    assert kinds([event(), event()], [INSERTS, INSERTS], standard) == [(0, "sample 1")]


def test_a_request_is_named_by_its_route_and_a_read_is_of_no_kind():
    steps = [call("POST /orders"), call("GET /orders/:id")]
    standard = writing([effect("orders", "a")], [], reading_steps=[1])
    assert kinds(steps, [INSERTS, recorded("SELECT FROM orders")], standard) == [(0, "POST /orders")]


def test_a_sample_that_was_not_recorded_is_of_no_kind():
    assert kinds([event(type="Placed"), event(type="Paid")], [INSERTS]) == [(0, "Placed")]


@pytest.mark.parametrize(
    ("own", "other"),
    [
        pytest.param({"token": "s3cret"}, {"token": "0ther"}, id="with a digit"),
        pytest.param({"id": "ann"}, {"id": "bob"}, id="renamed"),
        pytest.param({"note": "<b>"}, {"note": "two words"}, id="no word"),
        pytest.param({"type": "Order"}, {"type": "Order"}, id="common to both"),
        pytest.param({"items": ["tea", "cups"]}, {"items": ["sugar"]}, id="in an array"),
        pytest.param({"password": "hush"}, {"type": "Paid"}, id="in a field of its own"),
    ],
)
def test_a_text_that_names_no_kind(own, other):
    assert kinds([event(**own), event(**other)], [INSERTS, UPDATES]) == [(0, "sample 1"), (1, "sample 2")]
