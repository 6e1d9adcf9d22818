"""How a battery goes on from its sweep: after a fix, and when it is resumed."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record import campaign, long_history
from onceproof.harness.record.events import SweepEnded
from tests.chaos.commands import onceproof
from tests.chaos.test_sweep import described

pytestmark = [pytest.mark.chaos, pytest.mark.long, pytest.mark.usefixtures("kept_cluster", "short_waits")]


def test_after_a_fix_only_the_failed_trial_is_repeated(tmp_path):
    described(tmp_path, "announce-if-new")
    failed = onceproof(tmp_path, "battery", "app.toml", "--quick")
    assert failed.returncode == 1, failed.stdout + failed.stderr
    command = campaign.read(tmp_path / "runs" / "battery").outcomes["sweep"].command
    [fault] = scenario.load(Path(re.search(r"onceproof run (\S+)", command)[1])).faults
    assert fault.trial == "2: kill before Produce to announced"

    repeated = onceproof(tmp_path, "battery", "app.toml", "--last-failed")
    assert repeated.returncode == 1, repeated.stdout + repeated.stderr
    assert "1 of 1 trial tried" in repeated.stdout.splitlines()[-1]
    assert "tried nothing" not in repeated.stdout

    described(tmp_path, "right")
    passed = onceproof(tmp_path, "battery", "app.toml", "--last-failed")
    assert passed.stdout.splitlines()[-1].startswith("PASSED: nothing was found; 1 of 1 trial tried, 1 plan passed")


def test_a_quick_battery_in_pytest_fails_with_the_trial(tmp_path):
    described(tmp_path, "announce-if-new")
    test = '@pytest.mark.chaos(app="app.toml")\ndef test_it(chaos):\n    chaos.battery(quick=True)\n'
    (tmp_path / "test_it.py").write_text(f"import pytest\n{test}")
    command = [sys.executable, "-m", "pytest", "-m", "chaos", "--chaos-keep"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 1
    assert "killed after `COMMIT of lines`, before `Produce to announced`" in done.stdout


def test_a_resumed_battery_tries_what_its_sweep_had_no_time_for(tmp_path):
    described(tmp_path, "right")
    assert onceproof(tmp_path, "battery", "app.toml", "--only=sweep").returncode == 0
    runs = tmp_path / "runs" / "battery"
    record = json.loads((runs / campaign.FILE).read_text())
    coverage = record["coverage"]
    every = coverage["tried"]
    left = every[-2:]
    coverage |= {"tried": every[:-2], "untried": dict.fromkeys(left, "no time"), "left_for_time": left}
    (runs / campaign.FILE).write_text(json.dumps(record))

    resumed = onceproof(tmp_path, "battery", "app.toml", "--only=sweep", "--resume")
    assert f"{len(every)} of {len(every)} trials tried" in resumed.stdout.splitlines()[-1], resumed.stderr
    [ended] = long_history.read(runs / "latest" / "history.jsonl").of(SweepEnded)
    assert ended.tried == left
