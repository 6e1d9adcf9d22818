"""Trials of the sweep of brokers on a real cluster. Each reaches its moment, and some moments show known bugs."""

import pytest

from onceproof.harness.record.events import BrokerTrialEnded
from onceproof.harness.record.results import EXAMINED_MAX
from onceproof.report.stored_run import StoredRun
from onceproof.suite.execution.runner import Runner
from onceproof.suite.hunt import broker_sweep, known
from onceproof.suite.hunt.state import Hunt, SweptTrial

pytestmark = [pytest.mark.chaos, pytest.mark.long]
JAVA, OFFSETS = "a transaction of Java's client", "an offset commit"
MARKER = "WriteTxnMarkers from the transaction coordinator to the output leader"
ROLLOVER = f"commit at the last epoch: move the transaction coordinator before {MARKER}"


def swept(folder, kafka, pipeline, *names):
    trials = [SweptTrial(pipeline=pipeline, name=name) for name in names]
    planned, _ = broker_sweep.scenario_of(Hunt(kafka=kafka, previous="4.1.0", seed=1), trials)
    with Runner(folder=folder) as runner:
        runner.samples_max = EXAMINED_MAX
        finished = runner.run(planned, 1)
    run = StoredRun.of(finished.run.folder, finished.results)
    assert [(ended.trial, ended.missed) for ended in run.events.of(BrokerTrialEnded)] == [(name, "") for name in names]
    return run


def test_each_kind_of_trial_strikes_and_a_correct_release_holds(tmp_path):
    run = swept(
        tmp_path,
        "4.4.0",
        JAVA,
        "commit in a new topic: move the output leader before Produce",
        "commit: no fault",
        ROLLOVER,
        "commit with a loading coordinator: delay EndTxn",
        f"abort with a loading coordinator: delay {MARKER.replace('output leader', 'group coordinator')}",
        "commit with a loading coordinator: move the transaction coordinator after EndTxn",
        f"abort: kill the output leader after {MARKER}",
    )
    assert (run.results.headline, known.sightings(run)) == ("valid", {})
    recorded = set(run.events.of(BrokerTrialEnded)[1].requests)
    assert {"Produce #2", "TxnOffsetCommit", "EndTxn", MARKER} <= recorded and "Produce #3" not in recorded


@pytest.mark.parametrize(
    ("kafka", "pipeline", "trial", "bug"),
    [
        ("4.2.0", JAVA, ROLLOVER, "KAFKA-20310"),
        ("4.2.0", JAVA, "abort after a time-out at the last epoch: no fault", "KAFKA-20090"),
        ("4.4.0", OFFSETS, "commit in a new topic: delay Produce #2", "KAFKA-15591"),
    ],
    ids=lambda value: value if value.startswith("KAFKA") else "",
)
def test_one_trial_reaches_a_bug_that_random_faults_miss(tmp_path, kafka, pipeline, trial, bug):
    assert list(known.sightings(swept(tmp_path, kafka, pipeline, trial))) == [bug]
