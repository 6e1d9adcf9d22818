"""Loads that break consumers: which scenarios may have them, what the generator sends, and the hints about inputs."""

import json
import sqlite3
import time
from contextlib import closing
from typing import Any

import pytest

from onceproof.cli.main import main
from onceproof.harness.base.errors import BadInput
from onceproof.harness.context.fault import fault as fault_named
from onceproof.harness.model.applications import origins
from onceproof.harness.model.pipelines.numbering import NUMBER, ODD, STRIDE
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios.scenario import Scenario, parse
from onceproof.harness.record import payload
from onceproof.harness.record.events import OddRecordsSent, RowsCommittedLate
from onceproof.harness.record.history import Events
from onceproof.stores.table.inputs import InputTable
from onceproof.suite.execution import preflight
from onceproof.workloads.load import Record
from onceproof.workloads.processes.odd_records import POISON, OddRecords
from tests.unit.described_run import STEPS, TOTALS, DescribedRun
from tests.unit.test_descriptions import judged

BY_NUMBER = {"output": {"input": "json: $.number"}}
BY_KEY = {"output": {"input": "key"}}
OUTBOX: dict[str, Any] = {
    "app": {"command": ["true", "{database}"], "position": "none", "ready": "log: x"},
    "inputs": {"outbox": {"jdbc": "{database}"}},
    "done": {"by": "sentinel"},
}
COPY = {"outputs": {}, "workload": {"name": "copy"}}
TWO = {"inputs": {"input": {}, "customers": {}}}
LATE = {"name": "late-commits", "at_s": 1}


def described(*faults: dict[str, Any], **tables: Any) -> Scenario:
    raw = {"name": "x", "about": "x", "app": {"command": ["true"]}, "outputs": BY_NUMBER, "faults": list(faults)}
    return parse(raw | tables, where="x.toml")


def odd(kind: str, **keys: Any) -> dict[str, Any]:
    return {"name": "odd-records", "kind": kind, "at_s": 1, **keys}


@pytest.mark.parametrize(
    ("fault", "tables", "says"),
    [
        (odd("poison"), COPY | {"app": None}, "name: odd-records: allowed only with [app]"),
        (odd("poison"), COPY | {"workload": {"name": "fan-out"}}, "cannot be combined with the workload fan-out"),
        (odd("poison", topic="output"), {}, "topic: output; allowed: input"),
        (odd("poison"), OUTBOX, "topic: input; allowed: an input that is a topic"),
        (odd("poison"), {"model": TOTALS}, "cannot be combined with a model by key"),
        (odd("poison"), {"model": {"reference": "fault-free"}}, "cannot be combined with a reference run"),
        (
            odd("tombstone"),
            {"model": {"sql": STEPS["sql"]}},
            "cannot be combined with a model that combines several records",
        ),
        (odd("tombstone", topic="customers"), TWO, "cannot be combined with an input that has no outputs of its own"),
        (
            odd("tombstone"),
            {"outputs": BY_KEY, "load": {"value": "a.csv"}},
            "cannot be combined with ids in the keys of a load file",
        ),
        (odd("null-key"), {"load": {"id": "key"}}, "cannot be combined with ids that are taken from keys"),
        (odd("null-key"), TWO, "cannot be combined with several inputs and no model"),
        (odd("null-key"), {"load": {"never": ["null-key"]}}, 'cannot be combined with "null-key" in load.never'),
        (odd("poison"), COPY | {"load": {"never": ["poison"]}}, 'cannot be combined with "poison" in load.never'),
        (
            {"name": "add-partitions", "at_s": 1},
            {"load": {"never": ["new-partition"]}},
            '"new-partition" in load.never',
        ),
        (LATE, {}, "allowed only with an input that is a table"),
        (LATE | {"input": "other"}, OUTBOX, "input: other; allowed: outbox"),
        (LATE, OUTBOX | {"model": STEPS}, "cannot be combined with a reference run or a model by key"),
        (LATE, OUTBOX | {"inputs": {"o": {"jdbc": "{database}", "never": ["late-commit"]}}}, "in inputs.o.never"),
    ],
)
def test_what_cannot_be_judged_or_never_happens_is_refused(fault, tables, says):
    with pytest.raises(BadInput) as refused:
        described(fault, **tables)
    assert str(refused.value).startswith("x.toml: faults[0].") and says in str(refused.value)


@pytest.mark.parametrize(
    ("load", "says"),
    [({"never": ["aborted"], "aborted": 0.1}, "aborted: 0.1 contradicts"), ({"never": ["rain"]}, "new-partition")],
)
def test_never_is_validated(load, says):
    with pytest.raises(BadInput, match=says):
        described(load=load)


def test_an_application_with_a_named_workload_may_have_never_and_bait():
    load = {"never": ["poison"], "aborted": 0.05}
    assert described(odd("tombstone"), **COPY, load=load).loads["input"].never == ("poison",)
    for tables in ({"load": load | {"id": "key"}}, {"load": load, "app": None}):
        with pytest.raises(BadInput, match="load: allowed only with tables"):
            described(**COPY | tables)


def test_a_plan_has_never_and_idle_only_if_they_are_set(tmp_path):
    plain = json.loads(plan.make(described(random={}), 1).to_json())["scenario"]
    assert "never" not in plain["load"] and "idle" not in plain["random"]
    made = plan.make(described(random={"idle": False}, load={"never": ["poison"]}), 1)
    (tmp_path / "plan.json").write_text(made.to_json())
    read = plan.read(tmp_path / "plan.json").scenario
    assert (read.load.never, read.random) == (("poison",), made.scenario.random)


def test_no_period_is_idle_if_the_scenario_says_so():
    app = {"command": ["true"], "transactional": False, "guarantee": "at-least-once"}
    idle, busy = (described(app=app, random={"periods": 1, "idle": each}) for each in (True, False))
    assert not all(plan.make(idle, seed).faults for seed in range(20))
    assert all(plan.make(busy, seed).faults for seed in range(20))


def test_the_faults_must_have_had_their_effect():
    [sent], [late] = plan.make(described(odd("poison")), 1).faults, plan.make(described(LATE, **OUTBOX), 1).faults
    for planned, event in (
        (sent, lambda some: OddRecordsSent(fault=sent.id, topic="input", form="poison", places=[(0, 4)] * some)),
        (late, lambda some: RowsCommittedLate(fault=late.id, offsets=[4] * some)),
    ):
        missing = fault_named(planned.name).missing
        assert missing(planned, Events([event(1)])) is None
        assert missing(planned, Events([event(0)])) and missing(planned, Events([]))


class _Keys:
    def record(self, number):
        return Record(f"k{number}".encode(), b"{}")


def odd_records(form="poison", *, records=6, own_keys=False):
    command = {"fault": "f", "form": form, "records": records, "own_keys": own_keys, "id_headers": ["id"]}
    return OddRecords(command, {"partitions": 3, "first_number": STRIDE}, _Keys())


@pytest.mark.parametrize(("load", "taken"), [([0, 0, 0, 1, 2], [0, 1, 2, 0, 1, 2]), ([1], [1] * 6)])
def test_odd_records_go_to_each_partition_that_gets_load_in_turn(load, taken):
    sender = odd_records()
    assert [partition for partition in load * 1_000 if sender.takes(partition)] == taken


def test_an_odd_record_has_no_id_of_the_input_behind_it():
    following = Record(b"k", b"{}", [("id", b"7"), ("type", b"order"), ("__value_schema_id", b"1"), (NUMBER, b"7")])
    headers = [("type", b"order"), (NUMBER, str(STRIDE + ODD).encode())]
    assert odd_records().record(ODD, following) == (b"k", POISON, headers)
    assert odd_records("tombstone", own_keys=True).record(ODD, following) == (f"k{ODD}".encode(), None, headers)


@pytest.mark.long
def test_a_late_row_is_committed_seconds_after_the_next_one(tmp_path):
    url = f"jdbc:sqlite:{tmp_path / 'db'}"
    with closing(sqlite3.connect(tmp_path / "db")) as database:
        database.execute("CREATE TABLE t (number bigint, key text, value text, sent integer)")
        table = InputTable({"url": url, "input": "t", "first_number": 0})
        late = table.commit_late()
        for number in range(3):
            table.write(number, Record(b"k", b"v"), 0, lambda *_: None)
        table.flush()
        time.sleep(2)
        assert database.execute("SELECT number FROM t").fetchall() == [(1,), (2,)]
        assert late.offsets() == [0]
        assert database.execute("SELECT number FROM t ORDER BY rowid").fetchall() == [(1,), (2,), (0,)]


@pytest.mark.parametrize(
    ("tables", "hinted"),
    [
        (TWO, True),
        (TWO | {"outputs": {"output": {}}}, True),
        (TWO | {"outputs": {"output": BY_NUMBER["output"] | {"from_inputs": ["input"]}}}, False),
        ({"inputs": {"input": {}, "customers": {"preload": True, "records": 5}}}, False),
        ({}, False),
    ],
)
def test_a_second_input_without_from_inputs_gets_a_hint(tables, hinted):
    hints = list(origins.hints(described(**tables).description))
    assert [each.partition("write ")[2] for each in hints] == [
        'from_inputs = ["input", "customers"] in [outputs.output]'
    ] * hinted


@pytest.mark.parametrize(
    ("sql", "hinted"),
    [
        ("SELECT i.number FROM input i LEFT JOIN customers c ON i.key = c.key", False),
        ("SELECT i.number FROM input i left outer join (SELECT key FROM Customers) c USING (key)", False),
        ("SELECT i.number FROM input i JOIN customers c USING (key)", False),
        ("SELECT coalesce(i.number, c.number) AS number FROM input i FULL OUTER JOIN customers c USING (key)", True),
        ("SELECT c.number FROM input i RIGHT JOIN customers c USING (key)", True),
        ("SELECT i.number FROM input i JOIN customers c USING (key) UNION ALL SELECT number FROM customers", True),
        ("SELECT i.number FROM input i LEFT JOIN input other USING (key)", True),
    ],
)
def test_an_input_that_a_model_only_joins_to_the_first_gets_no_hint(sql, hinted):
    assert len(list(origins.hints(described(**TWO, model={"sql": sql}).description))) == hinted


@pytest.mark.long
def test_check_prints_the_hint(tmp_path, capsys):
    file = tmp_path / "two.toml"
    app = '[app]\ncommand = ["true", "{bootstrap}"]\nnames = "fixed"\n'
    file.write_text(f'name = "x"\nabout = "x"\n{app}[inputs.a]\n[inputs.b]\n[outputs.c]\n')
    assert main(["check", str(file)]) == 0
    assert (
        f"{file}: ok\n{file}: hint: once it has `input`, outputs.c is compared with a only" in capsys.readouterr().out
    )


@pytest.mark.long
def test_a_function_that_cannot_make_bait_is_refused(tmp_path):
    (tmp_path / "load.py").write_text("def make(number, random):\n    return 'k', range(10**6)[number]\n")
    with pytest.raises(BadInput, match=r'input 100000000000.*"aborted" needs .* unless load.never has it'):
        preflight.check(described(load={"value": f"{tmp_path}/load.py:make", "aborted": 0.1}), "x.toml")


@pytest.mark.long
@pytest.mark.parametrize(("letters", "found"), [([b"a", b"a", b"a"], {}), ([b"a", b"b"], {"phantom": 1})])
def test_at_least_once_a_dead_letter_may_be_repeated(spark, tmp_path, letters, found):
    run = DescribedRun(level=1, app={"command": ["true"], "guarantee": "at-least-once"})
    output = run.outputs[7]
    for row in (row for row in (*run.ledger, *run.inputs) if row["number"] == output["number"]):
        row["number"] = ODD
    sent = {"event": "odd-records-sent", "fault": "0-odd-records", "topic": "input", "form": "poison", "places": []}
    run.events.append({"at": run.events[-1]["at"], "source": "generator", **sent})
    nameless = {"number": None, "source_partition": None, "source_offset": None, "without_id": True}
    for letter in letters:
        run.insert_output(
            {**output, **nameless, "content": payload.digest(None, letter)}, output["offset"], counted=True
        )
    run.remove_output(output)
    results = judged(run, tmp_path)
    assert ({each.cls: each.count for each in results.findings}, results.reasons) == (found, [])


@pytest.mark.long
def test_a_phantom_of_a_second_input_names_the_key(spark, tmp_path):
    run = DescribedRun(level=1, inputs={"input": {}, "customers": {"offsets": "none"}})
    other = {"number": STRIDE + 3, "source_partition": None, "source_offset": None}
    run.insert_output({**run.outputs[7], **other}, after=run.outputs[7]["offset"], counted=True)
    [found] = judged(run, tmp_path).findings
    assert found.cls == "phantom" and 'write from_inputs = ["input", "customers"] in [outputs.output]' in found.says
