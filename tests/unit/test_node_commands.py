"""The table `[cluster.commands]`, the consent to it, and how its commands are run and recorded."""

import json
import os
import signal
import sys
import time
from pathlib import Path

import pytest

from onceproof.cli import main
from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.cluster.external import consent, existing
from onceproof.harness.cluster.external.downed_brokers import DownedBrokers, recorded
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios.scenario import parse
from onceproof.harness.model.spec import CommandsSpec
from onceproof.suite.execution import repeat

pytest_plugins = ["pytester"]
BOTH = {"kill": ["true"], "start": ["true"]}
FILE = """
name = "x"
about = "x"
[workload]
name = "copy"
[cluster]
bootstrap = "127.0.0.1:1"
[cluster.commands]
kill = ["true"]
start = ["true"]
"""


def scenario(**cluster):
    return parse({"name": "x", "about": "x", "workload": {"name": "copy"}, "cluster": cluster}, where="test")


def downed(folder, **commands):
    return DownedBrokers(folder, CommandsSpec.model_validate(BOTH | commands), folder)


def python(code, *arguments):
    return [sys.executable, "-c", code, *arguments]


@pytest.mark.parametrize(
    ("commands", "says"),
    [
        ({"kill": ["true"]}, "cluster.commands.start"),
        (BOTH | {"kill": "docker kill kafka-{id}"}, "cluster.commands.kill"),
        (BOTH | {"start": []}, "start: the command is empty; allowed: a program with its arguments"),
        (BOTH | {"stop": [""]}, "stop: the command is empty"),
        (BOTH | {"kill": ["a", "\0"]}, "cluster.commands.kill"),
        (BOTH | {"kill": ["a", "kafka-{broker}"]}, r"kill: \{broker}; allowed: the placeholder \{id}"),
        (BOTH | {"pause": ["a"]}, "pause and resume: only one is given"),
        (BOTH | {"timeout_s": 0}, "cluster.commands.timeout_s"),
        (BOTH | {"allow": True}, "cluster.commands.allow"),
    ],
)
def test_a_wrong_table_is_refused_in_one_line(commands, says):
    with pytest.raises(BadInput, match=says) as refused:
        scenario(bootstrap="127.0.0.1:1", commands=commands)
    assert "\n" not in str(refused.value)


def test_commands_are_for_an_existing_cluster():
    with pytest.raises(BadInput, match="commands: allowed only with bootstrap"):
        scenario(commands=BOTH)


def test_a_plan_without_commands_has_no_such_key_and_one_with_them_no_secret(tmp_path):
    assert "commands" not in plan.make(scenario(), 1).to_json()
    given = scenario(bootstrap="127.0.0.1:1", commands=BOTH | {"kill": ["ctl", "--token", "hush-31f7", "{id}"]})
    (tmp_path / "plan.json").write_text(text := plan.make(given, 1).to_json())
    stored = plan.read(tmp_path / "plan.json").scenario
    assert "hush-31f7" not in text + repr(given) + str(repeat.document(given)) + given.redaction.text("hush-31f7")
    assert stored.cluster.commands.kill == ["ctl", "--token", "***", "{id}"]
    assert repeat.with_secrets(stored, given, where="test").cluster == given.cluster


@pytest.mark.parametrize(
    ("writes", "commands", "says"), [(True, False, "--allow-commands"), (False, True, "--allow-writes")]
)
def test_neither_consent_gives_the_other(writes, commands, says):
    with consent.given(writes, commands=commands), pytest.raises(BadInput, match=f"allowed only with {says}"):
        consent.check("127.0.0.1:1", commands=True)


@pytest.mark.parametrize(
    ("options", "says"),
    [
        (["--allow-writes"], "allowed only with --allow-commands on the command line"),
        (["--kafka", "4.3.1"], "--kafka: cannot be combined with --cluster"),
    ],
)
def test_a_hunt_is_refused_before_it_connects(tmp_path, capsys, options, says):
    (file := tmp_path / "cluster.toml").write_text(FILE)
    assert main.main(["soak", "--hunt", "--cluster", str(file), "--runs", str(tmp_path / "runs"), *options]) == 2
    assert says in capsys.readouterr().err and not (tmp_path / "runs").exists()


@pytest.mark.long
@pytest.mark.parametrize(("where", "passed"), [("typed", 1), ("addopts", 0), ("variable", 0), ("arguments file", 0)])
def test_pytest_takes_the_consent_from_its_command_line_only(pytester, monkeypatch, where, passed):
    flag = "--chaos-allow-commands"
    pytester.makepyfile(
        "from onceproof.harness.cluster.external import consent\n"
        "def test_it(chaos_clusters): consent.check('there', commands=True)"
    )
    pytester.makeini(f"[pytest]\naddopts = {flag * (where == 'addopts')}")
    monkeypatch.setenv("PYTEST_ADDOPTS", flag * (where == "variable"))
    Path("more.txt").write_text(flag)
    typed = {"typed": [flag], "arguments file": ["@more.txt"]}.get(where, [])
    pytester.runpytest_subprocess("--chaos-allow-writes", *typed).assert_outcomes(passed=passed, failed=1 - passed)


def test_values_are_arguments_and_no_shell_sees_them(tmp_path):
    words = ["kafka-{id}", "a b; touch made", "$(touch made)", "${HOME}", "*"]
    keeps = python("import json, sys; json.dump(sys.argv[1:], open('got', 'w'))", *words)
    downed(tmp_path, kill=keeps).take_down(1001, "kill", "start")
    assert json.loads((tmp_path / "got").read_text()) == ["kafka-1001", *words[1:]]
    assert not (tmp_path / "made").exists()


def test_a_broker_is_on_disk_before_its_command_runs_and_until_it_is_forgotten(tmp_path):
    brokers = downed(tmp_path, kill=["cp", "downed.json", "seen"], start=["touch", "started-{id}"])
    brokers.take_down(0, "kill", "start")
    assert json.loads((tmp_path / "seen").read_text())["brokers"] == {"0": ["start"]}
    tmp_path.chmod(0o700)
    existing.say_commands(tmp_path, (said := []).append)
    assert said == [f"{tmp_path.name}: would bring broker 0 back: touch started-0"]
    (left := DownedBrokers.left_in(tmp_path)).bring_back(0)
    assert (tmp_path / "started-0").exists() and recorded(tmp_path)
    left.forget(0)
    assert DownedBrokers.left_in(tmp_path) is None


@pytest.mark.parametrize(("mode", "text", "says"), [(0o777, None, "other users could"), (0o700, "{", "it is damaged")])
def test_a_doubtful_record_is_not_run(tmp_path, mode, text, says):
    downed(tmp_path, start=["touch", "started"]).take_down(0, "kill", "start")
    tmp_path.chmod(mode)
    if text:
        (tmp_path / "downed.json").write_text(text)
    assert not existing.tidy(tmp_path, (said := []).append)
    assert says in said[0] and not (tmp_path / "started").exists()


@pytest.mark.sampled(1)
@pytest.mark.parametrize(
    ("kill", "says"),
    [
        (python("print('no such\\ncontainer'); exit(3)"), "ended with exit status 3: no such container"),
        (python("import sys; sys.exit(sys.argv[2])", "--password", "hush-31f7"), "ended with exit status 1: ***"),
        (["false"], "ended with exit status 1: (it printed nothing)"),
        (["./absent"], "cannot be started: ./absent: No such file or directory"),
        (["sh", "-c", "echo waiting; sleep 60"], "did not end within 2 s: waiting"),
    ],
)
def test_a_failure_is_one_line_with_what_was_printed(tmp_path, kill, says):
    with pytest.raises(HarnessError) as failed:
        downed(tmp_path, kill=kill, timeout_s=2).take_down(7, "kill", "start")
    assert str(failed.value) == f"cluster.commands.kill for broker 7 {says}"
    assert recorded(tmp_path)


def test_a_daemon_that_holds_the_output_is_not_waited_for_and_gets_no_ctrl_c(tmp_path):
    brokers = downed(tmp_path, start=["sh", "-c", "sleep 60 & echo $! > pid"])
    brokers.take_down(0, "kill", "start")
    began = time.monotonic()
    brokers.bring_back(0)
    pid = int((tmp_path / "pid").read_text())
    try:
        assert time.monotonic() - began < 30 and os.getsid(pid) != os.getsid(0)
    finally:
        os.kill(pid, signal.SIGKILL)
