"""From `init` to a verdict, with a real Redis that each run starts."""

import json
import re
import shutil
from contextlib import ExitStack
from pathlib import Path

import pytest

from onceproof.harness.artifacts import environments
from onceproof.harness.base import listening
from tests.chaos.test_init import onceproof

REDIS = shutil.which("redis-server") or shutil.which("redis-check-rdb")  # one program, which goes by its name
MODES = ("answer-lost", "outage", "slow", "killed", "paused")
pytestmark = [pytest.mark.long, pytest.mark.skipif(not REDIS, reason="it needs Redis, which ci/stores.sh installs")]


def drafted(folder, port):
    shutil.copy(Path(__file__).with_name("notifier.py"), folder)
    (folder / "redis-server").symlink_to(REDIS)
    events = ({"id": f"event-{100 + number}", "title": title} for number, title in enumerate(("Login", "Due", "Full")))
    (folder / "events.jsonl").write_text("\n".join(map(json.dumps, events)))
    python = environments.interpreter(("redis==6.2.0", "confluent-kafka"))
    options = {
        "--sample": "events.jsonl",
        "--dependency": f"cache=localhost:{port}",
        "--start": f"cache=./redis-server --bind 127.0.0.1 --port {port} --dir {{state}}",
        "--yes": "cache.contents",
    }
    variables = [f"--env=REDIS_URL=redis://localhost:{port}", "--env=DB_FILE={database_file}"]
    done = onceproof(folder, "init", "chaos", *map("=".join, options.items()), *variables, "--", python, "notifier.py")
    assert done.returncode == 0, done.stdout + done.stderr
    return folder / "chaos"


def test_a_mark_before_its_effect_is_found_and_the_fix_survives_each_failure(tmp_path, monkeypatch):
    with ExitStack() as held:
        port = listening.reserve_port(held)
        folder = drafted(tmp_path, port)
        wrong = onceproof(folder, "battery", "app.toml", "--only=dependency-answer-lost")
        assert re.search(r"FAILED: \d+ inputs? lacks? an output", wrong.stdout), wrong.stdout + wrong.stderr
        monkeypatch.setenv("FIXED", "yes")
        fixed = onceproof(folder, "battery", "app.toml", *(f"--only=dependency-{mode}" for mode in MODES))
        assert fixed.stdout.splitlines()[-1].startswith("PASSED"), fixed.stdout + fixed.stderr
        assert "5 plans passed" in fixed.stdout
        assert listening.refusal(f"localhost:{port}")
