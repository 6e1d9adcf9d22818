"""Rules of `harness/episodes/amounts.py` on constructed sums, on both sides of their borders."""

import pytest

from onceproof.harness.episodes import amounts
from onceproof.harness.episodes.amounts import Fit
from tests.unit.small_standards import keyless
from tests.unit.two_orders import effect


def bill(cents, **cells):
    return [effect("bills", "a", cents=str(cents), **cells)]


def states(*sums):
    return [[], *map(bill, sums)]


def by(cents):
    return amounts.moves([], bill(cents))


@pytest.mark.parametrize(
    ("before", "after", "moves"),
    [
        pytest.param(bill(5, status="NEW"), bill(7, status="PAID"), [2], id="one key"),
        pytest.param([keyless("fees", of="a", cents="5")], [keyless("fees", of="a", cents="7")], [2], id="same words"),
        pytest.param([keyless("fees", of="a", cents="5")], [keyless("fees", of="b", cents="7")], [-5, 7], id="others"),
    ],
)
def test_an_amount_is_known_by_its_key_or_else_by_the_words_beside_it(before, after, moves):
    assert list(amounts.moves(before, after).values()) == moves


def test_only_steps_that_fit_as_well_as_the_best_are_alike():
    assert amounts.fit(by(-30), states(30, 40, 60, 90)) == Fit("dropped", steps=(0,), steps_alike=(3,))


@pytest.mark.parametrize(
    ("moved", "sums", "happened", "can_give"),
    [
        pytest.param(82, (41, 110), "repeated", True, id="a step is repeated twice"),
        pytest.param(83, (41, 110), "repeated", False, id="no repeats"),
        pytest.param(-110, (41, 110), "dropped", True, id="both are dropped"),
        pytest.param(-82, (41, 110), "dropped", False, id="no step is dropped twice"),
        pytest.param(30, (41, 30), "repeated", None, id="a step undoes another"),
        pytest.param(100_000, (1, 8), "repeated", None, id="too many ways"),
    ],
)
def test_whether_steps_can_give_an_amount(moved, sums, happened, can_give):
    assert amounts.can_give(by(moved), states(*sums), happened) is can_give
