"""The table of sinks into lakes follows from the folders of their batteries."""

import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from onceproof.harness.base import paths
from onceproof.harness.model.scenarios import scenario
from onceproof.suite.campaigns.battery.page import Battery
from onceproof.tools import lakes, library_releases
from onceproof.tools.lake_table import SINKS
from tests.plans import text_of
from tests.unit.test_battery import tried

EXAMPLES = paths.applications_dir()
VALID = [tried(f"plan-{number}") for number in range(5)]
TWICE = replace(tried("late@first", "invalid"), headline="invalid: duplicate", shared="onceproof run x", fault="f1")


@pytest.fixture
def page(tmp_path):
    (tmp_path / "lakes.md").write_text("<!-- make lakes: begin -->\n<!-- make lakes: end -->\n")
    return tmp_path / "lakes.md"


def battery_of(folder, name, rows, *, release=("", "")):
    folder.mkdir()
    description = (EXAMPLES / SINKS[name].folder / SINKS[name].file).read_text()
    (folder / "kill-worker.toml").write_text(description.replace(f'"{name}"', f'"{name}-kill"', 1).replace(*release))
    (folder / "battery.md").write_text(Battery(name=name, tried=rows).page())
    return str(folder)


@pytest.mark.parametrize("name", SINKS)
def test_each_sink_is_a_description_for_a_battery(monkeypatch, name):
    sink = SINKS[name]
    monkeypatch.chdir(EXAMPLES / sink.folder)
    loaded, default = scenario.load(Path(sink.file)), scenario.load(Path("app.toml"))
    assert (loaded.name, loaded.app.guarantee) == (name, "exactly-once")
    assert (loaded.workload, loaded.model, loaded.outputs) == (default.workload, default.model, default.outputs)
    assert sink.version(text_of(Path(sink.file), "no-faults"))[0].isdigit()


def test_the_twin_of_the_connector_differs_in_one_setting():
    default, fixed = (
        {line for line in (EXAMPLES / "iceberg-connect" / name).read_text().splitlines() if not line.startswith("#")}
        for name in ("sink.properties", "fixed.properties")
    )
    assert default ^ fixed == {"iceberg.kafka.auto.offset.reset=earliest"}


def test_batteries_add_up_and_other_sinks_keep_their_rows(tmp_path, page):
    first = battery_of(tmp_path / "a", "spark-iceberg", VALID)
    second = battery_of(tmp_path / "b", "spark-iceberg", [TWICE])
    assert lakes.main([str(page), "--batteries", first, second]) == 0
    assert lakes.main([str(page), "--batteries", battery_of(tmp_path / "c", "deltalake-fixed", VALID[:2])]) == 0
    assert (
        "| Spark into Iceberg | 1.12.0 | `late@first` | **invalid: duplicate** |\n"
        "| Spark into Iceberg | 1.12.0 | 5 other plans | valid |\n"
        "| Spark into Iceberg, overwriting |  |  | not run |\n"
    ) in page.read_text()
    assert "| deltalake, application transactions | 1.7.0 | `plan-0`, `plan-1` | valid |\n" in page.read_text()


def test_another_release_replaces_the_results(tmp_path, page, capsys):
    old = battery_of(tmp_path / "a", "s3-sink", [TWICE])
    new = battery_of(tmp_path / "b", "s3-sink", VALID, release=("3.28.1", "4.0.0"))
    assert lakes.main([str(page), "--batteries", old, new]) == 1
    assert "not as expected: s3-sink" in capsys.readouterr().out
    assert "| 4.0.0 | 5 plans | valid |" in page.read_text() and "3.28.1" not in page.read_text()


@pytest.mark.parametrize("rows", [[*VALID, TWICE], [tried("outage", "unknown")], []])
def test_a_twin_must_be_valid_under_every_plan(tmp_path, page, rows):
    assert lakes.main([str(page), "--batteries", battery_of(tmp_path / "a", "spark-delta", rows)]) == 1


def test_bad_input(tmp_path, page, capsys):
    (tmp_path / "battery.md").write_text(Battery(name="orders", tried=VALID).page())
    for arguments, says in (
        (["paimon"], "paimon: no such sink; allowed: iceberg-connect"),
        (["--batteries", str(tmp_path / "none")], "allowed: the folder of a battery"),
        (["--batteries", str(tmp_path)], "the battery of orders; allowed: that of iceberg-connect"),
        (["--newest", "--batteries", str(tmp_path)], "--batteries: cannot be combined with"),
    ):
        assert lakes.main([str(page), *arguments]) == 2
        assert says in capsys.readouterr().err


@pytest.mark.long
@pytest.mark.parametrize("name", ["iceberg-connect", "spark-delta", "s3-sink"])
def test_the_newest_release_replaces_every_old_pin(tmp_path, name):
    sink = SINKS[name]
    old = shutil.copytree(EXAMPLES / sink.folder, tmp_path / "old") / sink.file
    pinned = old.read_text()
    old.write_text(pinned.replace(f'{sink.version(pinned)}"', '0.1.0"'))
    library_releases.with_newest(old, tmp_path / "new", sink.package, sink.revision)
    text = (tmp_path / "new" / sink.file).read_text()
    assert sink.version(text) != "0.1.0"
    assert text == pinned.replace(f'{sink.version(pinned)}"', f'{sink.version(text)}"')
