"""`init` mends what would trip a first attempt, and its rehearsal asks what only a fault shows."""

import json
import re
import shutil
import sys
import tomllib
from pathlib import Path

import pytest

from tests.chaos.commands import last_line, onceproof

pytestmark = [
    pytest.mark.chaos,
    pytest.mark.long,
    pytest.mark.fixed_ports,
    pytest.mark.usefixtures("kept_cluster", "short_waits"),
]
NOTICES = '{"id": "N-1001", "text": "road closed"}\n{"id": "N-1002", "text": "ice"}\n'


def draft(folder, traits, *options):
    shutil.copy(Path(__file__).with_name("first_attempt.py"), folder / "app.py")
    (folder / "notices.jsonl").write_text(NOTICES)
    settings = ["--env", f"TRAITS={traits}", "--env", "ARCHIVE_URL=https://archive.invalid/notices"]
    given = ["--sample", "notices.jsonl", "--guarantee", "at-least-once", *settings, *options]
    ended = onceproof(folder, "init", "chaos", *given, "--", sys.executable, "app.py")
    return ended, tomllib.loads((folder / "chaos/app.toml").read_text())


def test_a_count_of_attempts_is_asked_about_before_any_battery(tmp_path):
    ended, drafted = draft(tmp_path, "a", "--env", "API_TOKEN=hush-4711-hush")
    [question] = drafted["effects"]["questions"]
    assert question.startswith("archived.attempts: In the rehearsal, sample 1 met a failure of `archive-api: POST")
    assert (ended.returncode, drafted["workload"]["workers"]) == (1, 2)
    assert drafted["app"]["env"]["API_TOKEN"] == "{env:API_TOKEN}"


def test_a_second_instance_that_cannot_run_is_left_out(tmp_path):
    ended, drafted = draft(tmp_path, "l")
    assert (ended.returncode, drafted["workload"]["workers"]) == (0, 1)
    assert "another instance has the lock" in ended.stdout


def test_an_exit_at_a_tombstone_is_asked_about_before_any_battery(tmp_path):
    ended, drafted = draft(tmp_path, "t", "--key-field", "id", "--yes", "notices.tombstone", "--no-rehearsal")
    assert (ended.returncode, drafted["inputs"]["notices"]["never"]) == (0, ["tombstone"])


def test_a_built_in_user_one_broker_and_batched_calls_get_a_draft_that_runs(tmp_path):
    settings = ("DB_HOST=localhost", "DB_PORT=5432", "KAFKA_BROKER_LIST=kafka.invalid:9092")
    ended, drafted = draft(tmp_path, "ub", *(f"--env={setting}" for setting in settings))
    assert ended.returncode == 0, ended.stdout
    assert drafted["app"]["env"]["KAFKA_BROKER_LIST"] == f"localhost:{drafted['app']['port']}"
    assert drafted["dependencies"]["postgres"]["address"].startswith("postgresql://clerk@localhost:5432")
    assert drafted["outputs"]["archive-api"]["service"]["records"] == "json: $.items"
    assert "In the rehearsal, the effects were as expected despite a kill" in ended.stdout


def init_shape(folder, shape, topic, samples, *options):
    shutil.copy(Path(__file__).with_name("ordinary_shapes.py"), folder / "app.py")
    (folder / f"{topic}.jsonl").write_text("".join(f"{json.dumps(sample)}\n" for sample in samples))
    ended = onceproof(folder, "init", "chaos", "--sample", f"{topic}.jsonl", *options, "--", "python", "app.py", shape)
    assert ended.returncode == 0, ended.stdout + ended.stderr
    return tomllib.loads((folder / "chaos/app.toml").read_text())


def test_binary_ids_and_a_table_of_offsets_need_one_answer(tmp_path, monkeypatch):
    samples = [{"id": "TR4AwNuQENs=", "name": "get"}, {"id": "hhVKS6bpE4U=", "name": "query"}]
    drafted = init_shape(tmp_path, "spans", "spans", samples, "--yes=progress.offsets", "--no=late-work")
    assert (drafted["inputs"]["spans"]["rename"], [*drafted["effects"]["waive"]]) == (["value.id"], ["progress"])
    refused = onceproof(tmp_path / "chaos", "battery", "app.toml", "--only=refuse-writes")
    assert (refused.returncode, "so onceproof restarted it" in refused.stdout) == (0, True), refused.stdout
    monkeypatch.setenv("BROKEN", "yes")
    assert re.match(r"FAILED: .*lost", last_line(tmp_path / "chaos", "--only=sweep"))


def test_a_scheduler_gets_times_ahead_and_may_write_to_its_input(tmp_path, monkeypatch):
    samples = [{"key": "R-901", "value": {"id": "R-901", "due": "{now+1.5s|ms}"}}]
    drafted = init_shape(tmp_path, "reminders", "schedules", samples, "--guarantee=at-least-once")
    assert drafted["episodes"]["fresh_timestamps"]
    assert last_line(tmp_path / "chaos", "--only=kill-worker").startswith("PASSED")
    monkeypatch.setenv("BROKEN", "yes")
    assert re.match(r"FAILED: .*lost", last_line(tmp_path / "chaos", "--only=sweep"))


def test_the_samples_are_recorded_from_a_script_in_their_order_and_without_secrets(tmp_path, monkeypatch):
    shutil.copy(Path(__file__).with_name("recorded_desk.py"), tmp_path / "desk.py")
    ended = onceproof(tmp_path, "init", "chaos", "--record", "python desk.py script", "--", "python", "desk.py")
    assert ended.returncode == 0, ended.stdout + ended.stderr
    drafted = tomllib.loads((tmp_path / "chaos/app.toml").read_text())
    assert drafted["episodes"]["order"] == ["changes", "api", "replies", "api", "api"]
    files = {path.name: path.read_text() for path in (tmp_path / "chaos/samples").iterdir()}
    assert files["changes.sql"] == "INSERT INTO queues VALUES ('Q-71', 20, 'left-out-1');\n"
    assert json.loads(files["replies.jsonl"])["value"]["at"].startswith("{now")
    assert "hush" not in f"{files} {drafted} {ended.stdout}"
    assert "not kept as a sample: 1 transaction of your command after its last request or record." in ended.stdout
    [variable] = re.findall(r"export (\w+)", (tmp_path / "chaos/app.toml").read_text())
    monkeypatch.setenv(variable, "another-token")
    assert last_line(tmp_path / "chaos", "--only=kill-worker").startswith("PASSED")


def test_a_script_that_sends_nothing_is_told_what_the_program_takes(tmp_path):
    shutil.copy(Path(__file__).with_name("recorded_desk.py"), tmp_path / "desk.py")
    ended = onceproof(tmp_path, "init", "chaos", "--record", "echo no luck; exit 3", "--", "python", "desk.py")
    assert ended.returncode == 2
    assert 'it ended with status 3, and printed "no luck"' in ended.stderr
    assert "writes to the topic replies or the port 8731 or its database" in ended.stderr


def test_a_write_keeps_failing_until_a_program_with_long_pauses_has_given_up(tmp_path):
    draft(tmp_path, "s", "--no-rehearsal")
    trial = '[[faults]]\nname = "sweep"\nat_s = 0\ntrial = "1: keep refusing archive-api: POST /notices"\n'
    (tmp_path / "chaos/one.toml").write_text((tmp_path / "chaos/app.toml").read_text() + trial)
    ended = onceproof(tmp_path / "chaos", "run", "one.toml")
    assert "`archive-api: POST /notices` failed 3 times" in ended.stdout
    assert "invalid: lost" in ended.stdout
