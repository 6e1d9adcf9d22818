"""Rules of `harness/episodes/outcome.py` on runs of two or three episodes, on both sides of their borders."""

from collections import Counter

import pytest

from onceproof.harness.episodes import outcome
from onceproof.harness.episodes.finality import HELD_S, MISSING_S
from onceproof.harness.episodes.outcome import Outcome
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.reading import Effects
from tests.unit.small_standards import TABLES, verdicts, writing
from tests.unit.two_orders import OF_LOAD, effect, episode, lost

ORDER = effect("orders", "a", status="DONE")
PLACED = effect("placed", "a")
RIGHT = [ORDER, PLACED]
CANCELLED = [effect("orders", "a", status="CANCELLED"), PLACED]
PENDING = [effect("orders", "a", status="PENDING"), PLACED]
CANCELS = {"endings": {"orders.status": ["CANCELLED"]}}
CHECKED = CANCELS | {"has_invariants": True}
WRONG_STOCK = [("stock", "wrong-aggregate")]


def stock(sold):
    return effect("stock", "all", sold=str(sold))


def judged(*episodes, sold=None, promised=None, is_late=False, ends=None, **run):
    """Return the outcome of episodes of one step, each of which should sell ten. `ends` has how their calls ended."""
    sells_ten = {"shared_before": [(stock(-10), 1)], "shared_after": [(stock(0), 1)]}
    measured = writing(RIGHT, statuses=[200], follows=[[]], is_late=is_late, **sells_ten)
    of_episodes = dict(enumerate(episodes, OF_LOAD))
    shared = Counter([stock(10 * len(episodes) if sold is None else sold)])
    effects = Effects(tables=TABLES, of_episodes=of_episodes, shared=shared)
    endings = zip(of_episodes, ends or [""] * len(episodes), strict=True)
    copies = [episode(number, length=1, ending=ending) for number, ending in endings]
    return outcome.of_run(measured, Promises(always_finishes=True, **(promised or {})), copies, effects, **run)


@pytest.mark.parametrize(("suspects", "damaged"), [(None, [OF_LOAD]), ({OF_LOAD}, [OF_LOAD]), (set(), [])])
def test_all_episodes_are_compared_unless_the_suspects_are_known(suspects, damaged):
    assert [copy.episode for copy, _ in judged([ORDER], suspects=suspects).damages] == damaged


def test_each_allowed_difference_is_counted_once_and_no_other_is():
    found = judged([PLACED, PLACED], promised={"default": "at-least-once"})
    assert verdicts(found.differences) == [("orders", "lost")]
    assert found.allowed == {"placed": 1}


@pytest.mark.parametrize(("ending", "verdict"), [("rejected", "phantom"), ("unknown", "differs")])
def test_only_a_rejected_call_shows_that_a_rejection_can_leave_nothing(ending, verdict):
    found = judged([PLACED], [], sold=0, ends=["rejected", ending])
    assert verdicts(difference for _, difference in found.damages) == [("placed", verdict)]


@pytest.mark.parametrize(("promised", "found"), [(CANCELS, [("bills", "amounts-of-ending")] * 2), (CHECKED, [])])
def test_episodes_with_one_ending_must_have_the_same_amounts_unless_invariants_check_them(promised, found):
    refunded = [[*CANCELLED, effect("bills", "a", refund=cents)] for cents in ("100", "200")]
    assert verdicts(judged(*refunded, promised=promised).differences) == found


@pytest.mark.parametrize(
    ("has", "run", "found"),
    [
        pytest.param(RIGHT, {}, WRONG_STOCK, id="usual"),
        pytest.param(RIGHT, {"is_late": True}, [], id="a late standard"),
        pytest.param(RIGHT, {"promised": CHECKED}, WRONG_STOCK, id="invariants alone"),
        pytest.param(CANCELLED, {"promised": CANCELS}, WRONG_STOCK, id="another ending alone"),
        pytest.param(CANCELLED, {"promised": CHECKED}, [], id="another ending that invariants check"),
    ],
)
def test_totals_are_compared_unless_nothing_says_where_they_should_be(has, run, found):
    assert verdicts(judged(has, sold=1000, **run).shared) == found


@pytest.mark.parametrize(
    ("has", "run", "sold", "doubts"),
    [
        pytest.param(RIGHT, {}, 0, set(), id="at rest"),
        pytest.param(RIGHT, {"unprocessed": {OF_LOAD}}, 0, {"not-processed"}, id="an uncommitted step"),
        pytest.param(RIGHT, {"unprocessed": {OF_LOAD}}, 20, set(), id="which adds nothing twice"),
        pytest.param(PENDING, {}, 0, {"may-come"}, id="another state"),
        pytest.param(CANCELLED, {"promised": CANCELS}, 0, {"ends-otherwise"}, id="an allowed ending"),
        pytest.param(CANCELLED, {"promised": CANCELS}, 20, {"ends-otherwise"}, id="which may count a compensation"),
    ],
)
def test_an_open_episode_leaves_its_share_of_a_total_open(has, run, sold, doubts):
    (found,) = judged(has, sold=sold, **run).shared
    assert found.doubts == doubts


@pytest.mark.parametrize(("doubts", "first_final_s"), [(set(), MISSING_S), ({"differs"}, HELD_S)])
def test_only_a_difference_without_a_doubt_can_end_a_wait_early(doubts, first_final_s):
    differences = [lost(patience_s=MISSING_S, doubts=frozenset(doubts)), lost("bills", patience_s=HELD_S)]
    found = Outcome(damages=[(episode(), difference) for difference in differences], shared=[], allowed={})
    assert found.first_final_s == first_final_s
