"""Runs and reconciliations with MariaDB, with stores that a command reads, and with Elasticsearch's bulk API."""

import json
import os
import shlex
import shutil
from pathlib import Path

import pytest

from onceproof.harness.model.scenarios import scenario
from tests import mariadb as server
from tests.chaos.consumers import failing
from tests.chaos.mistakes import named
from tests.chaos.past import ID, cluster, past, payments  # noqa: F401

pytestmark = pytest.mark.long
SINKS = Path(__file__).with_name("sinks")
KAFKA = {"BOOTSTRAP": "{bootstrap}", "GROUP": "{group}", "SOURCE": "{topic:input}"}
RSYSLOG = shutil.which("rsyslogd", path=f"{os.environ['PATH']}:/usr/sbin")
with_rsyslog = pytest.mark.skipif(not RSYSLOG, reason="needs rsyslog: ci/stores.sh")


@pytest.fixture(scope="module")
def mariadb(tmp_path_factory):
    with server.started(tmp_path_factory.mktemp("mariadb")) as found:
        yield found


def described(app, output, *faults):
    raw = {
        "name": "other-store",
        "about": "A consumer writes to a store, and then commits.",
        "app": {"folder": str(SINKS), "transactional": False, "env": KAFKA, **app},
        "workload": {"workers": 1, "partitions": 2, "records": 300, "records_per_s": 100},
        "outputs": {"rows": {"input": "json: $.number", **output}},
        "model": {"sql": "SELECT number, amount FROM inputs"},
        "faults": [{"at_s": 1.0, **each} for each in faults],
    }
    return scenario.parse(raw, where="test")


def numbers(results):
    return {each.cls: {sample["number"] for sample in each.samples} for each in results.findings}


def piping(mariadb, store):
    app = {"command": ["{python}", "piping.py", *mariadb.client], "env": KAFKA | {"TABLE": "{store:rows}"}}
    return described(app, {"store": store})


def test_a_loss_and_a_duplicate_in_mariadb(chaos, mariadb):
    store = {"name": "jdbc", **mariadb.keys, "prepare": "CREATE TABLE {table} (number bigint, amount bigint)"}
    results = chaos.run(piping(mariadb, store))
    assert (numbers(results), results.reasons) == ({"lost": {41}, "duplicate": {97}}, []), chaos.explain(results)
    assert not [each for each in chaos.folder.rglob("*") if each.is_file() and b"hush" in each.read_bytes()]


@pytest.mark.timing
def test_a_command_that_prints_half_a_line_loses_nothing(chaos, mariadb):
    prepare = [*mariadb.client, "-e", "CREATE TABLE {store:rows} (number bigint, amount bigint)"]
    dump = shlex.join([*mariadb.client, "-Ne", "SELECT JSON_OBJECT('number', number) FROM {store:rows}"])
    command = ["sh", "-c", f"{dump} | head -c 20"]
    results = chaos.run(piping(mariadb, {"name": "command", "prepare": prepare, "command": command}))
    assert (results.verdict, results.findings) == ("unknown", [])
    assert "outputs.rows: line 2 of its command is not a complete JSON object" in results.reasons[0].says
    assert json.loads((chaos.folder / "phases.json").read_text())["quiesce"] < 30


@pytest.mark.parametrize(("engine", "found"), [("MergeTree", {"duplicate"}), ("ReplacingMergeTree", set())])
def test_an_embedded_clickhouse_is_read_after_its_stop(chaos, engine, found):
    program = ["{python}", "embedded_clickhouse.py", "{state}/clickhouse", engine]
    app = {"command": program, "python": {"requirements": ["chdb==3.6.0"]}}
    store = {"name": "command", "command": [*program, "dump"], "after_stop": True}
    results = chaos.run(described(app, {"store": store}, {"name": "kill-worker", "target": "worker-0", "lasts_s": 1.0}))
    assert (set(numbers(results)), results.reasons) == (found, []), chaos.explain(results)


def rsyslog(service, *faults):
    app = {"command": [RSYSLOG, "-n", "-iNONE", "-f", "{file:conf}"], "files": {"conf": "rsyslog.conf"}}
    return described(app | {"guarantee": "at-least-once"}, {"service": service}, *faults)


@with_rsyslog
def test_rsyslog_is_valid_without_faults(chaos):
    results = chaos.run(rsyslog({"records": "elasticsearch"}))
    assert (results.verdict, results.counts["outputs"]) == ("valid", results.counts["inputs"]), chaos.explain(results)


@with_rsyslog
def test_rsyslog_loses_the_items_that_fail_inside_a_200(chaos):
    results = chaos.run(rsyslog({"records": "elasticsearch"}, failing("items-refused")))
    assert named(results) == {"commit-after-failed-write": {"lost"}}


@with_rsyslog
def test_bodies_that_are_not_split_lose_nothing(chaos):
    results = chaos.run(rsyslog({"body": '{"errors": false, "items": []}'}))
    assert (results.verdict, results.findings, results.reasons[0].code) == ("unknown", [], "calls-not-split")


@pytest.mark.parametrize("store", ["jdbc", "command"])
def test_reconcile(past, mariadb, store):  # noqa: F811
    past.commit(past.write(past.inputs, inputs := payments(90)))
    mariadb.execute(f"CREATE TABLE by_{store} (id text)")
    mariadb.insert(f"by_{store}", [{"id": each.value["id"]} for each in (*inputs[:41], *inputs[42:], inputs[7])])
    command = " ".join([*mariadb.client, "--raw", "-Ne", """'SELECT JSON_OBJECT("id", id) FROM by_command'"""])
    keys = {**mariadb.keys, "table": "by_jdbc"} if store == "jdbc" else {"command": command}
    found = past.reconcile(*ID, "--output-store", store, *(f"--output-key={key}={text}" for key, text in keys.items()))
    assert ({cls: each["inputs"] for cls, each in found.findings.items()}, found.reasons) == (
        {"lost": 1, "duplicate": 1},
        "",
    )
    assert found.lost == [inputs[41].place]
    assert not [each for each in found.folder.rglob("*") if each.is_file() and b"hush" in each.read_bytes()]
