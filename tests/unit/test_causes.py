"""Causes in constructed runs: variants of each mistake, runs that only look like one, and the limits."""

from dataclasses import replace

import pytest

from onceproof.harness.record.events import FaultBegins, FaultOutcome, OddRecordsSent, OutputsDisturbed
from onceproof.harness.record.results import Cause, CheckResult, Finding, InputRange, Reason
from onceproof.verifiers.causes import attribution, catalogue
from tests.unit.recorded_requests import STALLED, START, RecordedRequests, finding

CHECKPOINTS = {"position": "none", "ready": "log: x"}
TOO_LARGE, NOT_COORDINATOR, INVALID_TXN_STATE, FENCED = 10, 16, 48, 90


@pytest.fixture(autouse=True)
def no_error_is_logged(caplog):
    """An error leaves a finding without a cause, so it would pass for one without evidence."""
    yield
    assert not [each.message for each in caplog.get_records("call") if "not determined" in each.message]


def begun(**keys):
    run = RecordedRequests(**keys)
    run.transaction(range(10), offset=10)
    return run


def name(cause):
    return cause and cause.name


def test_a_revocation_is_told_with_the_times_of_the_timeline(tmp_path):
    run = begun()
    run.produce(range(10, 40))
    run.assign(1, [0])
    run.transaction(range(10, 40), offset=40, worker=1)
    run.end_transaction()
    assert run.cause(tmp_path, "duplicate", range(10, 40)) == Cause(
        name="transaction-spans-revocation",
        says="worker-0 lost partition 0 at 1.0 s with a transaction open, and committed it at 1.4 s; worker-1 "
        "processed the same 30 inputs at 1.1 s.",
        workers=[0, 1],
        first_at=pytest.approx(START + 0.9),
        last_at=pytest.approx(START + 1.4),
        advice=catalogue.ADVICE["transaction-spans-revocation"],
    )


def test_a_zombie_that_commits_first_explains_the_misplaced_outputs_of_its_successor(tmp_path):
    run = begun()
    run.produce(range(10, 20))
    run.assign(1, [0])
    run.transaction((), offset=20)
    run.transaction(range(10, 30), offset=30, worker=1)
    sample = {"topic": "output", "partition": 0, "offset": 20, "input": {"partition": 0, "offset": 10}}
    found = Finding(cls="offset-divergence", count=1, says="seen", samples=[sample])
    assert name(run.attribution(tmp_path).of_finding(found).cause) == "transaction-spans-revocation"


def test_a_revocation_after_the_commit_is_no_cause(tmp_path):
    run = begun()
    run.transaction(range(10, 20), offset=20)
    run.assign(1, [0])
    run.transaction(range(10, 20), offset=20, worker=1)
    assert run.cause(tmp_path, "duplicate", range(10, 20)) is None


def test_records_that_are_sent_after_their_revocation(tmp_path):
    run = begun()
    run.assign(0, [])
    run.assign(1, [0])
    run.transaction(range(10, 20), offset=20, worker=1)
    run.transaction(range(10, 20))
    assert "and committed a transaction with outputs of that" in run.cause(tmp_path, "duplicate", range(10, 20)).says


def test_a_partition_that_comes_back_is_read_into_the_open_transaction(tmp_path):
    run = begun()
    run.produce(range(10, 20))
    run.assign(0, [0])
    run.fetch_offset(0)
    run.transaction(range(10, 30), offset=30)
    assert name(run.cause(tmp_path, "duplicate", range(10, 20))) == "transaction-spans-revocation"


@pytest.mark.parametrize("offset", [None, 20])
def test_no_rewind(tmp_path, offset):
    run = begun()
    run.transaction(range(10, 20), offset=offset, end="abort")
    run.transaction(range(20, 30), offset=30)
    assert name(run.cause(tmp_path, "lost", range(10, 20))) == "no-rewind-after-abort"


@pytest.mark.parametrize("offset", [None, 20])
@pytest.mark.parametrize("dropped", [10, 15, 35])
def test_an_abort_with_a_rewind_is_not_the_cause_of_a_dropped_input(tmp_path, offset, dropped):
    run = begun()
    run.transaction(range(10, 20), offset=offset, end="abort")
    for first in (10, 20, 30):
        run.transaction([each for each in range(first, first + 10) if each != dropped], offset=first + 10)
    assert run.cause(tmp_path, "lost", [dropped]) is None


def test_a_buffer_that_is_sent_in_a_transaction_of_its_own(tmp_path):
    run = begun()
    run.transaction(range(10, 20), offset=20, end="abort")
    run.transaction(range(10, 20), offset=20)
    run.transaction(range(10, 30), offset=30)
    assert name(run.cause(tmp_path, "duplicate", range(10, 20))) == "buffer-kept-after-abort"


@pytest.mark.parametrize("repeated", [15, 20])
def test_an_abort_is_not_the_cause_of_another_repetition(tmp_path, repeated):
    run = begun()
    run.transaction(range(10, 20), offset=20, end="abort")
    for first in (10, 20):
        run.transaction(sorted([*range(first, first + 10), *[repeated] * (repeated // 10 == first // 10)]), first + 10)
    assert run.cause(tmp_path, "duplicate", [repeated]) is None


@pytest.mark.parametrize(("error", "anew", "cause"), [(None, False, True), (0, True, True), (0, False, False)])
def test_a_commit_is_redone_only_after_a_doubt(tmp_path, error, anew, cause):
    run = begun()
    run.transaction(range(10, 20), offset=20, error=error)
    if anew:
        run.init(0)
    run.transaction(range(10, 20), offset=20)
    assert name(run.cause(tmp_path, "duplicate", range(10, 20))) == ("commit-redone" if cause else None)


def test_a_restart_after_a_commit_without_offsets_is_no_redone_commit(tmp_path):
    run = RecordedRequests(position="none")
    run.transaction(range(20), offset=None)
    run.init(0)
    run.transaction(range(10, 30), offset=None)
    assert run.cause(tmp_path, "duplicate", range(10, 20)) is None


def test_a_transaction_is_committed_after_a_failed_send(tmp_path):
    run = begun()
    run.produce(range(10, 15), error=TOO_LARGE)
    run.transaction(range(15, 20), offset=20)
    cause = run.cause(tmp_path, "lost", range(10, 15))
    assert cause.name == "commit-after-failed-send" and "5 records" in cause.says and "MESSAGE_TOO_LARGE" in cause.says


@pytest.mark.parametrize(
    ("refused", "ends", "cause"),
    [(range(10, 20), False, "commit-after-failed-send"), (range(10, 15), False, None), (range(10, 20), True, None)],
)
def test_a_relay_without_offsets_goes_on_after_a_failed_send(tmp_path, refused, ends, cause):
    run = RecordedRequests(transactional=False, **CHECKPOINTS)
    run.produce(range(10), transactional=False)
    run.produce(refused, transactional=False, error=TOO_LARGE)
    if ends:
        run.end(0, code=1)
        run.start(0, init=False)
    run.produce(range(20, 100), transactional=False)
    found = run.cause(tmp_path, "lost", range(10, 20))
    assert name(found) == cause
    assert not found or "refused 10 records of worker-0" in found.says


@pytest.mark.parametrize(("outage", "cause"), [(True, "commit-after-failed-write"), (False, None)])
def test_a_relay_without_offsets_goes_on_after_an_outage(tmp_path, outage, cause):
    run = RecordedRequests(transactional=False, **CHECKPOINTS)
    run.produce(range(10), transactional=False)
    if not outage:
        run.produce(range(20, 50), transactional=False)
    since = run.wait(1)
    keys = {"fault": "0", "outputs": ["output"], "mode": "outage", "since": since, "reached": since}
    run.events.append(OutputsDisturbed(at=run.wait(1), **keys))
    run.produce(range(20 if outage else 50, 100), transactional=False)
    assert name(run.cause(tmp_path, "lost", range(10, 20))) == cause


@pytest.mark.parametrize(
    ("committed", "fetched", "cause"),
    [
        (10, 30, "checkpoint-ahead-of-outputs"),
        (20, 30, "checkpoint-ahead-of-outputs"),  # the group's offset is ahead too, but nobody resumes there
        (30, 30, "commit-ahead-of-outputs"),
        (None, 30, "checkpoint-ahead-of-outputs"),
        (None, 10, None),  # it never had them, so its successor began at the end of the log
    ],
)
def test_a_successor_resumes_behind_lost_inputs(tmp_path, committed, fetched, cause):
    run = RecordedRequests(transactional=False, **({} if committed else CHECKPOINTS))
    for offset in (0, 5, 10):
        run.fetch(offset)
    run.produce(range(10), transactional=False)
    run.fetch(fetched)
    if committed:
        run.commit_offset(committed, transactional=False)
    run.end(0)
    run.start(0, init=False)
    run.fetch(committed or 30)
    run.produce(range(30, 100), transactional=False)
    if committed:
        run.commit_offset(100, transactional=False)
    assert name(run.cause(tmp_path, "lost", range(10, 30))) == cause


@pytest.mark.parametrize(("asked", "cause"), [(True, "write-not-awaited"), (False, None)])
def test_a_commit_that_the_application_never_sent_is_not_its_mistake(tmp_path, asked, cause):
    run = begun()
    run.produce(range(10, 15))
    run.produce(range(15, 20), error=TOO_LARGE, answered=False)
    run.transaction((), offset=20)
    if not asked:
        run.requests.pop()
    run.end(0)
    run.start(0)
    run.transaction(range(20, 30), offset=30)
    assert name(run.cause(tmp_path, "lost", range(15, 20))) == cause


@pytest.mark.parametrize("aborts_first", [False, True])
def test_an_abort_of_an_acknowledged_commit_needs_no_rewind(tmp_path, aborts_first):
    run = begun()
    if aborts_first:  # it seeks back, and then a late copy of this abort ends the next transaction
        run.transaction(range(10, 20), offset=20, end="abort")
    run.transaction(range(10, 20), offset=20)
    run.batches[-1]["fate"] = "aborted"
    run.transaction(range(20, 30), offset=30)
    assert run.cause(tmp_path, "lost", range(10, 20)) is None


@pytest.mark.parametrize(("is_late", "cause"), [(True, None), (False, "buffer-kept-after-abort")])
def test_a_late_offset_that_joins_a_later_transaction_is_no_mistake_of_the_client(tmp_path, is_late, cause):
    run = begun()
    first_offset = run.requests[-2]
    run.transaction(range(10, 20), offset=20, end="abort")
    run.transaction(range(10, 20), offset=20)
    first_offset["answered"] = run.now - 0.05 if is_late else first_offset["answered"]
    run.transaction(range(10, 30), offset=30)
    assert name(run.cause(tmp_path, "duplicate", range(10, 20))) == cause


def test_a_failed_send_that_was_repeated_is_no_cause(tmp_path):
    run = begun()
    run.produce(range(11, 20), error=TOO_LARGE)
    run.transaction(range(11, 20), offset=20)
    assert run.cause(tmp_path, "lost", [10]) is None


def test_dropping_the_last_input_of_each_transaction_is_no_offset_too_high(tmp_path):
    run = RecordedRequests()
    for first in (0, 10, 20):
        run.transaction(range(first, first + 9), offset=first + 10)
    assert run.cause(tmp_path, "lost", [9, 19, 29]) is None


@pytest.mark.parametrize(("inputs", "cause"), [(20, "offset-too-low"), (100, None)])
def test_offsets_one_too_low_explain_a_stall_only_at_the_end_of_the_input(tmp_path, inputs, cause):
    run = RecordedRequests(inputs=inputs)
    for first in (0, 10):
        run.transaction(range(first, first + 10), offset=first + 9)
    run.stall()
    causes = run.attribution(tmp_path)
    assert name(causes.of_reason(Reason(kind="stalled", says=STALLED)).cause) == cause
    assert causes.of_reason(Reason(kind="stalled", says="replicas are not in sync")).cause is None
    first = Reason(kind="stalled", says="in other words", last_at=run.events[-1].at)
    assert name(causes.of_reason(first).cause) == cause


def stalled_behind(committed, without_input):
    run = RecordedRequests(inputs=20, transactional=False)
    run.without_input = without_input
    run.produce(sorted({*range(20)} - {*without_input}), transactional=False)
    run.commit_offset(committed, transactional=False)
    run.stall()
    return run


@pytest.mark.parametrize(
    ("committed", "gap", "cause"),
    [
        (10, range(10, 14), "gaps-in-offsets"),
        (16, range(10, 14), "gaps-in-offsets"),
        (9, range(10, 14), None),
        (15, range(10, 14), None),
        (10, (), None),
    ],
)
def test_a_commit_that_stays_at_a_gap_or_at_the_count_of_inputs(tmp_path, committed, gap, cause):
    causes = stalled_behind(committed, gap).attribution(tmp_path)
    assert name(causes.of_reason(Reason(kind="stalled", says=STALLED)).cause) == cause


@pytest.mark.parametrize(("committed", "cause"), [(10, "stuck-at-record"), (8, None)])
def test_a_tombstone_that_is_skipped_and_never_committed(tmp_path, committed, cause):
    run = stalled_behind(committed, [10])
    run.events.append(OddRecordsSent(fault="0-odd-records", topic="input", form="tombstone", places=[(0, 10)]))
    assert name(run.attribution(tmp_path).of_reason(Reason(kind="stalled", says=STALLED)).cause) == cause


@pytest.mark.parametrize(("recovery_s", "cause"), [(0.1, "stuck-at-record"), (None, None)])
def test_a_tombstone_is_named_only_after_the_recovery_from_another_fault(tmp_path, recovery_s, cause):
    run = stalled_behind(10, [10])
    run.events += [
        FaultBegins(at=START + 0.1, fault="0-kill", name="kill", open_transactions=[]),
        FaultOutcome(at=START + 0.2, fault="0-kill", says="kill", missing=None, recovery_s=recovery_s),
        OddRecordsSent(fault="1-odd-records", topic="input", form="tombstone", places=[(0, 10)]),
    ]
    assert name(run.attribution(tmp_path).of_reason(Reason(kind="stalled", says=STALLED)).cause) == cause


def test_offsets_that_are_a_transaction_late_are_not_one_too_low(tmp_path):
    run = RecordedRequests()
    for inputs in (range(10), [10], [11]):
        run.transaction(inputs, offset=inputs[0])
    run.end(0)
    run.start(0)
    run.transaction([11], offset=11)
    assert run.cause(tmp_path, "duplicate", [11]) is None


@pytest.mark.parametrize("transactional", [False, True])
def test_offsets_that_are_committed_before_their_outputs(tmp_path, transactional):
    run = RecordedRequests()
    for first in (0, 10, 20):
        run.commit_offset(first + 10, transactional=transactional)
        if transactional:
            run.end_transaction()
        if first != 10:
            run.transaction(range(first, first + 10))
            continue
        run.produce(range(10, 20))
        run.end(0)
        run.start(0)
    assert name(run.cause(tmp_path, "lost", range(10, 20))) == "offsets-outside-transaction"


def test_outputs_that_are_committed_before_their_offsets(tmp_path):
    run = RecordedRequests()
    run.transaction(range(10))
    run.commit_offset(10, transactional=False)
    run.transaction(range(10, 20))
    run.end(0)
    run.start(0)
    run.assign(0, [0])
    run.transaction(range(10, 30))
    run.commit_offset(30, transactional=False)
    assert name(run.cause(tmp_path, "duplicate", range(10, 20))) == "offsets-outside-transaction"


@pytest.mark.parametrize(("away_s", "cause"), [(11, "transaction-expired"), (2, None)])
def test_a_refused_commit_has_expired_only_after_the_time_out(tmp_path, away_s, cause):
    run = RecordedRequests(**CHECKPOINTS)
    run.transaction(range(10))
    run.produce(range(10, 20))
    run.end(0)
    run.wait(away_s)
    run.start(0, init=False)
    run.end_transaction(error=INVALID_TXN_STATE)
    run.init(0)
    run.transaction(range(20, 30))
    assert name(run.cause(tmp_path, "lost", range(10, 20))) == cause


@pytest.mark.parametrize(("committed", "cause"), [(False, "outputs-without-transaction"), (True, None)])
def test_outputs_without_a_transaction_before_and_after_their_offset(tmp_path, committed, cause):
    run = RecordedRequests(transactional=False)
    run.produce(range(10), transactional=False, answered=committed)
    if committed:
        run.commit_offset(10, transactional=False)
    run.end(0)
    run.start(0, init=False)
    run.produce(range(20), transactional=False)
    assert name(run.cause(tmp_path, "duplicate", range(10))) == cause


def wrong_rows(*ranges):
    of = [
        InputRange(happened=how, topic="input", partition=0, first=a, last=b, inputs=b - a + 1) for how, a, b in ranges
    ]
    found = {"count": 5, "reproduced": 5, "inputs": sum(each.inputs for each in of), "ranges": of}
    return Finding(cls="wrong-aggregate", says="seen", samples=[{"topic": "output"}], **found)


def test_a_replay_that_repeats_some_inputs_and_drops_others_tells_both(tmp_path):
    cause = begun().attribution(tmp_path).of_finding(wrong_rows(("dropped", 3, 3), ("repeated", 20, 29))).cause
    assert cause.says == (
        "Inputs were applied twice: the model gives these rows if it repeats 10 inputs (offsets 20 to 29 of partition "
        "0). That replay of the model also leaves out 1 input (offset 3 of partition 0)."
    )


@pytest.mark.parametrize(("calm_s", "cause"), [(5, "outputs-without-transaction"), (0, "inputs-reapplied")])
def test_an_outage_long_before_a_kill_does_not_hide_why_rows_were_written_again(tmp_path, calm_s, cause):
    run = RecordedRequests(transactional=False, output={"jdbc": "{database}"})
    since = run.wait(1)
    keys = {"fault": "0", "outputs": ["output"], "mode": "outage", "since": since, "reached": since}
    run.events.append(OutputsDisturbed(at=run.wait(1), **keys))
    run.wait(calm_s)
    run.commit_offset(10, transactional=False)
    run.end(0)
    run.start(0, init=False)
    run.commit_offset(100, transactional=False)
    assert name(run.attribution(tmp_path).of_finding(wrong_rows(("repeated", 10, 29))).cause) == cause


@pytest.mark.parametrize("crc", [None, 77], ids=["new-batch", "same-batch"])
def test_a_retry_of_a_living_process_is_not_a_kill(tmp_path, crc):
    run = RecordedRequests(transactional=False)
    run.produce(range(10), transactional=False, answered=False, crc=crc)
    run.produce(range(10), transactional=False, crc=crc)
    run.end(0)
    assert name(run.cause(tmp_path, "duplicate", range(10))) == "retry-after-lost-answer"


@pytest.mark.parametrize(("moved", "cause"), [(False, "shared-transactional-id"), (True, None)])
@pytest.mark.parametrize("kind", ["workload-error", "stalled"])
def test_an_id_that_moves_with_its_partition_is_not_shared(tmp_path, kind, moved, cause):
    run = begun()
    run.start(1, "id-0", init=False)
    if moved:
        run.assign(1, [0])
    run.init(1)
    run.produce(range(10, 20), error=FENCED)
    run.end(0, code=1)
    run.stall()
    assert name(run.attribution(tmp_path).of_reason(Reason(kind=kind, says=STALLED)).cause) == cause


def test_a_partition_that_moves_to_the_fenced_process_afterwards_is_no_hand_over(tmp_path):
    run = begun()
    run.start(1, "id-0", init=False)
    run.assign(1, [1])
    run.init(1)
    run.assign(0, [1])
    run.produce(range(10, 20), error=FENCED)
    run.end(0, code=1)
    reason = Reason(kind="workload-error", says="ended")
    assert name(run.attribution(tmp_path).of_reason(reason).cause) == "shared-transactional-id"


def test_an_earlier_fencing_is_not_the_cause_of_a_later_crash(tmp_path):
    run = begun()
    run.start(1, "id-0")
    run.produce(range(10, 20), error=FENCED)
    run.end(0, code=1)
    run.start(0)
    run.transaction(range(10, 20), offset=20)
    run.end(0, code=1)
    assert run.attribution(tmp_path).of_reason(Reason(kind="workload-error", says="ended")).cause is None


def not_rewound(**keys):
    """Inputs 0..14 are dropped for no visible reason, and 20..39 and 50..59 after aborts."""
    run = RecordedRequests(**keys)
    run.transaction(range(15, 20), offset=20)
    for aborted, committed in ((range(20, 40), range(40, 50)), (range(50, 60), range(60, 70))):
        run.transaction(aborted, end="abort")
        run.transaction(committed, offset=committed.stop)
    return run


LOST = [*range(15), *range(20, 40), *range(50, 60)]


def test_inputs_beyond_the_samples_are_examined_and_the_share_is_said(tmp_path):
    says = not_rewound().cause(tmp_path, "lost", LOST).says
    assert says.endswith("past 20 inputs without an output. This mistake explains 30 of the 45 inputs.")


def test_with_a_filter_only_the_samples_are_examined(tmp_path):
    run = not_rewound()
    assert run.cause(tmp_path, "lost", range(0, 15, 2)) is None, "the aborts are about other inputs"
    assert run.cause(tmp_path, "lost", LOST[::3]).says.endswith("This mistake explains 5 of the 10 samples.")


def test_of_very_many_symptoms_only_the_samples_are_examined(tmp_path, monkeypatch):
    monkeypatch.setattr(attribution, "SYMPTOMS_MAX", 2)
    assert not_rewound().cause(tmp_path, "lost", LOST) is None


def test_a_run_that_is_too_large_has_no_causes(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(attribution, "RECORDS_MAX", 99)
    assert not_rewound().cause(tmp_path, "lost", LOST) is None
    assert "causes are not sought in more than 99 records" in caplog.text


def test_an_error_leaves_the_finding_as_it_is_and_is_logged(tmp_path, caplog):
    run, found = not_rewound(), finding("lost", LOST)
    run.requests[-1]["request"] = "{"
    assert run.attribution(tmp_path).of_finding(found) == found
    assert "the cause of lost was not determined: json.decoder.JSONDecodeError" in caplog.text
    caplog.clear()


def test_nothing_is_read_without_a_finding(tmp_path, caplog):
    causes, check = not_rewound().attribution(tmp_path), CheckResult(name="order", claim="")
    (tmp_path / "tables/requests.parquet").write_text("damaged")
    reason = Reason(kind="vacuous", says="no fault")
    assert (causes.of_check(check), causes.of_reason(reason), caplog.text) == (check, reason, "")


def test_a_run_without_requests_has_no_causes(tmp_path, caplog):
    causes = not_rewound().attribution(tmp_path)
    (tmp_path / "tables/requests.parquet").unlink()
    assert (causes.of_finding(finding("lost", LOST)).cause, caplog.text) == (None, "")


def test_a_line_begins_with_the_cause_and_counts_inputs_and_surplus_apart():
    cause = Cause(name="commit-redone", says="It was redone.")
    found = Finding(cls="duplicate", count=2490, says="too many", inputs=830, surplus=1660)
    assert found.line == "duplicate × 1,660: too many (830 inputs have 1,660 surplus outputs)"
    assert replace(found, cause=cause, inputs=1, surplus=1).line == (
        "duplicate × 1: It was redone. Seen: too many (1 input was written twice)"
    )
    zombie = Finding(cls="zombie-write", count=2, says="late", inputs=97, surplus=97)
    assert zombie.line == "zombie-write × 2: late (97 inputs were written twice)"
    assert Reason(kind="stalled", says="lag 1", cause=cause).line == "stalled: It was redone. Seen: lag 1"


def test_a_line_counts_inputs_and_missing_outputs_apart():
    found = Finding(cls="lost", count=20, says="no output", inputs=10)
    assert found.line == "lost × 20: no output (20 outputs of 10 inputs)"
    assert replace(found, inputs=20).line == "lost × 20: no output"


def test_gaps_with_one_sentence_are_added_up(tmp_path):
    run = begun()
    run.produce([12, 15], error=TOO_LARGE)
    run.transaction([10, 11, 13, 14, 16, 17, 18, 19], offset=20)
    says = run.cause(tmp_path, "lost", [12, 15]).says
    assert says.endswith("past 1 input without an output. This mistake explains all 2 inputs.")


@pytest.mark.parametrize("error", [0, NOT_COORDINATOR])
def test_an_offset_takes_effect_although_its_coordinator_resigns(tmp_path, error):
    run = RecordedRequests(transactional=False)
    run.produce(range(10), transactional=False)
    run.commit_offset(30, transactional=False, error=error)
    run.end(0)
    run.start(0, init=False)
    run.fetch(30)
    run.produce(range(30, 100), transactional=False)
    run.commit_offset(100, transactional=False)
    assert name(run.cause(tmp_path, "lost", range(10, 30))) == "commit-ahead-of-outputs"
