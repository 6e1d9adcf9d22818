"""Kinds of message that have misled users."""

import re
import tomllib
from collections.abc import Iterator, Mapping
from typing import Any

import pytest
import tomli_w

from onceproof.cli import commands
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model import registry
from onceproof.harness.model.scenarios import patterns, scenario
from onceproof.harness.record import exploration, manifest
from onceproof.harness.record.events import FaultOutcome
from onceproof.harness.record.results import place_of
from onceproof.report import report
from onceproof.report.stored_run import StoredRun
from onceproof.suite.campaigns.battery import plans
from tests.plans import reasons
from tests.unit.analysed import unpacked

HEAD = 'name = "billing"\nabout = "Each order becomes one invoice."\n'
COPY = HEAD + '[workload]\nname = "copy"\n'
KILL = '[[faults]]\nname = "kill-worker"\nat_s = 1\n'


@pytest.mark.parametrize(
    ("text", "says"),
    [
        (
            COPY + KILL + 'target = "worker-9"',
            "faults[0].target: not a valid value; allowed: worker-0 to worker-3, worker-random (got 'worker-9')",
        ),
        (COPY + KILL, "faults[0].target: missing"),
        (COPY + "workers = 0", "workload.workers: must be greater than or equal to 1 (got 0)"),
        ("checks = 1\n" + COPY, "checks: must be a list (got 1)"),
        ("collect = 1\n" + COPY, "collect: must be a table (got 1)"),
    ],
)
def test_a_refusal_has_neither_a_regular_expression_nor_the_words_of_pydantic(text, says):
    with pytest.raises(BadInput) as raised:
        scenario.parse(tomllib.loads(text), where="app.toml")
    assert str(raised.value) == f"app.toml: {says}"


def patterns_in(schema: Any) -> Iterator[str]:
    if isinstance(schema, Mapping):
        if schema.get("type") == "str" and "pattern" in schema:
            yield schema["pattern"]
        schema = list(schema.values())
    for each in schema if isinstance(schema, list | tuple) else ():
        yield from patterns_in(each)


def test_every_pattern_of_a_key_has_words():
    models = [scenario.Scenario]
    models += [registry.get(kind, name).params for kind in ("fault", "store") for name in registry.names(kind)]
    for model in models:
        model.model_rebuild()
    found = {each for model in models for each in patterns_in(model.__pydantic_core_schema__)}
    assert len(found) > 30
    assert [each for each in found if each in patterns.in_words(each)] == []
    assert patterns.in_words("^mine$") == "text that matches ^mine$"


def test_the_reason_for_skipping_a_plan_does_not_repeat_its_name(tmp_path):
    tables = {
        "app": {"command": ["true"]},
        "outputs": {"totals": {}},
        "model": {"sql": "SELECT key, count(*) AS n FROM inputs GROUP BY key", "compare": "final-per-key"},
    }
    (file := tmp_path / "app.toml").write_text(HEAD + tomli_w.dumps(tables))
    skipped = reasons(plans.exclusion, scenario.load(file))
    assert skipped["add-partitions"].startswith("cannot be combined with results that are aggregated by key")
    assert not {says.partition(":")[0] for says in skipped.values()} & {*skipped, *registry.names("fault")}


def test_a_missing_row_has_no_partition_and_no_offset():
    nowhere = {"topic": "profiles", "partition": -1, "offset": -1}
    assert place_of(nowhere | {"key": "user-7"}) == "profiles, no output of the key user-7"
    assert place_of(nowhere) == "profiles, at no offset"


def test_an_instance_that_ends_by_itself_is_not_said_to_have_crashed():
    outcome = FaultOutcome(at=1, source="nemesis", fault="f", says="", missing=None, crashes=1, recovery_s=2)
    assert outcome.summary == "exited and recovered in 2.0 s"
    assert exploration.WORDS["crashed"] == "exited and recovered"


def test_only_a_pipeline_with_transactions_is_said_to_have_any(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr(manifest, "check_results", lambda _: None)  # the archive has no manifests
    runs = [StoredRun(each.parent) for each in sorted(unpacked("recordings/causes", tmp_path).rglob("results.json"))]
    by_claim = {run.pipeline.claim.transactional: run for run in runs}
    for transactional in (True, False):
        run = by_claim[transactional]
        assert run.results.counts["transactions"] > 0  # the key is released, and stays
        commands.print_results(run.results, run)
        counts = capsys.readouterr().out.splitlines()[-1]
        assert bool(re.search(r"\d (transactions|committed|aborted)", counts)) == transactional
        assert ("<dt>transactions</dt>" in report.write(run).read_text()) == transactional
