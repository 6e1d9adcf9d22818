"""The table of frameworks has a run that can be made for each cell, and marks what is not as expected."""

from dataclasses import replace
from pathlib import Path

import pytest

from onceproof.harness.base import paths
from onceproof.harness.model.scenarios import scenario
from onceproof.suite.campaigns.battery import plans as battery
from onceproof.tools import framework_table
from onceproof.tools import frameworks as command
from tests.unit.test_battery import ACKS, tried


@pytest.mark.sampled(2)
@pytest.mark.parametrize("name", framework_table.EXAMPLES)
def test_each_cell_is_a_scenario(name, monkeypatch, tmp_path):
    example = framework_table.EXAMPLES[name]
    monkeypatch.chdir(paths.applications_dir() / example.folder)
    written = (battery.write(Path(cell.file), tmp_path, [cell.plan])[0][1] for cell in example.cells())
    assert len({scenario.load(path).name for path in written}) == 4


def test_what_is_not_as_expected_is_bold():
    right, *_, broken = framework_table.EXAMPLES["flink"].cells()
    valid = replace(tried("kill-worker"), recovery_s=12.2)
    assert framework_table.entry(right, valid) == "valid (12 s)"
    assert framework_table.entry(right, replace(valid, lints=[ACKS])) == "**valid (12 s); lints: acks**"
    assert framework_table.entry(broken, valid) == "**valid**"
    assert framework_table.entry(broken, tried("kill-worker", "invalid")) == "invalid"
    assert "| Flink | valid | not run | not run | not run |\n" in framework_table.table({right.key: "valid"})


@pytest.mark.parametrize(
    ("names", "says"), [(["storm"], "storm: no such framework; allowed: flink"), ([], "allowed: a file with")]
)
def test_bad_input(tmp_path, capsys, names, says):
    assert command.main([str(tmp_path / "none.md"), *names]) == 2
    assert says in capsys.readouterr().err
