"""The copiers of the client libraries differ only in their programs, and each names the release that it pins."""

import re
import shutil
import tomllib
from pathlib import Path

import pytest

from onceproof.harness.base import paths
from onceproof.harness.model.scenarios import scenario
from onceproof.tools import library_releases, library_table

CLIENTS = paths.applications_dir() / "clients"
PINS = {
    "aiokafka": ("app.toml", r'"aiokafka==([\d.]+)"'),
    "franz-go": ("go.mod", r"twmb/franz-go v([\d.]+)"),
    "java": ("app.toml", r':kafka-clients:([\d.]+)"'),
    "kafka-python": ("app.toml", r'"kafka-python==([\d.]+)"'),
    "kafkajs": ("package.json", r'"kafkajs": "([\d.]+)"'),
    "librdkafka": ("app.toml", r'"confluent-kafka==([\d.]+)"'),
    "sarama": ("go.mod", r"IBM/sarama v([\d.]+)"),
}
NAMES = sorted(each.parent.name for each in CLIENTS.glob("*/app.toml"))


def test_every_library_has_a_copier():
    assert sorted(PINS) == NAMES


@pytest.mark.parametrize("name", NAMES)
def test_a_copier_names_its_library_and_the_pinned_release(monkeypatch, name):
    monkeypatch.chdir(CLIENTS / name)
    loaded = scenario.load(CLIENTS / name / "app.toml")
    file, pattern = PINS[name]
    (version,) = re.findall(pattern, (CLIENTS / name / file).read_text())
    assert loaded.name == name
    assert version in re.findall(r"\d+(?:\.\d+)+", loaded.about)


@pytest.mark.parametrize("name", NAMES)
def test_all_copiers_have_the_same_load_and_expectation(name):
    def shared(name):
        tables = tomllib.loads((CLIENTS / name / "app.toml").read_text())
        return {key: each for key, each in tables.items() if key not in ("name", "about", "app")}

    assert shared(name) == shared("java")


def test_the_table_has_every_copier_and_the_analysis_every_explanation():
    page = (Path(__file__).parents[2] / "docs" / "results" / "clients.md").read_text()
    assert sorted(library_table.NAMES) == NAMES
    assert {each.section for each in library_table.explanations()} == set(re.findall(r"(?m)^### (.*)$", page))


@pytest.mark.long
@pytest.mark.parametrize("name", ["aiokafka", "java"])
def test_the_newest_release_replaces_an_old_pin(tmp_path, name):
    old = shutil.copytree(CLIENTS / name, tmp_path / "old") / "app.toml"
    (pinned,) = re.findall(PINS[name][1], old.read_text())
    old.write_text(old.read_text().replace(pinned, "0.1.0"))
    version = library_releases.newest(old.parent, tmp_path / "new")
    text = (tmp_path / "new" / "app.toml").read_text()
    assert re.findall(PINS[name][1], text) == [version]
    assert "0.1.0" not in text
