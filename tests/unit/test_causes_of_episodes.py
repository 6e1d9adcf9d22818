"""Causes that follow from the samples of damaged episodes under load, and from the commits around them."""

from dataclasses import replace

import pytest

from onceproof.harness.record.events import FaultHealed, FaultTarget
from onceproof.harness.record.results import Finding, InputRange
from tests.unit.recorded_requests import RecordedRequests


def place(offset):
    return {"topic": "input", "partition": 0, "offset": offset}


def wrong_rows(*samples):
    whole = [{"topic": "output", "partition": -1, "offset": -1, **sample} for sample in samples]
    return Finding(cls="wrong-aggregate", count=len(whole), says="seen", samples=whole)


OVERWRITTEN = {"input": place(14), "superseded": place(12)}


def cause_of(run, folder, *samples):
    return run.attribution(folder).of_finding(wrong_rows(*samples)).cause


def committing(*offsets):
    run = RecordedRequests(transactional=False, position="group")
    run.fetch(0)
    for offset in offsets:
        run.commit_offset(offset, transactional=False)
    return run


def test_the_older_of_two_inputs_in_one_batch_has_won(tmp_path):
    cause = cause_of(committing(10, 20), tmp_path, OVERWRITTEN)
    assert cause.name == "older-value-wins"
    assert cause.says.startswith("An older value won: offsets 12 and 14 of partition 0 have one key")


def test_it_has_not_if_they_were_committed_apart_or_another_sample_has_no_older_input(tmp_path):
    assert cause_of(committing(13, 20), tmp_path / "apart", OVERWRITTEN) is None
    assert cause_of(committing(10, 20), tmp_path / "other", OVERWRITTEN, {"input": place(15)}) is None


def test_nor_if_its_process_ended_right_after_that_commit(tmp_path):
    run = committing(10, 20)
    run.end(0)
    assert cause_of(run, tmp_path, OVERWRITTEN) is None


def test_a_paused_instance_has_overwritten_what_its_successor_committed(tmp_path):
    run = committing(10)
    run.events.append(FaultTarget(at=run.wait(0.1), fault="0-pause-worker", role="worker-0", incarnation=1))
    run.commit_offset(20, worker=1, transactional=False)
    run.events.append(FaultHealed(at=run.wait(1), fault="0-pause-worker", name="pause-worker"))
    cause = cause_of(run, tmp_path, OVERWRITTEN)
    assert (cause.name, cause.workers) == ("zombie-overwrite", [0, 1])
    assert "version" in cause.advice


@pytest.mark.parametrize(("happened", "name"), [("repeated", "inputs-reapplied"), ("dropped", "state-lost")])
def test_amounts_that_name_no_input_need_a_restart(tmp_path, happened, name):
    run = committing(10)
    assert cause_of(run, tmp_path / "calm", {"happened": happened}) is None
    run.end(0)
    run.start(0, init=False)
    run.fetch(10)
    assert cause_of(run, tmp_path / "restart", {"happened": happened}).name == name
    assert cause_of(run, tmp_path / "of a model", {"happened": happened, "numbers": [12]}) is None


@pytest.mark.parametrize(("written", "is_lost_state"), [(60, True), (20, False)])
@pytest.mark.parametrize("filtered", [None, 33])
def test_inputs_that_have_their_outputs_were_not_dropped(tmp_path, filtered, written, is_lost_state):
    """The totals lack inputs 20 to 59, after which the process was killed."""
    run = RecordedRequests()
    for first in range(0, written, 10):
        run.fetch(first)
        run.transaction([offset for offset in range(first, first + 10) if offset != filtered], offset=first + 10)
        run.wait(1)
    run.end(0)
    run.start(0)
    run.fetch(60)
    run.transaction(range(60, 70), offset=70)
    dropped = InputRange(happened="dropped", topic="input", partition=0, first=20, last=59, inputs=40, fault="")
    finding = wrong_rows({"input": place(20), "happened": "dropped", "numbers": [20]})
    finding = replace(finding, inputs=40, reproduced=1, ranges=[dropped])
    cause = run.attribution(tmp_path).of_finding(finding).cause
    assert cause.name == ("state-lost" if is_lost_state else "inputs-dropped")
