"""What a hunt makes of runs that were recorded on real clusters, and of these with a part of the evidence changed."""

import json
import math
import re
import shutil
from dataclasses import replace

import pyarrow.parquet as pq
import pytest

from onceproof.cli.main import main
from onceproof.harness.judge import recorded_failures
from onceproof.harness.record import history
from onceproof.harness.record.events import Died, NodeExited, Stalled
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import Finding, Reason
from onceproof.report.stored_run import StoredRun
from onceproof.suite.hunt import excerpt, ingredients, known, search, state, triage, write_up
from onceproof.suite.shrinking.replay import Trials
from onceproof.tools import score
from tests.unit.hunted_runs import kinds

SHOWN = {
    "late-end": {"KAFKA-17754": "known bug"},
    "last-epoch": {"KAFKA-20090": "known bug"},
    "late-marker": {
        "a late marker ends the next transaction": "documented limit",
        "librdkafka#4849": "known bug",
        "the stale sequence": "known bug",
    },
    "compacted": {
        "the cleaned marker": "known bug",
        "the cleaned tombstone": "known bug",
        "KAFKA-20785": "known bug",
        "the cleared verification": "known bug",
    },
    "late-offsets": {"a late write joins the next transaction": "documented limit"},
    "upgrade": {},
    "expiry-in-abort": {"the expiry in an abort": "known bug"},
    "renewed-id": {},
    "fenced-abort": {"the fenced abort": "known bug"},
    "cut-off": {
        "a late marker ends the next transaction": "documented limit",
        "librdkafka#4953": "known bug",
        "the stale coordinator": "known bug",
    },
    "fence-race": {"the commit during a fence": "known bug"},  # although a power failure has hit that run too
    "stale-commit": {"the stale commit": "known bug"},
    "share-start": {"apache/kafka#23074": "known bug"},
    "shadowed-abort": {"the shadowed abort": "known bug"},
    "uploaded-shadowed-abort": {"the uploaded shadowed abort": "known bug"},
    "stale-remote-offset": {"the stale remote offset": "known bug"},
    "retried-abort": dict.fromkeys(("KAFKA-17754", "librdkafka#4849"), "known bug"),  # sent after its transaction
    "shutdown": {"the shadowed abort": "known bug", "the request during a shutdown": "known bug"},
    "reported-late": {
        "a late marker ends the next transaction": "documented limit",
        **dict.fromkeys(("KAFKA-17754", "the stale sequence", "librdkafka#4849"), "known bug"),
    },
    "ended-after-death": {
        "a late marker ends the next transaction": "documented limit",
        "a late write joins the next transaction": "documented limit",
        **dict.fromkeys(("KAFKA-17754", "the stale sequence", "librdkafka#4849"), "known bug"),
    },
    # Of Kafka 4.0.0 with seed 77, as onceproof 0.3.0 has recorded them.
    "follower-watermark": {"KAFKA-20634": "known bug"},
    "overflow-retried": dict.fromkeys(("KAFKA-19367", "the stale sequence", "librdkafka#4849"), "known bug"),
    "overflow-cut-off": {"KAFKA-19367": "known bug", "the stale sequence": "known bug"},
    "forgotten-id": {"KAFKA-20310": "known bug"},
    "forgotten-old-id": {"KAFKA-20310": "known bug"},
    "half-loaded": {"the half-loaded group": "known bug"},
    "pre-vote": {},
    "last-replica": {"the last replica standing": "known bug"},
    "older-epoch": {"KAFKA-19446": "known bug", "the sequence of an older epoch": "known bug"},
    "epoch-overflow": {"KAFKA-19367": "known bug", "the sequence of an older epoch": "known bug"},
}


@pytest.fixture
def runs(hunted_runs):
    return hunted_runs


def hunted(runs, *names):
    hunt = state.Hunt(kafka="4.1.0", previous="4.0.2", seed=1)
    for name in names:
        hunt.seconds += 60
        search.add(hunt, StoredRun(runs / name), ["transaction version: 1"])
    return hunt


@pytest.mark.parametrize("name", SHOWN)
def test_a_run_shows_its_bugs_and_no_other(runs, name):
    assert kinds(StoredRun(runs / name)) == SHOWN[name]


@pytest.mark.parametrize(
    "change",
    [
        {"errors": ["PRODUCER_FENCED"]},
        {"overtaken": False},
        {"effects": []},
        {"producers": [999_999]},
        {"sent": 500.0, "arrived": 501.0},
    ],
)
def test_a_finding_is_new_if_the_late_request_cannot_have_caused_it(runs, change):
    run = StoredRun(runs / "late-end")
    run.late = [replace(each, **change) for each in run.late]
    assert kinds(run)["aborted-read"] == "new"
    assert "KAFKA-17754" not in kinds(run)


def as_of_another_broker(folder):
    """Return a run as if its cluster had existed, with no logs of its coordinators or its nodes."""
    run = StoredRun(folder)
    cluster = run.plan.scenario.cluster.model_copy(update={"bootstrap": "127.0.0.1:1"})
    run.plan = replace(run.plan, scenario=run.plan.scenario.model_copy(update={"cluster": cluster}))
    run.states, run.errors = [], []
    return run


@pytest.mark.sampled(3)
@pytest.mark.parametrize("name", SHOWN)
def test_another_broker_is_excused_only_by_what_its_clients_and_its_markers_show(runs, name):
    anywhere = {"the expiry in an abort", *["KAFKA-17754"] * (name != "late-end")}  # which was kept without markers
    excused = {
        each for each, kind in kinds(as_of_another_broker(runs / name)).items() if kind not in ("new", "undecided")
    }
    assert excused == anywhere & SHOWN[name].keys()


def test_on_another_broker_a_late_end_needs_its_marker(runs):
    run = as_of_another_broker(runs / "reported-late")
    run.markers = []
    assert kinds(run)["aborted-read"] == "new" and "KAFKA-17754" not in kinds(run)


def test_the_page_of_an_existing_cluster_names_no_release_and_says_what_was_left_out(runs):
    hunt = hunted(runs, "stale-commit")
    hunt.existing = state.ExistingTarget(
        bootstrap="127.0.0.1:1", brokers=1, features={}, left_out=["pause: no command"]
    )
    hunt.write(runs)
    page = write_up.write(state.read(runs), runs).read_text()
    assert "<h1>A hunt on the cluster at 127.0.0.1:1</h1>" in page and "Left out: pause: no command." in page
    assert "of 1 broker," in page and "three controllers" not in page and hunt.previous not in page


def quiet_transaction(run):
    """The committed transaction with outputs that is furthest from all late requests and power failures."""
    times = [at for each in run.late if each.overtaken for at in (each.sent, each.arrived)] or [0.0]
    committed = (each for each in run.transactions() if each.outcome == "committed" and each.outputs and each.sources)
    failures = run.power_failures
    committed = (each for each in committed if not any(failures.relies(each, it) for it in failures.losses))
    return max(committed, key=lambda each: min(abs(at - end) for at in times for end in (each.begin, each.end)))


def planted(run, cls, *samples):
    """Return the kinds of results with these samples after those of the run's own finding of that class."""
    own = next((each for each in run.results.findings if each.cls == cls), Finding(cls=cls, count=0, says="planted"))
    more = replace(own, count=own.count + len(samples), samples=[*own.samples, *samples])
    run.results = replace(run.results, findings=[*(each for each in run.results.findings if each is not own), more])
    return kinds(run)


WITH_BUGS = [name for name, shown in SHOWN.items() if shown]


@pytest.mark.parametrize("name", WITH_BUGS)
@pytest.mark.parametrize("cls", ["lost", "duplicate"])
@pytest.mark.sampled(2)
def test_records_of_another_topic_are_new(runs, name, cls):
    samples = [{"topic": "other", "partition": 0, "offset": each} for each in range(5000)]
    assert planted(StoredRun(runs / name), cls, *samples) == SHOWN[name] | {cls: "new"}


@pytest.mark.parametrize("name", WITH_BUGS)
@pytest.mark.parametrize("cls", ["lost", "duplicate"])
@pytest.mark.sampled(10)
def test_a_record_of_a_transaction_that_no_bug_has_reached_is_new(runs, name, cls):
    run = StoredRun(runs / name)
    quiet = quiet_transaction(run)
    topic, partition, offset = (
        ("input", *quiet.sources[0][:2]) if cls == "lost" else quiet.outputs[0][:2] + quiet.outputs[0][3:4]
    )
    sample = {"topic": run.pipeline.location(topic), "partition": partition, "offset": offset}
    assert planted(run, cls, sample)[cls] == "new"


@pytest.mark.sampled(3)
@pytest.mark.parametrize("name", WITH_BUGS)
def test_a_fence_without_a_successor_or_a_time_out_is_new(runs, name):
    run = StoredRun(runs / name)
    quiet = quiet_transaction(run)
    process = {"source": quiet.source, "incarnation": quiet.incarnation}
    died = Died(call="commit", code="FENCED", text="", abortable=False, fatal=True, at=run.start + quiet.end, **process)
    run.last_transactions[died.process] = quiet
    run.events = Events([*(each for each in run.events if each.kind != "died"), died])
    assert kinds(run)["client-error: commit FENCED"] == "new"


def test_a_record_without_its_surroundings_is_placed_by_its_offset(runs):
    run = StoredRun(runs / "cut-off")
    [lost] = (each for each in run.results.findings if each.cls == "lost")
    bare = {key: lost.samples[0][key] for key in ("topic", "partition", "offset")}
    assert planted(run, "lost", bare | {"offset": bare["offset"] + 50}) == SHOWN["cut-off"]


def test_the_folder_of_a_hunted_run_lists_every_record(runs):
    stored = StoredRun(folder := runs / "late-end").results
    [found] = stored.findings
    whole = replace(found, count=11, samples=[*found.samples, {"topic": "other", "partition": 0, "offset": 1}])
    StoredRun.of(folder, replace(stored, findings=[whole]))
    assert kinds(StoredRun(folder)) == SHOWN["late-end"] | {"aborted-read": "new"}


def test_records_that_were_not_listed_are_undecided(runs):
    run = StoredRun(runs / "late-end")
    run.results = replace(run.results, findings=[replace(run.results.findings[0], count=163)])
    assert kinds(run) == SHOWN["late-end"] | {"unexamined: aborted-read": "undecided"}


def test_a_power_failure_explains_what_relied_on_its_partitions_and_no_failure_of_ours(runs):
    run = StoredRun(runs / "fence-race")
    earlier = next(each for each in run.transactions() if each.outcome == "committed" and each.sources)
    sample = {
        "topic": run.pipeline.location("input"),
        "partition": earlier.sources[0][0],
        "offset": earlier.sources[0][1],
    }
    run.results = replace(run.results, reasons=[Reason(kind="harness-error", code="check-failed", says="no Spark")])
    found = planted(run, "torn-transaction", sample)
    assert "torn-transaction" not in found and found["harness-error: check-failed"] == "undecided"
    assert planted(run, "duplicate", sample)["duplicate"] == "new"  # nothing has read that input after the failure


def test_a_known_bug_is_new_where_it_is_fixed(runs):
    run = StoredRun(runs / "late-end")
    run.described["transaction.version"] = "2"
    assert kinds(run)["aborted-read"] == "new"
    plan = runs / "last-epoch" / "plan.json"
    plan.write_text(plan.read_text().replace('"4.1.0"', '"4.4.0"'))
    assert known.with_signature(StoredRun(plan.parent), "stalled: lag").kind == "new"


def test_a_known_bug_hides_neither_another_finding_nor_an_exit(runs):
    run = StoredRun(runs / "late-end")
    other = Finding(cls="replica-divergence", count=1, says="replicas differ")
    run.results = replace(run.results, findings=[*run.results.findings, other])
    run.events = Events([*run.events, NodeExited(node="broker1", code=1, at=run.events[-1].at)])
    assert kinds(run) == {"KAFKA-17754": "known bug", "replica-divergence": "new", "node-exit: broker 1": "new"}


@pytest.mark.parametrize("name", ["upgrade", "late-end"])
@pytest.mark.parametrize("kind", ["harness-error", "indeterminate"])
def test_a_check_that_failed_is_undecided(runs, name, kind):
    run = StoredRun(runs / name)
    run.results = replace(run.results, reasons=[Reason(kind=kind, code="check-failed", says="no order")])
    assert kinds(run) == SHOWN[name] | {f"{kind}: check-failed": "undecided"}


def test_runs_are_grouped_and_what_led_to_a_known_bug_is_avoided(runs):
    hunt = hunted(runs, "upgrade", "late-end", "late-end")
    [result] = hunt.results.values()
    assert (result.signature, result.runs, result.minutes) == ("KAFKA-17754", 2, 2.0)
    assert hunt.avoided == [["transaction version: 1", "reset: EndTxn of clients"]]
    assert [bool(each.novel) for each in hunt.runs] == [True, True, False]
    assert "clients | EndTxn | reset | Ongoing after a later end | ok" in hunt.coverage


def test_the_history_has_the_late_request_within_a_later_transaction(runs):
    run = StoredRun(runs / "late-end")
    steps = excerpt.story(run, known.sightings(run)["KAFKA-17754"]).steps
    verbs = [each.says.split()[0] for each in steps]
    assert "begins" in verbs[verbs.index("sends") : verbs.index("delivers")]
    assert len(steps) < 25


def test_the_page_quotes_the_broker_keeps_text_as_text_and_does_without_a_folder(runs):
    hunt = hunted(runs, "late-end", "last-epoch")
    hunt.results["KAFKA-17754"].says = "<script>"
    shutil.rmtree(runs / "late-end")
    page = write_up.write(hunt, runs).read_text()
    assert "Cannot fence producer with epoch" in page
    assert "late-end, cannot be read" in page
    assert "<script>" not in page


@pytest.mark.parametrize(("name", "status"), [("late-end", 0), ("cut-off", 1)])
def test_only_something_new_fails_a_hunt(runs, capsys, name, status):
    shutil.rmtree(runs / name / "cluster")
    hunted(runs, name).write(runs)
    assert main(["soak", "--hunt", "--resume", str(runs), "--minutes", "1", "--triage-minutes", "0"]) == status
    assert ("nothing new" in capsys.readouterr().out) == (not status)


@pytest.mark.parametrize(
    ("words", "says"),
    [
        (["--minutes", "3"], "--minutes: allowed only with --hunt"),
        (["--hunt", "--hours", "1"], "--hours: cannot be combined with --hunt"),
        (["--hunt", "--previous", "4.4.0"], "allowed: a published release before"),
        (["--hunt", "--resume", "none"], "hunt.json: no such file"),
        (["--hunt", "--resume", ".", "--kafka", "4.2.0"], "allowed with --resume .: 4.1.0"),
    ],
)
def test_bad_options_get_one_line(tmp_path, monkeypatch, capsys, words, says):
    monkeypatch.chdir(tmp_path)
    hunted(tmp_path).write(tmp_path)
    assert main(["soak", *words]) == 2
    [line] = capsys.readouterr().err.splitlines()
    assert says in line


def test_a_stored_hunt_cannot_name_a_folder_outside_of_its_own(runs, capsys):
    hunt = hunted(runs, "upgrade")
    hunt.runs[0].folder = "../other"
    hunt.write(runs)
    assert main(["soak", "--hunt", "--resume", str(runs)]) == 2
    assert "runs.0.folder" in capsys.readouterr().err


def test_the_score_counts_a_bug_on_its_own_release_and_lists_misses(runs):
    hunts = {"4.1.0": hunted(runs, "last-epoch"), "4.4.0": hunted(runs, "upgrade", "late-end")}
    table = score.table({release: score.Measured.of(each) for release, each in hunts.items()})
    assert "| KAFKA-17754 | 4.4.0 | 2 min |  |" in table
    assert "| KAFKA-20090 | 4.2.0 | not hunted | 4.1.0 (1 min) |" in table
    assert "| KAFKA-19446 | 4.1.0 | missed in 1 min |  |" in table
    assert "**1 of 6** were found on their release, and 7 are not hunted yet" in table


@pytest.mark.long
def test_a_score_is_continued_only_with_the_same_draws_and_options(tmp_path, monkeypatch):
    first = score.continued(file := tmp_path / "score.json", seed=5, minutes=30)
    first.hunts["3.5.2"] = score.Measured(minutes=30, found={})
    file.write_text(first.model_dump_json())
    assert score.continued(file, seed=5, minutes=30) == first
    assert not score.continued(file, seed=6, minutes=30).hunts
    monkeypatch.setattr(ingredients, "_HELD_S", 11)
    assert not score.continued(file, seed=5, minutes=30).hunts


def test_errors_are_not_explained_without_the_logs_that_show_their_mechanism(runs):
    for name, left in (("cut-off", ["new", "undecided"]), ("compacted", ["new"])):
        shutil.rmtree(runs / name / "cluster")
        found = kinds(StoredRun(runs / name))
        assert sorted(kind for signature, kind in found.items() if signature not in SHOWN[name]) == left


@pytest.mark.parametrize("exits", [False, True])
def test_a_stall_or_an_exit_hides_only_the_reasons_that_follow_from_it(runs, exits):
    run = StoredRun(runs / "last-epoch")
    at = run.events[-1].at
    more = [
        Reason(kind="harness-error", code="check-failed", says="no Spark"),
        Reason(kind="indeterminate", code="incomplete-history", says="an event is missing"),
        Reason(kind="harness-error", code="before", says="a fault failed", last_at=at - 1),
        Reason(kind="harness-error", code="after", says="a broker does not answer", last_at=at + 1),
    ]
    run.results = replace(run.results, reasons=[*run.results.reasons, *more])
    run.events = Events([*run.events, *[NodeExited(node="broker1", code=1, at=at)] * exits])
    first = SHOWN["last-epoch"] | ({"node-exit: broker 1": "new"} if exits else {})
    assert kinds(run) == first | {f"{each.kind}: {each.code}": "undecided" for each in more[: 4 - exits]}


def reworded(value):
    """Return a document with other words in each of our messages. The `text` of an error is the client's."""
    if isinstance(value, dict):
        ours = {"says", "reason", "missing", "claim", "expectation", "not_judged"}
        return {key: "other words" if key in ours and each else reworded(each) for key, each in value.items()}
    return list(map(reworded, value)) if isinstance(value, list) else value


@pytest.mark.long
def test_rewording_every_message_changes_no_recognition(runs):
    def recognised(run):
        found = known.sightings(run).items()
        return {name: (each.kind, each.requests, replace(each.symptom, says="")) for name, each in found}

    for folder in (runs / name for name in SHOWN):
        before = recognised(run := StoredRun(folder))
        run.results.write(results := folder / "results.json")  # in today's formats, which have the codes
        results.write_text(json.dumps(reworded(json.loads(results.read_text()))))
        codes = {each.last_at: each.code for each in recorded_failures.reasons(run.events, Stalled)}
        events = [json.loads(each) for each in (folder / "history.jsonl").read_text().splitlines()]
        events[0]["schema_version"] = history.SCHEMA_VERSION
        events = [each | {"code": codes[each["at"]]} if each["event"] == "stalled" else each for each in events]
        (folder / "history.jsonl").write_text("".join(json.dumps(reworded(each)) + "\n" for each in events))
        assert recognised(StoredRun(folder)) == before
    assert {each.says for each in StoredRun(runs / "last-epoch").results.reasons} == {"other words"}


def test_a_symptom_has_its_partitions_and_its_interval(runs):
    run = StoredRun(runs / "late-end")
    read = known.sightings(run)["KAFKA-17754"].symptom
    sample = run.results.findings[0].samples[0]
    assert (read.code, read.partitions) == ("aborted-read", [(sample["topic"], sample["partition"])])
    assert 0 < read.first_at < read.last_at < read.first_at + 10
    stalled = Stalled(reason="", code="lag", partitions=[("a", 1)], since=run.start + 5, at=run.start + 9)
    run.events = Events([run.events[0].model_copy(update={"schema_version": 6}), *run.events[1:], stalled])
    stall = known.sightings(run)["stalled: lag"].symptom
    assert (stall.partitions, stall.first_at, stall.last_at) == ([("a", 1)], pytest.approx(5), pytest.approx(9))


OLD_SIGNATURES = {
    "last-epoch": ("stalled: waited for lag 0", "stalled: lag"),
    "fenced-abort": ("a client fails at abort: PRODUCER_FENCED", "client-error: abort PRODUCER_FENCED"),
    "cut-off": (
        "indeterminate: N records of N are not in the ledger, the first at partition N offset N",
        "indeterminate: not-in-ledger",
    ),
    "fence-race": (
        "a broker fails a request: IllegalStateException in TransactionMetadata.prepareTransitionTo",
        "request-failed: IllegalStateException TransactionMetadata.prepareTransitionTo",
    ),
}


def test_the_results_of_a_hunt_of_version_1_are_found_again_in_their_runs(runs, monkeypatch):
    monkeypatch.setattr(known, "KNOWN", ())
    shutil.rmtree(runs / "last-epoch" / "cluster")
    (file := runs / "last-epoch" / "history.jsonl").write_text(re.sub(r'.*"event":"died".*\n', "", file.read_text()))
    today = hunted(runs, *OLD_SIGNATURES)
    for each in today.results.values():
        each.symptoms = []
    text = today.model_dump_json(exclude={"runs": {"__all__": {"verdict"}}})
    for old, new in OLD_SIGNATURES.values():
        assert new in today.results
        text = text.replace(json.dumps(new), json.dumps(old))
    (runs / "hunt.json").write_text(text.replace(f'"schema_version":{state.SCHEMA_VERSION}', '"schema_version":1'))
    assert state.read(runs) == today


def test_old_results_with_one_code_become_one(runs):
    hunt = hunted(runs, "last-epoch", "last-epoch")
    [result] = hunt.results.values()
    old = ["stalled: waited for full ISR", "stalled: the replica of N on N is not in the ISR"]
    hunt.results = {each: result.model_copy(update={"signature": each, "runs": 1}) for each in old}
    hunt.schema_version, hunt.runs[0].signatures, hunt.runs[1].signatures = 1, old[:1], old[1:]
    hunt.write(runs)
    now = state.read(runs)
    assert {name: each.runs for name, each in now.results.items()} == {"stalled: replica-out-of-sync": 2}
    assert [each.signatures for each in now.runs] == [list(now.results)] * 2


def test_only_the_folders_of_examples_and_of_new_results_stay(runs):
    shutil.rmtree(runs / "cut-off" / "cluster")
    for name in ("late-end", "cut-off"):
        shutil.copytree(runs / name, runs / f"{name}-again")
    names = ["late-end", "cut-off", "cut-off-again", "late-end-again", "upgrade"]
    (runs / "latest").symlink_to("upgrade")
    search.remove_folders(hunt := hunted(runs, *names), runs)
    assert not (runs / "latest").is_symlink()
    assert [each for each in names if (runs / each).exists()] == names[:3]
    assert [each.folder for each in hunt.runs] == [*names[:3], "", ""]


@pytest.mark.parametrize(
    ("before", "end", "age"),
    [
        (["upgrade", "late-end"], math.inf, "old bug"),
        (["upgrade", "last-epoch", "upgrade", "upgrade"], math.inf, "regression"),  # a stall proves nothing
        (["upgrade"], 0, "not known"),
    ],
)
def test_the_runs_on_the_previous_release_tell_the_age_of_a_result(runs, before, end, age):
    trials, found = Trials(scenario=None, cls="aborted-read"), state.Triage(repeats="")
    left = [StoredRun(runs / each).results for each in before]
    triage.compare(found, trials, replace(trials, failures=3), lambda _: left.pop(0), end)
    assert (found.age, left) == (age, [])


def test_a_fenced_abort_is_new_if_the_transaction_before_it_was_complete(runs):
    run = StoredRun(runs / "fenced-abort")
    run.states = [replace(each, name=each.name.replace("Prepare", "Complete")) for each in run.states]
    assert kinds(run) == {"client-error: abort PRODUCER_FENCED": "new"}


def test_an_unknown_producer_id_is_new_unless_a_time_out_has_used_up_its_epochs(runs):
    run = StoredRun(runs / "renewed-id")
    run.states = [replace(each, epoch=min(each.epoch, 7)) for each in run.states]
    assert kinds(run)["client-error: commit INVALID_PRODUCER_ID_MAPPING"] == "new"


def test_a_refused_abort_is_new_unless_it_has_changed_the_producer_id(runs):
    run = StoredRun(runs / "forgotten-old-id")
    run.states = [replace(state, epoch=min(state.epoch, 7)) for state in run.states]
    assert kinds(run) == {"client-error: abort INVALID_PRODUCER_ID_MAPPING": "new"}


@pytest.mark.parametrize(("logged", "changed"), [("in ACTIVE state", "in CLOSED state"), ("[2027-", "[2026-")])
def test_a_duplicate_is_new_unless_a_coordinator_was_active_too_early_at_its_time(runs, logged, changed):
    for log in runs.glob("half-loaded/cluster/broker*.log"):
        log.write_text(log.read_text().replace(logged, changed))
    assert kinds(StoredRun(runs / "half-loaded")) == {"duplicate": "new"}


def test_a_gap_in_the_sequence_explains_no_duplicate_without_a_repeated_batch(runs):
    path = runs / "cut-off" / "tables" / "batches.parquet"
    pq.write_table(pq.read_table(path, filters=[("producer_epoch", "=", 0)]), path)
    assert "librdkafka#4953" not in kinds(StoredRun(runs / "cut-off"))
