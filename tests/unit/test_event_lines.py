"""What became of a fault is told in a sentence, without the keys of its table."""

import pytest

from onceproof.harness.record.events import FaultOutcome
from onceproof.run.event_lines import line_of

KILL = {"fault": "4-kill-worker", "says": "kill-worker (worker-0, skip session, at begun)", "missing": None}


@pytest.mark.parametrize(
    ("fields", "line"),
    [
        ({"recovery_s": 1.72}, "the application has recovered from fault 4-kill-worker in 1.7 s"),
        (
            {"recovery_s": 5, "crashes": 1},
            "the application has recovered from fault 4-kill-worker in 5.0 s; it had exited once",
        ),
        ({"crashes": 2}, "fault 4-kill-worker has struck the application; it had exited 2 times"),
        ({"reason": "worker-0 waits"}, "the application has not recovered from fault 4-kill-worker"),
        ({"missing": "worker-0 did not run"}, "fault 4-kill-worker has not taken effect: worker-0 did not run"),
        ({"fault": "0-sweep"}, ""),
    ],
)
def test_the_outcome_of_a_fault(fields, line):
    assert line_of(FaultOutcome(**KILL | fields)) == line
