"""The functions of the collector and of the audit that 0.2.0 had give what they gave."""

import pytest

from onceproof.harness.model import plan
from onceproof.harness.record import collected, history
from onceproof.verifiers.audit import copies, lanes, logs, open_spans, states, transactions
from onceproof.verifiers.collect import internal, segments
from onceproof.verifiers.collect import states as state_reader
from onceproof.verifiers.evidence import spans
from onceproof.verifiers.evidence.tables import Tables
from onceproof.verifiers.spark.frames import rows
from onceproof.verifiers.spark.session import let_go, session
from tests.kafka_writer import batch, plain_batch, transaction_state, transactional_id
from tests.mutants.catalogue import RUNS
from tests.unit.test_audit import committed, decided, directory, records
from tests.unit.test_kafka_readers import states_in

pytestmark = pytest.mark.usefixtures("spark")


def test_the_readers_of_09c7219(tmp_path):
    path = directory(tmp_path / "b1", out=committed(3)[:-30], states=decided(3))
    found = copies.of_directories([path], session, stopped=True)
    copies.read_states(found, lambda place: ["broker 2", "broker 1"])
    assert [each["state"] for each in found.states].count("PrepareCommit") == 3
    replica = segments.Replica(topic="out", partition=0, broker="broker 1", folder=path / "out-0")
    read = rows(segments.read_with_ends(found.batches.sparkSession, [replica]))
    assert [(each["first"], each["rest"]) for each in read if each["segment"]] == [(None, 48)] and len(read) == 6


@pytest.mark.parametrize("client_version", [None, 2])
def test_kafkas_own_classes_decode_the_same_states(spark, tmp_path, client_version):
    values = [*(transaction_state(state, partitions=(2, 5), client_version=client_version) for state in range(8)), None]
    (tmp_path / f"{0:020}.log").write_bytes(plain_batch(0, [(transactional_id("ключ"), value) for value in values]))
    theirs = list(state_reader.of_run({3: tmp_path}, "out".__eq__, ()))
    ours = [{**each, "partitions": each["partitions"] or []} for each in states_in(spark, tmp_path)]
    assert len(theirs) == 9 and all(one.items() <= other.items() for one, other in zip(theirs, ours, strict=True))
    assert [each["offset"] for each in internal.records(tmp_path, "firsts")] == [0, 8]


@pytest.mark.long
def test_the_steps_of_an_audit(spark, tmp_path):
    path = directory(tmp_path / "b1", out=committed() + batch(11, records(2), "none", sequence=10), states=decided())
    found = copies.of_directories([path], session, stopped=True)
    best = {place: ("broker 1", held["broker 1"]) for place, held in logs.logs(found).items()}
    known, judged = states.read(found, best), {("out", 0): best["out", 0][1]}
    batches = found.batches.where("topic = 'out'")
    matched = lanes.judge(found, known, batches, judged, judged)
    done = transactions.tally(matched)
    still_open = open_spans.OpenSpans(
        copies=found, states=known, batches=batches, settled=judged, logs=judged, clocks=done.clocks
    )
    transactions.judge(matched, done, still_open)
    [sample] = done.findings[0].samples
    assert (done.tally["spans"], sample["offset"], known.names({sample["producer_id"]})) == (1, 11, {7: "app"})
    [facts] = still_open.facts([sample])
    assert still_open.fate(sample, facts) == "hung" and list(states.overdue(found, known, judged)) == []
    let_go(spark)


@pytest.mark.long
def test_the_facts_and_the_lanes_of_a_run(spark):
    folder = RUNS / "aborts"
    tables = Tables(folder, spark, plan.read(folder / "plan.json"), history.read(folder / "history.jsonl"))
    assert tables.facts == collected.read(folder) and tables.pinned == tables.facts["partitions"]
    assert tables.of_leaders(tables.pinned).count() == tables.log.count()
    by_python = {
        (lane.place, span.marker, decision.number)
        for lane in spans.matched(tables).lanes
        for span, decision in zip(lane.spans, lane.of, strict=True)
        if decision and span.lowest == span.highest == decision.data_epoch
    }
    by_java = {(f"{row['topic']}/{row['partition']}", row["marker"], row["tx"]) for row in rows(spans.owners(tables))}
    assert len(by_java) > 100 and by_java == by_python
    let_go(spark)
