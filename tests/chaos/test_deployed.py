"""The twins of the mistakes of share groups, deploys, services and windows are valid under the same faults."""

import pytest

from onceproof.harness.record.events import Deployed, EventTimeAdvanced
from tests.chaos.consumers import held
from tests.chaos.deployed import (
    CLIENT,
    DEPLOY,
    KILLED,
    REFUSED,
    SAFE,
    WINDOW,
    checkpointer,
    copier,
    counter,
    late,
    member,
    services,
)

pytestmark = pytest.mark.chaos
FINAL = {"GRACE_S": "1", "FINAL": "yes"}
LONGER = {"workers": 1, "partitions": 2, "records": 900, "records_per_s": 60, "keys": 5}


def assert_valid(results):
    assert (results.verdict, results.findings, results.reasons) == ("valid", [], [])
    assert {each.name for each in results.lints} <= {"unnamed-topic"}  # a changelog that was never read


@pytest.mark.long
def test_services_of_two_kinds_are_judged_apart(chaos):
    results = chaos.run(services("two-kinds", KILLED | {"target": "worker-1"}))
    assert_valid(results)
    [check] = (each for each in results.checks if each.name == "share-groups")
    assert check.compared["deliveries"] > 0


@pytest.mark.long
def test_a_careful_member_of_a_share_group(chaos):
    faults = (
        *(REFUSED, held(), KILLED, {"name": "add-partitions"}, {"name": "expire-locks"}),
        {"name": "drop-response", "target": "worker-0", "api": "ShareAcknowledge"},
        {"name": "odd-records", "kind": "poison"},
    )
    app = {"group_config": SAFE | {"share.record.lock.duration.ms": 4000}}
    assert_valid(chaos.run(member("", *faults, app=app, load={"aborted": 0.05})))


@pytest.mark.long
@pytest.mark.replayed
def test_a_rejected_input_is_a_limit(chaos):
    results = chaos.run(member("archived-without-output", KILLED).model_copy(update={"name": "rejects"}))
    assert_valid(results)
    assert any("rejected by a member" in each.says for each in results.limits)


@pytest.mark.long
@pytest.mark.parametrize("keys", [{"back": True, "lasts_s": 1}, {"how": "at-once"}], ids=["back", "at-once"])
def test_a_deploy_that_keeps_its_state(chaos, keys):
    run = chaos.start(counter("same-changelog", DEPLOY | keys))
    assert_valid(run.all())
    versions = [each.version for each in run.history.events().of(Deployed)]
    assert versions == ["next", "first"][: 1 + ("back" in keys)]


@pytest.mark.long
def test_a_deploy_that_keeps_its_group(chaos):
    assert_valid(chaos.run(copier("same-group", DEPLOY, group="{group}")))


@pytest.mark.long
@pytest.mark.parametrize("window", [None, WINDOW], ids=["advanced", "declared"])
def test_windows_that_are_written_when_they_close(chaos, window):
    run = chaos.start(counter("final", env=FINAL, model={"once": True, "window": window}, workload=LONGER))
    assert_valid(run.all())
    assert bool(run.history.events().first(EventTimeAdvanced)) == (window is None)


@pytest.mark.long
@pytest.mark.replayed
def test_a_grace_that_covers_the_late_inputs(chaos):
    assert_valid(chaos.run(late("long-grace", 40)))


@pytest.mark.long
@pytest.mark.parametrize("once", [True, False])
@pytest.mark.replayed
def test_a_window_that_is_written_twice(chaos, once):
    results = chaos.run(counter("twice", env=FINAL | {"FINAL": "twice"}, model={"once": once}))
    assert [each.cls for each in results.findings] == ["duplicate"] * once
    assert any("once = true" in each.says for each in results.limits) != once


@pytest.mark.long
@pytest.mark.replayed
def test_inputs_that_an_outage_has_exhausted_are_not_valid_unless_that_is_allowed(chaos):
    results = chaos.run(member("no-pause", REFUSED | {"lasts_s": 4}))
    assert (results.findings, [each.code for each in results.reasons]) == ([], ["exhausted-inputs"])


@pytest.mark.long
def test_a_kill_after_a_commit_comes_before_the_accept(chaos):
    env = CLIENT | {"TRANSACTIONAL_ID": "{transactional_id}"}
    app = {"env": env, "transactional": True, "guarantee": "exactly-once"}
    made = member("", app=app, faults=[KILLED | {"when": {"worker": 0, "phase": "after-commit", "count": 4}}])
    [found] = chaos.run(made).findings
    assert (found.cls, found.cause.name) == ("duplicate", "redelivered")


@pytest.mark.long
@pytest.mark.replayed
def test_a_deploy_that_moves_its_checkpoint(chaos):
    [found] = chaos.run(checkpointer("moved", DEPLOY)).findings
    assert (found.cls, found.cause.name) == ("duplicate", "position-left-behind")
