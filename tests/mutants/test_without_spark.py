"""The judge of episodes finds each of its mutants without Spark too, so `make conditions` can afford all of them."""

import pytest

import tests.mutants.run  # noqa: F401  fills the catalogue
from tests.mutants import without_spark
from tests.mutants.catalogue import MUTANTS, WITH_EPISODES

NAMES = [name for name, mutant in MUTANTS.items() if mutant.run in WITH_EPISODES and not mutant.needs_spark]


@pytest.mark.parametrize("name", NAMES)
def test_mutant_of_episodes(name, tmp_path):
    mutant = MUTANTS[name]
    run, expected = mutant.make()
    found = without_spark.judge(run, tmp_path)
    assert found.findings == expected
    if mutant.harmless:
        assert found.reasons == []
    if mutant.unknown:
        assert any(mutant.unknown in reason for reason in found.reasons), found.reasons
