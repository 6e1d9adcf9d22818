"""The GitHub Action, as far as it needs no cluster. tests/chaos/test_action.py installs it and runs batteries."""

import os
import re
import shutil
import signal
import sys

import pytest

from onceproof.harness.base.deadlines import until
from tests import github_action
from tests.github_action import ROOT

pytestmark = pytest.mark.skipif(not github_action.FILE.exists(), reason="the source distribution has no action")
RESTORE, SAVE = "actions/cache/restore", "actions/cache/save"


@pytest.fixture
def workspace(tmp_path):
    return shutil.copytree(ROOT / "applications" / "confluent-kafka", tmp_path / "my service")


def installed(workspace, inputs, skipped=("install",), **variables):
    """Run the action with the onceproof of these tests."""
    environment = {**os.environ, "ONCEPROOF_PYTHON": sys.executable, **variables}
    return github_action.run(workspace, inputs, environment=environment, skipped=skipped)


def assert_refused(job, says):
    assert (job.status, job.outputs["result"]) == (2, "error")
    [annotation] = re.findall(r"^::error title=onceproof::(.*)", job.log, re.MULTILINE)
    assert all(says in each for each in (annotation, job.summary, job.outputs["headline"])), job
    assert "Traceback" not in job.log
    assert "actions/upload-artifact" not in job.used


@pytest.mark.parametrize(
    ("inputs", "says"),
    [
        ({"description": "chaos/app.toml"}, "my service/chaos/app.toml: no such file; has actions/checkout run"),
        ({"description": "a" * 300 + ".toml"}, "a.toml: no such file"),
        ({"description": ""}, "description: ''; allowed: a TOML file"),
        ({"description": "app.toml\nother.toml"}, "description: 'app.toml\\nother.toml'; allowed: a TOML file"),
        ({"working-directory": "chaos"}, "my service/chaos: no such folder"),
        ({"quick": "yes"}, "quick: 'yes'; allowed: true, false"),
        ({"cache": "no"}, "cache: 'no'; allowed: true, false"),
        ({"runtime": "podman"}, "runtime: 'podman'; allowed: local, docker, auto"),
        ({"artifact": "runs/4.1"}, "artifact: 'runs/4.1'; allowed: a name without"),
        ({"arguments": "--junit 'a b"}, "arguments: no closing quotation"),
        ({"arguments": "--seed 2 --runs=here"}, "arguments: --runs: not allowed here; the output folder"),
        ({"arguments": "--print"}, "arguments: --print: not allowed here"),
        ({"arguments": "--only outage"}, "--only: not in a quick battery; set the input quick to false"),
    ],
)
@pytest.mark.sampled(3)
def test_a_bad_input_is_refused_before_anything_is_downloaded(workspace, inputs, says):
    job = installed(workspace, inputs)
    assert_refused(job, says)
    assert (job.used, job.log.count("\n")) == ({}, 1)


@pytest.mark.long
def test_what_onceproof_refuses_is_in_the_summary(workspace):
    (workspace / "chaos").mkdir()
    (workspace / "chaos" / "the app.toml").write_text("name = \n")
    (workspace / "chaos" / "argparse.py").write_text("raise SystemExit('a file of the user was imported')\n")
    job = installed(workspace, {"working-directory": "chaos", "description": "the app.toml"})
    assert_refused(job, "the app.toml: ")
    assert "line 1" in job.summary
    assert job.used[SAVE] == {key: job.used[RESTORE][key] for key in ("path", "key")}


@pytest.mark.long
def test_arguments_are_split_as_by_a_shell_and_not_expanded(workspace):
    job = installed(workspace, {"arguments": '--first \\\n  --seed\n"$HOME *"', "cache": "false"})
    assert_refused(job, "argument --seed: '$HOME *': allowed: a whole number")
    assert job.used == {}


@pytest.mark.long
def test_a_job_in_which_no_battery_has_run_does_not_pass(workspace):
    assert_refused(installed(workspace, {"arguments": "-h"}), "no battery has run")


SLOW_WORKLOAD = """import pathlib, sys, time
from onceproof.workloads.copy import COPY as SLOW
if "battery" in sys.argv:  # and not in the process that tries the file first
    try:
        pathlib.Path("loading").touch()
        time.sleep(20)
        sys.exit("no signal came")
    finally:
        pathlib.Path("ending").touch()
        time.sleep(1)
"""


@pytest.mark.long
def test_onceproof_gets_only_the_first_signal_of_a_cancelled_job(workspace):
    (workspace / "slow.py").write_text(SLOW_WORKLOAD)
    (workspace / "app.toml").write_text('name = "slow"\nabout = "Slow."\n[workload]\nname = "slow.py:SLOW"\n')

    def cancel(step, process):
        for file in ("loading", "ending") if step == "battery" else ():
            until(f"the file {file}", (workspace / file).exists, deadline_s=60)
            process.send_signal(signal.SIGTERM)

    environment = {**os.environ, "ONCEPROOF_PYTHON": sys.executable}
    job = github_action.run(workspace, {}, environment=environment, skipped=("install",), meanwhile=cancel)
    assert (job.status, job.outputs["headline"]) == (
        143,
        "ERROR: interrupted; all processes that it started have ended",
    )


@pytest.mark.long
def test_an_installation_that_fails_is_in_the_summary_and_not_saved(workspace):
    job = installed(workspace, {}, skipped=(), ONCEPROOF_RUNTIME="podman")
    assert_refused(job, "the installation failed: ONCEPROOF_RUNTIME: 'podman'; allowed: ")
    assert SAVE not in job.used


@pytest.mark.long
def test_another_description_or_release_is_cached_anew_from_the_same_installation(workspace):
    def restored(**inputs):
        return installed(workspace, inputs, skipped=("install", "battery", "pack")).used[RESTORE]

    first = restored()
    assert restored(arguments="--seed 2") == first
    others = [restored(kafka="4.1.x"), restored(runtime="local")]
    (workspace / "app.toml").write_text("# with other jars\n")
    others.append(restored())
    assert len({each["key"] for each in (first, *others)}) == 4
    assert all(each["key"].startswith(first["restore-keys"]) for each in others)
    assert first["path"].splitlines()[0] == str(ROOT.resolve() / ".venv")


def test_no_command_of_the_action_has_an_expression_in_its_text():
    commands = re.findall(r"^ +run: (.*)", github_action.FILE.read_text(), re.MULTILINE)
    assert len(commands) == 4
    assert all(re.fullmatch(r'exec python3 "\$GITHUB_ACTION_PATH/ci/action.py" \w+( "\$WORK")?', e) for e in commands)
