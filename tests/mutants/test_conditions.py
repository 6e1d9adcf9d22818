"""`make conditions` knows every module of the verifiers, and has tests for each one that mutants do not judge."""

import pytest

from tests.mutants.removed import MODULES, TESTED
from tests.mutants.variants import conditions, source_of


@pytest.mark.long
def test_each_module_is_found_and_has_a_judge():
    packages = {name.partition(".")[0] for name in MODULES if any(conditions(source_of(name)))}
    assert packages >= {"audit", "causes", "checks", "collect", "evidence", "lints", "markers", "reconcile"}
    assert [name for name, tests in TESTED.items() if not tests] == []
