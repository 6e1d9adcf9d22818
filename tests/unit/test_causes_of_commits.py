"""Causes in the commits of a store, in constructed runs: each mistake, and runs that only look like one."""

from dataclasses import replace

import pytest

from onceproof.harness.record.events import FaultBegins, FaultHealed, FaultTarget, ObjectChanged
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import Cause, Finding
from onceproof.harness.record.store_history import DamagedFile, StoreHistory
from onceproof.report import commits
from onceproof.report.stored_run import StoredRun
from onceproof.report.story import Story
from onceproof.verifiers.evidence import commit_anomalies
from tests.unit.recorded_commits import CHECKPOINTS, RecordedCommits
from tests.unit.recorded_requests import RecordedRequests, finding
from tests.unit.test_causes import name, no_error_is_logged  # noqa: F401

BATCH = range(10, 20)


def begun(**keys):
    run = RecordedCommits(**keys)
    run.fetch(0)
    run.commit(range(10), batch="0")
    return run


def cause(run, folder, cls="duplicate", inputs=BATCH, end=range(20, 100)):
    if end:
        run.commit(end, batch="9")
    return run.attribution(folder).of_finding(finding(cls, inputs)).cause


def late_commit():
    run = begun()
    held = run.send(BATCH, batch="1", named=False)
    run.answer(held, None)
    run.restart()
    first = run.send(BATCH, batch="1", named=False)
    run.deliver(held)
    run.deliver(first, 409)
    run.answer(first, 409)
    run.commit(batch="1", file="part-2", named=False)
    return run


def test_a_late_commit_and_its_successor(tmp_path):
    found = cause(late_commit(), tmp_path)
    assert (found.name, found.workers) == ("commit-applied-twice", [0])
    assert found.says == (
        "A commit was applied twice: output got batch 1, with the rows of 10 inputs of partition 0, twice. worker-0 "
        "sent request 2 at 1.0 s and was killed at 1.2 s; that request took effect late, at 1.5 s as commit 101. For "
        "the same rows, its next process sent request 3 at 1.4 s, was refused with 409, and did not recognise the "
        "commit that had come between: it sent request 4 at 1.8 s, which took effect at 1.9 s as commit 103."
    )


def test_the_report_tells_what_became_of_each_request(tmp_path):
    (run := late_commit()).compact()
    run.attribution(tmp_path)
    assert [(each.outcome, each.fate) for each in commits.of(tmp_path, Events(run.events))] == [
        ("committed", "takes effect as commit 100"),
        ("indeterminate", "is held for 0.5 s and takes effect as commit 101; its sender gets no answer"),
        ("aborted", "is refused with 409"),
        ("committed", "takes effect as commit 103"),
        ("committed", "takes effect as commit 93"),
    ]


def overtaken(reported_first):
    """A held commit gets 409, because one that was sent later has come first. Either may be reported first."""
    run = begun()
    held, winner = run.send(BATCH, batch="1"), run.send(BATCH, batch="1")
    for each, status in sorted([(winner, 200), (held, 409)], key=lambda each: each[1] != reported_first):
        run.deliver(each, status)
        run.now -= 0.09
    run.answer(winner)
    run.answer(held, 409)
    return run


@pytest.mark.parametrize(
    ("make", "winner"),
    [(late_commit, "commit 101"), (lambda: overtaken(200), "commit 102"), (lambda: overtaken(409), "commit 102")],
)
def test_a_refusal_is_told_after_the_commit_that_caused_it(tmp_path, make, winner):
    (made := make()).attribution(tmp_path)
    run = StoredRun(tmp_path)
    run.events, run.plan = Events(made.events), made.plan
    times = {"first_at": run.start, "last_at": made.now}
    story = Story.of(run, replace(finding("duplicate", BATCH), cause=Cause(name="a", says="b", workers=[0], **times)))
    table = [each.fate for each in commits.notable(run.commits, [])]
    for said in ([each.text for each in story.steps], [each.whole for each in story.diagram.rows], table):
        first, refused = (min(nth for nth, each in enumerate(said) if it in each) for it in (winner, "409"))
        assert first < refused


@pytest.mark.parametrize("compared", [True, False])
def test_a_repeated_commit_whose_rows_are_duplicates_is_told_once(tmp_path, compared):
    run = late_commit()
    run.commit(file="part-0")  # which repeats no row of a table that keeps a set of files
    causes, rows = run.attribution(tmp_path), [replace(finding("duplicate", BATCH), surplus=10)] * compared

    def of_history(first, again):
        sample = {"topic": "output", "first_commit": first, "commit": again}
        return Finding(cls="duplicate", count=1, says="seen", samples=[sample])

    assert causes.is_retold(of_history("101", "103"), rows) == compared
    assert not causes.is_retold(of_history("100", "104"), rows)


def test_a_batch_that_is_committed_three_times_is_told_once(tmp_path):
    run = late_commit()
    run.commit(BATCH, batch="1", named=False)
    samples = [{"topic": "output", "first_commit": "101", "commit": each} for each in ("103", "104")]
    of_history = Finding(cls="duplicate", count=2, says="seen", samples=samples)
    assert run.attribution(tmp_path).is_retold(of_history, [replace(finding("duplicate", BATCH), surplus=20)])


@pytest.mark.parametrize(
    ("path", "deleted", "found_bytes", "says"),
    [
        ("part-1", False, 2, "its next process wrote a file of the same name, with 2 bytes instead of 1."),
        ("part-1", True, None, "its next process deleted that file."),
        ("part-1", False, None, None),
        ("other-part-1", False, 2, None),
    ],
)
def test_a_committed_file_is_changed(tmp_path, path, deleted, found_bytes, says):
    run = begun()
    run.commit(BATCH, answer=None)
    run.restart()
    change = {"source": "worker-0", "incarnation": 2, "path": f"bucket/lake/{path}", "deleted": deleted}
    run.events.append(ObjectChanged(at=run.wait(1), **change))
    damaged = DamagedFile(file=run.history[1].added[0], commit="101", size_bytes=found_bytes)
    history = StoreHistory(commits=run.history, damaged=[damaged])
    [found] = commit_anomalies.findings(commit_anomalies.of("output", history), 10)
    said = run.attribution(tmp_path).of_finding(found).cause
    assert name(said) == (says and "committed-file-changed")
    assert not said or (said.says.endswith(says) and "That process was killed at 1.3 s" in said.says)


def test_a_compaction_does_not_hide_the_commits(tmp_path):
    run = late_commit()
    run.compact()
    assert name(cause(run, tmp_path)) == "commit-applied-twice"


@pytest.mark.parametrize(("expires", "expected"), [(True, "batch-record-expired"), (False, "batch-replayed")])
def test_a_batch_whose_commit_has_expired(tmp_path, expires, expected):
    run = begun()
    run.commit(BATCH, batch="1", answer=None, named=False)
    run.restart()
    run.compact()
    if expires:
        run.expire()
    run.commit(BATCH, batch="1", named=False)
    assert name(cause(run, tmp_path)) == expected


def test_a_batch_that_was_committed_twice_does_not_explain_other_copies(tmp_path):
    assert cause(late_commit(), tmp_path, inputs=[50], end=[*range(20, 100), 50]) is None


def test_the_retry_after_a_lost_answer_explains_the_finding_of_the_history(tmp_path):
    run = begun()
    run.commit(BATCH, answer=None)
    run.commit(file="part-1", status=412)
    run.commit(file="part-1")
    [found] = commit_anomalies.findings(commit_anomalies.of("output", StoreHistory(commits=run.history)), 10)
    said = run.attribution(tmp_path).of_finding(found).cause
    assert said.name == "commit-applied-twice"
    assert "the file part-1 twice" in said.says and "as commit 101, and got no answer" in said.says
    assert "the same process sent request 3 at 1.3 s, was refused with 412" in said.says
    damaged = replace(found, cls="lost", samples=[{"topic": "output", "commit": "101"}])
    assert run.attribution(tmp_path).of_finding(damaged).cause is None


@pytest.mark.parametrize(("answer", "expected"), [(None, "retry-after-lost-answer"), (200, None)])
def test_rows_that_one_process_writes_again_in_other_files(tmp_path, answer, expected):
    run = begun()
    run.commit(BATCH, answer=answer)
    run.commit(BATCH)
    assert name(cause(run, tmp_path)) == expected


@pytest.mark.parametrize("batch", ["", "1"])
@pytest.mark.parametrize("keys", [{}, {"proxied": False}, {"proxied": False, "versioned": False}])
def test_a_batch_that_is_replayed_after_a_restart(tmp_path, keys, batch):
    run = begun(**keys)
    run.commit(BATCH, batch=batch)
    run.restart()
    run.fetch(10)
    run.commit(BATCH, batch=batch)
    found = cause(run, tmp_path)
    assert found.name == "batch-replayed" and "was killed at 1.3 s" in found.says


@pytest.mark.parametrize("keys", [{}, {"proxied": False}, {"proxied": False, "versioned": False}])
@pytest.mark.parametrize("repeated", [range(5, 20), range(30, 40), range(10, 100)])
def test_a_restart_does_not_explain_what_one_process_writes_twice(tmp_path, keys, repeated):
    run = RecordedCommits(**keys)
    run.fetch(0)
    for inputs in (range(10), range(10, 100)):
        run.commit(inputs)
        run.commit([each for each in inputs if each in repeated])
        run.restart()
        run.fetch(inputs.stop)
    assert cause(run, tmp_path, inputs=repeated, end=()) is None


def test_a_replay_of_what_the_offsets_had_passed_is_something_else(tmp_path):
    run = begun(group=True)
    run.commit(BATCH)
    run.commit_offset(20, transactional=False)
    run.restart()
    run.commit(BATCH)
    assert cause(run, tmp_path) is None


def paused(run, successor):
    keys = {"fault": "pause", "name": "pause-worker"}
    run.events += [
        FaultBegins(at=run.wait(0.1), open_transactions=[], **keys),
        FaultTarget(fault="pause", role="worker-0"),
    ]
    successor()
    run.events.append(FaultHealed(at=run.wait(0.1), **keys))


@pytest.mark.parametrize(("zombie", "expected"), [(True, "zombie-commit"), (False, None)])
def test_a_zombie_commits_what_its_successor_has(tmp_path, zombie, expected):
    run = begun()
    (paused if zombie else lambda _, act: act())(run, lambda: run.commit(BATCH, worker=1))
    run.commit(BATCH)
    assert name(cause(run, tmp_path)) == expected


@pytest.mark.parametrize(
    ("own", "cls", "inputs", "expected"),
    [
        (range(10, 15), "lost", range(15, 20), "zombie-overwrite"),
        (range(10, 25), "duplicate", range(20, 25), "zombie-overwrite"),
        (range(10, 15), "lost", [50], None),
    ],
)
def test_a_zombie_overwrites_an_object(tmp_path, own, cls, inputs, expected):
    run = begun()
    held = run.send(own, file="at-10")
    run.restart()
    run.commit(BATCH, file="at-10")
    run.deliver(held, overwrites=True)
    assert name(cause(run, tmp_path, cls, inputs, end=[each for each in range(20, 100) if each != 50])) == expected


@pytest.mark.parametrize("reused", [True, False])
def test_a_successor_uses_the_name_of_an_object_again(tmp_path, reused):
    run = begun(group=True)
    run.commit_offset(10, transactional=False)
    run.commit(BATCH if reused else range(10, 12), file="first")
    run.commit_offset(20, transactional=False)
    run.restart()
    run.deliver(run.send(range(20, 100), file="first" if reused else "second"), overwrites=reused)
    run.commit_offset(100, transactional=False)
    found = cause(run, tmp_path, "lost", BATCH if reused else range(12, 20), end=())
    assert name(found) == ("object-name-reused" if reused else "commit-ahead-of-outputs")


@pytest.mark.parametrize(("written", "expected"), [(BATCH, "files-never-committed"), (range(10, 15), None)])
def test_files_that_a_successor_does_not_commit(tmp_path, written, expected):
    run = begun(group=True)
    run.commit_offset(10, transactional=False)
    run.write(written)
    run.commit_offset(20, transactional=False)
    run.answer(run.send(file="part-1", named=False), None)
    run.restart()
    run.commit(range(20, 100))
    run.commit_offset(100, transactional=False)
    found = cause(run, tmp_path, "lost", end=())
    assert (name(found) == "files-never-committed") == bool(expected)
    if expected:
        assert "are in part-1, which no commit of output names" in found.says and "was killed" in found.says


def test_files_of_a_commit_that_the_store_has_lost_were_committed(tmp_path):
    run = begun()
    run.commit(BATCH)
    del run.live["part-1"], run.history[-1]
    assert cause(run, tmp_path, "lost") is None


@pytest.mark.parametrize(("awaited", "expected"), [(False, "write-not-awaited"), (True, "files-never-committed")])
def test_a_commit_that_fails(tmp_path, awaited, expected):
    run = begun()
    failing = run.send(BATCH)
    if not awaited:
        run.commit(range(20, 30))
    run.answer(failing, 503)
    assert name(cause(run, tmp_path, "lost", end=range(20 if awaited else 30, 100))) == expected


@pytest.mark.parametrize(("answered", "expected"), [(False, "write-not-awaited"), (True, None)])
def test_a_checkpoint_that_passes_a_write_without_an_answer(tmp_path, answered, expected):
    run = RecordedRequests(transactional=False, **CHECKPOINTS)
    run.produce(range(10), transactional=False)
    if not answered:
        run.produce(BATCH, transactional=False, error=7, answered=False)
    run.end(0)
    run.start(0, init=False)
    run.produce(range(20, 100), transactional=False)
    assert name(run.cause(tmp_path, "lost", BATCH)) == expected
