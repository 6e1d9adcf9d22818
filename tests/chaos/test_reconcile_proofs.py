"""A verdict of `reconcile` has a proof: what only a guess could decide is `unknown`, and its broken twin is found."""

import shlex
from dataclasses import replace

import pytest

from onceproof.cli import main
from onceproof.verifiers.reconcile import verdict
from onceproof.verifiers.reconcile.read import records
from tests.chaos import past as fixtures
from tests.chaos.past import COMPACTED, HOUR, ID, Record, copies, now_ms, payments, places

pytestmark = pytest.mark.long
cluster, past = fixtures.cluster, fixtures.past


def changed(records):
    return [replace(each, value={**each.value, "vat": 19}) for each in records]


def test_a_pipeline_that_began_at_the_end_of_each_partition_at_other_moments(past):
    inputs = payments(hours=1)
    past.processed(inputs, copies(inputs, without=[n for n in range(330) if n < 300 or n % 3 == 0]))
    assert past.reconcile(*ID).inputs == {"matched": 590, "before-pipeline": 310}


def test_a_filter_without_a_group_is_not_known_to_have_come_to_its_last_inputs(past):
    inputs = past.write(past.inputs, payments(300))
    past.write(past.outputs, copies(inputs[:60:2]))
    found = past.reconcile(*ID, "--each", "0..1", group=False)
    assert found.inputs["matched"] == 58 and "--group or --checkpoint" in found.reasons
    past.write(past.outputs, copies(inputs[-3:]))
    assert past.reconcile(*ID, "--each", "0..1", group=False).inputs == {"matched": 300}


def test_without_a_group_an_input_is_lost_when_it_was_passed_long_ago(past):
    inputs = past.write(past.inputs, payments(300))
    batch = [each.output(ms=now_ms()) for each in inputs[200::2]]
    past.write(past.outputs, [*copies(inputs[:200], without=[50]), *batch])
    found = past.reconcile(*ID, *past.state, "--accept", "stalled", group=False)
    assert found.lost == [inputs[50].place]
    found = past.reconcile(*ID, *past.state, "--max-lag", "1", group=False)
    assert found.lost == places(inputs[201:296:2])


def test_counting_does_not_prove_inputs_that_share_an_id(past):
    inputs = payments(410)
    past.processed(
        inputs, changed(copies([*inputs[:100], inputs[99], *inputs[100:140], *inputs[141:300], *inputs[301:]]))
    )
    for guarantee in ("exactly-once", "at-least-once"):
        found = past.reconcile("--id", "key", "--guarantee", guarantee, "--accept", "undecided")
        assert found.inputs == {"undecided": 410} and "each missing output is a lost input" in found.reasons
    assert past.reconcile("--id", "key", "--content", "json: $.id").lost == places([inputs[140], inputs[300]])


def test_the_one_output_of_a_compacted_key_may_be_of_an_earlier_input(past):
    inputs = [replace(each, key=f"k{n}") for n, each in enumerate(payments(30))]
    update = replace(inputs[0], value={"id": "updated"}, ms=now_ms())
    past.create(past.inputs, **COMPACTED)
    past.processed([*inputs, update], copies(inputs))
    past.roll(past.inputs)
    past.await_cleaner(past.inputs, inputs[0])
    assert past.reconcile("--id", "key", "--began", "1d").verdict != "valid"


def test_an_open_transaction_holds_only_its_own_inputs(past):
    inputs, producer = payments(300), past.transactional(**{"transaction.timeout.ms": 600_000})
    recent = [replace(each, ms=now_ms()) for each in inputs[280:]]
    past.processed([*inputs[:280], *recent], copies(inputs[:280], without=[100]))
    producer.begin_transaction()
    past.write(past.outputs, copies(recent, without=[3]), producer)
    found = past.reconcile(*ID)
    producer.commit_transaction(60)
    assert found.lost == places([inputs[100], recent[3]]) and found.inputs["in-flight"] == 19


def test_a_topic_of_the_group_holds_only_the_inputs_that_may_be_in_it(past):
    inputs, retry, own = payments(300), f"{past.inputs}-retry", f"{past.group}-repartition"
    past.processed(inputs, copies(inputs, without=[100, 101, 200, 250]))
    past.commit(past.write(retry, copies(inputs[:3])), retry)
    past.write(retry, [inputs[100].output(ms=now_ms())])
    past.commit(past.write(own, [Record(0, None, b"done", inputs[0].ms)]), own)
    past.write(own, [Record(0, None, b"\x01", inputs[200].ms)])
    found = past.reconcile(*ID)
    assert (
        found.lost == places([inputs[101], inputs[250]])
        and retry in found.reasons
        and found.inputs == {"matched": 296, "lost": 2, "stalled": 1, "undecided": 1}
    )
    assert inputs[200].place not in past.reconcile(*ID, *past.state, "--accept", "undecided").lost
    assert past.reconcile(*ID, *past.state, "--unrelated", ".*-repartition").lost == [inputs[200].place]


def test_a_retry_topic_that_nobody_has_read_yet(past):
    inputs, retry = payments(90, hours=0.1), f"{past.inputs}-retry-1"
    past.processed(inputs, copies(inputs, without=[40]))
    past.write(retry, copies(inputs[40:41]))
    assert past.reconcile(*ID, "--retry", f"{past.inputs}-retry-*").inputs == {"matched": 89, "in-flight": 1}


@pytest.mark.parametrize("shape", [(), ("--shape", "each")])
def test_what_was_sent_again_is_not_lost(past, shape):
    inputs = payments(90)
    again = [each.output(ms=now_ms()) for each in inputs[40:43]]
    past.processed([*inputs, *again], copies([*inputs[:40], *inputs[44:], *again]))
    found = past.reconcile(*ID, *shape)
    assert found.inputs == {"matched": 89, "replayed": 3, "lost": 1} and found.lost == [inputs[43].place]


def test_outputs_that_somebody_may_have_deleted_are_lost_only_if_that_is_ruled_out(past):
    past.create(past.outputs, retention_ms=str(100 * HOUR))
    past.processed(inputs := payments(300), outputs := copies(inputs))
    past.delete(past.outputs, outputs[:100])
    assert past.reconcile(*ID).inputs == {"matched": 200, "undecided": 100}
    assert past.reconcile(*ID, "--retention-only", "--began", "1d").lost == places(inputs[:100])


def test_a_log_that_begins_with_a_backfill_has_not_lost_what_came_before(past):
    inputs = payments(300)
    for each in inputs[100:130]:
        each.ms -= 500 * HOUR
    past.processed(inputs, outputs := [replace(each, partition=0) for each in copies(inputs[:130])])
    past.write(past.outputs, [replace(each, partition=0) for each in copies(inputs[130:])])
    past.delete(past.outputs, outputs[:100])
    assert past.reconcile(*ID, "--began", "999d").lost == []


def test_an_input_that_no_output_names_is_not_ignored(past):
    inputs, second = payments(120), f"{past.inputs}2"
    past.processed(inputs[:90], copies(inputs[:90]))
    past.commit(past.write(second, inputs[90:]), second)
    tables = f'[inputs.IN]\n[inputs.{second}]\n%s\n[outputs.OUT]\ninput = "json: $.id"\n%s'
    assert f"the inputs of {second} are not compared" in past.reconcile(past.described(tables % ("", ""))).reasons
    assert past.reconcile(past.described(tables % ("preload = true", ""))).verdict == "valid"
    both = past.described(tables % ("", f'from_inputs = ["{past.inputs}", "{second}"]'))
    assert past.reconcile(both).inputs == {"matched": 90, "lost": 30}


def test_a_comparison_that_could_not_fail_is_refused(past, capfd):
    past.processed(inputs := payments(9), copies(inputs))
    itself = "--input", past.inputs, "--output", past.inputs, *ID
    alias = past.settings["bootstrap.servers"].replace("127.0.0.1", "localhost")
    assert "compared with itself" in past.refusal(capfd, *itself)
    assert "compared with itself" in past.refusal(capfd, *itself, "--output-bootstrap", alias)
    assert "any number of outputs" in past.refusal(capfd, *ID, "--each", "0..1", "--guarantee", "at-least-once")
    assert "app.groop" in past.refusal(capfd, past.described('[app]\ngroop = "a"\n[inputs.IN]\n[outputs.OUT]'))


def test_the_balance_is_held_against_the_offsets_of_the_brokers(past, monkeypatch, capfd):
    def unbalanced():
        return main.main(past.arguments(*ID)) == 3 and "does not add up" in capfd.readouterr().out

    inputs = payments(90)
    past.transact(past.inputs, [(inputs[:30], True), (copies(inputs[30:36]), False), (inputs[30:], True)])
    past.commit(inputs)
    past.transact(past.outputs, [(copies(inputs), True)])
    totals = past.reconcile(*ID).document["totals"]
    assert [(each["end"], each["records"], each["without_record"]) for each in totals] == [(35, 30, 5)] * 3 + [
        (31, 30, 1)
    ] * 3
    with monkeypatch.context() as patch:  # a reader that drops a record on both sides
        identified = records.identified
        patch.setattr(records, "identified", lambda *a, **k: identified(*a, **k).where("id != 'p50'"))
        assert unbalanced()
    accounts = verdict.accounts.of
    monkeypatch.setattr(verdict.accounts, "of", lambda it: [replace(a, counted=a.counted[1:]) for a in accounts(it)])
    assert unbalanced()


def test_without_an_id_the_selectors_that_match_are_printed(past, capfd):
    inputs = payments(90)
    outputs = [replace(each, value={"paid": [{"the id": each.value["id"]}]}) for each in copies(inputs)]
    past.processed(inputs, outputs)
    assert main.main(past.arguments("--quiet")) == 2
    _, best, second = capfd.readouterr().out.splitlines()
    assert "each input has its own" in best and "--id key" in second and "several inputs" in second
    assert past.reconcile(*shlex.split(best.split("  ")[1])).inputs == {"matched": 90}
    for _ in range(2):
        assert "match with --id 'json: $.id'" in past.reconcile("--id", "json: $.no", *past.state).reasons
    assert past.reconcile("--id", "json: $.no", *past.state, "--accept", "without-id").verdict == "unknown"
