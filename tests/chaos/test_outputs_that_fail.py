"""A right consumer comes through each failure of each kind of output, and a mistaken one is found with its cause."""

import pytest

from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record import history
from onceproof.harness.record.events import ClusterSample, LoadRested
from tests.chaos.consumers import consumer, failing, held
from tests.chaos.mistakes import named
from tests.drawn.descriptions import description
from tests.drawn.drawing import Drawn
from tests.recordings import replayed

pytestmark = [pytest.mark.chaos, pytest.mark.long]
MODES = {
    "topic": ("refused", "outage", "answer-lost"),
    "sqlite": ("refused", "outage"),
    "postgresql": ("refused", "outage", "answer-lost", "killed"),
    "service": ("refused", "outage", "answer-lost", "throttled", "slow"),
}


@pytest.mark.parametrize("kind", MODES)
def test_a_right_consumer_is_valid(chaos, kind):
    guarantee = "at-least-once" if kind == "topic" else "exactly-once"
    results = chaos.run(consumer("", kind, *map(failing, MODES[kind]), held(), held("SIGTERM"), guarantee=guarantee))
    assert (results.verdict, results.lints, results.counts["faults"]) == ("valid", [], len(MODES[kind]) + 2)


@pytest.mark.parametrize(
    ("mistake", "kind", "fault", "cls"),
    [
        ("commit-ahead-of-outputs", "postgresql", held(), "lost"),
        ("commit-ahead-of-outputs", "service", held(), "lost"),
        ("write-not-awaited", "topic", held("SIGTERM"), "lost"),
        ("commit-after-failed-write", "service", failing("throttled"), "lost"),
        ("commit-after-failed-write", "postgresql", failing("refused"), "lost"),
        ("retry-after-lost-answer", "service", failing("answer-lost"), "duplicate"),
        ("retry-after-lost-answer", "topic", failing("answer-lost"), "duplicate"),
        ("outputs-without-transaction", "sqlite", {"name": "kill-worker", "target": "worker-0"}, "duplicate"),
    ],
)
@pytest.mark.replayed
def test_a_mistake_is_found_with_its_cause(chaos, mistake, kind, fault, cls):
    assert named(chaos.run(consumer(mistake, kind, fault))) == {mistake: {cls}}


@pytest.mark.parametrize("kind", ["service", replayed("postgresql")])
def test_a_pool_that_commits_past_an_unfinished_write(chaos, kind):
    assert named(chaos.run(consumer("pool", kind, held()))) == {"write-not-awaited": {"lost"}}


@pytest.mark.parametrize("kind", ["topic", replayed("postgresql")])
def test_a_loop_that_leaves_its_batch_at_a_shutdown(chaos, kind):
    guarantee = "at-least-once" if kind == "topic" else "exactly-once"  # it may be killed after a part of its batch
    results = chaos.run(consumer("leaves-batch", kind, held("SIGTERM"), guarantee=guarantee))
    assert named(results) == {"commit-ahead-of-outputs": {"lost"}}


def test_a_slow_relay_is_waited_for(chaos):
    assert chaos.run(consumer("slow-relay", "sqlite")).verdict == "valid"


def test_commits_ahead_show_without_a_fault(chaos):
    results = chaos.run(consumer("write-not-awaited", "topic"))
    assert (results.verdict, [each.name for each in results.lints]) == ("valid", ["commit-ahead"])
    assert history.read(chaos.folder / "history.jsonl").first(ClusterSample)  # also without `__transaction_state`


def test_a_consumer_that_stops_committing_is_not_hung(chaos):
    results = chaos.run(consumer("stops-committing", "topic", guarantee="at-least-once"))
    [reason] = results.reasons
    assert (results.findings, reason.kind) == ([], "stalled")
    assert "has written the outputs of its last inputs, but does not commit them" in reason.says


def test_a_final_state_is_judged_after_a_slow_handler(chaos):
    upserts = {"writes": "upsert", "guarantee": "exactly-once", "mistake": "", "fault": "held"}
    tables = description(Drawn(shape="last-value", sink="postgresql", position="group", **upserts), "last-values")
    slow = scenario.parse(tables | {"faults": [{"name": "slow-handler", "at_s": 1.5}]}, where="test")
    assert chaos.run(slow).verdict == "valid"
    assert history.read(chaos.folder / "history.jsonl").first(LoadRested)
