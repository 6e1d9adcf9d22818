"""From `init` to a verdict, with real servers: each mistake is found, and its fix passes."""

import json
import shlex
import shutil
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from onceproof.harness.base import listening
from tests import servers
from tests.chaos.commands import onceproof

pytestmark = [pytest.mark.long, pytest.mark.fixed_ports, pytest.mark.usefixtures("kept_cluster")]


class Project:
    def __init__(self, folder, port, monkeypatch):
        self.folder = shutil.copytree(Path(__file__).with_name("dependent"), folder / "shop")
        self.draft = self.folder / "chaos"
        self._port = port
        self._monkeypatch = monkeypatch

    def server(self, scheme):
        table = servers.dependency(scheme, self._port)
        address = table["address"]
        return f"--dependency=db={address}", f"--start=db={shlex.join(table['command'])}"

    def url(self, scheme):
        return f"--env=SERVER={scheme}://localhost:{self._port}"

    def init(self, program, *options, samples="payments.jsonl"):
        command = ("python", *program.split())
        done = onceproof(self.folder, "init", self.draft, f"--sample={samples}", *options, "--", *command)
        sys.stdout.write(done.stdout + done.stderr)
        assert done.returncode == 0
        return (self.draft / "app.toml").read_text()

    def fix(self):
        self._monkeypatch.setenv("FIXED", "yes")

    def findings(self, plan):
        """Return the cause of each class of finding under a plan."""
        assert "FAILED" in self._battery(plan)
        results = max(self.draft.glob("runs/**/results.json"), key=lambda path: path.stat().st_mtime)
        findings = (found for check in json.loads(results.read_text())["checks"] for found in check["findings"])
        return {found["cls"]: (found.get("cause") or {}).get("name") for found in findings}

    def passes(self, *plans):
        return self._battery(*plans).splitlines()[-1].startswith("PASSED")

    def _battery(self, *plans):
        done = onceproof(self.draft, "battery", "app.toml", *(f"--only={plan}" for plan in plans))
        sys.stdout.write(done.stdout + done.stderr)
        return done.stdout


@pytest.fixture
def project(tmp_path, monkeypatch):
    with ExitStack() as held:
        port = listening.reserve_port(held)
        yield Project(tmp_path, port, monkeypatch)
        assert listening.refusal(f"localhost:{port}")


@pytest.mark.usefixtures("short_waits")
def test_a_built_in_database_with_deduplication_by_offset(project):
    draft = project.init("ledger.py", "--idempotent", "--after-start=fees.sql", "--waive=postgres.booked")
    assert 'address = "postgresql://clerk@localhost:5432/books"' in draft
    assert "workers = 2" in draft
    assert project.findings("resend-events") == {"duplicate": "not-idempotent"}
    assert set(project.findings("dependency-outage@shutdown")) == {"lost"}
    project.fix()
    of_server = ("dependency-outage@shutdown", "dependency-killed", "answer-lost", "slow-handler")
    assert project.passes("resend-events", "rewind-group", *of_server)


@pytest.mark.usefixtures("short_waits")
def test_a_payment_without_an_idempotency_key(project):
    options = ("--env=BANK_URL=https://bank.invalid/v1", "--responses=bank-api=bank.json")
    assert 'BANK_URL = "{service:bank-api}/v1"' in project.init("charger.py", *options, "--no=bank-api.repeats")
    assert set(project.findings("kill-worker")) == {"duplicate"}
    project.fix()
    project.draft = project.folder / "fixed"
    built_in = ("--env=BANK_URL=http://localhost:18734/v1", "--dependency=bank=http://localhost:18734")
    project.init("charger.py", *built_in, "--responses=bank=bank.json", "--yes=bank.idempotency-key")
    assert project.passes("kill-worker", "answer-lost", "outage@shutdown")


@pytest.mark.usefixtures("short_waits")
def test_a_counter_that_is_retried_after_a_lost_response(project):
    project.init("counter.py", *project.server("mariadb"), project.url("mysql"), "--before-start=counter.sql")
    assert project.findings("dependency-answer-lost") == {"wrong-aggregate": "retry-after-lost-answer"}
    project.fix()
    assert project.passes("dependency-answer-lost", "dependency-killed", "commit-ahead")


@pytest.mark.parametrize("kept", ["all", "reads", "none"])
@pytest.mark.usefixtures("short_waits")
def test_the_response_to_a_commit_is_lost_on_any_connection(project, kept):
    options = (project.url("mysql"), "--before-start=counter.sql")
    project.init(f"checking_counter.py {kept}", *project.server("mariadb"), *options)
    assert project.findings("sweep") == {"wrong-aggregate": "write-not-idempotent"}
    assert project.findings("dependency-answer-lost") == {"wrong-aggregate": "retry-after-lost-answer"}


@pytest.mark.usefixtures("short_waits")
def test_a_relay_from_mysql_that_starts_slowly(project):
    options = (project.url("mysql"), "--before-start=outbox.sql", "--guarantee=orders=at-least-once")
    project.init("mysql_relay.py {bootstrap} {state}", *project.server("mariadb"), *options, samples="orders.sql")
    assert set(project.findings("kill-before-write")) == {"lost"}
    project.fix()
    assert project.passes("kill-before-write", "late-commits")


@pytest.mark.usefixtures("short_waits")
def test_ordered_inserts_that_stop_at_a_duplicate(project):
    project.init("archive.py", *project.server("mongodb"), project.url("mongodb"))
    assert set(project.findings("dependency-answer-lost")) == {"lost"}
    project.fix()
    assert project.passes("dependency-answer-lost", "dependency-paused")


@pytest.mark.usefixtures("short_waits")
def test_a_mark_before_its_effect(project):
    options = (project.url("redis"), "--env=DB_FILE={database_file}", "--yes=db.seen.disposable")
    project.init("notifier.py", *project.server("redis"), *options)
    assert project.findings("dependency-answer-lost") == {"lost": "skipped-after-dependency-failure"}
    project.fix()
    assert project.passes("dependency-answer-lost", "dependency-slow")


def test_a_lease_that_ends_before_the_session_is_no_loss(project):
    options = (project.url("redis"), "--env=DB_FILE={database_file}", "--waive=db.lease")
    project.init("leaseholder.py", *project.server("redis"), *options)
    assert set(project.findings("kill-worker@any-time")) == {"lost"}
    project.fix()
    assert project.passes("kill-worker@any-time")


@pytest.mark.usefixtures("short_waits")
def test_a_sink_that_skips_a_failed_write(project):
    project.init("hash_sink.py", *project.server("valkey"), project.url("redis"), "--no=db.paid.disposable")
    assert project.findings("dependency-outage") == {"lost": "commit-after-failed-write"}
    project.fix()
    assert project.passes("dependency-outage", "commit-at-shutdown")


@pytest.mark.usefixtures("short_waits")
def test_the_offsets_of_a_rewind_are_not_taken_for_those_of_the_program(project):
    project.init("receipts.py", "--idempotent")
    assert project.passes("rewind-group")


def test_a_repair_that_comes_only_when_the_program_is_idle(project):
    project.init("idle_repair.py")
    assert set(project.findings("refuse-writes:receipts")) == {"lost"}
    project.fix()
    assert project.passes("refuse-writes:receipts")
