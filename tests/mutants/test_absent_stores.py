"""A run has the traits of its stores in pipeline.json, so it is judged and shown without the stores' packages."""

import pytest

from onceproof.cli import main
from onceproof.harness.model import registry
from onceproof.verifiers.judge import judge
from tests.mutants.catalogue import MEMBERS, OVERTAKING, describe, recorded


def uninstalled(name):
    raise AssertionError(f"the store {name} was loaded")


@pytest.mark.long
@pytest.mark.usefixtures("spark")
@pytest.mark.parametrize(("name", "topic"), [(MEMBERS, "output"), (OVERTAKING, "placed")])
def test_a_run_with_episodes_needs_no_store(name, topic, tmp_path, monkeypatch):
    run = recorded(name)
    describe(run, None, {"outputs": {topic: {"order": "none"}}})  # a waiver tells of this, but only for a topic
    folder = run.write(tmp_path / "run")
    with_stores = judge(folder)
    monkeypatch.setattr(registry, "store", uninstalled)
    without_stores = judge(folder)
    assert without_stores.verdict == "valid", without_stores.reasons
    assert [check.limits for check in without_stores.checks] == [check.limits for check in with_stores.checks]
    assert f"the order of the records of {topic} is not compared" in (folder / "results.json").read_text()
    assert main.main(["report", str(folder)]) == 0
