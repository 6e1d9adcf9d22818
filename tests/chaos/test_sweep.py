"""The sweep on a real cluster: what it finds, and what it passes."""

import json
import sys
from pathlib import Path

import pytest

from onceproof.harness.record import long_history
from onceproof.harness.record.events import SweepEnded, TrialEnded

pytestmark = [pytest.mark.chaos, pytest.mark.usefixtures("short_waits")]

INVOICES = [{"id": "R-101", "items": ["tea", "cups"]}, {"id": "R-102", "items": ["sugar"]}]
DESCRIPTION = """
name = "invoices"
about = "It stores invoices, and announces them."

[app]
command = {command}
names = "fixed"
group = "invoices"
transactional = false
position = "group"

[app.env]
KAFKA_BOOTSTRAP_SERVERS = "{{bootstrap}}"
DATABASE_URL = "postgresql://postgres@127.0.0.1:{{database_port}}/postgres"
PGSSLMODE = "disable"

[workload]
workers = {workers}
records = 20
records_per_s = 10
partitions = 2
database = "postgresql"

[inputs.invoices]
samples = {samples}
rename = ["key", "value.id"]
never = ["poison", "tombstone"]

[outputs.announced]
guarantee = "at-least-once"

[outputs.lines]
jdbc = "{{database}}"

[episodes]
settle_s = 1
"""


def described(folder, way, *, workers=1, **sweep):
    samples = folder / "invoices.jsonl"
    samples.write_text("".join(f"{json.dumps({'key': invoice['id'], 'value': invoice})}\n" for invoice in INVOICES))
    command = [sys.executable, str(Path(__file__).with_name("swept_invoices.py")), way]
    text = DESCRIPTION.format(command=json.dumps(command), workers=workers, samples=json.dumps(str(samples)))
    if sweep:
        text += '\n[[faults]]\nname = "sweep"\nat_s = 0\n'
        text += "".join(f"{key} = {json.dumps(value)}\n" for key, value in sweep.items())
    file = folder / "app.toml"
    file.write_text(text)
    return file


@pytest.mark.long
@pytest.mark.parametrize(
    ("way", "cause", "says"),
    [
        (
            "announce-if-new",
            "gap-between-writes",
            "sample 2: killed after `COMMIT of lines`, before `Produce to announced`.",
        ),
        (
            "line-by-line",
            "gap-between-writes",
            "sample 1: killed after `INSERT INTO lines`, before `INSERT INTO lines`.",
        ),
        ("commit-on-timer", "commit-ahead-of-outputs", "sample 2: killed before `COMMIT of lines`."),
    ],
)
def test_a_gap_is_found_with_its_operations_and_without_a_control_run(chaos, tmp_path, way, cause, says):
    results = chaos.run(described(tmp_path, way, budget_s=120))
    assert {(finding.cls, finding.cause.name) for finding in results.findings} == {("lost", cause)}
    assert results.findings[0].cause.says.startswith(says)
    assert not (chaos.folder / "control").exists()


@pytest.mark.long
def test_a_correct_program_passes_all_trials(chaos, tmp_path):
    assert chaos.run(described(tmp_path, "right", workers=2, budget_s=300)).verdict == "valid"
    [ended] = long_history.read(chaos.folder / "history.jsonl").of(SweepEnded)
    assert ended.untried == {}
    assert {"2: take over before INSERT INTO lines", "2: refuse SELECT FROM lines"} <= set(ended.tried)


@pytest.mark.long
def test_a_trial_lasts_as_long_as_the_back_off_of_its_program(chaos, tmp_path):
    assert chaos.run(described(tmp_path, "patient", trial="2: refuse COMMIT of lines")).verdict == "valid"
    [trial] = long_history.read(chaos.folder / "history.jsonl").of(TrialEnded)
    assert not trial.differs
    assert [operation.action for operation in trial.operations if operation.label == "COMMIT of lines"] == [
        "answer",
        "",
    ]


@pytest.mark.long
def test_a_trial_whose_operation_never_comes_proves_nothing(chaos, tmp_path):
    assert chaos.run(described(tmp_path, "right", trial="2: kill before UPDATE lines")).verdict == "unknown"
