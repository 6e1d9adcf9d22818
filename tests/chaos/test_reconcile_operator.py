"""What an operator excuses is what was seen, and no clock of a producer decides what is judged."""

import json
from dataclasses import replace

import pytest

from tests import stores
from tests.chaos import past as fixtures
from tests.chaos.past import HOUR, ID, MINUTE, Record, copies, now_ms, payments, places

pytestmark = pytest.mark.long
cluster, past = fixtures.cluster, fixtures.past


def dated(records, ms):
    return [replace(each, ms=ms + n) for n, each in enumerate(records)]


def lake(past):
    (folder := past.folder / "lake").mkdir()
    return folder, (*ID, *past.state, "--output-store", "delta", "--output-key", f"path={folder}")


def test_an_acknowledged_stall_stays_in_the_lag_and_its_loss_is_found(past):
    inputs = payments(90)
    past.processed(inputs[:30], copies(inputs[:30]))
    past.write(past.inputs, inputs[30:60])
    assert past.reconcile(*ID, *past.state).items == {"stalled": (30, 30, 0, 0)}
    assert past.acknowledge() == 0
    found = past.reconcile(*ID, *past.state)
    assert (found.verdict, found.lag, found.items) == ("valid", 30, {"stalled": (0, 0, 0, 30)})
    assert past.reconcile(*ID, *past.state).lag == 30
    past.processed(inputs[60:], copies([*inputs[30:40], *inputs[60:]]))
    found = past.reconcile(*ID, *past.state)
    assert (found.lost, found.lag, found.items) == (places(inputs[40:60]), 0, {"lost": (20, 20, 0, 0)})


@pytest.mark.parametrize("hours", [-3, 0.5])
def test_the_age_of_an_input_counts_from_when_it_was_first_seen(past, monkeypatch, hours):
    inputs = payments(60, hours=0.01)
    past.processed(inputs[:30], copies(inputs[:30]))
    past.reconcile(*ID, *past.state)
    past.write(past.inputs, dated(inputs[30:], now_ms() + round(hours * HOUR)))
    found = past.reconcile(*ID, *past.state)
    assert (found.verdict, found.inputs) == ("valid", {"in-flight": 30})
    past.pass_time(monkeypatch, minutes=16)
    found = past.reconcile(*ID, *past.state)
    assert found.inputs == {"stalled": 30} and "for up to 16 min" in found.reasons


def test_without_a_position_outputs_are_old_by_our_clock(past, monkeypatch):
    """A shuffled batch whose outputs keep their old timestamps is not lost while its second task is still writing."""
    inputs = payments(60)
    past.write(past.inputs, inputs[:30]), past.write(past.outputs, copies(inputs[:30]))
    past.reconcile(*ID, *past.state, group=False)
    past.write(past.inputs, inputs[30:]), past.write(past.outputs, copies(inputs[45:]))
    assert past.reconcile(*ID, *past.state, group=False).inputs == {"matched": 15, "in-flight": 15}
    past.write(past.outputs, copies(inputs[31:45]))
    past.pass_time(monkeypatch, minutes=16)
    assert past.reconcile(*ID, *past.state, group=False).lost == [inputs[30].place]


@pytest.mark.parametrize("state", [False, True])
def test_a_group_that_is_stuck_before_the_window_is_reported(past, state):
    inputs, options = payments(90, hours=9)[:60], (*ID, "--since", "1h", *(past.state if state else ()))
    past.processed(inputs[:30], copies(inputs[:30]))
    past.write(past.inputs, inputs[30:])
    found = past.reconcile(*options)
    assert (found.verdict, found.inputs, found.lag) == ("unknown", {"stalled": 30}, 30)
    if state:
        past.commit(inputs)
        assert past.reconcile(*options).lost == places(inputs[30:])
    else:
        assert past.reconcile(*ID, "--until", "7h").inputs["stalled"] == 30


def test_without_a_state_a_clock_that_is_ahead_hides_no_stall(past):
    past.processed(inputs := payments(30, hours=9)[:15], copies(inputs))
    past.write(past.inputs, dated(payments(30)[15:], now_ms() + HOUR // 2))
    assert past.reconcile(*ID).inputs == {"matched": 15, "stalled": 15}


def test_since_is_an_offset_above_which_a_slow_clock_hides_nothing(past):
    inputs = [*payments(30, hours=0.5), *dated(payments(60)[30:], now_ms() - 5 * HOUR)]
    past.processed(inputs, copies(inputs, without=[40]))
    found = past.reconcile(*ID, "--since", "1h")
    assert (found.lost, found.inputs) == ([inputs[40].place], {"matched": 59, "lost": 1})


def test_a_first_increment_reads_only_its_window_and_proves_nothing_if_that_is_empty(past):
    inputs, options = payments(90, hours=90), (*ID, *past.state, "--since", "30m")
    past.processed(inputs[:60], copies(inputs[:60]))
    found = past.reconcile(*options)
    assert "no input was judged" in found.reasons and past.reconcile(*options).verdict == "unknown"
    past.processed(new := dated(inputs[60:], now_ms() - MINUTE), copies(new))
    assert [past.reconcile(*options).verdict for _ in range(2)] == ["valid", "valid"]
    found = past.reconcile(*ID, "--state", str(past.folder / "another"), "--since", "30m")
    assert (found.verdict, sum(each["records"] for each in found.document["totals"])) == ("valid", 60)


@pytest.mark.parametrize("each", ["1", "0..1"])
def test_rows_that_are_gone_are_lost_unless_they_were_declared_or_seen(past, each):
    from deltalake import DeltaTable

    inputs, erased, (folder, options) = payments(60), past.folder / "erased.txt", lake(past)
    options += "--erased", str(erased), "--each", each
    erased.write_text("\ufeffp3\r\n\r\n")
    past.commit(past.write(past.inputs, inputs[:30]))
    stores.to_delta(folder, [it.value for it in inputs[:30]])
    assert past.reconcile(*options).verdict == "valid"
    DeltaTable(folder).delete("id IN ('p3', 'p4', 'p5')")
    found, version = past.reconcile(*options), DeltaTable(folder).version()
    assert (found.inputs, found.incidents) == ({"erased": 1, "lost": 2}, [("lost", "removed", 2)])
    erased.write_text("p3\np4\n")
    past.commit(past.write(past.inputs, inputs[30:]))
    stores.to_delta(folder, [it.value for it in inputs[30:]])
    assert past.reconcile(*options, "--accept", "expired").items == {"lost": (0, 0, 0, 2)}
    DeltaTable(folder).restore(version)
    found = past.reconcile(*options, "--accept", "expired")
    assert found.findings["lost"]["says"] == "inputs had outputs earlier, but these are gone"
    assert past.exported() == sorted(it.value["id"] for it in inputs[30:])
    found = past.reconcile(*options, "--erased-after", "2h")
    assert found.items["lost"][1] == sum(it.ms > now_ms() - 2 * HOUR for it in inputs) < 30


def test_a_restore_with_a_rewind_loses_only_what_the_pipeline_then_skips(past):
    from deltalake import DeltaTable

    inputs, (folder, options) = payments(60), lake(past)
    past.commit(past.write(past.inputs, inputs))
    stores.to_delta(folder, [it.value for it in inputs[:30]]), stores.to_delta(folder, [it.value for it in inputs[30:]])
    past.reconcile(*options)
    DeltaTable(folder).restore(0), past.commit(inputs[:30])
    found = past.reconcile(*options)
    assert (found.verdict, found.inputs) == ("valid", {"in-flight": 30})
    stores.to_delta(folder, [it.value for it in inputs[31:]]), past.commit(inputs)
    assert past.reconcile(*options).lost == [inputs[30].place]


def test_a_loss_that_is_repaired_twice_is_a_duplicate(past):
    inputs, (folder, options) = payments(30), lake(past)
    past.commit(past.write(past.inputs, inputs))
    stores.to_delta(folder, [it.value for it in copies(inputs, without=[10, 11, 12])])
    past.reconcile(*options)
    past.commit(again := past.write(past.inputs, [inputs[n].output(ms=now_ms()) for n in (10, 10, 11, 12)]))
    stores.to_delta(folder, [it.value for it in again])
    assert past.reconcile(*options).items == {"lost": (0, 0, 3, 0), "duplicate": (1, 1, 0, 0)}
    stores.to_delta(folder, [inputs[11].value])
    assert past.reconcile(*options).items == {"duplicate": (1, 2, 0, 0)}
    stores.to_delta(folder, [it.value for it in copies(inputs, without=[12])], mode="overwrite")
    assert past.reconcile(*options).items == {"duplicate": (0, 0, 2, 0), "lost": (1, 1, 0, 0)}


def test_accept_excuses_no_later_expiry(past):
    inputs, options = payments(90), (*ID, *past.state, "--accept", "expired")
    past.processed(inputs[:30], copies(inputs[:30]))
    assert past.reconcile(*options).verdict == "valid"
    past.delete(past.inputs, past.write(past.inputs, inputs[30:60]))
    past.processed(inputs[60:], copies(inputs[60:]))
    found = past.reconcile(*options)
    assert found.verdict == "unknown" and "can hide a loss" in found.reasons and "--accept" not in found.reasons


@pytest.mark.parametrize("ghosts", [0, 5])
def test_rows_without_a_time_are_before_the_window_only_if_enough_inputs_have_expired(past, ghosts):
    inputs, (folder, options) = payments(90), lake(past)
    past.commit(past.write(past.inputs, inputs))
    past.delete(past.inputs, inputs[:30])
    stores.to_delta(folder, [*(it.value for it in inputs), *({"id": f"x{n}", "iban": ""} for n in range(ghosts))])
    found = past.reconcile(*options, "--since", "2h", "--accept", "expired")
    assert found.verdict == ("unknown" if ghosts else "valid") and "--output-time" in found.reasons + found.notes


@pytest.mark.parametrize("tasks", ["of two partitions", "of one partition"])
def test_a_cut_between_the_batches_of_two_tasks_loses_nothing(past, tasks):
    inputs = payments(240, partitions=2 if tasks == "of two partitions" else 1)
    first, second = (inputs[:120:2], inputs[1:120:2]) if tasks == "of two partitions" else (inputs[60:120], inputs[:60])
    past.create(past.outputs, 1)
    past.processed(
        inputs, outputs := [it.output(partition=0) for it in (*first, *second, *inputs[120:220], *inputs[221:])]
    )
    past.delete(past.outputs, outputs[:60])
    found = past.reconcile(*ID, "--began", "1d")
    assert (found.lost, found.inputs["matched"]) == ([inputs[220].place], 179)


def test_a_filter_that_falls_silent_is_not_valid(past):
    inputs, options = payments(600), (*ID, *past.state, "--each", "0..1")
    past.processed(inputs[:300], copies(inputs[:300:2]))
    assert past.reconcile(*options).verdict == "valid"
    past.processed(inputs[300:], [])
    assert "would hide a filter that drops everything" in past.reconcile(*ID, "--each", "0..1").reasons
    assert past.reconcile(*options).items == {"undecided": (3, 3, 0, 0)}
    assert past.acknowledge() == 0 and past.reconcile(*options).verdict == "valid"


def test_a_delete_of_debezium_needs_no_tombstone_and_no_other_record_is_taken_for_one(past):
    def change(n, version, op="u"):
        row = {"id": n, "version": version}
        value = {"before": row, "after": None, "op": op} if op in "dx" else {"before": None, "after": row, "op": op}
        return Record(n % 3, json.dumps({"id": n}), value, now_ms())

    folder, options = lake(past)
    options += "--id", "key: $.id", "--output-id", "json: $.id", "--shape", "last-per-key"
    options += "--content", "json: $.after.version", "--output-content", "json: $.version"
    past.commit(past.write(past.inputs, [change(n, 1) for n in range(9)]))
    stores.to_delta(folder, [{"id": n, "version": 1} for n in range(9)])
    assert past.reconcile(*options).verdict == "valid"
    past.commit(deletes := past.write(past.inputs, [change(0, 1, "d"), change(1, 1, "d"), change(2, 1, "x")]))
    stores.to_delta(folder, [{"id": n, "version": 1} for n in (1, *range(3, 9))], mode="overwrite")
    found = past.reconcile(*options)
    assert (found.lost, found.inputs) == ([deletes[1].place], {"matched": 1, "lost": 1, "undecided": 1})
