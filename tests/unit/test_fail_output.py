"""When an application counts as having given up on an output that fails."""

import time
from functools import partial
from types import SimpleNamespace

import pytest

from onceproof.faults._recovery import Recovery
from onceproof.harness.model.workload import Claim
from onceproof.harness.record.events import Outcome


@pytest.mark.parametrize(
    ("transactional", "position", "ends_early"), [(False, "group", True), (True, "none", True), (False, "none", False)]
)
def test_fetches_do_not_end_an_outage(transactional, position, ends_early):
    progress = SimpleNamespace(type="ok", at=time.monotonic() + 60, worker=0)
    pipeline = SimpleNamespace(claim=Claim(transactional=transactional, position=position))
    workers = SimpleNamespace(incarnations=SimpleNamespace(workers=[0]))
    waits = []
    recovery = SimpleNamespace(
        id="0-fail-output",
        context=SimpleNamespace(workers=workers, names=SimpleNamespace(pipeline=pipeline)),
        of=lambda kind: [progress] * (kind is Outcome),
        idle=lambda seconds: waits.append(time.sleep(seconds)),
    )
    recovery.until = partial(Recovery.until, recovery)
    Recovery.await_giving_up(recovery, 0.5)
    assert (not waits) == ends_early
