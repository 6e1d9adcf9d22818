"""The guides fit what `onceproof init` writes. Chaos tests run all their commands."""

import pytest

from onceproof.harness.base import paths
from onceproof.harness.model.scenarios import scenario
from tests import tutorial
from tests.chaos import guided_tour

NEED_A_CLUSTER = ("onceproof run ", "onceproof trace ", "pytest ", "onceproof battery app.toml --quick ")


@pytest.mark.long
def test_the_commands_that_need_no_cluster(tmp_path, monkeypatch):
    original = (paths.applications_dir() / "confluent-kafka" / "copier.py").read_text()
    reader, seeks_back = tutorial.Reader(tmp_path), []
    for step in guided_tour.WITH_THE_TEMPLATE:
        if not step.command.startswith(NEED_A_CLUSTER):
            reader.follow(step)
        elif not step.command.startswith("onceproof trace "):
            seeks_back.append("    rewind(consumer)\n" in (reader.folder / "copier.py").read_text())
    assert seeks_back == [True, False, False, True]
    assert (reader.folder / "copier.py").read_text() == original
    assert '"rebalances", "refuse-writes"])' in (reader.folder / "test_app.py").read_text()
    monkeypatch.chdir(reader.folder)
    assert [each.name for each in scenario.load(reader.folder / "refused.toml").faults] == ["refuse-writes"]


def test_the_guide_to_state_shows_the_end_of_the_description():
    shipped = (paths.applications_dir() / "spark-merge" / "app.toml").read_text()
    end = shipped[shipped.index("[outputs.") :]
    assert f"```toml\n{end}```" in (tutorial.DOCS / "how-to" / "state.md").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("printed", "missing"),
    [
        ("starting\ncopy: valid\n  1,200 inputs, at 3.5 s: done\n", None),
        ("copy: invalid\n7 inputs, done\n", "copy: valid"),
        ("7 inputs, done\ncopy: valid\n", "15 inputs, … done"),
        ("copy: valid\nno inputs, all done\n", "15 inputs, … done"),
    ],
)
def test_what_counts_as_printed(printed, missing):
    assert tutorial.missing(["copy: valid", "15 inputs, … done"], printed) == missing
