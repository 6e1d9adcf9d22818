"""A state goes on when a log is truncated or made anew, and when the pipeline's positions are replaced or expire."""

import json
import shutil
from dataclasses import replace

import pytest

from tests.chaos import past as fixtures
from tests.chaos.past import ID, copies, now_ms, payments, places

pytestmark = pytest.mark.long
cluster, past = fixtures.cluster, fixtures.past


def ids(records):
    return sorted(each.value["id"] for each in records)


def two_batches(past, *options):
    inputs = payments(120, partitions=1)
    past.create(past.inputs, 1), past.create(past.outputs, 1)
    past.processed(inputs[:40], copies(inputs[:40]))
    past.processed(inputs[40:60], outputs := copies(inputs[40:60]))
    assert past.reconcile(*ID, *past.state, *options).verdict == "valid"
    return inputs, outputs


def test_the_inputs_of_truncated_outputs_are_lost_and_those_at_the_same_offsets_are_not(past):
    inputs, outputs = two_batches(past)
    past.truncate((past.outputs, outputs[0]))
    past.delete(past.inputs, inputs[:42])
    past.processed(inputs[60:], copies([inputs[50], *inputs[60:]]))
    found = past.reconcile(*ID, *past.state)
    assert found.lost == places([*inputs[40:50], *inputs[51:60]]) and "from offset 40 on, after 60" in found.notes
    assert [each["id"] for each in found.table("lost") if each["value"]] == ids([*inputs[42:50], *inputs[51:60]])
    past.write(past.outputs, copies([*inputs[40:50], *inputs[51:60], inputs[3]]))
    found = past.reconcile(*ID, *past.state)
    assert (found.items, found.notes) == ({"lost": (0, 0, 19, 0), "duplicate": (1, 1, 0, 0)}, "")
    past.write(past.outputs, copies([inputs[55]]))
    assert past.reconcile(*ID, *past.state).findings["duplicate"]["surplus"] == 1


def test_truncated_inputs_keep_their_outputs_and_a_position_from_before_says_nothing(past):
    inputs, _ = two_batches(past)
    past.write(past.inputs, inputs[60:65])
    past.reconcile(*ID, *past.state)
    past.truncate((past.inputs, inputs[40]))
    past.write(past.inputs, inputs[65:75])
    found = past.reconcile(*ID, *past.state)
    assert found.inputs == {"in-flight": 10, "undecided": 5} and "the broker has dropped them" in found.reasons
    past.processed(again := [each.output() for each in inputs[60:65]], copies([*inputs[66:75], *again]))
    found = past.reconcile(*ID, *past.state)
    assert (found.items, past.exported()) == ({"lost": (1, 1, 0, 0), "undecided": (0, 0, 5, 0)}, ["p65"])


def test_a_new_leader_epoch_alone_changes_nothing(past):
    inputs, _ = two_batches(past)
    past.truncate()
    past.processed(inputs[60:], copies(inputs[60:]))
    found = past.reconcile(*ID, *past.state)
    assert (found.verdict, found.inputs, found.notes) == ("valid", {"matched": 60}, "")


def test_an_output_that_is_made_anew_and_filled_again_lacks_only_what_was_skipped(past):
    past.processed(inputs := payments(90), outputs := copies(inputs))
    past.reconcile(*ID, *past.state)
    past.delete(past.outputs, outputs[:9])
    past.processed(more := [replace(inputs[0], value={"id": "new"}, ms=now_ms())], copies(more))
    past.reconcile(*ID, *past.state)
    past.make_anew(past.outputs, 1)
    past.commit(inputs[:3])
    found = past.reconcile(*ID, *past.state)
    assert (found.verdict, found.inputs) == ("valid", {"in-flight": 82}) and "created again" in found.notes
    past.write(past.outputs, [it.output(partition=0) for it in (*inputs[3:50], *inputs[51:], *more)])
    past.commit([*inputs, *more])
    assert past.reconcile(*ID, *past.state).items == {"lost": (1, 1, 0, 0)} and past.exported() == ["p50"]


def test_an_input_that_is_made_anew_is_read_from_its_beginning(past):
    inputs = [replace(it, value={"id": f"p{n % 30}", "version": n}) for n, it in enumerate(payments(45))]
    options = *ID, *past.state, "--shape", "last-per-key", "--content", "json: $.version"
    past.processed(inputs[:30], copies(inputs[:30]))
    past.reconcile(*options)
    past.make_anew(past.inputs, 1)
    new = [replace(each, partition=0) for each in inputs[30:]]
    past.processed(new, copies(inputs[30:], without=[0]))
    found = past.reconcile(*options)
    assert found.lost == [new[0].place] and "created again" in found.reasons
    assert past.acknowledge() == 0 and past.reconcile(*options).verdict == "valid"


def test_expired_offsets_page_nobody_and_a_restart_at_latest_is_a_loss(past):
    inputs, _ = two_batches(past)
    past.cluster.admin.delete_group(past.group, with_members=False)
    found = past.reconcile(*ID, *past.state)
    assert (found.verdict, found.lag) == ("valid", 0) and "idle group" in found.notes
    past.write(past.inputs, inputs[60:80])
    assert past.reconcile(*ID, *past.state).inputs == {"in-flight": 20}
    past.processed(inputs[80:], copies(inputs[80:]))
    assert past.reconcile(*ID, *past.state).lost == places(inputs[60:80])


@pytest.mark.parametrize("state", [False, True])
def test_a_replaced_checkpoint_does_not_excuse_the_gap(past, state):
    inputs, folder = payments(90, partitions=1), past.folder / "checkpoint"
    options = *ID, "--checkpoint", str(folder), *(past.state if state else ())

    def query(name, began, reached):
        shutil.rmtree(folder, ignore_errors=True)
        files = {"metadata": json.dumps({"id": name}), "commits/0": "v1\n{}"}
        files["sources/0/0"] = "\0v1\n" + json.dumps({past.inputs: {"0": began}})
        files["offsets/0"] = "v1\n{}\n" + json.dumps({past.inputs: {"0": reached}})
        for path, text in files.items():
            (folder / path).parent.mkdir(parents=True, exist_ok=True)
            (folder / path).write_text(text)
        past.write(past.inputs, [each for each in inputs[:reached] if each.offset < 0])
        past.write(past.outputs, copies(inputs[began:reached]))
        return past.reconcile(*options, group=False)

    assert query("first", 10, 40).verdict == "valid"
    found = query("second", 60, 90)
    assert found.lost == places(inputs[40:60]) and "checkpoint" in found.notes
