"""No job of a workflow depends on what its runner has by default."""

import re
from pathlib import Path

import pytest
import yaml

_GITHUB = Path(__file__).parents[2] / ".github"
_TOOLCHAIN = "./.github/actions/toolchain"

pytestmark = pytest.mark.skipif(not _GITHUB.exists(), reason="the source distribution has no workflows")


def test_every_job_has_a_pinned_runner_and_the_toolchain_before_its_first_command() -> None:
    workflows = [yaml.safe_load(path.read_text()) for path in (_GITHUB / "workflows").iterdir()]
    jobs = [job for workflow in workflows for job in workflow["jobs"].items()]
    assert jobs
    for name, job in jobs:
        assert re.fullmatch(r"ubuntu-\d\d\.\d\d", job["runs-on"]), name
        first = next(step for step in job["steps"] if "run" in step or step["uses"] in (_TOOLCHAIN, "./"))
        assert "run" not in first, name


def test_no_nightly_job_is_scheduled_in_a_copy_of_the_repository():
    jobs = yaml.safe_load((_GITHUB / "workflows" / "nightly.yml").read_text())["jobs"]
    guard = "github.event_name != 'schedule' || vars.ONCEPROOF_NIGHTLY == 'true'"
    assert {job.get("if") for job in jobs.values()} == {guard, f"always() && ({guard})"}
