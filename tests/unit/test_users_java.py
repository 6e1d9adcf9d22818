"""A user's programs get the user's Java, whichever onceproof has chosen for itself."""

import os
from unittest import mock

import pytest

from onceproof.harness.artifacts import builds, conda_forge, java
from onceproof.harness.base import programs, users_java
from onceproof.harness.model.applications.app import AppSpec
from tests import fresh
from tests.unit.test_java import runtime

REPORT = ("/bin/sh", "-c", 'echo "$JAVA_HOME $(command -v java)" >seen')
SUPERVISE = """
import sys
from onceproof.workloads.processes.supervisor import _Process
_Process({"command": sys.argv[2:], "folder": sys.argv[1], "env": {}, "users_java": True}).wait(30)
"""
STARTERS = {
    "build": lambda folder: builds.built(REPORT, folder),
    "instance": lambda folder: fresh.printed(SUPERVISE, str(folder), *REPORT),
    "broker command": lambda folder: programs.detached("start", REPORT, deadline_s=30, folder=folder, redact=str),
}


@pytest.fixture(autouse=True)
def our_home(tmp_path):
    with mock.patch.dict(os.environ, PATH=str(tmp_path / "users" / "bin"), ONCEPROOF_HOME=str(tmp_path / "cache")):
        os.environ.pop("JAVA_HOME", None)
        os.environ.pop(users_java.VARIABLE, None)
        home = conda_forge.cached(conda_forge.JAVA).parents[1]
        runtime(home, "17.0.18")
        yield home


@pytest.mark.sampled(3)
@pytest.mark.parametrize("starter", STARTERS)
@pytest.mark.parametrize("version", ["11", "25"])
@pytest.mark.parametrize("has_home", [True, False])
def test_a_program_gets_the_users_java(tmp_path, starter, version, has_home):
    program = runtime(tmp_path / "users", version)
    home = str(tmp_path / "users") if has_home else ""
    os.environ["JAVA_HOME"] = home
    assert [java.use().version, java.use().version] == [17, 17]
    STARTERS[starter](tmp_path)
    assert (tmp_path / "seen").read_text() == f"{home} {program}\n"


def test_a_user_without_java_gets_ours(tmp_path, our_home):
    java.use()
    builds.built(REPORT, tmp_path)
    assert (tmp_path / "seen").read_text() == f"{our_home} {our_home}/bin/java\n"


@pytest.mark.parametrize(("in_home", "on_path"), [("17", "25"), ("25", "17")])
def test_two_installations_stay_where_they_were(tmp_path, in_home, on_path):
    runtime(tmp_path / "other", in_home)
    runtime(tmp_path / "users", on_path)
    os.environ["JAVA_HOME"] = str(tmp_path / "other")
    before = dict(os.environ)
    java.use()
    assert users_java.environment() == before


def test_only_what_onceproof_provides_needs_its_java():
    assert not AppSpec(command=("java", "-jar", "app.jar")).needs_our_java
    assert AppSpec(command=("{python}", "job.py")).needs_our_java
    assert AppSpec.model_validate({"command": ["java"], "java": {"sources": ["Job.java"]}}).needs_our_java
