"""Increments use the model of a description, as far as each input decides its own outputs."""

from dataclasses import replace

import pytest

from tests import stores
from tests.chaos import past as fixtures
from tests.chaos.past import ID, Record, copies, now_ms, payments, places

pytestmark = pytest.mark.long
cluster, past = fixtures.cluster, fixtures.past
ROUTER = '''
[inputs.IN]
[outputs.OUT]
input = "json: $.id"
[outputs.OUT-small]
input = "json: $.id"
instead_of = "OUT"
[model]
sql = """
SELECT number, IF(cents >= 50, 'OUT', 'OUT-small') AS topic, cents
FROM (SELECT number, int(get_json_object(value, '$.cents')) AS cents FROM inputs) WHERE cents > 0
"""
'''
CHANGES = '''
[inputs.IN]
[outputs.rows]
input = "json: $.id"
store = { name = "delta", path = "LAKE" }
[model]
compare = "final-per-key"
MORE
sql = """
SELECT id AS key, e.name SELECTED FROM (
  SELECT e.id, max_by(e, ORDER) AS e
  FROM (SELECT number, from_json(value, 'id BIGINT, op STRING, lsn BIGINT, name STRING') AS e FROM inputs)
  GROUP BY e.id)
KEPT
"""
'''


def test_a_filter_and_a_router(past):
    inputs = [replace(it, value={"id": f"p{n}", "cents": n % 3 * 40}) for n, it in enumerate(payments(90, hours=0.1))]
    options, small = (past.described(ROUTER), *past.state), f"{past.outputs}-small"

    def route(records):
        past.write(past.outputs, copies([it for it in records if it.value["cents"] >= 50]))
        past.write(small, copies([it for it in records if 0 < it.value["cents"] < 50]))

    past.commit(past.write(past.inputs, inputs[:60])[:30])
    route(inputs[:30])
    assert past.reconcile(*options).inputs == {"matched": 40, "in-flight": 20}
    past.commit(past.write(past.inputs, inputs[60:]))
    route([replace(inputs[32], value={"id": "p32", "cents": 81}), *inputs[30:32], *inputs[33:75]])
    found = past.reconcile(*options)
    assert found.lost == places(it for it in inputs[75:] if it.value["cents"])
    assert [each["id"] for each in found.findings["corrupted"]["samples"]] == ["p32"]
    route([*inputs[75:], inputs[2]])
    found = past.reconcile(*options)
    assert set(found.findings) == {"duplicate"}
    assert found.items == {"lost": (0, 0, 10, 0), "corrupted": (0, 1, 0, 0), "duplicate": (1, 1, 0, 0)}
    assert past.acknowledge() == 0
    found = past.reconcile(*options)
    assert (found.verdict, past.ledger()["open"]) == ("valid", {})


@pytest.mark.parametrize(
    ("sql", "step"),
    [
        ("SELECT min(number) AS number FROM inputs GROUP BY value", "GROUP BY"),
        ("SELECT a.number FROM inputs a JOIN inputs b ON a.key = b.key", "join"),
        ("SELECT number FROM inputs WHERE key IN (SELECT key FROM inputs WHERE offset = 0)", "subquery"),
        ("WITH a AS (SELECT * FROM inputs) SELECT number FROM a LEFT JOIN (VALUES ('x')) v(k) ON key = k", ""),
    ],
)
def test_a_model_that_combines_inputs_is_refused(past, capfd, sql, step):
    past.processed(inputs := payments(9), copies(inputs))
    options = past.described(f'[inputs.IN]\n[outputs.OUT]\ninput = "json: $.id"\n[model]\nsql = "{sql}"'), *past.state
    if step:
        assert f"its {step} combines several inputs" in past.refusal(capfd, *options)
    else:
        assert past.reconcile(*options).inputs == {"matched": 9}


def changes(past, *, deleted, order="number"):
    text = CHANGES.replace("LAKE", str(past.folder / "lake")).replace("ORDER", order)
    own = ('deleted = "gone"', ", e.op = 'd' AS gone", "") if deleted else ("", "", "WHERE e.op != 'd'")
    for name, each in zip(("MORE", "SELECTED", "KEPT"), own, strict=True):
        text = text.replace(name, each)
    return past.described(text), *past.state


def change(past, *events):
    records = [
        Record(n % 3, None, {"id": n, "op": op, "lsn": now_ms(), "name": name}, now_ms()) for n, op, name in events
    ]
    past.commit(
        past.write(past.inputs, [replace(it, value=it.value | {"lsn": it.ms + n}) for n, it in enumerate(records)])
    )


def table(past, **names):
    (past.folder / "lake").mkdir(exist_ok=True)
    rows = [{"id": int(key[1:]), "name": name} for key, name in names.items()]
    stores.to_delta(past.folder / "lake", rows, mode="overwrite")


@pytest.mark.parametrize("deleted", [True, False])
def test_the_last_change_of_an_id_gives_its_row(past, deleted):
    options = changes(past, deleted=deleted)
    change(past, *((n, "c", "a") for n in range(5)), (0, "u", "b"))
    table(past, k0="b", k1="a", k2="a", k3="a", k4="a")
    assert past.reconcile(*options).verdict == "valid"
    change(past, (1, "d", "a"), (2, "u", "b"), (3, "u", "b"), (4, "d", "a"))
    table(past, k0="b", k2="b", k3="a", k4="a")
    found = past.reconcile(*options)
    assert sorted(each["id"] for each in found.table("lost")) == ["3", "4"][: 1 + deleted]
    assert deleted or "`deleted` in a model" in found.reasons
    table(past, k0="b", k2="b", k3="b")
    assert (past.reconcile(*options).verdict, past.ledger()["open"]) == ("valid", {})


def test_a_model_by_key_that_needs_earlier_inputs_is_refused(past, capfd):
    change(past, (0, "c", "a"), (0, "u", "b"))
    table(past, k0="b")
    assert "more than the last input" in past.refusal(capfd, *changes(past, deleted=True, order="e.lsn"))


@pytest.mark.parametrize("described", [True, False])
def test_a_dead_letter_that_is_corrected_and_sent_again(past, described):
    inputs = payments(30)
    text = (
        '[inputs.IN]\n[outputs.OUT]\ninput = "json: $.id"\n[outputs.OUT-dead]\ninput = "json: $.id"\ninstead_of = "OUT"'
    )
    options = *((past.described(text),) if described else ID), *past.state
    past.processed(inputs, copies(inputs, without=[10, 11]))
    past.write(f"{past.outputs}-dead", copies(inputs[10:12]))
    assert past.reconcile(*options).items == ({} if described else {"lost": (2, 2, 0, 0)})
    corrected = [it.output(value=it.value | {"iban": "right"}, ms=now_ms()) for it in inputs[10:12]]
    past.processed(corrected, copies(corrected[:1]))
    past.reconcile(*options)
    assert past.exported() == ["p11"] * (2 - described) and "undecided" not in past.ledger()["open"]


def test_an_input_with_a_reused_id_is_no_correction(past):
    inputs = [replace(it, value={"id": f"p{n % 20}", "n": n}) for n, it in enumerate(payments(31))]
    past.processed(inputs[:30], copies(inputs[:30], without=[10]))
    past.reconcile(*ID, *past.state, "--shape", "each")
    past.processed(inputs[30:], copies(inputs[30:]))
    assert past.reconcile(*ID, *past.state, "--shape", "each").inputs == {"matched": 1} and past.exported() == ["p10"]
