"""What the lints say of real clients: nothing of right pipelines, and what is unsafe in broken ones."""

from pathlib import Path

import pytest

from onceproof.cli import scenarios
from onceproof.cli.applications import smoke_run
from onceproof.harness.model.scenarios import scenario
from onceproof.pytest_plugin import Chaos

pytestmark = [pytest.mark.chaos, pytest.mark.long]


@pytest.mark.parametrize(
    ("name", "client", "expected"),
    [
        pytest.param("copy-broker-killed", "librdkafka", []),
        pytest.param("copy-broker-killed", "java", []),
        ("control-read-uncommitted", "librdkafka", ["unstable-offsets", "read-uncommitted"]),
        pytest.param("control-at-least-once", "librdkafka", ["offsets-apart", "outside-transaction"]),
    ],
)
def test_lints_of_a_run_without_faults(chaos: Chaos, name: str, client: str, expected: list[str]) -> None:
    [path] = scenarios.find(Path(name))
    loaded = smoke_run.without_faults(scenario.load(path), kafka=None)
    work = loaded.workload.model_copy(update={"client": client, "records": 5_000})
    results = chaos.run(loaded.model_copy(update={"workload": work}))
    assert results.lints is not None
    assert [each.name for each in results.lints] == expected
