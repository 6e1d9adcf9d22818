"""A Compose project goes from `init --compose` to a found mistake and a passing fix, and tables have fixed names."""

import json
import os
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from onceproof.harness.base import paths
from onceproof.harness.cluster.docker.containers import engine
from onceproof.harness.model.scenarios import scenario
from tests import compose_images

pytestmark = [pytest.mark.chaos, pytest.mark.long, pytest.mark.fixed_ports]
PASSWORD = "hush-of-the-shop"
MIGRATING_SINK = """
import json, sys, confluent_kafka, psycopg
database = psycopg.connect(sys.argv[2].removeprefix("jdbc:"), autocommit=True, options="-c search_path=billing")
database.execute("CREATE SCHEMA IF NOT EXISTS billing; CREATE TABLE IF NOT EXISTS orders (number bigint)")
settings = {"group.id": "billing", "enable.auto.commit": False, "auto.offset.reset": "earliest"}
consumer = confluent_kafka.Consumer({"bootstrap.servers": sys.argv[1], "session.timeout.ms": 6000, **settings})
consumer.subscribe(["orders"])
while True:
    if numbers := [json.loads(each.value())["number"] for each in consumer.consume(100, 0.2) if not each.error()]:
        database.execute("INSERT INTO orders SELECT unnest(%s::bigint[])", [numbers])
        consumer.commit(asynchronous=False)
"""


def onceproof(folder: Path, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
    """Each command is a process, since that reads a project once."""
    environment = {**os.environ, "MIRROR": compose_images.MIRROR, "SHOP_PASSWORD": PASSWORD, **variables}
    command = [str(Path(sys.executable).with_name("onceproof")), *arguments, "--runtime", "docker"]
    return subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, timeout=900, check=False
    )


@pytest.mark.containers
@pytest.mark.skipif(not shutil.which("mvn"), reason="the example is built by Maven")
def test_a_drafted_project_loses_orders_until_it_is_fixed(tmp_path, request):
    compose_images.make()
    shop = shutil.copytree(paths.applications_dir() / "compose", tmp_path / "shop")
    subprocess.run(["mvn", "--batch-mode", "--quiet", "package"], cwd=shop, check=True, timeout=600)
    wrong = {"BILLING_MARK_SEEN": "before-commit"}
    project = ["--compose", "compose.yaml", "--service", "billing", "--yes", "redis.*.disposable"]
    drafted = onceproof(shop, "init", "chaos", *project, "--sample", "orders.jsonl", "--keep", **wrong)
    assert drafted.returncode == 0 and "warning" not in drafted.stderr, drafted.stdout + drafted.stderr
    description = (shop / "chaos" / "app.toml").read_text()
    assert "value.id" in tomllib.loads(description)["inputs"]["orders"]["rename"]

    same_ids = "[episodes]\nfirst_id = 300_000_000\n"  # which the Redis and the table of the first run have had
    (shop / "chaos" / "app.toml").write_text(description + same_ids)

    def verdict(runs: str, *options: str, **variables: str) -> tuple[str, list[str]]:
        done = onceproof(
            shop / "chaos", "battery", "app.toml", "--only=refuse-writes", "--runs", runs, *options, **variables
        )
        [results] = (json.loads(each.read_text()) for each in shop.glob(f"chaos/{runs}/shop-*/results.json"))
        assert (results["reasons"], done.returncode) == ([], results["verdict"] != "valid"), done.stdout
        return results["verdict"], [each["cls"] for each in results["findings"]]

    assert verdict("wrong", "--keep", **wrong) == ("invalid", ["lost"])
    of_servers = [f"--only=dependency-{plan}" for plan in ("killed:redis", "paused:redis", "paused:database")]
    failed = onceproof(shop / "chaos", "battery", "app.toml", "--keep", *of_servers)
    assert failed.returncode == 0, failed.stdout + failed.stderr
    keep = ["--keep"] * request.config.getoption("--chaos-keep")
    assert verdict("right", *keep) == ("valid", [])
    assert not [each for each in shop.glob("chaos/**/*") if each.is_file() and PASSWORD.encode() in each.read_bytes()]
    ours = {"label": ["io.onceproof.project", f"io.onceproof.home={paths.home()}"]}
    assert engine().containers.list(all=True, filters=ours) + engine().volumes.list(filters=ours) == []


def test_a_commit_in_doubt_reaches_a_table_that_a_command_has_named(chaos, tmp_path):
    (tmp_path / "sink.py").write_text(MIGRATING_SINK)
    command = ["{python}", str(tmp_path / "sink.py"), "{bootstrap}", "{database}"]
    tables = {
        "name": "fixed-table",
        "about": "A sink without a unique key makes its table in a schema of its own.",
        "app": {"command": command, "names": "fixed", "group": "billing", "transactional": False},
        "workload": {"workers": 1, "records": 1_000, "records_per_s": 200, "database": "postgresql"},
        "inputs": {"orders": {}},
        "outputs": {"rows": {"jdbc": "{database}", "table": "billing.orders", "input": "json: $.number"}},
        "faults": [{"name": "fail-output", "mode": "answer-lost", "at_s": 2.0}],
    }
    results = chaos.run(scenario.parse(tables, where="fixed-table"))
    assert (results.headline, results.reasons) == ("invalid: duplicate", []), chaos.explain(results)
