"""A live run with episodes whose limits are so low that it spools its topic, and lets Spark compare each look."""

from pathlib import Path

import pyarrow.parquet as pq
import pytest

from onceproof.harness.episodes import evidence
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record import spool
from onceproof.run.episodes import outputs, run_effects
from onceproof.verifiers.evidence import episode_comparison
from tests.mutants.catalogue import EPISODES
from tests.mutants.record import SCENARIOS

pytestmark = [pytest.mark.chaos, pytest.mark.long]


def test_a_right_program_is_valid_when_its_outputs_are_too_large_for_memory(chaos, monkeypatch):
    monkeypatch.setattr(spool, "IN_MEMORY_MAX", 5)
    monkeypatch.setattr(outputs, "_OFFSETS_AT_ONCE", 100)
    monkeypatch.setattr(run_effects, "_IN_PROCESS_MAX", 100)
    monkeypatch.setattr(episode_comparison, "ONE_TASK_MAX", 100)
    monkeypatch.chdir(Path(__file__).parents[2])
    [described] = (raw for raw in SCENARIOS if raw["name"] == EPISODES)
    results = chaos.run(scenario.parse(described, where="test"))
    assert results.verdict == "valid"
    stored = pq.read_table(chaos.folder / evidence.OF_RUN / evidence.OUTPUTS_FILE)
    assert stored["output"].to_pylist().count("output") == results.counts["outputs"]
