"""Programs that capture the changes of a table, under large transactions and during their first snapshot."""

import shutil
import sys
from pathlib import Path

import pytest

from onceproof.harness.base import paths
from onceproof.harness.model.scenarios import scenario
from onceproof.suite.campaigns.battery import plans as battery
from tests.chaos.commands import onceproof

pytestmark = [pytest.mark.chaos, pytest.mark.long, pytest.mark.timeout(900)]


def run(chaos, description, plan, folder):
    [(_, planned)] = battery.write(Path(description), folder, [plan])
    return chaos.run(scenario.load(planned))


def lost_rows(results):
    [check] = (check for check in results.checks if check.name == "mirrors")
    return sum(finding.count for finding in check.findings if finding.cls == "lost")


@pytest.mark.usefixtures("kept_cluster", "short_waits")
def test_a_hasty_relay_loses_rows_and_its_fix_passes(chaos, monkeypatch, tmp_path):
    folder = shutil.copytree(Path(__file__).with_name("captured"), tmp_path / "shop")
    options = ("--sample=changes.sql", "--before-start=schema.sql", "--guarantee=shop.customers=at-least-once")
    command = (sys.executable, "relay.py", "{bootstrap}", "{database}", "{state}")
    done = onceproof(folder, "init", "chaos", *options, "--", *command)
    assert done.returncode == 0, done.stdout + done.stderr
    assert 'mirrors = "customers"' in done.stdout
    monkeypatch.chdir(folder / "chaos")
    for plan in ("large-transactions", "first-snapshot"):
        monkeypatch.delenv("HASTY", raising=False)
        results = run(chaos, "app.toml", plan, tmp_path)
        assert results.verdict == "valid", chaos.explain(results)
        monkeypatch.setenv("HASTY", "yes")
        results = run(chaos, "app.toml", plan, tmp_path)
        assert lost_rows(results), chaos.explain(results)


@pytest.mark.parametrize(
    ("description", "plan", "headline"),
    [
        ("rekeyed.toml", "large-transactions", "invalid: lost"),
        ("table.toml", "large-transactions", "valid"),
        ("table.toml", "first-snapshot", "valid"),
    ],
)
def test_debezium_loses_a_row_whose_key_changes(chaos, monkeypatch, tmp_path, description, plan, headline):
    monkeypatch.chdir(paths.applications_dir() / "debezium")
    results = run(chaos, description, plan, tmp_path)
    assert results.headline == headline, chaos.explain(results)
    assert lost_rows(results) == (headline != "valid")
