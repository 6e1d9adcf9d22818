"""Reconcile with a state: increments, kills, the horizon, the service and its metrics."""

import json
import signal
import subprocess
import sys
import threading
import time
from collections import Counter
from contextlib import contextmanager
from itertools import count
from pathlib import Path

import pyarrow.parquet as pq
import pytest
from confluent_kafka import Producer

from onceproof.cli import main
from onceproof.harness.base import host
from onceproof.harness.base.deadlines import until
from onceproof.suite.reconciling import Reconciler
from onceproof.verifiers.reconcile.explain import rows
from onceproof.verifiers.reconcile.increments import state as states
from tests.chaos import past as fixtures
from tests.chaos.past import ID, Record, copies, now_ms, payments, places
from tests.chaos.test_postgresql_tables import execute, url  # noqa: F401

pytestmark = pytest.mark.long
cluster, past = fixtures.cluster, fixtures.past
_COMMAND = [sys.executable, "-m", "onceproof.cli.main"]


def with_state(past, *more):
    return *ID, "--state", str(past.folder / "state"), *more


@contextmanager
def running(past):
    """Run a transactional pipeline that drops or doubles some of the records that keep coming."""
    past.create(past.inputs)
    past.create(past.outputs)
    stop, producer = threading.Event(), Producer({**past.settings, "enable.idempotence": True})

    def send():
        for number in count():
            producer.produce(past.inputs, json.dumps({"id": f"p{number}"}), partition=number % 3)
            if stop.wait(0.02):
                break
        producer.flush(60)

    sender, script = threading.Thread(target=send), str(Path(__file__).with_name("billing.py"))
    names = past.settings["bootstrap.servers"], past.inputs, past.outputs, past.group
    sender.start()
    with subprocess.Popen(
        host.ending_with_parent([sys.executable, script, *names, r"p\d+77", r"p\d*[05]33"])
    ) as pipeline:
        try:
            until("a commit", lambda: len(past.cluster.admin.group_offsets(past.group)) == 3, deadline_s=120)
            yield
            stop.set()
            sender.join(90)
            ends = past.cluster.ends(past.inputs)
            committed = lambda: {at: offset for at, (offset, _) in past.cluster.admin.group_offsets(past.group).items()}  # noqa: E731
            until("the pipeline to catch up", lambda: committed() == ends, deadline_s=60)
        finally:
            stop.set()
            pipeline.kill()


@contextmanager
def serving(arguments):
    """Run `reconcile` as a service, which SIGTERM must end."""
    with subprocess.Popen([*_COMMAND, *arguments]) as service:
        try:
            yield
        finally:
            service.terminate()
            try:
                service.wait(90)
            finally:
                service.kill()
    assert service.returncode == 128 + signal.SIGTERM


def reported(folders):
    tables = ((cls, each / f"{cls}.parquet") for each in folders for cls in ("lost", "duplicate"))
    found = ((cls, row) for cls, path in tables if path.exists() for row in pq.read_table(path).to_pylist())
    return Counter((cls, row["id"], row["partition"], row["offset"]) for cls, row in found)


def test_twenty_increments_with_a_kill_find_what_one_pass_finds(past):
    arguments, found = with_state(past, "--wait", "1"), []
    with running(past):
        for number in range(19):
            if number == 9:
                with subprocess.Popen([*_COMMAND, *past.arguments(*arguments)]) as killed:
                    until(
                        "its new parts",
                        lambda: any(past.folder.glob("state/parts/history-10")),
                        deadline_s=180,
                        every_s=0.01,
                    )
                    killed.kill()
            found.append(past.reconcile(*arguments))
            if number == 15:  # a late duplicate of one of the first inputs
                past.write(past.outputs, [Record(0, None, {"id": "p2"}, now_ms())])
    found.append(past.reconcile(*arguments))
    folders = list((past.folder / "runs").iterdir())
    whole = past.reconcile(*ID)
    assert reported(folders) == reported([whole.folder]) and whole.inputs["lost"] > 20 and whole.inputs["duplicate"] > 3
    assert all(each.reasons == "" for each in found)
    stored = json.loads((past.folder / "state" / "state.json").read_text())
    assert stored["totals"] == {"lost": whole.inputs["lost"], "duplicate": whole.findings["duplicate"]["surplus"]}
    assert len(stored["history"]) < 16


def test_what_waits_is_carried_and_what_was_reported_is_not(past):
    inputs, producer = payments(300, hours=0.1), past.transactional()
    past.commit(past.write(past.inputs, inputs)[:200])
    past.write(past.outputs, copies([*inputs[:200], inputs[9]], without=[50]))
    producer.begin_transaction()
    past.write(past.outputs, copies(past.write(past.inputs, [Record(0, None, {"id": "open"}, now_ms())], producer)))
    found = past.reconcile(*with_state(past))
    assert (
        found.inputs == {"matched": 198, "lost": 1, "duplicate": 1, "in-flight": 101}
        and found.outputs["in-flight"] == 1
    )
    producer.abort_transaction(60)
    past.commit(inputs)
    past.write(past.outputs, copies(inputs[200:], without=[60]))
    found = past.reconcile(*with_state(past))
    assert found.inputs == {"matched": 99, "lost": 1} and found.outputs == {"matched": 99, "aborted-input": 1}
    found = past.reconcile(*with_state(past))
    assert (found.verdict, found.inputs, found.outputs) == ("valid", {}, {})
    past.write(past.outputs, copies([inputs[9], inputs[50]]))
    found = past.reconcile(*with_state(past))
    assert found.outputs == {"matched": 1, "duplicate": 1} and found.findings["duplicate"]["surplus"] == 1


def test_a_large_increment_examines_only_its_suspects_and_settles_the_others(past, monkeypatch):
    inputs, examined, labelled = payments(36_000, hours=0.1), [], rows.labelled
    monkeypatch.setattr(rows, "labelled", lambda *it: (examined.append(it[2].count()), labelled(*it))[1])
    past.transact(past.inputs, [(aborted := [Record(0, None, {"id": "aborted"}, now_ms())], False)])
    past.commit(past.write(past.inputs, inputs[:18_000])[:17_970])
    past.write(past.outputs, copies(inputs[:17_970], without=[9_000]))
    assert past.reconcile(*with_state(past)).inputs == {"matched": 17_969, "lost": 1, "in-flight": 30}
    past.commit(past.write(past.inputs, inputs[18_000:]))
    past.write(past.outputs, copies([*inputs[17_971:], inputs[9_000], inputs[77], *aborted]))
    found = past.reconcile(*with_state(past))
    assert found.items == {"lost": (1, 1, 1, 0), "duplicate": (1, 1, 0, 0), "aborted-read": (1, 1, 0, 0)}
    assert (found.lost, found.inputs["matched"]) == ([inputs[17_970].place], 18_029) and max(examined) < 100
    past.write(past.outputs, copies([inputs[17_980], inputs[30_000]]))
    assert past.reconcile(*with_state(past)).items["duplicate"] == (2, 3, 0, 0)
    assert sum(each.stat().st_size for each in past.folder.glob("state/parts/history-*/*")) < 40 * len(inputs)


def test_behind_the_horizon_a_duplicate_is_an_output_without_an_input(past):
    past.processed(inputs := payments(90), copies(inputs))
    for _ in range(2):
        assert past.reconcile(*with_state(past, "--horizon", "1s")).verdict == "valid"
        time.sleep(1)
    past.write(past.outputs, copies(inputs[:1]))
    assert past.reconcile(*with_state(past)).outputs == {"without-input": 1}


def test_an_id_that_keeps_coming_stays_within_the_horizon(past):
    past.processed(inputs := payments(30), copies(inputs))
    for _ in range(4):
        assert past.reconcile(*with_state(past, "--horizon", "1s", "--shape", "one-per-id")).verdict == "valid"
        past.commit(past.write(past.inputs, [inputs[0].output(ms=now_ms())]))
    past.commit(past.write(past.inputs, [inputs[1].output(ms=now_ms())]))
    assert past.reconcile(*with_state(past, "--shape", "one-per-id")).inputs == {"matched": 1, "undecided": 1}


def test_what_expires_between_two_increments_is_unknown(past):
    inputs = payments(90)
    past.processed(inputs[:30], copies(inputs[:30]))
    assert past.reconcile(*with_state(past)).verdict == "valid"
    past.processed(inputs[30:], outputs := copies(inputs[30:]))
    past.delete(past.outputs, outputs[:30])
    found = past.reconcile(*with_state(past))
    assert found.verdict == "unknown" and "went unread" in found.reasons


def test_a_table_in_increments(past, url):  # noqa: F811
    inputs, past.outputs = payments(60), "paid"
    execute(url, "CREATE TABLE paid (id text); INSERT INTO paid SELECT 'p' || n FROM generate_series(0, 29) n")
    execute(url, "INSERT INTO paid VALUES ('p4')")
    past.commit(past.write(past.inputs, inputs[:30]))
    assert past.reconcile(*with_state(past, "--output-jdbc", url)).outputs == {"matched": 29, "duplicate": 2}
    execute(url, "INSERT INTO paid SELECT 'p' || n FROM generate_series(29, 58) n")
    past.commit(past.write(past.inputs, inputs[30:]))
    found = past.reconcile(*with_state(past, "--output-jdbc", url))
    assert found.outputs == {"matched": 29, "duplicate": 1} and found.lost == [inputs[59].place]
    execute(url, "DELETE FROM paid WHERE ctid = (SELECT max(ctid) FROM paid WHERE id = 'p4')")  # a repair
    assert past.reconcile(*with_state(past, "--output-jdbc", url)).verdict == "valid"
    execute(url, "DELETE FROM paid WHERE id IN ('p7', 'p29')")
    assert past.reconcile(*with_state(past, "--output-jdbc", url)).lost == places([inputs[7], inputs[29]])
    execute(url, "DELETE FROM paid WHERE id = 'p8'")
    found = past.reconcile(*with_state(past, "--output-jdbc", url, "--accept", "expired"))
    assert (found.lost, past.exported()) == ([inputs[8].place], ["p59", "p8"])


@pytest.mark.parametrize(("where", "name"), [(states.State, "commit"), (Reconciler, "_published")])
def test_an_increment_that_ends_before_its_report_is_reported_once(past, monkeypatch, where, name):
    past.processed(inputs := payments(90), copies(inputs, without=[40]))
    with monkeypatch.context() as patch:
        patch.setattr(where, name, lambda *_: 1 / 0)
        assert main.main(past.arguments(*with_state(past))) == 3
    assert [past.reconcile(*with_state(past)).lost for _ in range(2)] == [[inputs[40].place], []]


def test_a_state_that_does_not_fit_is_refused(past, capfd):
    def refusal(*arguments):
        capfd.readouterr()
        assert main.main(past.arguments(*arguments)) == 2
        [line] = capfd.readouterr().err.splitlines()
        return line

    past.processed(inputs := payments(90), copies(inputs))
    past.reconcile(*with_state(past))
    file = past.folder / "state" / "state.json"
    stored = file.read_text()
    assert "another description" in refusal(*with_state(past, "--output-id", "key"))
    assert "cannot be combined with --until" in refusal(*with_state(past, "--until", "1h"))
    assert "contains other files" in refusal(*ID, "--state", str(past.folder / "state" / "parts"))
    file.write_text(json.dumps({**json.loads(stored), "schema_version": 99}))
    assert "too new" in refusal(*with_state(past))
    file.write_text(stored)
    next(past.folder.glob("state/parts/*/*.parquet")).write_text("damage")
    assert "is damaged" in refusal(*with_state(past))


def test_the_service_writes_metrics_and_holds_its_state(past, capfd):
    inputs, metrics = payments(90), past.folder / "reconcile.prom"
    past.processed(inputs[:60], copies(inputs[:60]))

    def value(name, **labels):
        lines = metrics.read_text().splitlines() if metrics.exists() else []
        wanted = (f"onceproof_reconcile_{name}{{", *(f'{key}="{each}"' for key, each in labels.items()))
        return next((float(line.split()[-1]) for line in lines if all(each in line for each in wanted)), None)

    with serving(past.arguments(*with_state(past, "--every", "3s", "--prometheus", str(metrics)))):
        until("a verdict", lambda: value("verdict", verdict="valid"), deadline_s=180)
        assert main.main(past.arguments(*with_state(past))) == 2 and "is using it" in capfd.readouterr().err
        past.write(past.inputs, inputs[60:])
        past.write(past.outputs, copies(inputs[60:87], without=[3]))
        past.commit(inputs[60:87])
        until("the loss", lambda: value("findings_total", **{"class": "lost"}) == 1, deadline_s=90)
        until("the next pass", lambda: value("records", side="inputs", row="lost") == 0, deadline_s=90)
        assert value("lag_records", partition=0) == 1 and value("lag_seconds", partition=0) < 600
        assert value("findings_total", **{"class": "lost"}) == value("up") == 1


def test_a_service_without_a_state_leaves_none(past):
    past.processed(inputs := payments(90), copies(inputs, without=[40]))
    verdicts = lambda: sorted(json.loads(it.read_text())["verdict"] for it in past.folder.glob("runs/r*/results.json"))  # noqa: E731
    with serving(past.arguments(*ID, "--every", "1s")):
        until("two passes", lambda: verdicts()[:2] == ["invalid", "valid"], deadline_s=180)
    assert list(past.folder.glob("runs/.*")) == []
