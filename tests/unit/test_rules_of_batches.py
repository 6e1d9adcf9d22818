"""Rules of `harness/episodes/batches.py` on a call that writes two records, on both sides of their borders."""

import pytest

from onceproof.harness.episodes.batches import Batches
from onceproof.harness.episodes.promises import Promises
from tests.unit.small_standards import TABLES, verdicts, writing
from tests.unit.two_orders import effect, lost

STEPS = ([effect("placed", "a")], [effect("placed", "b"), effect("placed", "c")])
OPEN = [("placed", "part-of-batch")]


def left_of(difference, **measured):
    batches = Batches(writing(*STEPS, **measured), Promises(default="at-least-once"), TABLES)
    return verdicts(batches.after_cut(1, [difference]))


@pytest.mark.parametrize(
    ("difference", "left"),
    [
        pytest.param(lost(), [], id="its own loss"),
        pytest.param(lost(order="a"), [("placed", "lost")], id="an earlier loss"),
        pytest.param(lost(cls="duplicate"), [("placed", "duplicate")], id="a duplicate"),
        pytest.param(lost(cls="corrupted"), OPEN, id="other text"),
    ],
)
def test_a_cut_batch_excuses_only_the_loss_of_its_own_records(difference, left):
    assert left_of(difference) == left


@pytest.mark.parametrize("measured", [{"emptied": ["outbox"]}, {"shared_outputs": ["stock"]}])
def test_a_cut_batch_is_open_if_its_call_may_write_to_an_outbox_or_a_total(measured):
    assert left_of(lost(), **measured) == OPEN
