"""A finding has one story, whoever tells it, and no effect in it stands before its cause."""

import html
import json
import re
import shutil

import pytest

from onceproof.cli import commands
from onceproof.harness.record import manifest
from onceproof.harness.record.events import Exited
from onceproof.report import report, steps
from onceproof.report.stored_run import StoredRun
from onceproof.report.story import Story
from onceproof.suite.hunt import known
from onceproof.suite.hunt.kafka_ticket import KafkaTicket
from tests import gate
from tests.mutants.catalogue import RUNS
from tests.unit.analysed import analysis, in_order, run_of, unpacked
from tests.unit.test_hunt_results import SHOWN

DELIVERIES = ("request-delivered",)
WITH_ANSWERS = (*DELIVERIES, "request-answered", "request-dropped")
# An archive and its run → the hunt's result, the late request with the time of its sending, and its transaction.
LATE = {
    ("unit/analysis_matrix", "*/*-159035-*"): ("KAFKA-17754", "EndTxn", 18.969, "worker-0 sent for transaction 4"),
    ("unit/hunted_runs", "reported-late"): ("KAFKA-17754", "EndTxn", 22.946, "worker-1 sent for transaction 43"),
    ("unit/hunted_runs", "older-epoch"): ("KAFKA-19446", "WriteTxnMarkers", 26.123, "broker2 sent for transaction 4"),
}


@pytest.fixture(autouse=True)
def _unsealed(monkeypatch):
    """The archives have no manifests."""
    monkeypatch.setattr(manifest, "check_results", lambda _: None)


def reported_later(folder, kinds, by_s=0.05):
    events = [json.loads(each) for each in (folder / "history.jsonl").read_text().splitlines()]
    events = [each | {"at": each["at"] + by_s} if each["event"] in kinds else each for each in events]
    lines = (json.dumps(each) + "\n" for each in sorted(events, key=lambda each: each["at"]))
    (folder / "history.jsonl").write_text("".join(lines))
    return folder


@pytest.mark.parametrize(
    "kinds", gate.only([WITH_ANSWERS], [DELIVERIES, WITH_ANSWERS]), ids=["deliveries", "with-answers"]
)
@pytest.mark.parametrize(("archive", "name"), LATE)
@pytest.mark.sampled(1)
def test_all_name_the_same_late_request_although_it_is_reported_late(tmp_path, capsys, archive, name, kinds):
    signature, api, sent, whose = LATE[archive, name]
    folder = shutil.copytree(next(unpacked(archive, tmp_path / "all").glob(name)), tmp_path / "runs" / "run")
    run = StoredRun(reported_later(folder, kinds))
    sighting = known.sightings(run)[signature]
    assert [(each.api, round(each.sent, 3)) for each in sighting.requests] == [(api, sent)]
    commands.print_results(run.results, run)
    ticket = (tmp_path / KafkaTicket(1, run, sighting).write(tmp_path)).read_text()
    page, written_up = html.unescape(report.write(folder).read_text()), analysis(folder.parent)
    for text in (capsys.readouterr().out, ticket, page, written_up):
        assert re.findall(r"The (\w+) that (.*?) was held", text)[0] == (api, whose)
    for text in (ticket, page, written_up):
        in_order(text, f"sends {api}", f"delivers that {api}", "as a result, output/", "commit marker")


def explained(run):
    """What a hunt makes of a run, with the requests that it blames for ending a transaction."""
    return {
        name: (each.kind, {it.sent for it in each.requests if it.api in ("EndTxn", "WriteTxnMarkers")})
        for name, each in known.sightings(run).items()
    }


@pytest.mark.parametrize("name", ["late-end", "reported-late", "ended-after-death", "older-epoch", "epoch-overflow"])
def test_a_lag_of_the_proxy_changes_no_result_of_a_hunt(hunted_runs, name):
    before = explained(StoredRun(hunted_runs / name))
    assert explained(StoredRun(reported_later(hunted_runs / name, WITH_ANSWERS))) == before


# These scenarios prove their bugs with a held request that ends no other transaction.
STAGED = {"share-start": "WriteShareGroupState", "half-loaded": "WriteTxnMarkers"}


@pytest.mark.long
@pytest.mark.parametrize("name", STAGED)
def test_the_story_of_a_staged_bug_names_the_request_that_was_held_for_it(hunted_runs, name):
    run = StoredRun(hunted_runs / name)
    assert {Story.of(run, each).late.api for each in run.findings} == {STAGED[name]}


@pytest.mark.long
def test_a_story_names_no_late_request_that_the_hunt_does_not_blame(hunted_runs):
    named = 0
    for run in (StoredRun(hunted_runs / name) for name in SHOWN if name not in STAGED):
        blamed = [it for each in known.sightings(run).values() for it in each.requests]
        for story in (Story.of(run, each) for each in run.findings):
            named += story.late is not None
            assert story.late is None or story.late.sent in {each.sent for each in run.late if each.displaced}
            assert story.late is None or story.late.api in {each.api for each in blamed}
    assert named > 5


def test_no_request_arrives_after_its_effect_or_its_answer(hunted_runs):
    run = StoredRun(reported_later(hunted_runs / "reported-late", DELIVERIES))
    assert sum(bool(each.effects) for each in run.late) > 10
    for each in run.late:
        later = [*(it.at for it in each.effects), each.answered or each.arrived]
        assert each.sent <= each.arrived <= min(later)


def test_the_retry_of_an_end_is_not_taken_for_its_effect(hunted_runs):
    """This EndTxn found its transaction complete, which the retry had decided 130 ms before."""
    run = StoredRun(hunted_runs / "late-end")
    [idle] = (each for each in run.late if round(each.sent, 3) == 41.955)
    assert (idle.accepted, idle.overtaken, idle.effects, idle.displaced) == (True, True, [], False)


def test_an_error_stands_before_the_outcome_that_it_caused(hunted_runs):
    run = StoredRun(hunted_runs / "fence-race")
    ticket = KafkaTicket(1, run, known.sightings(run)["the commit during a fence"]).write(hunted_runs)
    in_order((hunted_runs / ticket).read_text(), "throws", "gets the error", "does not learn the outcome", "gives up")


@pytest.mark.parametrize("table", ["states", "batches"])
def test_a_damaged_log_leaves_the_verdict_on_the_console(tmp_path, capsys, table):
    run = StoredRun(run_of(unpacked("unit/analysis_matrix", tmp_path), 159035))
    [file] = run.path.glob(f"tables/{table}.parquet/*.parquet")
    file.write_bytes(b"damaged")
    commands.print_results(run.results, run)
    printed = capsys.readouterr().out
    assert "aborted-read × 50" in printed and "was held" not in printed


@pytest.mark.parametrize(
    ("code", "says"), [(-9, "is killed"), (0, "exits"), (18, "exits by itself"), (1, "exits with status 1")]
)
def test_the_status_of_a_supervisor_is_not_told_as_that_of_its_application(code, says):
    ended = Exited(at=1.0, source="worker-0", incarnation=1, code=code)
    assert [each.says for each in steps.of_processes(StoredRun(RUNS / "app-level-0"), [ended])] == [says]
