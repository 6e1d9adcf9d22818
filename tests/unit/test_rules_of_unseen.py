"""Rules of `harness/episodes/unseen.py` on constructed episodes, on both sides of their borders."""

import pytest

from onceproof.harness.episodes.effect import GENERATED_ID, REPEATED, UNSTORED_ID
from onceproof.harness.episodes.promises import Promises
from onceproof.harness.episodes.unseen import UnseenCalls
from tests.unit.small_standards import READS, TABLES, keyless, response, verdicts, writing
from tests.unit.two_orders import RESPONSES, effect, episode

ORDER = effect("orders", "a")
READ = response(1, READS)
RETRIED = episode(length=1, retried=True)
SHARES_STOCK = {"shared_outputs": ["stock"]}
UNANSWERED = [(RESPONSES, "unanswered")]


def unseen(copy, measured, has=(), **promised):
    return verdicts(UnseenCalls(measured, Promises(**promised), TABLES).differences(copy, has))


def after_a_call_with(changes, **fields):
    return writing([response(0), *changes], [response(1)], follows=[[], [0]], **fields)


@pytest.mark.parametrize(("status", "found"), [(404, UNANSWERED), (0, [])])
def test_only_a_rejection_with_a_response_suggests_that_an_earlier_call_is_forgotten(status, found):
    assert unseen(episode(ending="rejected", status=status), after_a_call_with([ORDER])) == found


@pytest.mark.parametrize(
    ("measured", "found"),
    [
        pytest.param(after_a_call_with([]), UNANSWERED, id="nothing shows it"),
        pytest.param(after_a_call_with([ORDER]), [], id="a row shows it"),
        pytest.param(after_a_call_with([], **SHARES_STOCK), [], id="a total shows it"),
    ],
)
def test_a_call_before_an_unanswered_one_may_be_forgotten_if_no_effect_shows_it(measured, found):
    assert unseen(episode(ending="unknown"), measured) == found


@pytest.mark.parametrize(
    ("cells", "waivers", "found"),
    [
        pytest.param({REPEATED: "true"}, [], [(RESPONSES, "differs")], id="a retry"),
        pytest.param({REPEATED: "true"}, [RESPONSES], [], id="waived"),
        pytest.param({}, [], [], id="a first response, which its match compares"),
    ],
)
def test_a_retry_that_gets_an_id_which_is_stored_nowhere_is_open(cells, waivers, found):
    measured = writing([response(0, id=GENERATED_ID), ORDER], stored_ids=[(RESPONSES, "id")])
    has = [response(0, id=UNSTORED_ID, **cells), ORDER]
    assert unseen(RETRIED, measured, has, waivers=waivers) == found


@pytest.mark.parametrize(
    ("change", "fields", "found"),
    [
        pytest.param(READ, {}, UNANSWERED, id="a read by that id"),
        pytest.param(READ, SHARES_STOCK, [], id="a total"),
        pytest.param(READ, {"untouched": [response(1, READS, status="404 Not Found")]}, [], id="a read by a given id"),
        pytest.param(keyless(READS, name="‹a›"), {}, [], id="an element of a list"),
        pytest.param(ORDER, {}, [], id="a row"),
    ],
)
def test_a_retry_may_hide_a_repeat_if_only_the_id_in_its_response_leads_to_its_effects(change, fields, found):
    assert unseen(RETRIED, writing([response(0), change], **fields)) == found
