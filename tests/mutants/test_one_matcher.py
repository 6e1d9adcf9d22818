"""A run and an audit name the same places for markers, and with timestamps these are where a fault was planted."""

import random

import pytest

from onceproof.harness.model.plans import plan
from onceproof.harness.record import history
from onceproof.verifiers.audit import audit, copies
from onceproof.verifiers.checks import coordinator
from onceproof.verifiers.evidence.tables import Tables
from onceproof.verifiers.spark.session import let_go, session
from tests import packing
from tests.aged_logs import BEGINNING_MS
from tests.mutants import of_coordinators, of_markers
from tests.mutants.catalogue import ABORTS, MUTANTS, RUNS
from tests.mutants.of_coordinators import at, decisions_of_markers, version_2
from tests.rundata import RunData

OF_MARKERS = {name: each.change.__module__ for name, each in MUTANTS.items()}
LONG = pytest.mark.long


def places(findings):
    return {
        (each.cls, sample["topic"], sample["partition"], sample["offset"])
        for each in findings
        for sample in each.samples
    }


def judged_twice(spark, folder):
    """Return what the check `coordinator` of a run finds in a folder, and what `audit --run` does."""
    tables = Tables(folder, spark, plan.read(folder / "plan.json"), history.read(folder / "history.jsonl"))
    try:
        of_run = coordinator.CHECK.judge(tables)
    finally:
        let_go(spark)
    return places(of_run.findings), places(audit.audit(copies.of_run(folder, session)).findings)


@LONG
@pytest.mark.parametrize(
    "name", [name for name, module in OF_MARKERS.items() if module in (of_coordinators.__name__, of_markers.__name__)]
)
def test_a_run_and_its_audit_name_the_same_places(spark, tmp_path, name):
    run, expected = MUTANTS[name].make()
    of_run, of_audit = judged_twice(spark, run.write(tmp_path))
    assert of_run == of_audit
    assert bool(of_run) == bool(expected)


def with_times(version):
    """Return a recorded run in which 100 ms pass between two states, and a marker comes 10 ms after its decision."""
    run = RunData.read(RUNS / ABORTS)
    run = version_2(run) if version == 2 else run
    for state in run.states:
        state["timestamp_ms"] = BEGINNING_MS + 100 * state["offset"]
    decided = decisions_of_markers(run)
    for each in run.batches:
        marker = each["first"] if each["control"] else each["marker"]
        decision = decided.get((f"{each['topic']}/{each['partition']}", each["producer_id"], marker))
        each["timestamp_ms"] = decision["timestamp_ms"] + (10 if each["control"] else -80) if decision else BEGINNING_MS
    return run


def late_marker(run, batch, version):
    """Let the marker of the previous transaction come again, in the middle of a batch (KAFKA-19446)."""
    offset, _ = of_markers._halved(run, "stock", batch)
    for each in at(run, "stock", batch["partition"], offset):
        each["timestamp_ms"] -= 60
        each["producer_epoch"] -= version == 2
    return {("torn-transaction", offset)}


def missing_marker(run, batch, version):
    """Take the marker behind a batch away, so that the producer's next one ends two transactions."""
    partition, gone = batch["partition"], batch["marker"]
    following = min(
        each for each in of_coordinators.markers(run, "stock", partition, batch["producer_id"]) if each > gone
    )
    marker = at(run, "stock", partition, gone)
    run.batches = [each for each in run.batches if each not in marker]
    for each in run.log("stock", partition):
        each["marker"] = following if each["marker"] == gone else each["marker"]
    run._shift("stock", partition, gone + 1, -1)
    return {("hung-transaction", batch["first"]), *([("zombie-write", batch["first"])] if version == 2 else [])}


def planted(dice, plant, version):
    """Return a run with one fault between two commits of one epoch, and the partition and places of that fault."""
    run = with_times(version)

    def between_commits(batch):
        mine = [each for each in run.log("stock", batch["partition"]) if each["producer_id"] == batch["producer_id"]]
        around = sorted({(each["first"], each["control"]) for each in mine if each["control"]})
        nth = around.index((batch["marker"], "commit"))
        return nth > 0 and [kind for _, kind in around[nth - 1 : nth + 2]] == ["commit"] * 3

    data = [each for each in run.batches if each["topic"].endswith("stock") and each["broker"] == "broker1"]
    dice.shuffle(data)
    batch = dict(next(each for each in data if of_markers._divisible(run, each) and between_commits(each)))
    return run, batch["partition"], plant(run, batch, version)


@pytest.mark.parametrize("seed", range(1, 12))
@LONG
def test_both_name_the_offset_of_a_planted_fault(spark, tmp_path, seed):
    dice, runs, expected = random.Random(seed), [], set()
    for case, (plant, version) in enumerate(
        (each, version) for each in (late_marker, missing_marker) for version in (0, 2)
    ):
        run, partition, faults = planted(dice, plant, version)
        runs.append(run)
        where = f"{packing.PREFIX}stock", case * packing.PARTITIONS + partition
        expected |= {(cls, *where, offset) for cls, offset in faults}
    assert judged_twice(spark, packing.pack(runs).write(tmp_path)) == (expected, expected)
