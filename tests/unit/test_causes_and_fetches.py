"""A cause agrees with the recorded Fetches."""

from collections.abc import Iterable, Sequence
from pathlib import Path

import pytest

from onceproof.harness.record.events import OutputsDisturbed
from tests.unit.analysed import unpacked
from tests.unit.mistaken_runs import with_causes
from tests.unit.recorded_requests import RecordedRequests
from tests.unit.test_causes import CHECKPOINTS, name, no_error_is_logged  # noqa: F401


def fail_output(run: RecordedRequests, output: str, mode: str) -> None:
    since = run.wait(1)
    run.events.append(
        OutputsDisturbed(at=run.wait(1), fault="0", outputs=[output], mode=mode, since=since, reached=since)
    )


def killed_before_publishing(rows: Iterable[int] | None, resumes_at: int) -> RecordedRequests:
    run = RecordedRequests(transactional=False, rows=rows)
    for offset in (0, 10, 30):
        run.fetch(offset)
    run.produce(range(10), transactional=False)
    run.commit_offset(10, transactional=False)
    run.end(0)
    run.start(0, init=False)
    run.fetch(resumes_at)
    return run


@pytest.mark.parametrize(
    ("rows", "resumes_at", "cause", "says"),
    [
        (range(100), 10, "state-ahead-of-outputs", "again from offset 10"),
        (range(100), 30, "checkpoint-ahead-of-outputs", "resumed partition 0 at offset 30"),
        (None, 10, "checkpoint-ahead-of-outputs", "fetched partition 0 from offset 10"),
        ([*range(10), *range(30, 100)], 10, "checkpoint-ahead-of-outputs", "fetched partition 0 from offset 10"),
    ],
)
def test_a_successor_passes_over_inputs(
    tmp_path: Path, rows: Iterable[int] | None, resumes_at: int, cause: str, says: str
) -> None:
    run = killed_before_publishing(rows, resumes_at)
    run.produce(range(30, 100), transactional=False)
    run.commit_offset(100, transactional=False)
    found = run.cause(tmp_path, "lost", range(10, 30))
    assert found.name == cause
    assert says in found.says


def test_rows_do_not_explain_what_a_successor_loses_later(tmp_path: Path) -> None:
    run = killed_before_publishing(range(100), 10)
    run.produce([*range(10, 20), *range(30, 100)], transactional=False)
    run.commit_offset(100, transactional=False)
    assert run.cause(tmp_path, "lost", range(20, 30)) is None


@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize(
    ("seeks", "cause"), [((), "commit-after-failed-write"), ((10, 30), "commit-after-failed-write"), ((30,), None)]
)
def test_a_seek_past_inputs_is_no_failed_write(
    tmp_path: Path, commits: bool, seeks: Sequence[int], cause: str | None
) -> None:
    run = RecordedRequests(transactional=False, **({} if commits else CHECKPOINTS))
    run.fetch(0)
    run.produce(range(10), transactional=False)
    if commits:
        run.commit_offset(10, transactional=False)
    fail_output(run, "output", "outage")
    for offset in seeks:
        run.fetch(offset, rewoundFrom=50)
    run.produce(range(30, 100), transactional=False)
    if commits:
        run.commit_offset(100, transactional=False)
    assert name(run.cause(tmp_path, "lost", range(10, 30))) == cause


def test_a_process_gives_up_no_write_of_inputs_that_it_never_fetched(tmp_path: Path) -> None:
    run = killed_before_publishing(None, 30)
    fail_output(run, "output", "outage")
    run.produce(range(30, 100), transactional=False)
    run.commit_offset(100, transactional=False)
    assert name(run.cause(tmp_path, "lost", range(10, 30))) == "checkpoint-ahead-of-outputs"


@pytest.mark.parametrize(
    ("seek", "cause"), [(None, "retry-after-lost-answer"), (20, "retry-after-lost-answer"), (5, None)]
)
def test_a_retry_begins_at_the_committed_offset(tmp_path: Path, seek: int | None, cause: str | None) -> None:
    repeated = range(seek or 20, 30)
    run = RecordedRequests(transactional=False, rows=[*range(100), *repeated])
    run.fetch(0)
    run.commit_offset(20, transactional=False)
    fail_output(run, "rows", "answer-lost")
    if seek:
        run.fetch(seek, rewoundFrom=30)
    run.commit_offset(100, transactional=False)
    assert name(run.cause(tmp_path, "duplicate", repeated)) == cause


@pytest.mark.parametrize("position", ["none", "group"])
def test_offsets_that_are_stored_without_their_topic(tmp_path: Path, position: str) -> None:
    """Recorded runs of a consumer of two topics that keeps one offset for each partition number in its database.

    After `answer-lost` it seeks both topics there, so it repeats inputs of one and skips some of the other.
    """
    results = with_causes(unpacked("unit/wrong_seek_runs", tmp_path) / position)
    assert {finding.cls: finding.cause for finding in results.findings} == {"lost": None, "duplicate": None}


@pytest.mark.parametrize(("fetches", "cause"), [((0, 10, 20), "state-ahead-of-outputs"), ((0, 1, 2), None)])
def test_a_process_may_have_read_a_little_past_its_last_recorded_fetch(tmp_path, fetches, cause):
    run = RecordedRequests(transactional=False, rows=range(100))
    for offset in fetches:
        run.fetch(offset)
    run.produce(range(10), transactional=False)
    run.commit_offset(5, transactional=False)
    run.end(0)
    run.start(0, init=False)
    run.fetch(5)
    run.produce(range(30, 100), transactional=False)
    run.commit_offset(100, transactional=False)
    assert name(run.cause(tmp_path, "lost", range(10, 30))) == cause


@pytest.mark.parametrize(("was_sent", "cause"), [(True, "checkpoint-ahead-of-outputs"), (False, None)])
def test_a_checkpoint_is_ahead_of_a_write_that_a_later_one_overtook(tmp_path, was_sent, cause):
    run = RecordedRequests(transactional=False, **CHECKPOINTS)
    for offset in (0, 10, 30):
        run.fetch(offset)
    run.produce(range(10), transactional=False)
    if was_sent:
        run.produce(range(10, 20), transactional=False, error=-1, answered=False)
    run.produce(range(20, 30), transactional=False)
    run.end(0)
    run.start(0, init=False)
    run.fetch(30)
    run.produce(range(30, 100), transactional=False)
    assert name(run.cause(tmp_path, "lost", range(10, 20))) == cause
