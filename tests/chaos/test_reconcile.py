"""Reconcile topics that have a past, on a real broker. Most faults have a right twin, which must not be `invalid`."""

import json
from dataclasses import replace

import pytest

import onceproof
from onceproof.cli import main
from onceproof.harness.base.deadlines import until
from onceproof.workloads.load_files import reader
from tests.chaos import past as fixtures
from tests.chaos.past import COMPACTED, HOUR, ID, MINUTE, Record, copies, now_ms, payments, places
from tests.chaos.test_postgresql_tables import execute, url  # noqa: F401

pytestmark = pytest.mark.long
cluster, past = fixtures.cluster, fixtures.past


def shuffled(records):
    return [replace(each, partition=hash(each.ms // 7) % 3) for each in records]


# The window


def test_the_first_inputs_of_an_added_partition_are_lost_whatever_has_expired(past):
    inputs = [*payments()[:700], *payments(partitions=4)[700:]]
    skipped = [n for n, each in enumerate(inputs) if each.partition == 3][:12]
    past.create(past.inputs, 4)
    past.processed(inputs, outputs := shuffled(copies(inputs, without=skipped)))
    past.delete(past.inputs, inputs[:100])
    past.delete(past.outputs, outputs[:200])
    found = past.reconcile(*ID)
    assert found.inputs == {"matched": 688, "lost": 12, "expired": 100} and found.reasons == ""
    assert found.lost == [(3, n) for n in range(12)] and found.incidents == [("lost", "new-partition", 12)]


def test_until_goes_by_the_timestamps_of_records_and_not_of_markers(past):
    inputs = payments()
    inputs[20].ms = now_ms()
    past.transact(past.inputs, [(inputs[n : n + 100], True) for n in range(0, 900, 100)])
    past.commit(inputs)
    past.write(past.outputs, copies(inputs, without=[500, 880]))
    found = past.reconcile(*ID, "--until", "2h")
    assert found.lost == [inputs[500].place] and 695 <= sum(found.inputs.values()) <= 702


@pytest.mark.parametrize("inherited", [False, True])
def test_a_rewind_in_the_window_is_found_although_its_inputs_are_older(past, inherited):
    inputs = payments()
    again = [each.output(ms=each.ms if inherited else inputs[850].ms) for each in inputs[100:130]]
    past.processed(inputs, [*copies(inputs[:850]), *again, *copies(inputs[850:])])
    found = past.reconcile(*ID, "--since", "2h")
    assert found.outputs["duplicate"] == 30 and found.incidents == [("duplicate", "rewind", 30)]
    assert found.findings["duplicate"]["surplus"] == 30 and len(found.table("duplicate")) == 60
    assert past.reconcile(*ID, "--since", "10m").verdict == "valid"


def test_a_window_is_unknown_where_it_has_expired(past):
    past.processed(inputs := payments(), outputs := copies(inputs))
    past.delete(past.outputs, outputs[:300])
    assert past.reconcile(*ID).verdict == past.reconcile(*ID, "--since", "5h").verdict == "valid"
    assert "--accept expired" in past.reconcile(*ID, "--since", "1d").reasons
    past.delete(past.inputs, inputs[:300])
    assert "inputs of the examined range may have expired" in past.reconcile(*ID, "--since", "1d").reasons
    assert past.reconcile(*ID, "--since", "1d", "--accept", "expired").verdict == "valid"


# Retention


@pytest.mark.parametrize(("retention_ms", "verdict"), [(-1, "unknown"), (8 * HOUR, "invalid")])
def test_a_sparse_output_excuses_no_loss(past, retention_ms, verdict):
    inputs, dead = payments(), f"{past.outputs}-dead"
    past.create(dead, 1, retention_ms=str(retention_ms), segment_ms=str(HOUR))
    past.processed(inputs, copies(inputs, without=[3, 5, 7, 400, 890]))
    letters = past.write(dead, [inputs[n].output(partition=0) for n in (3, 5, 7)])
    past.write(dead, [inputs[890].output(partition=0)])
    past.delete(past.inputs, inputs[:9])
    if retention_ms < 0:
        past.delete(dead, letters)
    until(
        "retention",
        lambda: past.cluster.admin.offsets([(dead, 0)], "earliest", "read_committed")[dead, 0],
        deadline_s=60,
    )
    at = 'input = "json: $.id"'
    found = past.reconcile(
        past.described(f'[inputs.IN]\n[outputs.OUT]\n{at}\n[outputs.OUT-dead]\n{at}\ninstead_of = "OUT"'),
        "--retention-only",
    )
    assert found.verdict == verdict and found.inputs == {
        "matched": 890,
        {"unknown": "undecided", "invalid": "lost"}[verdict]: 1,
    }


@pytest.mark.parametrize("retention_ms", [-1, 4 * HOUR])
def test_an_outage_at_the_edge_of_the_retention_has_not_expired(past, retention_ms):
    inputs = payments()
    past.create(past.outputs, retention_ms=str(-1))
    past.processed(inputs, outputs := copies(inputs, without=range(400, 650)))
    past.delete(past.inputs, inputs[:250])  # as many as were lost
    past.delete(past.outputs, [*outputs[:390], *(each for each in outputs[:400] if each.partition == 2)])
    past.cluster.admin.set_topic_config(past.outputs, "retention.ms", str(retention_ms))
    found = past.reconcile(*ID, "--retention-only", "--began", "1d")
    assert found.verdict != "valid" and found.inputs.get("expired", 0) <= 255
    assert retention_ms < 0 or set(found.lost) >= set(places(inputs[510:650]))


def test_a_loss_after_all_outputs_have_expired_has_not_expired(past):
    inputs = [*payments()[:300], *payments()[700:]]
    past.create(past.outputs, retention_ms=str(5 * HOUR))
    past.processed(inputs, outputs := copies(inputs, without=range(300, 400)))
    past.delete(past.outputs, outputs[:300])
    assert past.reconcile(*ID).inputs == {"matched": 100, "undecided": 100, "expired": 300}
    found = past.reconcile(*ID, "--retention-only", "--began", "1d")
    assert found.inputs == {"matched": 100, "lost": 100, "expired": 300}


def test_outputs_that_are_older_than_all_that_a_size_has_left_have_expired(past):
    past.create(past.outputs, retention_ms=str(100 * HOUR), retention_bytes=str(1 << 30))
    past.commit(inputs := past.write(past.inputs, payments()))
    outputs = copies(inputs)
    past.transact(past.outputs, [(outputs[n : n + 90], True) for n in range(0, 900, 90)])
    past.delete(past.inputs, inputs[:100])
    past.delete(past.outputs, outputs[:400])
    found = past.reconcile(*ID)
    assert found.verdict == "valid" and found.inputs == {"matched": 500, "expired": 300}


def test_a_late_event_has_not_expired_and_one_that_is_dated_ahead_has(past):
    inputs = payments()
    inputs[600].ms, inputs[100].ms = inputs[0].ms, inputs[800].ms
    past.processed(inputs, outputs := shuffled(copies(inputs, without=[600])))
    past.delete(past.outputs, outputs[:300])
    assert past.reconcile(*ID).lost == [inputs[600].place]


def test_inputs_that_expired_before_the_group_read_them(past):
    inputs = past.write(past.inputs, payments(hours=0.1))
    past.write(past.outputs, copies(inputs[:300]) + [each.output() for each in inputs[300:] if each.partition])
    past.commit([*inputs[:300], *(each for each in inputs if each.partition)])
    past.delete(past.inputs, [each for each in inputs[:600] if not each.partition])
    assert f"offsets 100 to 199 of {past.inputs}/0 have expired before the group" in past.reconcile(*ID).reasons


def test_the_beginning_of_a_pipeline(past):
    past.processed(inputs := payments(), copies(inputs[200:]))
    found = past.reconcile(*ID, "--since", "1d")
    assert found.verdict == "unknown" and found.inputs == {"matched": 700, "before-pipeline": 200}
    assert past.reconcile(*ID, "--began", "7h").verdict == "valid"
    assert past.reconcile(*ID, "--began", "1d").lost == places(inputs[:200])


def test_the_very_first_inputs_are_lost_only_if_the_pipeline_is_known_to_have_run(past):
    past.processed(inputs := payments(2_000, hours=2), copies(inputs[4:]))
    assert past.reconcile(*ID).inputs == {"matched": 1_996, "before-pipeline": 4}
    assert past.reconcile(*ID, "--began", "3h").lost == places(inputs[:4])


# What waits


def test_a_partition_that_nobody_reads_is_stalled(past):
    inputs = past.write(past.inputs, payments())
    past.commit(read := [each for each in inputs if each.partition != 1])
    past.write(past.outputs, copies(read))
    found = past.reconcile(*ID)
    assert f"300 inputs of {past.inputs}/1 wait for up to 9 h" in found.reasons and "no offset" in found.reasons
    assert [each["inputs"] for each in found.document["lags"]] == [0, 300, 0]
    assert past.reconcile(*ID, "--max-lag", "10h").inputs == {"matched": 600, "in-flight": 300}


def test_inputs_behind_an_open_transaction_are_stalled(past):
    inputs, producer = payments(), past.transactional(**{"transaction.timeout.ms": 600_000})
    past.commit(past.write(past.inputs, inputs[:300]))
    producer.begin_transaction()
    past.write(past.inputs, [Record(0, None, {"id": "open"}, inputs[300].ms)], producer)
    past.commit(read := [each for each in past.write(past.inputs, inputs[300:]) if each.partition])
    past.write(past.outputs, copies(inputs[:300] + read))
    says = past.reconcile(*ID).reasons
    assert f"200 inputs of {past.inputs}/0 wait" in says and "open from offset 100" in says


# Transactions and ids


def test_outputs_of_aborted_inputs_are_no_duplicates_of_their_retries(past):
    inputs = payments()
    failed = [each.output(ms=each.ms) for each in inputs[400:420]]
    past.transact(past.inputs, [(inputs[:400], True), (failed, False), (inputs[410:], True)])
    past.commit(inputs[410:])
    past.write(past.outputs, copies([*inputs[:400], *failed, *inputs[410:]]))
    found = past.reconcile(*ID)
    assert found.outputs == {"matched": 890, "aborted-input": 20} and list(found.findings) == ["aborted-read"]
    assert found.incidents == [("aborted-read", "read-uncommitted", 20)]


def test_a_duplicate_of_a_retry_is_no_aborted_read(past):
    inputs = payments()
    past.transact(past.inputs, [(inputs[:400], True), (copies(inputs[400:420]), False), (inputs[400:], True)])
    past.commit(inputs)
    past.write(past.outputs, copies([*inputs[:406], *inputs[405:]]))
    assert list(past.reconcile(*ID).findings) == ["duplicate"]


def renamed(records):
    return [replace(each, value={"payment": each.value["id"]}) for each in records]


def test_inputs_without_an_id_are_unknown_until_accepted(past):
    inputs = payments()
    inputs[5].value = b"\xff{"
    past.processed(inputs[:600] + renamed(inputs[600:]), copies(inputs[:600], without=[5]))
    found = past.reconcile(*ID)
    assert (
        found.inputs == {"matched": 599, "without-id": 300, "undecodable": 1} and len(found.table("undecided")) == 301
    )
    assert found.verdict == "unknown" and past.reconcile(*ID, "--accept", "without-id,undecodable").verdict == "valid"


def test_outputs_without_an_id_excuse_only_the_inputs_of_their_time(past):
    past.processed(inputs := payments(), copies(inputs[:600], without=[77]) + renamed(copies(inputs[600:])))
    found = past.reconcile(*ID)
    assert found.inputs == {"matched": 599, "lost": 1, "undecided": 300} and found.lost == [inputs[77].place]


def test_outputs_without_an_input_are_unknown(past):
    past.processed(inputs := payments(), [*copies(inputs), Record(0, None, {"id": "foreign"}, now_ms())])
    found = past.reconcile(*ID)
    assert found.verdict == "unknown" and found.outputs == {"matched": 900, "without-input": 1}


def test_a_lost_dead_letter_is_named(past):
    inputs, poison = payments(), range(10, 900, 90)
    for n in poison:
        inputs[n].value = b"\x80 no JSON %d" % n
    past.processed(inputs, copies(inputs, without=poison))
    past.write(f"{past.outputs}-dead", [inputs[n].output() for n in poison if n != 460])
    at = 'input = "json: $.id"'
    found = past.reconcile(
        past.described(f'[inputs.IN]\n[outputs.OUT]\n{at}\n[outputs.OUT-dead]\n{at}\ninstead_of = "OUT"')
    )
    assert found.lost == [inputs[460].place] and found.reasons == ""


@pytest.mark.parametrize(
    "selector", ["json: $.all[*].id", "sql: explode(from_json(string(value), 'all array<struct<id: string>>').all.id)"]
)
def test_arrays_of_ids(past, selector):
    inputs = payments()
    batches = [inputs[:1], *(inputs[n : n + 31] for n in range(1, 900, 31))]
    outputs = [
        Record(0, None, {"all": [it.value for it in each if it is not inputs[333]]}, each[-1].ms) for each in batches
    ]
    past.processed(inputs, [*outputs, Record(0, None, {"all": []}, now_ms())])
    found = past.reconcile(*ID, "--output-id", selector)
    assert found.lost == [inputs[333].place] and found.outputs == {"matched": 899, "without-id": 1}


def test_binary_ids_are_in_hex_and_framed_json_is_read(past):
    inputs = [
        replace(each, key=n.to_bytes(4, "big"), value=b"\0\0\0\0\x09" + json.dumps(each.value).encode())
        for n, each in enumerate(payments())
    ]
    past.processed(inputs, copies(inputs, without=[65, 200]))
    assert [each["id"] for each in past.reconcile("--id", "key").table("lost")] == ["0x00000041", "0x000000C8"]
    found = past.reconcile(*ID, "--format", "json", "--schema-registry", "http://127.0.0.1:1")
    assert [each["id"] for each in found.table("lost")] == ["p65", "p200"]


# Shapes


def test_deduplication_must_be_declared(past):
    inputs = payments()
    past.processed(
        [it for n, each in enumerate(inputs) for it in [each, replace(each)][: 1 + (n % 100 == 9)]], copies(inputs)
    )
    assert "--shape one-per-id" in past.reconcile(*ID).reasons
    assert len(past.reconcile(*ID, "--shape", "each").lost) == 9
    assert past.reconcile(*ID, "--shape", "one-per-id").verdict == "valid"
    past.write(past.outputs, copies(inputs[109:110]))
    assert list(past.reconcile(*ID, "--shape", "one-per-id").findings) == ["duplicate"]


def test_deduplication_that_fails_for_an_id_from_before_the_window(past):
    inputs = payments()
    inputs.append(inputs[3].output(ms=now_ms()))
    past.processed(inputs, copies(inputs))
    assert past.reconcile(*ID, "--shape", "one-per-id", "--since", "2h").findings["duplicate"]["surplus"] == 1


def changes():
    """Return five versions of each of 60 rows, and then a tombstone of each sixth."""
    records = [
        replace(each, key=f"row{n % 60}", value={"version": n // 60, "row": n % 60})
        for n, each in enumerate(payments(360))
    ]
    return [*records[:300], *(replace(each, value=None) for each in records[300::6])]


def transformed(records):
    return [replace(each, value=each.value and {"v": each.value["version"], "at": each.ms}) for each in records]


def test_a_lost_update_is_told_by_its_content(past):
    inputs = changes()
    past.processed(inputs, copies([*inputs[:67], *inputs[68:188], inputs[187], *inputs[188:]]))
    assert past.reconcile("--id", "key").inputs == {"matched": 305, "undecided": 5}  # it may have changed a value
    found = past.reconcile("--id", "key", "--content", "value")
    assert found.lost == [inputs[67].place] and found.findings["duplicate"]["surplus"] == 1


def test_a_lost_update_of_a_pipeline_that_changes_values(past):
    inputs = changes()
    past.processed(inputs, transformed(copies(inputs, without=[67, 250])))
    by = "--id", "key", "--content", "json: $.version", "--output-content", "json: $.v"
    assert past.reconcile(*by).lost == places([inputs[67], inputs[250]])
    assert past.reconcile(*by, "--shape", "last-per-key").lost == [inputs[250].place]
    assert "use --content to say" in past.reconcile("--id", "key", "--shape", "last-per-key").reasons


@pytest.mark.parametrize("sides", [("inputs",), ("outputs",), ("inputs", "outputs")])
@pytest.mark.parametrize("lost", [(), (7, 67, 127, 187, 247, 250, 302)])
def test_compaction_excuses_no_last_value(past, sides, lost):
    inputs = [*changes(), *(Record(n, f"new{n}", {"version": 0}, now_ms()) for n in range(3))]
    for side in sides:
        past.create(getattr(past, side), **COMPACTED)
    past.processed(inputs, outputs := copies(inputs, without=lost))
    for side, records in (("inputs", inputs), ("outputs", outputs)):
        if side in sides:
            past.roll(getattr(past, side))
            for each in records[120:123]:
                past.await_cleaner(getattr(past, side), each)
    last_values = places(inputs[n] for n in lost[-3:])  # a key that never came, a stale value, a tombstone
    found = past.reconcile("--id", "key", "--shape", "last-per-key")
    assert found.lost == last_values and found.reasons == ""
    found = past.reconcile("--id", "key")
    assert set(found.lost) >= set(last_values) and (lost or found.verdict == "valid")


@pytest.mark.parametrize(
    ("value", "verdict"),
    [("max_by(value, offset)", "invalid"), ("max(value)", "unknown"), ("string(count(*))", "unknown")],
)
def test_a_model_of_compacted_inputs_must_need_only_last_values(past, value, verdict):
    inputs = [*changes()[:300], *(Record(n, f"new{n}", {"version": 0}, now_ms()) for n in range(3))]
    past.create(past.inputs, **COMPACTED)
    past.processed(inputs, copies(inputs, without=range(7, 300, 60)))
    past.await_cleaner(past.inputs, inputs[180])
    sql = f"SELECT key, {value} AS value FROM inputs GROUP BY key"
    found = past.reconcile(
        past.described(f'[inputs.IN]\n[outputs.OUT]\n[model]\ncompare = "final-per-key"\nsql = "{sql}"')
    )
    assert found.verdict == verdict and (verdict == "unknown" or found.findings["wrong-aggregate"]["count"] == 1)


def test_a_value_whose_tombstone_was_in_another_partition_is_not_lost(past):
    inputs = changes()[:300]
    moved = [Record(3, f"row{n}", {"version": 5}, now_ms()) for n in range(10)]
    past.create(past.inputs, 4, **COMPACTED)
    past.create(past.outputs, 4)
    past.processed([*inputs, *moved], copies([*(each for each in inputs if each.key != "row20"), *moved]))
    past.roll(past.inputs)
    past.await_cleaner(past.inputs, inputs[180])
    assert "keys have moved" in past.reconcile("--id", "key", "--shape", "last-per-key").reasons


def test_a_table_with_upserts_a_schema_and_jsonb(past, url):  # noqa: F811
    inputs = changes()
    past.commit(past.write(past.inputs, inputs))
    rows = "SELECT 'row' || n, jsonb_build_object('v', 4 - (n = 10)::int), now() FROM generate_series(0, 59) n"
    execute(url, "CREATE SCHEMA crm; CREATE TABLE crm.rows (name text PRIMARY KEY, doc jsonb, at timestamptz)")
    execute(url, f"INSERT INTO crm.rows {rows} WHERE n % 6 > 0 OR n = 12")
    past.outputs, table = "crm.rows", ("--id", "key", "--output-id", "json: $.name", "--output-jdbc", url)
    by = "--shape", "last-per-key", "--content", "json: $.version", "--output-content", "json: $.doc.v"
    assert past.reconcile(*table, *by).lost == places([inputs[250], inputs[302]])
    execute(url, "UPDATE crm.rows SET doc = '{\"v\": 4}'; DELETE FROM crm.rows WHERE name = 'row12'")
    assert past.reconcile(*table, *by).verdict == "valid"
    execute(url, "INSERT INTO crm.rows VALUES ('old', '{\"v\": 1}', now() - interval '3 days')")
    assert past.reconcile(*table, *by, "--since", "1d").outputs["without-input"] == 1
    assert past.reconcile(*table, *by, "--since", "1d", "--output-time", "json: $.at").verdict == "valid"


# Files


def with_secrets(folder):
    return [each for each in folder.rglob("*") if each.is_file() and b"SECRET" in each.read_bytes()]


def test_lost_records_can_be_loaded_and_the_folder_judged_again(past, capsys):
    inputs = payments()
    inputs[400].headers = [("trace", b"\xff\0"), ("trace", None), ("<b>", b"")]
    past.processed(inputs, copies(inputs, without=[400]))
    found = past.reconcile(*ID)
    [loaded] = reader.records(found.folder / "lost.parquet")
    assert (loaded.key, loaded.timestamp_ms) == (inputs[400].key.encode(), inputs[400].ms)
    assert json.loads(loaded.value) == inputs[400].value and list(loaded.headers) == inputs[400].headers
    before = onceproof.read_results(found.folder)
    assert (
        onceproof.verify(found.folder) == before
        and f"{past.inputs}/1 offset 133" in (found.folder / "report.html").read_text()
    )
    next((found.folder / "tables" / "outputs").rglob("*.parquet")).unlink()
    assert main.main(["verify", str(found.folder)]) == 3 and "damaged" in capsys.readouterr().out


def test_no_payloads(past):
    inputs = payments()
    outputs = copies([*inputs[:400], *inputs[401:], inputs[5]])
    outputs[9].value = {"id": "p9", "iban": "SECRET and wrong"}
    past.processed(inputs, outputs)
    sql = "SELECT number, get_json_object(value, '$.iban') AS iban FROM inputs"
    model = past.described(f'[inputs.IN]\n[outputs.OUT]\ninput = "json: $.id"\n[model]\nsql = "{sql}"')
    assert list(past.reconcile(model, "--no-payloads").findings) == ["corrupted", "duplicate", "lost"]
    found = past.reconcile("--id", "value", "--no-payloads", "--state", str(past.folder / "state"))
    assert inputs[400].place in found.lost and set(found.table("lost")[0]) == {
        "topic",
        "partition",
        "offset",
        "timestamp",
        "id",
    }
    assert with_secrets(past.folder) == []
    assert with_secrets(past.reconcile(model).folder)


def test_an_input_that_was_just_written_is_in_flight(past):
    inputs = [*payments(), Record(0, None, {"id": "new"}, now_ms() - MINUTE)]
    past.commit(past.write(past.inputs, inputs)[:-1])
    past.write(past.outputs, copies(inputs[:-1]))
    for group in (True, False):
        found = past.reconcile(*ID, group=group)
        assert found.verdict == "valid" and found.inputs == {"matched": 900, "in-flight": 1}
