"""One event is one result, on runs that were recorded on real clusters: what belongs to it, and what does not."""

from argparse import Namespace
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from onceproof.cli.investigate import known_bugs
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.events import Died
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import Reason, is_limit
from onceproof.report.stored_run import StoredRun
from onceproof.run import crash_loop
from onceproof.suite.hunt import consequences, known
from onceproof.suite.hunt.kafka_ticket import KafkaTicket
from onceproof.suite.hunt.symptom import Symptom
from tests.unit.hunted_runs import kinds
from tests.unit.test_hunt_results import SHOWN, WITH_BUGS, quiet_transaction

FRAME = (
    "\tat java.base/java.util.Objects.requireNonNull(Objects.java:209)\n\tat kafka.log.Cleaner.clean(Cleaner.scala:1)"
)


def with_logged(folder, entry):
    at = datetime.fromtimestamp(StoredRun(folder).logs.began + 20, UTC)
    with (folder / "cluster" / "broker2.log").open("a") as log:
        log.write(f"[{at:%Y-%m-%d %H:%M:%S},000] {entry}\n{FRAME}\n")
    return StoredRun(folder)


def with_stall(run, code, *places):
    stall = Reason(kind="stalled", code=code, says="planted", partitions=places)
    run.results = replace(run.results, reasons=[*run.results.reasons, stall])
    return run


def without(monkeypatch, name):
    monkeypatch.setattr(known, "KNOWN", [each for each in known.KNOWN if each.name != name])


@pytest.mark.parametrize(("name", "bug"), [("last-epoch", "KAFKA-20090"), ("epoch-overflow", "KAFKA-19367")])
def test_an_exception_the_errors_of_its_clients_and_the_stall_are_one_result(hunted_runs, monkeypatch, name, bug):
    without(monkeypatch, bug)
    [new] = (each for each in known.sightings(StoredRun(hunted_runs / name)).values() if not each.known)
    assert new.symptom.threw("IllegalArgumentException", "-32768")
    assert {each.kind for each in new.others} == {"node", "client", "stall"}
    assert new.expect.keys() == {"verdict", "client_error"}


@pytest.mark.sampled(3)
@pytest.mark.parametrize("name", WITH_BUGS)
def test_each_recogniser_stands_alone(hunted_runs, monkeypatch, name):
    run, every = StoredRun(hunted_runs / name), known.KNOWN
    monkeypatch.setattr(known, "KNOWN", every[::-1])
    assert kinds(run) == SHOWN[name]
    for each in (each for each in every if each.name in SHOWN[name]):
        monkeypatch.setattr(known, "KNOWN", [each])
        assert each.name in kinds(run)


@pytest.mark.sampled(3)
@pytest.mark.parametrize("name", WITH_BUGS)
def test_a_stall_of_another_partition_is_new(hunted_runs, name):
    run = with_stall(StoredRun(hunted_runs / name), "replica-out-of-sync", ("other", 0))
    assert kinds(run) == SHOWN[name] | {"stalled: replica-out-of-sync": "new"}


def test_a_bug_that_only_ends_a_producer_explains_no_stall(hunted_runs):
    run = StoredRun(hunted_runs / "fenced-abort")
    run.states = [each for each in run.states if each.at < run.events.first(Died).at - run.start]
    assert kinds(with_stall(run, "lag", *run.pipeline.partitions("input")))["stalled: lag"] == "new"


@pytest.mark.parametrize(
    ("thrown", "found"),
    [
        ("java.lang.NullPointerException", {"node-exception: NullPointerException Cleaner.clean": "new"}),
        ("java.io.IOException: Connection to 1 was disconnected", {}),
        ("org.apache.kafka.common.errors.NotEnoughReplicasException: 1 of 2", {}),
        ("org.apache.kafka.common.config.ConfigException: Configured DLQ topic name in share group: g is empty.", {}),
        (
            "org.apache.kafka.common.config.ConfigException: DLQ topic id could not be found for share group g",
            {"node-exception: ConfigException Cleaner.clean": "new"},
        ),
    ],
)
def test_an_unexpected_exception_counts_in_a_valid_run(hunted_runs, thrown, found):
    assert kinds(with_logged(hunted_runs / "upgrade", f"ERROR Uncaught exception\n{thrown}")) == found


@pytest.mark.parametrize(
    "entry",
    [
        "WARN Unexpected exception thrown when cleaning log Log(topic=t-1, partition=3). Marking its partition (t-1-3) "
        "as uncleanable",
        "ERROR [ReplicaFetcher replicaId=2] Unexpected error occurred while processing data for partition t-1-3 at "
        "offset 7",
    ],
)
def test_an_abandoned_partition_counts_with_the_stall_of_that_partition_only(hunted_runs, entry):
    run = with_logged(hunted_runs / "upgrade", f"{entry}\norg.apache.kafka.common.errors.CorruptRecordException: no")
    abandoned = {"abandoned-partition: CorruptRecordException Cleaner.clean": "new"}
    assert kinds(run) == kinds(with_stall(run, "replica-out-of-sync", ("t-1", 3))) == abandoned
    assert kinds(with_stall(run, "replica-out-of-sync", ("t-1", 2))) == abandoned | {
        "stalled: replica-out-of-sync": "new"
    }


def test_a_crash_loop_is_told_at_the_third_end_after_the_heal(hunted_runs):
    events = StoredRun(hunted_runs / "last-epoch").events
    third = events.first(Died, source="worker-2", incarnation=5).at
    assert crash_loop.of(Events(each for each in events if each.at < third)) == ""
    assert crash_loop.of(Events(each for each in events if each.at <= third)).startswith("worker-2 has ended 3 times")
    assert crash_loop.of(StoredRun(hunted_runs / "compacted").events) == ""


def test_a_documented_limit_of_a_run_covers_only_findings_whose_records_it_has_all_reached(hunted_runs):
    run = StoredRun(hunted_runs / "last-replica")
    explained, bare = run.power_failures.explained, [replace(each, cause=None) for each in run.results.findings]
    assert is_limit(list(map(explained, bare)))
    [duplicate] = (each for each in bare if each.cls == "duplicate")
    topic, partition, _, offset, _ = quiet_transaction(run).outputs[0]
    other = {"topic": run.pipeline.location(topic), "partition": partition, "offset": offset}
    mixed = explained(replace(duplicate, count=duplicate.count + 1, samples=[*duplicate.samples, other]))
    assert (mixed.cause, mixed.samples[0]) == (None, other)
    assert explained(replace(duplicate, count=duplicate.count + 1)).cause is None
    assert explained(replace(duplicate, count=1, samples=[other])) is None


@pytest.mark.sampled(2)
@pytest.mark.parametrize("bug", [each for each in known.KNOWN if each.diagnosis], ids=lambda each: each.name)
def test_each_bug_that_we_found_has_a_ticket_with_a_scenario_that_loads(hunted_runs, bug):
    run = StoredRun(hunted_runs / next(name for name, shown in SHOWN.items() if bug.name in shown))
    text = (hunted_runs / KafkaTicket(1, run, known.sightings(run)[bug.name]).write(hunted_runs)).read_text()
    for part in (f"Kafka {run.plan.scenario.cluster.version}", bug.diagnosis.expected, bug.diagnosis.source):
        assert part in text
    assert "begins transaction" in text or "throws" in text
    assert scenario.load(hunted_runs / "ticket-1.toml").faults == run.plan.scenario.faults


def test_a_power_failure_does_not_excuse_what_a_worker_had_lost_before_it(hunted_runs):
    """The worker did not seek back after an abort, ten seconds before all brokers lost power."""
    run = StoredRun(hunted_runs / "mistake-and-power")
    outside = [each.cls for each in run.results.findings if not run.power_failures.explained(replace(each, cause=None))]
    assert outside == ["lost"]
    assert kinds(run) == {"the whole ISR loses power": "documented limit", "lost": "new"}


def test_verify_divides_a_finding_between_a_known_bug_and_what_is_new(hunted_runs, capsys):
    """The worker lost 50 inputs at each of its three aborts, and the late copy of one abort took 50 more."""
    run = StoredRun(hunted_runs / "mistake-and-late-end")
    known_bugs.show(known_bugs.recognise(run.path, run.results))
    assert capsys.readouterr().out.splitlines()[:2] == ["known bug: KAFKA-17754 explains lost × 50", "new: lost × 150"]


def test_verify_applies_no_recogniser_to_a_folder_without_a_plan(tmp_path):
    with pytest.raises(BadInput, match="allowed: the run of a built-in workload"):
        known_bugs.samples_max(Namespace(known_bugs=True), tmp_path)


@pytest.mark.parametrize(("offset", "producer", "events"), [(573, 7, 1), (814, 7, 2), (573, 8, 2)])
def test_findings_between_the_same_markers_are_one_result(offset, producer, events):
    def finding(cls, producer, **sample):
        about = {"partitions": [("output", 0)], "producers": {producer}, "samples": [sample]}
        return Symptom(kind="finding", code=cls, signature=cls, says="", **about)

    span = finding("zombie-write", 7, offset=480, first=480, marker=813, producer_id=7)
    assert len(consequences.events(None, [finding("aborted-read", producer, offset=offset), span])) == events


@pytest.mark.parametrize("api", ["END_TXN", "ADD_PARTITIONS_TO_TXN"])
def test_the_commit_during_a_fence_in_the_words_of_4_2_0(hunted_runs, api):
    run, name = StoredRun(hunted_runs / "fence-race"), "the commit during a fence"
    words = "Preparing transaction state transition to ONGOING while it already a pending state PREPARE_EPOCH_FENCE"
    run.errors = [replace(known.sightings(run)[name].symptom.thrown, api=api, text=words)]
    assert (name in kinds(run)) == (api == "END_TXN")
