"""Rules of `harness/episodes/doubts.py` on constructed differences, on both sides of their borders."""

import pytest

from onceproof.harness.episodes import histories
from onceproof.harness.episodes.copies import STANDARD
from onceproof.harness.episodes.doubts import Doubts
from onceproof.harness.episodes.effect import REPEATED
from onceproof.harness.episodes.histories import End
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import Effects
from tests.unit.small_standards import TABLES, response, writing
from tests.unit.two_orders import OF_LOAD, RESPONSES, effect, episode, lost, standard

BILL = effect("bills", "b")
NO_BILL = lost("bills")
BILL_TWICE = lost("bills", cls="duplicate", happened="repeated", missing=(), extra=(BILL,))


def doubts_of(difference, *, measured=None, has=(), unread=(), damages=(), **promised):
    effects = Effects(tables=TABLES, of_episodes={OF_LOAD: list(has)}, unread=frozenset(unread))
    doubts = Doubts(measured or standard(), Promises(**promised), effects, damages)
    return next(doubts.add(episode(), [difference])).doubts


@pytest.mark.parametrize(("unread", "doubts"), [("bills", {"unread"}), ("orders", set())])
def test_an_output_that_could_not_be_read_leaves_only_its_own_differences_open(unread, doubts):
    assert doubts_of(NO_BILL, unread=[unread]) == doubts


@pytest.mark.parametrize("difference", [NO_BILL, BILL_TWICE])
@pytest.mark.parametrize(("independent", "doubts"), [(False, {"varies"}), (True, set())])
def test_an_effect_that_varies_in_the_standard_is_open_unless_episodes_are_independent(difference, independent, doubts):
    assert doubts_of(difference, measured=standard(unsteady=[BILL]), independent=independent) == doubts


@pytest.mark.parametrize(
    ("of_standard", "difference", "doubts"),
    [(NO_BILL, NO_BILL, {"deleted"}), (NO_BILL, BILL_TWICE, set()), (BILL_TWICE, NO_BILL, set())],
)
def test_only_a_loss_of_the_standards_rows_leaves_others_open_and_only_losses(of_standard, difference, doubts):
    assert doubts_of(difference, damages=[(episode(STANDARD), of_standard)]) == doubts


@pytest.mark.parametrize(("route", "doubts"), [(RESPONSES, set()), ("stock-api POST /products", {"other-response"})])
def test_a_retry_is_acknowledged_by_what_a_retry_of_that_same_call_gets_without_faults(route, doubts):
    retry = histories.one_at_a_time([0, 1, 1])
    end = End(history=retry, effects=[response(1, route, created="false")], statuses=[200] * 3, withheld=[])
    measured = writing([], [response(1, created="true"), BILL], ends=[end])
    has = [response(1, created="false", **{REPEATED: "true"})]
    assert doubts_of(NO_BILL, measured=measured, has=has) == doubts
