"""With a user's .env, a program reaches only the run's servers, and its secrets are stored nowhere."""

import select
import shutil
import socket
import sys
from pathlib import Path

import pytest

from onceproof.cli import main
from tests.releases.record import ORDERS

pytestmark = [pytest.mark.chaos, pytest.mark.long]
ENV = """
OWN=127.0.0.1:{port}
export KAFKA_BOOTSTRAP_SERVERS = "${{OWN}}"
DATABASE_URL=postgresql://shop:hush-database@${{OWN}}/shop?sslmode=require
API_TOKEN='hush-token'
spring.profiles.active=dev
"""
SCRIPT = 'echo "$API_TOKEN" && test ${#API_TOKEN} = 10 && exec "$1" totals.py\n'


def test_the_users_servers_and_secrets_are_left_alone(tmp_path, monkeypatch, capsys, chaos_clusters):
    chaos_clusters.close()  # the commands start their own
    shutil.copy(Path(__file__).parents[2] / "docs" / "examples" / "totals.py", tmp_path)
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("API_TOKEN", raising=False)
    Path("orders.jsonl").write_text(ORDERS)
    Path("start.sh").write_text(SCRIPT)
    with socket.create_server(("127.0.0.1", 0)) as own_server:
        Path(".env").write_text(ENV.format(port=own_server.getsockname()[1]))
        options = ["--sample", "orders.jsonl", "--env-file", ".env"]
        assert main.main(["init", "chaos", *options, "--", "REMEMBER=yes", "sh", "start.sh", sys.executable]) == 0
        monkeypatch.chdir("chaos")
        assert main.main(["run", "app.toml"]) == 2
        assert "{env:API_TOKEN}: this environment variable is not set" in capsys.readouterr().err
        monkeypatch.setenv("API_TOKEN", "hush-token")
        assert main.main(["run", "app.toml"]) == 0
        assert select.select([own_server], [], [], 0)[0] == []
    assert [path for path in Path().rglob("*") if path.is_file() and b"hush-" in path.read_bytes()] == []
