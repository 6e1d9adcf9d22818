"""The cause of a trial's damage follows from its recorded operations and its difference."""

from decimal import Decimal

import pytest

from onceproof.harness.episodes.differences import Difference
from onceproof.harness.episodes.effect import Effect
from onceproof.harness.episodes.shared import SharedDifference, Total
from onceproof.harness.record.history import Events
from onceproof.verifiers.evidence import trial_causes
from tests.unit.made_trials import trial_ended

PAY = "api: POST /pay"
COMMIT = "OffsetCommit of orders"
LOST = Difference(output="api", cls="lost", happened="dropped")
REPEAT = Difference(output="api", cls="duplicate", happened="repeated")
SURPLUS = Difference(output="api", cls="duplicate")
STOCK = SharedDifference(
    total=Total(Effect("stock", "", "{}"), "left"), step=Decimal(-1), expected=Decimal(5), actual=Decimal(4)
)


@pytest.mark.parametrize(
    ("trial", "operations", "difference", "cause"),
    [
        (f"kill before {PAY}", [f"{PAY}* -> withhold", f"{COMMIT}*"], LOST, "gap-between-writes"),
        (f"refuse {PAY}", [f"{PAY}* -> answer", f"{COMMIT}*"], LOST, "failure-not-retried"),
        (f"lose the response to {PAY}", [f"{PAY}* -> drop-response", f"{PAY}*"], SURPLUS, "write-not-idempotent"),
        (f"lose the response to {PAY}", [f"{PAY}* -> drop-response", f"{COMMIT}*"], SURPLUS, "damaged-in-trial"),
        (f"take over before {PAY}", [f"{PAY}* -> hold", f"{PAY}*", f"{COMMIT}*"], STOCK, "successor-overlaps"),
    ],
)
def test_the_cause_of_a_trial(trial, operations, difference, cause):
    event = trial_ended(f"1: {trial}", *operations, usual=[PAY, COMMIT])
    assert trial_causes.cause_of(event, difference).name == cause


@pytest.mark.parametrize(
    ("read", "difference", "cause"),
    [
        ("SELECT FROM stock", STOCK, "lost-update"),
        ("SELECT FROM prices+stock", STOCK, "lost-update"),
        ("SELECT FROM prices", STOCK, "damaged-in-trial"),
        ("cache: GET stock", STOCK, "damaged-in-trial"),
        ("SELECT FROM stock", LOST, "damaged-in-trial"),
    ],
)
def test_a_lost_update_needs_a_wrong_total_and_a_read_of_what_was_written(read, difference, cause):
    event = trial_ended("1: overlap before UPDATE stock", read, "UPDATE stock* -> hold", read, "UPDATE stock*")
    assert trial_causes.cause_of(event, difference).name == cause


def test_an_exact_repeat_needs_no_recorded_write():
    event = trial_ended(f"1: kill before {COMMIT}", f"{COMMIT}* -> withhold", f"{COMMIT}*", usual=[COMMIT])
    assert trial_causes.cause_of(event, REPEAT).name == "write-not-idempotent"


def test_a_wrong_total_is_not_blamed_on_a_trial_after_which_it_was_only_late():
    late = trial_ended(f"1: refuse {PAY}", f"{PAY}* -> answer", totals=["stock"])
    wrong = trial_ended(f"1: take over before {PAY}", f"{PAY}* -> hold", totals=["stock"], episodes=[2])
    assert trial_causes.Trials(Events([late, wrong])).of((None, STOCK)) == wrong
