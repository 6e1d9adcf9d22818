"""The sweep on a real cluster, for episodes that share a row: overlaps, and writes that keep failing."""

import json
import sys
from pathlib import Path

import pytest

from onceproof.harness.record import long_history
from onceproof.harness.record.events import TrialEnded

pytestmark = [pytest.mark.chaos, pytest.mark.long, pytest.mark.usefixtures("short_waits")]

ORDERS = [{"id": "A-101", "item": "tea", "units": 3}, {"id": "A-102", "item": "tea", "units": 14}]
OVERLAP = "2: overlap before UPDATE stock"
KEEP_REFUSING = "2: keep refusing COMMIT of taken+stock"
DESCRIPTION = """
name = "stock"
about = "It takes orders from a stock."

[app]
command = {command}
names = "fixed"
group = "stock"
transactional = false
position = "group"

[app.env]
KAFKA_BOOTSTRAP_SERVERS = "{{bootstrap}}"
DATABASE_URL = "postgresql://postgres@127.0.0.1:{{database_port}}/postgres"
PGSSLMODE = "disable"

[workload]
workers = 2
records = 20
records_per_s = 10
partitions = 4
database = "postgresql"

[inputs.orders]
samples = {samples}
rename = ["key", "value.id"]

[outputs.stock]
jdbc = "{{database}}"

[outputs.taken]
jdbc = "{{database}}"

[episodes]
settle_s = 1

[[faults]]
name = "sweep"
at_s = 0
trial = {trial}
"""


def described(folder, way, trial=""):
    samples = folder / "orders.jsonl"
    samples.write_text("".join(f"{json.dumps({'key': order['id'], 'value': order})}\n" for order in ORDERS))
    command = [sys.executable, str(Path(__file__).with_name("swept_stock.py")), way]
    keys = {"command": command, "samples": str(samples), "trial": trial}
    file = folder / "app.toml"
    file.write_text(DESCRIPTION.format(**{key: json.dumps(value) for key, value in keys.items()}))
    return file


def test_a_whole_sweep_finds_a_lost_update_without_a_control_run(chaos, tmp_path):
    [finding] = chaos.run(described(tmp_path, "read-then-write")).findings
    assert (finding.cls, finding.cause.name) == ("wrong-aggregate", "lost-update")
    assert finding.cause.says.startswith(
        "sample 2: overtaken by another episode after `SELECT FROM stock`, while `UPDATE stock`"
    )
    assert not (chaos.folder / "control").exists()


@pytest.mark.parametrize("way", ["atomic", "row-lock", "version"])
def test_a_program_that_protects_its_row_passes_an_overlap(chaos, tmp_path, way):
    assert chaos.run(described(tmp_path, way, OVERLAP)).verdict == "valid"
    [trial] = long_history.read(chaos.folder / "history.jsonl").of(TrialEnded)
    during_hold = [operation for operation in trial.operations if trial.hits[0] < operation.at < trial.moments[-1].at]
    [held] = (operation for operation in trial.operations if operation.action)
    assert {operation.worker for operation in during_hold} == {1 - held.worker}


def test_a_program_that_gives_up_after_some_attempts_is_found(chaos, tmp_path):
    results = chaos.run(described(tmp_path, "give-up", KEEP_REFUSING))
    assert {finding.cause.name for finding in results.findings} == {"failure-not-retried"}
    assert results.findings[0].cause.says.startswith("sample 2: `COMMIT of taken+stock` failed 3 times.")


def test_a_program_that_keeps_trying_passes(chaos, tmp_path):
    assert chaos.run(described(tmp_path, "atomic", KEEP_REFUSING)).verdict == "valid"
