"""What single checks say when evidence is missing, or when a description leaves something out."""

import json
from dataclasses import replace

import pytest

from onceproof.harness.model.pipelines.numbering import STRIDE
from onceproof.verifiers.checks import effects, episodes, exactly_once, hidden, model, readers, replicas, share_groups
from tests.mutants.catalogue import APP_BY_KEY, APP_EACH, EPISODES, MUTANTS, describe, pick, recorded
from tests.mutants.contents import invent, rewrite
from tests.mutants.models import FINAL
from tests.mutants.run import MODULES  # noqa: F401  # it fills the catalogue
from tests.unit.test_effects_check import tables_of


@pytest.fixture
def tables(spark, tmp_path):
    return lambda run: tables_of(run, tmp_path / "run", spark)


def codes(result):
    return [reason.code for reason in result.reasons]


def limits(result):
    return "\n".join(limit.says for limit in result.limits)


def test_hidden_records_that_were_asked_for_and_not_read(tables):
    run = recorded(APP_EACH)
    describe(run, None, {"collect": {"read_uncommitted": True}})
    assert codes(hidden.CHECK.judge(tables(run))) == ["hidden-not-read"]


@pytest.mark.long
@pytest.mark.parametrize(("observer", "expected"), [(True, ["observer-saw-nothing"]), (False, [])])
def test_only_an_observer_that_ran_must_have_seen_something(tables, observer, expected):
    run = recorded(APP_EACH)
    run.observed = []
    describe(run, None, {"workload": {"observer": observer}})
    assert codes(readers.CHECK.judge(tables(run))) == expected


@pytest.mark.long
def test_the_followers_of_an_existing_cluster_may_not_be_readable(tables):
    run = recorded(APP_EACH)
    for partition in run.partitions:
        partition["isr"] = [partition["leader"]]
    found = tables(run)
    scenario = found.plan.scenario
    cluster = scenario.cluster.model_copy(update={"bootstrap": "kafka.invalid:9092"})
    found.plan = replace(found.plan, scenario=scenario.model_copy(update={"cluster": cluster}))
    assert codes(replicas.CHECK.judge(found)) == ["replicas-not-compared"]


@pytest.mark.long
def test_outputs_without_the_models_key_are_no_finding(tables):
    run = recorded(APP_BY_KEY)
    describe(run, FINAL)
    for row in run.outputs:
        rewrite(run, row, key=None)
    result = model.CHECK.judge(tables(run))
    assert (codes(result), result.findings) == (["outputs-without-keys"], [])


@pytest.mark.long
def test_a_key_that_is_to_be_written_once_is_written_again(tables):
    run = recorded(APP_BY_KEY)
    describe(run, FINAL | {"once": True})
    [found] = model.CHECK.judge(tables(run)).findings
    assert (found.cls, found.count) == ("duplicate", len(run.outputs))


@pytest.mark.long
def test_a_window_that_never_closes_shows_nothing(tables):
    run = recorded(APP_BY_KEY)
    describe(run, FINAL | {"window": {"size_s": 3_600, "grace_s": 3_600}})
    for row in run.load:
        row["timestamp_ms"] = 1_000_000
    for row in list(run.outputs):
        run.remove_output(row)
    result = model.CHECK.judge(tables(run))
    assert (codes(result), result.findings) == (["no-window-closed"], [])
    assert "still open" in limits(result)


@pytest.mark.long
def test_an_exhausted_input_needs_the_owners_word(tables):
    run, _ = MUTANTS["exhausted-without-outputs"].make()
    describe(run, None, {"app": {"archived": None}})
    assert codes(share_groups.CHECK.judge(tables(run))) == ["exhausted-inputs"]


@pytest.mark.long
def test_an_input_that_no_output_answers_is_a_blind_spot_and_may_explain_phantoms(tables):
    run = recorded(APP_EACH)
    invent(run, pick(run), STRIDE + 1)
    found = tables(run)
    [source] = found.pipeline.sources
    refunds = replace(source, name="refunds", location="refunds", first_number=STRIDE)
    found.pipeline = replace(found.pipeline, sources=(source, refunds))
    result = exactly_once.CHECK.judge(found)
    assert "no output has refunds in from_inputs" in limits(result)
    assert ["some have numbers of refunds" in finding.says for finding in result.findings] == [True]


def test_an_internal_output_is_named_as_a_waiver(tables):
    run = recorded(APP_EACH)
    describe(run, None, {"outputs": {"retries": {"internal": True}}})
    assert "retries is marked internal" in limits(effects.CHECK.judge(tables(run)))


@pytest.mark.long
def test_comparing_only_the_latest_records_is_named_as_a_waiver(tables):
    run = recorded(EPISODES)
    outputs = json.loads(run.plan_json)["scenario"]["outputs"]
    topic = next(name for name, output in outputs.items() if not output.get("jdbc"))
    describe(run, None, {"outputs": {topic: {"latest": True}}})
    assert f"of {topic}, only the last record of each key is compared" in limits(episodes.CHECK.judge(tables(run)))
