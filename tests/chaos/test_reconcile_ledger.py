"""The state of `reconcile` is a ledger: an item stays open until it is repaired, decided or acknowledged."""

import re
import subprocess
import sys
import time
from dataclasses import replace

import pyarrow as pa
import pytest

from onceproof.cli import main
from onceproof.harness.base.deadlines import until
from onceproof.suite import reconciling
from onceproof.verifiers.collect import table_scans
from tests import stores, upserts
from tests.chaos import past as fixtures
from tests.chaos.past import COMPACTED, ID, Record, copies, now_ms, payments, places

pytestmark = pytest.mark.long
cluster, past = fixtures.cluster, fixtures.past


def test_a_loss_stays_open_until_a_replay_a_late_output_or_a_comment_closes_it(past):
    inputs, metrics = payments(90), past.folder / "billing.prom"
    options = *ID, *past.state, "--prometheus", str(metrics)
    past.processed(inputs, copies([*inputs, inputs[7]], without=range(40, 44)))
    assert past.reconcile(*options).items == {"lost": (4, 4, 0, 0), "duplicate": (1, 1, 0, 0)}
    found = past.reconcile(*options)
    assert (found.verdict, found.items) == ("valid", {"lost": (0, 4, 0, 0), "duplicate": (0, 1, 0, 0)})
    assert main.main(past.arguments(*options, "--fail-on-open")) == 1
    past.delete(past.inputs, inputs)
    past.processed(again := [inputs[40].output(ms=inputs[40].ms)], copies([*again, inputs[41]]))
    found = past.reconcile(*options)
    assert (found.verdict, found.items["lost"], past.exported()) == ("valid", (0, 2, 2, 0), ["p42", "p43"])
    assert (past.acknowledge("--id", "p42"), past.acknowledge("--id", "p42"), past.exported()) == (0, 2, ["p43"])
    assert past.acknowledge("--class", "duplicate") == 0
    found = past.reconcile(*options)
    assert found.items == {"lost": (0, 1, 0, 1), "duplicate": (0, 0, 0, 1)}
    assert "refunded &lt;b&gt;" in (found.folder / "report.html").read_text()
    values = dict(
        re.findall(r'^onceproof_reconcile_(\w+\{).*class="lost".*\} (\d+)', metrics.read_text(), re.MULTILINE)
    )
    assert (values["findings_total{"], values["open_items{"]) == ("4", "1")
    assert past.acknowledge() == 0
    past.processed(later := [replace(inputs[0], value={"id": "new"}, ms=now_ms())], copies([inputs[7]]))
    found = past.reconcile(*options)
    assert (found.lost, found.items) == (places(later), {"lost": (1, 1, 0, 1), "duplicate": (1, 1, 0, 0)})


def test_what_is_undecided_keeps_the_verdict_unknown_until_it_is_decided(past):
    past.processed(inputs := payments(90), copies(inputs[5:]))
    assert past.reconcile(*ID, *past.state).items == {"undecided": (5, 5, 0, 0)}
    past.processed(more := [replace(inputs[0], value={"id": "new"})], copies(more))
    for _ in range(2):
        found = past.reconcile(*ID, *past.state)
        assert (found.verdict, found.items) == ("unknown", {"undecided": (0, 5, 0, 0)})
    found = past.reconcile(*ID, *past.state, "--began", "1d")
    assert (found.lost, found.items) == (places(inputs[:5]), {"lost": (5, 5, 0, 0), "undecided": (0, 0, 5, 0)})


def test_what_went_unread_stays_open_and_is_never_called_lost(past):
    inputs = payments(90)
    past.processed(inputs[:30], copies(inputs[:30]))
    assert past.reconcile(*ID, *past.state).verdict == "valid"
    past.processed(inputs[30:60], outputs := copies(inputs[30:60]))
    past.delete(past.outputs, outputs[:21])
    before = past.reconcile(*ID, *past.state).items["undecided"][1]
    past.processed(inputs[60:], copies(inputs[60:]))
    found = past.reconcile(*ID, *past.state)
    assert found.items == {"undecided": (0, before, 0, 0)} and before == 21 + 3 and "went unread" in found.reasons
    assert past.acknowledge() == 0 and past.reconcile(*ID, *past.state).verdict == "valid"


def test_the_next_input_of_a_partition_that_has_expired_is_not_before_the_pipeline(past):
    past.processed(inputs := payments(30), copies(inputs))
    past.delete(past.inputs, inputs[::3])
    past.reconcile(*ID, *past.state)
    past.processed(new := [replace(inputs[0], value={"id": "new"}, ms=now_ms())], [])
    assert past.reconcile(*ID, *past.state).lost == places(new)


def test_an_increment_in_which_every_update_is_lost(past):
    inputs = [replace(each, value={**each.value, "version": 1}) for each in payments(30)]
    updates = [replace(each, value={**each.value, "version": 2}, ms=now_ms()) for each in inputs[:10]]
    options = *ID, *past.state, "--shape", "last-per-key", "--content", "json: $.version"
    past.processed(inputs, copies(inputs))
    assert past.reconcile(*options).verdict == "valid"
    past.processed(updates, [])
    assert past.reconcile(*options).lost == places(updates)
    past.processed(third := [replace(updates[0], value={"id": "p0", "version": 3})], copies(third))
    assert past.reconcile(*options).items == {"lost": (0, 9, 1, 0)}


def after_a_cleaned_tombstone(past):
    """Return the second of two increments, between which the cleaner has removed a tombstone of the outputs."""
    inputs = [replace(each, key=f"k{n}", partition=0) for n, each in enumerate(payments(9))]
    options = "--id", "key", "--shape", "last-per-key", *past.state
    past.create(past.outputs, 1, **COMPACTED | {"segment_ms": "100", "delete_retention_ms": "100"})
    past.processed(inputs, copies(inputs))
    assert past.reconcile(*options).verdict == "valid"
    past.processed(deleted := [replace(inputs[0], value=None, ms=now_ms())], tombstone := copies(deleted))

    def cleaned():
        past.processed(tick := [Record(0, "tick", {"at": now_ms()}, now_ms())], copies(tick))
        return past.first_from(past.outputs, tombstone[0]) > tombstone[0].offset

    until("the cleaner", cleaned, deadline_s=90, every_s=0.5)
    return past.reconcile(*options)


def test_a_tombstone_that_was_cleaned_between_two_increments_is_not_lost(past):
    found = after_a_cleaned_tombstone(past)
    assert (found.lost, found.items) == ([], {"undecided": (1, 1, 0, 0)})


@pytest.mark.replayed
def test_a_recorded_increment_doubts_a_loss_whose_tombstone_may_be_gone(request, recording):
    if recording.is_live:
        recording.keep_folder(after_a_cleaned_tombstone(request.getfixturevalue("past")).folder)
    found = fixtures.judged_again(recording.folder())
    assert (found.verdict, found.findings, found.inputs["undecided"]) == ("unknown", {}, 1)


def test_with_nothing_new_no_spark_is_started_until_time_changes_a_row(past, monkeypatch):
    inputs = payments(90, hours=0.01)
    past.commit(past.write(past.inputs, inputs)[:-1])
    past.write(past.outputs, copies(inputs[:-1], without=[40]))
    max_lag_s = (now_ms() - inputs[-1].ms) // 1000 + 40
    options = *ID, *past.state, "--max-lag", str(max_lag_s)
    past.reconcile(*options)
    with monkeypatch.context() as patch:
        patch.delattr(reconciling, "session")
        found = past.reconcile(*options)
    assert (found.verdict, found.inputs, found.items) == ("valid", {"in-flight": 1}, {"lost": (0, 1, 0, 0)})
    time.sleep(max(0, inputs[-1].ms / 1000 + max_lag_s + 1 - time.time()))
    assert past.reconcile(*options).items["stalled"] == (1, 1, 0, 0)


@pytest.mark.parametrize("kind", ["delta", "iceberg"])
def test_increments_of_a_lake_read_only_new_files(past, monkeypatch, kind):
    inputs, folder, read, planned = payments(90), past.folder / "lake", [], table_scans._planned
    options = *ID, *past.state, "--output-store", kind, "--output-key", f"path={folder}", "--accept", "newest-metadata"
    monkeypatch.setattr(
        table_scans, "_planned", lambda file, *more: (read.append(file.records), planned(file, *more))[1]
    )

    def increment(new, rows):
        if new:
            past.commit(past.write(past.inputs, new))
        if rows:
            getattr(stores, f"to_{kind}")(folder, [each.value for each in rows])
        read.clear()
        return past.reconcile(*options, "--no-payloads")

    def delete(name):
        if kind == "delta":
            from deltalake import DeltaTable

            DeltaTable(folder).delete(f"id = '{name}'")
        else:
            with stores.iceberg_table(folder) as table:
                table.delete(f"id = '{name}'")

    folder.mkdir()
    assert increment(inputs[:50], inputs[:50]).verdict == "valid"
    found = increment(inputs[50:], [*inputs[51:], inputs[7], inputs[8]])
    assert set(read) == {41} and found.items == {"lost": (1, 1, 0, 0), "duplicate": (2, 2, 0, 0)}
    assert len({each["where"].split(", ")[1] for each in found.findings["duplicate"]["samples"]}) == 2
    assert (increment([], []).items["lost"], read) == ((0, 1, 0, 0), [])
    delete("p7")
    found = increment([], [inputs[7], inputs[50]])
    assert (found.verdict, found.items) == ("valid", {"lost": (0, 0, 1, 0), "duplicate": (0, 1, 1, 0)})
    delete("p9")
    assert increment([], []).incidents == [("lost", "removed", 1)] and past.ledger()["open"]["lost"] == 1


def test_increments_follow_upserts_that_delete_rows_of_files_which_were_read(past):
    first, folder = [replace(it, value={**it.value, "version": 1}) for it in payments(30)], past.folder / "lake"
    options = "--id", "key", "--output-id", "json: $.id", "--shape", "last-per-key", "--content", "json: $.version"
    options += "--output-store", "iceberg", "--output-key", f"path={folder}", "--accept", "newest-metadata"

    def inputs(version, *numbers):
        values = ((n, {**first[n].value, "version": version} if version else None) for n in numbers)
        found = [replace(first[n], key=f"p{n}", value=value, ms=now_ms()) for n, value in values]
        past.commit(past.write(past.inputs, found))
        return found

    def rows(*records):
        return [each.value for each in records]

    with stores.iceberg_table(folder, pa.Table.from_pylist(rows(*first)).schema) as table:
        upserts.upsert(table, "id", rows(*inputs(1, *range(30))))
        assert past.reconcile(*options, *past.state).verdict == "valid"
        upserts.upsert(table, "id", rows(*inputs(2, 0, 1), *inputs(3, 1)), deleted=[it.key for it in inputs(None, 2)])
        assert past.reconcile(*options, *past.state).verdict == "valid"
        missed, twice, still_there, older = inputs(2, 3), inputs(2, 4), inputs(None, 5), inputs(4, 0)
        upserts.commit(table, upserts.data(table, rows(*twice)))
        upserts.upsert(table, "id", rows(first[0]))
        found, whole = past.reconcile(*options, *past.state), past.reconcile(*options)
        assert found.lost == whole.lost == places([*missed, *still_there, *older])
        assert found.items == {"lost": (3, 3, 0, 0), "duplicate": (1, 1, 0, 0)}
        upserts.upsert(table, "id", rows(*missed, *twice, *older), deleted=["p5"])
        found = past.reconcile(*options, *past.state)
        assert (found.verdict, found.items) == ("valid", {"lost": (0, 0, 3, 0), "duplicate": (0, 0, 1, 0)})
        upserts.commit(table, upserts.equal(table, ["id"], [{"id": "p9"}]))
        assert past.reconcile(*options, *past.state).incidents == [("lost", "removed", 1)]


def test_any_failure_from_cron_sets_up_to_0_and_keeps_the_rest(past):
    past.processed(inputs := payments(90), copies(inputs, without=[40]))
    metrics = past.folder / "billing.prom"
    options = *ID, "--prometheus", str(metrics), "--keep", "1"
    folders = [past.reconcile(*options).folder for _ in range(2)]
    assert [each.exists() for each in folders] == [False, True]
    assert 'class="lost"} 2\n' in (before := metrics.read_text())
    command = [sys.executable, "-m", "onceproof.cli.main", *past.arguments(*options), "--command-config", "gone"]
    assert subprocess.run(command, check=False, timeout=60).returncode == 2
    assert [each for each in metrics.read_text().splitlines() if each not in before] == [
        re.search(r"^onceproof_reconcile_up.* ", before, re.MULTILINE)[0] + "0"
    ]
