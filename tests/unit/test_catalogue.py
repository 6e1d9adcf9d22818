"""The measurements that `onceproof list --page FILE --runs FOLDER` takes from runs."""

import json
import re
import shutil
from dataclasses import replace
from pathlib import Path

from onceproof.cli import commands, main
from tests.unit.test_junit import results

ZOMBIE = Path(__file__).parents[1] / "mutants" / "runs" / "zombie"
MISSED = {"at": 9999.0, "source": "nemesis", "event": "fault-missed", "fault": "0-zombie", "reason": "left out"}


def recorded(folder, phases, *events, as_expected=True):
    shutil.copytree(ZOMBIE, folder)
    replace(results(""), name="copy-ring", as_expected=as_expected).write(folder / "results.json")
    (folder / "phases.json").write_text(json.dumps(phases))
    with (folder / "history.jsonl").open("a") as history:
        history.writelines(f"{json.dumps(each)}\n" for each in events)


def test_only_whole_runs_are_measured_and_without_their_cluster(tmp_path):
    runs, page = tmp_path / "runs", tmp_path / "page.md"
    recorded(runs / "of-pytest", {"work": 6, "verify": 4})
    recorded(runs / "batch" / "first", {"up": 30, "work": 15, "verify": 5, "down": 9})
    recorded(runs / "without-times", "damaged")
    recorded(runs / "failed", {"work": 500}, as_expected=False)
    recorded(runs / "without-faults", {"work": 500}, MISSED)
    assert main.main(["list", "--page", str(page), "--runs", str(runs)]) == commands.AS_EXPECTED
    seconds, errors = re.findall(r"^\| copy-ring \|.*", page.read_text(), re.MULTILINE)
    assert seconds.endswith("| valid | 15 |")
    assert errors == "| copy-ring | produced | session and transaction | `send-offsets: _FENCED (fatal)` | 3 |"


def test_a_folder_without_runs_leaves_the_page(tmp_path, capsys):
    page = tmp_path / "page.md"
    page.write_text("measured")
    assert main.main(["list", "--page", str(page), "--runs", str(tmp_path)]) == commands.BAD_INPUT
    assert "it has no runs" in capsys.readouterr().err and page.read_text() == "measured"
