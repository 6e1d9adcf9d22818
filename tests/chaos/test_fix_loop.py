"""From a finding to its fix, as a service's owner goes: a quick battery, an edit, and `--last-failed`."""

import json
import os
import pty
import shutil
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from onceproof.harness.base import paths
from onceproof.harness.base.deadlines import until
from onceproof.harness.cluster import cleanup
from onceproof.harness.record import campaign
from tests.chaos.commands import onceproof
from tests.chaos.test_requests import SHOP

pytestmark = [pytest.mark.chaos, pytest.mark.long, pytest.mark.fixed_ports, pytest.mark.usefixtures("kept_cluster")]


def at_a_terminal(folder, *arguments, **variables):
    programs = Path(sys.executable).parent
    env = os.environ | {"PATH": f"{programs}{os.pathsep}{os.environ['PATH']}", "TERM": "xterm", **variables}
    ours, theirs = pty.openpty()
    shown = b""
    with subprocess.Popen([programs / "onceproof", *arguments], cwd=folder, env=env, stdout=theirs, stderr=theirs):
        os.close(theirs)
        with os.fdopen(ours, "rb", buffering=0) as terminal, suppress(OSError):  # EIO is its end
            while part := terminal.read(65_536):
                shown += part
    return shown.decode()


@pytest.mark.timeout(900)
def test_a_finding_ends_the_faults_and_its_fix_is_checked_warm(tmp_path):
    shop = shutil.copytree(SHOP, tmp_path / "shop")
    draft = shop / "chaos"
    drafted = onceproof(
        shop, "init", draft, "--yes=*.repeats", "--sample=gateway.http", "--", "python", "gateway.py", "no-wait"
    )
    assert drafted.stdout.splitlines()[-1].endswith("--quick --keep"), drafted.stdout + drafted.stderr
    jvm = (paths.kept_spark_dir() / "jvm.json").read_text()

    shown = at_a_terminal(draft, "battery", "app.toml", "--quick", "--keep")
    runs = draft / "runs" / "battery"
    assert all(text in shown for text in ("running", "s left", "What to do", "battery app.toml --last-failed --keep"))
    assert "the faults are being undone" not in shown
    assert "the faults are being undone" in (runs / "battery.log").read_text()
    record = campaign.read(runs)
    assert [(outcome.case, outcome.classes) for outcome in record.wrong] == [("sweep", ["lost"])]
    assert len(list(runs.glob("shop-*/results.json"))) == 1
    assert not (runs / "latest" / "control").exists()
    events = [json.loads(line) for line in (runs / "latest" / "history.jsonl").read_text().splitlines()]
    assert sum(event["event"] == "fault-begins" for event in events) == 1

    description = draft / "app.toml"
    description.write_text(description.read_text().replace('"no-wait"', '"wait"'))
    shown = at_a_terminal(draft, "battery", "app.toml", "--last-failed", "--keep", ONCEPROOF_KEEP_S="5")
    assert "PASSED: nothing was found; 1 of 1 trial tried, 1 plan passed" in shown
    assert (paths.kept_spark_dir() / "jvm.json").read_text() == jvm
    until("what was kept to end", lambda: not cleanup.known() and not paths.kept_spark_dir().exists(), deadline_s=90)
