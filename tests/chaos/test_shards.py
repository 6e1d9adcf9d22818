"""A shard that is killed with SIGKILL keeps the runs that had ended, and `merge` and `analysis` take them."""

import os
import signal
import subprocess
from dataclasses import replace

import pytest

from onceproof import load_scenario
from onceproof.cli.main import main
from onceproof.harness.base.deadlines import until
from onceproof.suite.campaigns.matrix import cell as matrix_cell
from onceproof.suite.campaigns.matrix import strategy as matrix
from tests.chaos.test_harness import another_home
from tests.chaos.test_runtimes import ONCEPROOF

pytestmark = pytest.mark.long
NAMES = ["control-random-id", "copy-zombie-generation", "copy-broker-killed", "copy-ring"]


def test_a_killed_shard_and_a_missing_one(tmp_path, capsys):
    planned = matrix.cells([load_scenario(each) for each in NAMES], matrix.Axes(features={}))
    before, last, night = (
        [replace(cell, result="valid") for cell, _ in planned],
        tmp_path / "last.json",
        tmp_path / "night",
    )
    matrix_cell.write_json(before, last)

    def has_a_result():
        return any(matrix_cell.read_json(each)[0].report for each in night.glob("*/matrix.json"))

    environment = os.environ | {"ONCEPROOF_HOME": str(another_home(tmp_path / "home")), "ONCEPROOF_RUNTIME": "local"}
    command = [*ONCEPROOF, "matrix", *NAMES, "--shard=1/2", f"--runs={night}"]
    with subprocess.Popen(command, env=environment, start_new_session=True) as shard:
        try:
            until("the shard's first result", has_a_result, deadline_s=300)
        finally:
            os.killpg(shard.pid, signal.SIGKILL)
    subprocess.run([*ONCEPROOF, "clean"], env=environment, check=True, timeout=120)
    assert main(["merge", str(night), f"--baseline={last}"]) == 1
    assert capsys.readouterr().out.endswith("1 result has changed, and 3 of 4 cases were not run\n")
    first, *others = matrix_cell.read_json(last)
    assert (first.result, others) == ("invalid: zombie-write", before[1:])
    assert (night / first.report).is_file()
    assert main(["analysis", str(night)]) == 0
    assert "zombie-write" in (night / "analysis.md").read_text()
