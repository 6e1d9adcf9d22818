"""When an application counts as having given up on an output that fails."""

import time
from functools import partial
from types import SimpleNamespace

import pytest

from onceproof.faults._recovery import Recovery
from onceproof.harness.model.workload import Claim
from onceproof.harness.record.events import CallsAnswered, Outcome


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


@pytest.mark.parametrize(
    ("acknowledged", "waited_s", "until_rejected", "ends_early"),
    [([], 0.1, True, True), ([0], 0.1, True, False), ([], 0.1, False, False), ([], 5.0, True, False)],
)
def test_an_outage_may_end_when_every_request_is_rejected(acknowledged, waited_s, until_rejected, ends_early):
    answers = CallsAnswered(at=time.monotonic() + 60, t=0.0, n=1, workers=acknowledged, failed=[0], waited_s=waited_s)
    pipeline = SimpleNamespace(claim=Claim(transactional=False, position="none"))
    workers = SimpleNamespace(incarnations=SimpleNamespace(workers=[0]))
    noted = []
    recovery = SimpleNamespace(
        id="0-fail-output",
        context=SimpleNamespace(workers=workers, names=SimpleNamespace(pipeline=pipeline), note=noted.append),
        of=lambda kind: [answers] * (kind is CallsAnswered),
        idle=time.sleep,
    )
    recovery.until = partial(Recovery.until, recovery)
    Recovery.await_giving_up(recovery, 0.5, until_rejected=until_rejected)
    assert [event.what for event in noted] == ["ended-early"] * ends_early
