"""`make conditions` knows every module of the verifiers, and has tests for each one that mutants do not judge."""

import pytest

from tests.mutants.removed import MODULES, TESTED, failing
from tests.mutants.variants import conditions, source_of, variants


@pytest.mark.long
def test_each_module_is_found_and_has_a_judge():
    packages = {name.partition(".")[0] for name in MODULES if any(conditions(source_of(name)))}
    assert packages >= {"audit", "causes", "checks", "collect", "evidence", "lints", "markers", "reconcile"}
    assert [name for name, tests in TESTED.items() if not tests] == []


@pytest.mark.long
def test_a_condition_of_the_judge_of_episodes_is_missed_by_its_tests():
    module = "onceproof.harness.episodes.blame"
    [removed] = (variant for variant in variants(module) if variant.says == "without self._promises.independent")
    assert failing(module, removed.number).endswith("only_if_episodes_are_independent")
