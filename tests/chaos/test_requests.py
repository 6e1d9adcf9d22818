"""From `init` to a verdict, for the services of applications/shop: each mistake is found, and its fix passes."""

import json
import shutil
import sys

import pytest

from onceproof.harness.base import paths
from tests.chaos.test_init import onceproof

pytestmark = [pytest.mark.long, pytest.mark.timeout(1_800)]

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
        "refuse-writes:orders",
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


@pytest.mark.parametrize(("arguments", "plan", "finding", "fix"), MISTAKES.values(), ids=MISTAKES)
def test_a_mistake_is_found_and_its_fix_passes(tmp_path, arguments, plan, finding, fix):
    shop = shutil.copytree(paths.applications_dir() / "shop", tmp_path / "shop")
    draft = shop / "chaos"
    done = onceproof(shop, "init", draft, "--yes=*.repeats", *arguments)
    assert done.returncode == 0, done.stdout + done.stderr

    assert battery(draft, plan).startswith("FAILED")
    [results] = draft.glob("runs/battery/*/results.json")
    findings = (found for check in json.loads(results.read_text())["checks"] for found in check["findings"])
    assert finding in {(found["cls"], (found.get("cause") or {}).get("name")) for found in findings}

    description = draft / "app.toml"
    description.write_text(description.read_text().replace(*fix))
    assert battery(draft, plan).startswith("PASSED")
