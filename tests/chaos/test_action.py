"""The GitHub Action installs onceproof from a copy without .venv, and gives the job the results of real batteries."""

import json
import os
import shutil
import signal
import subprocess
import tarfile
from pathlib import Path

import pytest

from onceproof.harness.artifacts import uv
from onceproof.harness.base import paths
from onceproof.harness.base.deadlines import until
from tests import github_action
from tests.github_action import ROOT

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(not (ROOT / ".git").exists(), reason="the action is copied from a checkout"),
    pytest.mark.fixed_ports,
]
ONE_PLAN = {"quick": "false", "runtime": "local", "arguments": "--only no-faults --junit 'my reports/battery.xml'"}


@pytest.fixture(scope="module")
def runner(tmp_path_factory):
    """The action's files as GitHub unpacks them, and the variables of a machine that has only the downloads."""
    place = tmp_path_factory.mktemp("runner")
    checkout, home = place / "action", place / "cache"
    listed = subprocess.run(["git", "ls-files", "-z"], cwd=ROOT, capture_output=True, text=True, check=True, timeout=60)
    for name in listed.stdout.rstrip("\0").split("\0"):
        (checkout / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy2(ROOT / name, checkout / name, follow_symlinks=False)
    for each in (*paths.home().glob("jars/[!.]*"), *paths.home().glob("tools/[!.]*")):
        (home / each.parent.name).mkdir(parents=True, exist_ok=True)
        (home / each.parent.name / each.name).symlink_to(each)
    environment = {name: text for name, text in uv.environment().items() if name != "ONCEPROOF_PYTHON"}
    environment["PATH"] = os.pathsep.join(each for each in os.get_exec_path() if ".venv" not in Path(each).parts)
    yield {"checkout": checkout, "environment": environment | {"ONCEPROOF_HOME": str(home)}}
    shutil.rmtree(place)


@pytest.fixture
def workspace(tmp_path, chaos_clusters):
    chaos_clusters.close()
    return small_copier(tmp_path / "my service")


def small_copier(folder):
    description = shutil.copytree(ROOT / "applications" / "confluent-kafka", folder) / "app.toml"
    description.write_text(description.read_text().replace("records = 15_000", "records = 1_500"))
    return folder


def test_a_mistake_fails_the_job_which_keeps_its_summary_runs_and_cache(runner, workspace):
    copier = workspace / "copier.py"
    copier.write_text(copier.read_text().replace('"read_committed"', '"read_uncommitted"'))
    job = github_action.run(workspace, ONE_PLAN, **runner)
    assert (job.status, job.outputs["result"]) == (1, "failed"), job.log
    assert job.outputs["headline"].startswith("FAILED: aborted-read × ")
    assert f"\n::error title=onceproof::{job.outputs['headline']}\n" in job.log
    assert job.summary.startswith("### onceproof: FAILED: ") and "| no-faults " in job.summary
    assert "<failure" in (workspace / "my reports" / "battery.xml").read_text()
    with tarfile.open(job.used["actions/upload-artifact"]["path"]) as packed:
        assert json.load(packed.extractfile("runs/campaign.json"))["headline"] == job.outputs["headline"]
        assert {"runs/campaign.html", "runs/junit.xml"} <= set(packed.getnames())
        assert any(each.endswith("/report.html") for each in packed.getnames())
    saved = [Path(each) for each in job.used["actions/cache/save"]["path"].splitlines()]
    assert {each.name for each in saved if each.exists()} >= {".venv", "jars", "setup-jars"}


def test_a_right_application_passes(runner, workspace):
    job = github_action.run(workspace, ONE_PLAN, **runner)
    assert (job.status, job.outputs["result"]) == (0, "passed"), job.log
    assert job.summary.startswith("### onceproof: PASSED: ") and "::error" not in job.log
    assert (Path(job.outputs["folder"]) / "campaign.html").is_file()


def test_a_cancelled_job_has_a_summary_and_does_not_pass(runner, workspace):
    def cancel(step, process):
        if step == "battery":
            clusters = Path(runner["environment"]["ONCEPROOF_HOME"], "clusters")
            until("the start of a cluster", lambda: any(map(Path.is_dir, clusters.glob("*"))), deadline_s=120)
            process.send_signal(signal.SIGTERM)

    job = github_action.run(workspace, ONE_PLAN, meanwhile=cancel, **runner)
    assert (job.status, job.outputs["result"]) == (143, "incomplete"), job.log
    assert job.summary.startswith("### onceproof: INCOMPLETE: ")
