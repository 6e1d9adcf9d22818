"""Descriptions of share groups, deploys, services and windows: their pipelines, their plans, and their refusals."""

import re

import pytest

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.pipelines import compiler
from onceproof.harness.model.plans import plan
from onceproof.harness.model.plans.cases import Observed
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record import requests
from onceproof.report import messages
from onceproof.suite.campaigns.battery import plans as battery_plans
from onceproof.suite.execution import preflight
from tests.mutants.catalogue import RUNS, SHARE
from tests.plans import OF_DEPLOYS, OF_SHARE_GROUPS

BY_NUMBER = {"input": "json: $.number"}
BY_KEY = {"sql": "SELECT key, count(*) AS value FROM inputs GROUP BY key", "compare": "final-per-key"}
PLAIN = {"transactional": False, "guarantee": "at-least-once"}


def described(app, **tables):
    raw = {"name": "shape", "about": "a test", "app": {"command": ["true"], **app}, "outputs": {"a": BY_NUMBER}}
    return scenario.parse(raw | tables, where="test")


def two_services(**shipping):
    stages = {
        "billing": {"reads": ["input"], "writes": ["a"], "instances": 2},
        "shipping": {"reads": ["input"], "command": ["true", "{topic:b}"], **shipping},
    }
    return described({"stages": stages}, outputs={"a": BY_NUMBER, "b": BY_NUMBER}, workload={"workers": 3})


def built_in(cluster=None, **work):
    raw = {"name": "share", "about": "a test", "workload": {"name": "share", "client": "java", **work}}
    return scenario.parse(raw | {"cluster": cluster or {}, "random": {"periods": 3}}, where="test")


def test_each_service_has_its_outputs_its_workers_and_its_guarantee():
    parts = two_services(**PLAIN).pipeline.parts
    told = [(each.service_name, each.compared, each.workers, each.guarantee) for each in parts]
    assert told == [("billing", ("a",), (0, 1), "exactly-once"), ("shipping", ("b",), (2,), "at-least-once")]


def test_each_service_gets_the_plans_of_its_own_kind():
    loaded = two_services(**PLAIN)
    plans = set(battery_plans.suited(loaded))
    assert {"kill-worker@produced", "kill-worker:shipping", "commit-ahead:b"} <= plans
    assert plans.isdisjoint({"kill-worker", "kill-worker@produced:shipping"})
    [fault] = battery_plans.named(two_services(), ["zombie@produced:shipping"])[0].faults
    assert fault["when"]["worker"] == 2


def test_the_plans_of_a_share_group_come_with_its_settings_or_with_its_requests():
    plain = described(PLAIN)
    learnt = compiler.with_share_groups(plain.pipeline, [""])
    suited = [each.id for each in battery_plans.every(plain, Observed(pipeline=learnt)) if each.suits]
    assert set(suited) - set(battery_plans.suited(plain)) == set(OF_SHARE_GROUPS)
    configured = described(PLAIN | {"group_config": {"share.auto.offset.reset": "earliest"}})
    assert battery_plans.suited(configured) == suited


def test_a_next_version_has_what_it_leaves_out_and_brings_the_deploys():
    loaded = described({"env": {"A": "1", "B": "1"}, "next": {"env": {"B": "2"}}})
    assert (loaded.app.next_version.command, loaded.app.next_version.env) == (("true",), {"A": "1", "B": "2"})
    assert set(battery_plans.suited(loaded)) - set(battery_plans.suited(described({}))) == set(OF_DEPLOYS)


@pytest.mark.parametrize(
    ("make", "says"),
    [
        (lambda: described({"next": {}}), "next: empty; allowed: command"),
        (lambda: described({"next": {"command": ["{topic:c}"]}}), "{topic:c}"),
        (lambda: described({}, faults=[{"name": "deploy", "at_s": 1}]), r"allowed only with a table \[app.next]"),
        (lambda: described({"group_config": {"isolation": "x"}}), "app.group_config"),
        (
            lambda: described({}, model={"reference": "fault-free", "window": {"size_s": 5}}),
            "window: allowed only with",
        ),
        (lambda: described({}, model=BY_KEY | {"window": {"size_s": 0}}), "model.window.size_s"),
        (lambda: described({}, model=BY_KEY | {"compare": "steps", "once": True}), "once: allowed only with"),
        (lambda: two_services(command=["true"]), "app.stages.shipping.writes: missing; allowed: the outputs"),
        (lambda: two_services(writes=["c"]), "app.stages.shipping.writes: c; allowed: a, b"),
        (lambda: two_services(writes=["a", "b"]), "input is read twice"),
        (lambda: built_in(static_member=True), "no static members"),
    ],
)
def test_what_cannot_be_judged_is_refused(make, says):
    with pytest.raises(BadInput, match=says):
        make()


@pytest.mark.parametrize(
    ("cluster", "client", "key"),
    [
        ({"version": "4.2.0"}, "java", ""),
        ({"version": "4.1.2", "features": {"share.version": 1}}, "java", ""),
        ({"version": "4.1.2"}, "java", "cluster.version"),
        ({}, "librdkafka", "workload.client"),
        ({}, "java==3.9.2", "workload.client"),
    ],
)
def test_a_share_group_needs_brokers_and_a_client_that_have_one(cluster, client, key):
    assert preflight.why_no_share_group(built_in(cluster, client=client)).partition(":")[0] == key


def test_draws_for_a_share_group_need_no_transaction():
    drawn = [each.spec for seed in range(150) for each in plan.make(built_in(), seed).faults]
    assert {each.topic for each in drawn if each.name == "reassign"} >= {"__share_group_state"}
    assert "expire-locks" in {each.name for each in drawn}
    assert not any("transaction" in getattr(each, key, "") for each in drawn for key in ("topic", "target"))


def test_a_diagram_has_what_a_share_group_delivers_and_accepts():
    arrows = messages.messages(requests.read(RUNS / SHARE, None), lambda name: name.rpartition("-")[2])
    assert any(re.fullmatch(r"ShareAcknowledge: accept input/0 0\.\.\d+", each.says) for each in arrows)
    assert any(re.match(r"input/0 0\.\.\d+ \(delivery 1\)", each.answer) for each in arrows)
    assert not any((each.says, each.answer) == ("ShareFetch", "ok") for each in arrows)
