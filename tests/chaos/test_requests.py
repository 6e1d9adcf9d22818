"""From `init` to a verdict, for the services of applications/shop: each mistake is found, and its fix passes."""

import json
import shutil
import sys
import tomllib
from pathlib import Path

import pytest

from onceproof.harness.model.scenarios import scenario
from tests.chaos.commands import onceproof

pytestmark = [pytest.mark.chaos, pytest.mark.fixed_ports, pytest.mark.usefixtures("kept_cluster")]

SHOP = Path(__file__).parents[2] / "applications" / "shop"
_SAGA = [
    f"--stage={name}=DATABASE_URL=postgresql://shop@localhost/{name} python saga_{name}.py {variant}"
    for name, variant in (("orders", ""), ("payments", "refund-always"), ("stock", ""))
]
# The arguments of init, the plan, the class of the finding with its cause, and the edit that fixes the program.
MISTAKES = {
    "commit-then-publish": (
        ["--sample=orders.http", "--", "python", "dual_write.py"],
        "kill-before-write",
        ("lost", "dual-write"),
        ("dual_write", "with_outbox"),
    ),
    "publish-then-commit": (
        ["--sample=orders.http", "--", "python", "publish_first.py"],
        "kill-worker",
        ("phantom", "dual-write"),
        ("publish_first", "with_outbox"),
    ),
    "early-response": (
        ["--sample=gateway.http", "--", "python", "gateway.py", "no-wait"],
        "kill-before-write",
        ("lost", "response-before-write"),
        ("no-wait", "wait"),
    ),
    "marked-first": (
        ["--sample=orders.http", "--", "python", "polling_relay.py", "mark-first"],
        "kill-before-write",
        ("lost", "outbox-marked-before-send"),
        ("mark-first", "lease"),
    ),
    "idempotency-key": (
        ["--sample=payments.http", "--idempotent", "--", "python", "payments.py", "check-first"],
        "repeat-requests",
        ("duplicate", "retry-not-idempotent"),
        ("check-first", "claim-first"),
    ),
    "retried-put": (
        ["--sample=profiles.http", "--idempotent", "--", "python", "profiles.py", "overwrite"],
        "repeat-requests",
        ("duplicate", "retry-not-idempotent"),
        ("overwrite", "check-version"),
    ),
    "compensates-twice": (
        ["--sample=saga.http", *_SAGA],
        "kill-worker:payments",
        ("wrong-aggregate", "program-not-idempotent"),
        ("refund-always", "refund-once"),
    ),
}


def battery(draft, plan):
    done = onceproof(draft, "battery", "app.toml", f"--only={plan}")
    sys.stdout.write(done.stdout + done.stderr)
    return done.stdout.splitlines()[-1]


@pytest.mark.replayed
def test_a_dual_write_loses_the_records_of_requests_that_got_no_response(chaos):
    env = {
        "KAFKA_BOOTSTRAP_SERVERS": "{bootstrap}",
        "DATABASE_URL": "postgresql://postgres@127.0.0.1:{database_port}/postgres",
    }
    announced = "SELECT id FROM orders WHERE id NOT IN (SELECT key FROM placed)"
    tables = {
        "name": "dual-write",
        "about": "An API commits a row, and is killed before it can publish.",
        "app": {
            "command": ["{python}", str(SHOP / "dual_write.py")],
            "env": env,
            "names": "fixed",
            "transactional": False,
        },
        "workload": {"workers": 1, "records": 60, "records_per_s": 20, "partitions": 1, "database": "postgresql"},
        "inputs": {
            "api": {"http": 8080, "samples": str(SHOP / "orders.http"), "rename": ["path.orders_id", "value.id"]}
        },
        "outputs": {"placed": {"guarantee": "at-least-once"}, "orders": {"jdbc": "{database}"}},
        "episodes": {"independent": True, "invariants": {"announced": announced}},
        "faults": [{"name": "hold-outputs", "output": "placed", "at_s": 1}],
    }
    results = chaos.run(scenario.parse(tables, where="test"))
    lost, broken = results.findings
    assert (lost.cls, lost.cause.name, lost.samples[0]["request"]["outcome"]) == ("lost", "dual-write", "no response")
    assert broken.says == "rows break the invariant announced"
    assert lost.count == broken.count  # the query counts the program's own rows


@pytest.mark.replayed
def test_a_topic_that_two_programs_read_is_complete(chaos):
    script = Path(__file__).with_name("forwards.py")
    api = {
        "command": ["{python}", str(SHOP / "gateway.py"), "wait"],
        "env": {"KAFKA_BOOTSTRAP_SERVERS": "{bootstrap}"},
        "reads": ["api"],
        "writes": ["placed"],
    }
    readers = {
        name: {
            "command": ["{python}", str(script), "{bootstrap}", name],
            "reads": ["placed"],
            "writes": [name],
            "group": name,
        }
        for name in ("paid", "reserved")
    }
    tables = {
        "name": "two-readers",
        "about": "Two programs, each with its own group, read what an API publishes.",
        "app": {"names": "fixed", "transactional": False, "stages": {"gateway": api, **readers}},
        "workload": {"records": 30, "records_per_s": 30, "partitions": 1},
        "inputs": {"api": {"http": 8080, "samples": str(SHOP / "gateway.http"), "rename": ["value.id"]}},
        "outputs": {"placed": {}, "paid": {}, "reserved": {}},
    }
    results = chaos.run(scenario.parse(tables, where="test"))
    assert results.verdict == "valid", chaos.explain(results)


@pytest.mark.long
@pytest.mark.timeout(1_800)
@pytest.mark.parametrize(("arguments", "plan", "finding", "fix"), MISTAKES.values(), ids=MISTAKES)
@pytest.mark.usefixtures("short_waits")
def test_a_mistake_is_found_and_its_fix_passes(tmp_path, arguments, plan, finding, fix):
    shop = shutil.copytree(SHOP, tmp_path / "shop")
    draft = shop / "chaos"
    done = onceproof(shop, "init", draft, "--yes=*.repeats", *arguments)
    assert done.returncode == 0, done.stdout + done.stderr

    assert battery(draft, plan).startswith("FAILED")
    results = draft / "runs" / "battery" / "latest" / "results.json"
    findings = (found for check in json.loads(results.read_text())["checks"] for found in check["findings"])
    assert finding in {(found["cls"], (found.get("cause") or {}).get("name")) for found in findings}

    description = draft / "app.toml"
    description.write_text(description.read_text().replace(*fix))
    assert battery(draft, plan).startswith("PASSED")


@pytest.mark.long
@pytest.mark.timeout(900)
def test_init_lists_the_operations_of_a_request_as_the_tutorial_has_them(tmp_path):
    shop = shutil.copytree(SHOP, tmp_path / "shop")
    done = onceproof(shop, "init", "chaos", "--sample=orders.http", "--yes=*.repeats", "--", "python", "dual_write.py")
    tutorial = (SHOP.parents[1] / "docs" / "tutorials" / "outbox.md").read_text()
    [operations] = (line for line in tutorial.splitlines() if line.startswith("       operations: "))
    assert operations in done.stdout.splitlines(), done.stdout + done.stderr


@pytest.mark.long
@pytest.mark.timeout(900)
def test_init_waits_for_a_slow_relay_beside_a_consumer(tmp_path):
    shop = shutil.copytree(SHOP, tmp_path / "shop")
    relay = shop / "outbox.py"
    relay.write_text(relay.read_text().replace("pause_s=0.05", "pause_s=14"))
    consumer = f"--stage=reader=python {Path(__file__).with_name('forwards.py')} {{bootstrap}} paid"
    arguments = ["--sample=orders.http", "--yes=*.repeats", consumer, "--stage=api=python with_outbox.py"]
    done = onceproof(shop, "init", shop / "chaos", *arguments)
    assert done.returncode == 0, done.stdout + done.stderr
    drafted = tomllib.loads((shop / "chaos" / "app.toml").read_text())
    assert drafted["app"]["stages"]["api"]["writes"] == ["placed", "orders"]
    assert drafted["episodes"]["settle_s"] >= 7


@pytest.mark.long
@pytest.mark.timeout(900)
def test_init_names_the_program_that_is_behind(tmp_path):
    shop = shutil.copytree(SHOP, tmp_path / "shop")
    source = Path(__file__).with_name("forwards.py").read_text()
    commit = "consumer.commit(asynchronous=False)"
    gets_stuck = f"{commit}; print('ERROR cannot parse', flush=True); consumer.pause(consumer.assignment())"
    (shop / "stuck.py").write_text(source.replace(commit, gets_stuck))
    # Two records must stay in one partition, because a lag of 1 may be a commit that is one too low.
    orders = [json.dumps({"id": "A-1001", "customer": "C-2001", "cents": cents}) for cents in (1250, 4999, 730)]
    request = "###\nPOST http://localhost:8080/orders\nContent-Type: application/json\n\n"
    (shop / "one_key.http").write_text("".join(f"{request}{order}\n\n" for order in orders))
    stages = ["--stage=reader=python stuck.py {bootstrap} paid", "--stage=api=python gateway.py wait"]
    done = onceproof(shop, "init", shop / "chaos", "--sample=one_key.http", *stages)
    assert done.returncode == 2, done.stdout + done.stderr
    assert "; reader is behind; its log has: ERROR cannot parse; its output is in " in done.stderr
    [log] = shop.rglob("init.log")
    assert "ERROR cannot parse" in log.read_text()
