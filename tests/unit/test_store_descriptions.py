"""How a description names a store, and what a run folder keeps of it."""

import json
import re
import sys
from types import SimpleNamespace

import pytest

from onceproof import BadInput, HarnessError, UnreadableStore
from onceproof.harness.base.deadlines import until
from onceproof.harness.context import stores
from onceproof.harness.migration import pipeline_file
from onceproof.harness.model import registry
from onceproof.harness.model.pipelines.pipeline import Sink
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios import reconciliation
from onceproof.suite.campaigns.battery import plans as battery_plans
from onceproof.verifiers.collect import store_rows
from tests.extras import EXTRAS
from tests.unit.test_effect_outputs import described

MAILDIR = f"{EXTRAS}/onceproof_extras/store.py:STORE"
TOLD = "true", "{store:out}"


@pytest.mark.parametrize(
    ("short", "store"),
    [
        ({}, "topic"),
        ({"jdbc": "{database}"}, {"name": "table", "url": "{database}"}),
        ({"file": "parquet"}, {"name": "file", "format": "parquet"}),
    ],
)
def test_the_old_keys_are_short_for_stores(short, store):
    assert described(TOLD, out=short).pipeline == described(TOLD, out={"store": store}).pipeline


@pytest.mark.parametrize(
    ("output", "says"),
    [
        ({"store": "detla"}, "store: unknown store 'detla'; did you mean delta?; allowed: command, delta, dependency"),
        ({"store": 1}, "store: allowed: the name of a store, or a table with name"),
        ({"store": {"path": "a"}}, "store: allowed: the name of a store, or a table with name"),
        ({"store": {"name": "delta", "pth": "a"}}, "store.pth: unknown key; did you mean path?; allowed: "),
        ({"store": {"name": "delta", "path": "a"}}, "store.path: allowed only for reconcile"),
        ({"store": {"name": "service", "status": 500}}, "store.status: must be less than or equal to 299"),
        ({"store": "delta", "file": True}, "store: cannot be combined with file; allowed: one store"),
        ({"store": "delta", "partitions": 2}, "partitions: allowed only for a topic, not for a Delta table"),
        ({"store": "delta", "input": "header: a"}, "input: header: a; allowed with store: json"),
        ({"store": "onceproof/__init__.py:__doc__"}, "store: store 'onceproof/__init__.py:__doc__': expected name"),
    ],
)
def test_what_does_not_fit_is_refused_in_a_line(output, says):
    with pytest.raises(BadInput, match="^" + re.escape(f"a.toml: outputs.out.{says}")):
        described(TOLD, out=output)


@pytest.mark.parametrize(
    ("output", "says"),
    [
        ({"store": "delta"}, "outputs.out.store: no folder is named"),
        ({"file": True}, "outputs.out.file: no folder is named"),
        ({"store": {"name": "delta", "path": "scheme://a"}}, "outputs.out.store.path: a URL"),
        ({"store": {"name": "delta", "path": "{env:NO_LAKE}"}}, "{env:NO_LAKE}: this environment variable is not set"),
        ({"jdbc": "{database}"}, "outputs.out.jdbc: allowed here: the URL of a database that exists"),
    ],
)
def test_reconcile_needs_a_store_that_exists(output, says):
    with pytest.raises(BadInput, match="^" + re.escape(f"a.toml: {says}")):
        reconciliation.parse({"inputs": {"in": {}}, "outputs": {"out": {"input": "key", **output}}}, where="a.toml")


def test_a_state_belongs_to_one_folder():
    def digest(path):
        outputs = {"out": {"input": "key", "store": {"name": "delta", "path": path}}}
        return reconciliation.parse({"inputs": {"in": {}}, "outputs": outputs}, where="a").digest(hashed=False)

    assert digest("a") == digest("a") != digest("b")


def test_a_battery_has_the_plans_that_a_store_allows():
    def of_outputs(store):
        plans = battery_plans.suited(described(TOLD, out={"store": store, "input": "key"}))
        return set(plans) & {"commit-ahead", "refuse-writes", "answer-lost", "outage", "throttle"}

    assert (of_outputs("delta"), of_outputs(MAILDIR)) == ({"commit-ahead"}, {"commit-ahead", "outage"})


def test_a_folder_is_read_without_its_store(tmp_path, monkeypatch):
    loaded = described(TOLD, out={"store": MAILDIR})
    pipeline, made = loaded.pipeline, plan.make(loaded, 1)
    pipeline_file.write(pipeline, tmp_path)
    (tmp_path / "plan.json").write_text(made.to_json())
    monkeypatch.setattr(registry, "store", pytest.fail)
    assert pipeline_file.read(tmp_path) == pipeline and plan.read(tmp_path / "plan.json").to_json() == made.to_json()


def test_a_pipeline_of_version_2_gets_the_traits_of_its_kinds(tmp_path):
    outputs = {
        "a": {},
        "b": {"service": True},
        "c": {"file": True},
        "d": {"jdbc": "{database}"},
        "e": {"jdbc": "{env:E}"},
    }
    pipeline = described(("true", "{service:b}", "{file:c}"), **outputs).pipeline
    pipeline_file.write(pipeline, tmp_path)
    raw = json.loads((tmp_path / "pipeline.json").read_text()) | {"schema_version": 2}
    for each in (*raw["sources"], *raw["sinks"]):
        del each["traits"], each["params"]
    (tmp_path / "pipeline.json").write_text(json.dumps(raw))
    assert [each.traits for each in pipeline_file.read(tmp_path).sinks] == [each.traits for each in pipeline.sinks]
    assert Sink(name="d", location="d", kind="table", url="{database}").traits == pipeline.sink("d").traits
    (tmp_path / "pipeline.json").write_text(json.dumps(raw).replace('"service"', f'"{MAILDIR}"'))
    with pytest.raises(BadInput, match=r"pipeline\.json: kind: .*; allowed: topic, table, service, file"):
        pipeline_file.read(tmp_path)


def test_what_a_store_raises_is_told_in_a_line(monkeypatch):
    sink = described(TOLD, out={"store": "delta"}).pipeline.sink("out")
    monkeypatch.setattr(registry.store("delta"), "open", lambda *_: sys.exit(0))
    with pytest.raises(BadInput, match=r"^outputs.out: store 'delta': it cannot be opened: SystemExit"):
        stores.opened(sink)
    with pytest.raises(HarnessError, match=r"^outputs.out cannot be read: KeyError: 'a'$"):
        store_rows.check(None, "out", SimpleNamespace(read=lambda _: {}["a"]))


def test_an_unreadable_store_is_not_waited_for():
    def read():
        raise UnreadableStore("never")

    with pytest.raises(UnreadableStore):
        until("rows", read, deadline_s=30)
