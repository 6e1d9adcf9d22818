"""A paused instance is resumed before the time-out of its transaction would fence it."""

import time
from types import SimpleNamespace

import pytest

from onceproof.faults.workers import _takeover


@pytest.mark.parametrize(
    ("timeout_s", "paused_s", "spare_s"),
    [(60, 7, 5), (10, 7, 1), (10, 9, 0), (10, 45, 5), (0, 7, 5)],
    ids=["far", "near", "imminent", "timed out", "no transactions"],
)
def test_the_wait_for_further_commits_ends_before_the_transaction(timeout_s, paused_s, spare_s):
    context = SimpleNamespace(workers=SimpleNamespace(transaction_timeout_s=timeout_s))
    assert _takeover._spare_s(context, time.monotonic() - paused_s) == pytest.approx(spare_s, abs=0.5)
