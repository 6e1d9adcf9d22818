"""Which rows show that an input without an output may still get one, and how long a run waits for that."""

import json
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from onceproof.harness.record.events import InputsKept
from onceproof.run import kept_rows, retries

MISSING = set(range(20, 40))


def kept(row_of, missing=MISSING):
    """`row_of` takes an input's number and whether it is missing, and returns its row, if it has one."""
    inputs = [
        kept_rows.DueInput(
            number=number,
            id=str(number),
            content={"value": json.dumps({"kind": "refund" if number in missing else "sale", "gift": False})},
            is_delivered=number not in missing,
        )
        for number in range(200)
    ]
    rows = [row for number in range(200) if (row := row_of(number, number in missing))]
    return {number for found in kept_rows.find("t", rows, inputs) for number in found.numbers}


WAITING = {
    "a flag": lambda number, missing: {"a": number, "b": not missing},
    "a time that is NULL": lambda number, missing: {"a": number, "b": None if missing else f"t{number}"},
    "a lease": lambda number, missing: {"a": number, "b": f"t{number}" if missing else None},
    "sent and not marked": lambda number, missing: {"a": number, "b": "new" if number < 40 else "done"},
    "deleted when sent": lambda number, missing: missing and {"a": {"b": number}},
    "an id in bytes": lambda number, missing: missing and {"a": "\\x" + json.dumps({"b": number}).encode().hex()},
}
PASSED = {
    "no rows": lambda number, missing: None,
    "rows of delivered inputs only": lambda number, missing: not missing and {"a": number},
    "marked as sent": lambda number, missing: {"a": number, "pending": True},
    "times of batches": lambda number, missing: {"a": number, "b": f"t{number // 20}"},
    "a copy of the input": lambda number, missing: {"a": number, "b": "refund" if missing else "sale"},
    "a rare value": lambda number, missing: {"a": number, "b": number % 10 == 0},
    "amounts that look like ids": lambda number, missing: {"a": number, "b": 20 + number % 20},
}


@pytest.mark.parametrize("shape", WAITING)
def test_rows_in_another_state_keep_their_inputs(shape):
    assert kept(WAITING[shape]) == MISSING


@pytest.mark.parametrize("shape", PASSED)
def test_other_rows_keep_nothing(shape):
    assert kept(PASSED[shape]) == set()


def test_a_waiting_row_excuses_only_its_own_input():
    assert kept(lambda number, _: {"a": number, "b": number != 25}) == {25}


@pytest.mark.parametrize(
    ("member_of", "is_kept"),
    [
        (lambda due: due.id, False),
        (lambda due: due.id if due.is_delivered else None, False),
        (lambda due: {"id": due.id, "sent": True}, False),
        (lambda due: None if due.is_delivered else due.id, True),
        (lambda due: {"id": due.id, "sent": due.is_delivered}, True),
    ],
    ids=["all seen", "delivered ones", "all marked", "waiting ones", "waiting ones unmarked"],
)
def test_the_members_of_a_long_array_count_as_rows(member_of, is_kept):
    inputs = [kept_rows.DueInput(number=n, id=f"o{n}", content={}, is_delivered=n not in MISSING) for n in range(5_000)]
    snapshot = {"state": json.dumps(list(map(member_of, inputs)))}
    found = kept_rows.find("snapshots", [snapshot], inputs)
    assert [each.numbers for each in found] == [MISSING] * is_kept


def batches(inputs):
    return [inputs[first : first + 20] for first in range(0, len(inputs), 20)]


DOCUMENTS = {
    "an outbox beside all ids": lambda inputs, waits: {
        "processed": [due.id for due in inputs],
        "outbox": [{"id": due.id} for due in inputs if waits(due)],
    },
    "a flag of the batch": lambda inputs, waits: {
        "batches": [{"sent": not waits(batch[0]), "ids": [due.id for due in batch]} for batch in batches(inputs)]
    },
    "pairs": lambda inputs, waits: [[due.id, "new" if waits(due) else "sent"] for due in inputs],
    "totals that look like ids": lambda inputs, waits: {
        "totals": {f"key{number}": number for number in range(1_000)},
        "events": [{"id": due.id, "sent": not waits(due)} for due in inputs],
    },
}


@pytest.mark.parametrize("is_kept", [True, False], ids=["waiting", "lost"])
@pytest.mark.parametrize("shape", DOCUMENTS)
def test_a_document_keeps_only_the_inputs_that_wait_in_it(shape, is_kept):
    inputs = [kept_rows.DueInput(number=n, id=str(n), content={}, is_delivered=n not in MISSING) for n in range(2_000)]
    document = DOCUMENTS[shape](inputs, lambda due: is_kept and not due.is_delivered)
    found = kept_rows.find("documents", [{"document": json.dumps(document)}], inputs)
    assert [each.numbers for each in found] == [MISSING] * is_kept


def test_a_relay_that_has_not_begun_keeps_all():
    assert len(kept(lambda number, _: {"a": number}, missing=range(200))) == 200


@pytest.mark.parametrize(
    ("retried_at", "waited_s", "left"), [([], 0, []), ([40], 40, []), ([60, 120], 120, []), ([10, 900], 75, [[900]])]
)
def test_the_wait_lasts_while_retries_come(monkeypatch, tmp_path, retried_at, waited_s, left):
    slept = []
    monkeypatch.setattr(retries, "time", SimpleNamespace(monotonic=lambda: sum(slept), sleep=slept.append))
    monkeypatch.setattr(retries.databases, "own_url", lambda *_: "url")

    def read_kept(_=None):
        return [InputsKept(output="out", evidence="", numbers=[at]) for at in retried_at if at > sum(slept)]

    monkeypatch.setattr(retries.Retries, "_read_kept", read_kept)
    context = Mock(stores={"out": SimpleNamespace(size=lambda: -len(read_kept()))})
    context.names.pipeline = Mock(sinks=[Mock(instead_of="")], compared=["out"], read_after_stop=False)
    context.names.pipeline.expectation.reference = False
    context.history.events().first.return_value = None
    watch = retries.Retries(context, tmp_path, "local")
    watch.wait()
    watch.record()
    events = [call.args[1] for call in context.history.append.call_args_list]
    assert sum(slept) == waited_s
    assert [event.numbers for event in events if isinstance(event, InputsKept)] == left
    assert not retried_at or "at most 65 s" in events[0].says
