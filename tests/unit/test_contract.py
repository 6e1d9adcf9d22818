"""What a scenario says of an application's outputs, and each wrong way to say it."""

import copy
import random
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from pyspark.sql import SparkSession

from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.pipelines.numbering import NUMBER
from onceproof.harness.model.scenarios.scenario import Scenario, parse
from onceproof.verifiers.evidence import sql_analysis
from onceproof.workloads import load

GOOD: dict[str, Any] = {
    "name": "orders",
    "about": "Our orders.",
    "app": {"command": ["orders"], "env": {"OUT": "{topic:enriched}"}},
    "workload": {"records": 100},
    "outputs": {"enriched": {"input": "json: $.order.id"}},
    "model": {"sql": "SELECT number, amount AS total FROM inputs"},
}


def changed(**tables: Any) -> dict[str, Any]:
    """The good scenario with other tables; None takes one out."""
    whole = copy.deepcopy(GOOD) | tables
    return {key: each for key, each in whole.items() if each is not None}


def scenario(**tables: Any) -> Scenario:
    return parse(changed(**tables), where="app.toml")


def test_the_level_follows_from_the_tables() -> None:
    assert [
        each.pipeline.level
        for each in (
            scenario(outputs={"enriched": {}}, model=None),
            scenario(model=None),
            scenario(),
            scenario(
                outputs={"enriched": {}}, model={"sql": "SELECT key, 1 AS n FROM inputs", "compare": "final-per-key"}
            ),
        )
    ] == [0, 1, 2, 2]
    assert scenario().pipeline.topics == ("enriched",)


WRONG: list[tuple[dict[str, Any], str]] = [
    ({"app": None}, "outputs: allowed only with [app]"),
    ({"outputs": None}, "model: allowed only with tables [outputs.TOPIC]"),
    ({"outputs": None, "model": None}, "workload.name: missing; allowed: bank, "),
    (
        {"workload": {"name": "copy"}},
        "workload.name: copy; allowed: either a workload's name or tables [outputs.TOPIC]",
    ),
    ({"outputs": {"en/riched": {}}}, "outputs.en/riched"),
    (
        {"outputs": {"enriched": {"input": "jsno: $.id"}}},
        "'jsno: $.id': allowed: key, value, json: $.PATH, header: NAME",
    ),
    ({"outputs": {"enriched": {"input": "json: id"}}}, "'json: id': allowed: "),
    (
        {"outputs": {"enriched": {"input": "key", "each": "many"}}},
        "outputs.enriched.each: allowed: a number from 1 to 20",
    ),
    ({"outputs": {"enriched": {"input": "key", "each": "3..1"}}}, "outputs.enriched.each: allowed: "),
    (
        {"outputs": {"enriched": {"imput": "key"}}},
        "outputs.enriched.imput: unknown key; did you mean input?; allowed: ",
    ),
    (
        {"outputs": {"enriched": {"input": "key"}, "other": {}}, "app": {"command": ["orders"]}},
        "outputs.other.input: missing; allowed: `input` in every [outputs.NAME] table, or in none",
    ),
    (
        {"outputs": {"enriched": {}}},
        "outputs.enriched.input: missing; a model that is compared with each output needs it",
    ),
    ({"model": {"sql": "SELECT 1", "compare": "last"}}, "model.compare: "),
    ({"load": {"value": "orders.xls"}}, "load.value: allowed: json, FILE.py:NAME, FILE.parquet, and FILE.jsonl"),
    ({"load": {"value": "orders.jsonl", "aborted": 0.1}}, "load.aborted: 0.1; allowed with orders.jsonl: 0, "),
    ({"load": {"id": "header: id", "file": True}}, "load.id: a file has no headers; allowed: key, value"),
    (
        {"outputs": {"enriched": {}}, "model": None, "load": {"id": "key"}},
        "load.id: no output says where it has this id; allowed: only with `input` in [outputs.NAME]",
    ),
    (
        {"outputs": {"enriched": {"input": "header: a", "columns": {"total": "header: b"}}}},
        "outputs.enriched: headers a, b; allowed: one header for each topic",
    ),
    (
        {"app": {"command": ["x"], "env": {"OUT": "{topic:enrichd}"}}},
        "app: {topic:enrichd}: unknown placeholder; allowed: {topic:input}, ",
    ),
    ({"app": {"command": ["java", "-cp", "{classpath}"]}}, "{classpath}: allowed only with a table [app.java]"),
    ({"app": {"command": ["x"], "java": {"jars": ["kafka-streams"]}}}, "app.java.jars"),
    ({"app": {"command": ["x"], "position": "somewhere"}}, "app.position: "),
    (
        {"app": {"command": ["x"], "position": "none"}, "done": {"by": "group"}},
        'done.by: "group" cannot be combined with app.position = "none"; allowed: sentinel, quiet',
    ),
    (
        {
            "app": {"command": ["x"], "position": "none"},
            "outputs": {"enriched": {}},
            "done": {"by": "quiet: 5s"},
            "model": {"sql": "SELECT key, number, amount FROM inputs", "compare": "steps"},
        },
        "app.position: none cannot be combined with this model; allowed: a final-per-key query",
    ),
    ({"outputs": {"rows": {"jdbc": "jdbc:oracle:thin:@db"}}}, "outputs.rows.jdbc: jdbc:oracle; allowed"),
    (
        {
            "app": {"command": ["x"], "transactional": False, "position": "group"},
            "outputs": {"rows": {"jdbc": "{env:DB}", "input": "key"}},
            "model": {"sql": "SELECT number, key, text FROM inputs", "compare": "steps"},
        },
        "model.compare: steps needs ordered outputs, and rows have no order; allowed with jdbc: each, final-per-key",
    ),
    (
        {"outputs": {"rows": {"jdbc": "{env:DB}", "input": "key", "partition": "input"}}, "app": {"command": ["x"]}},
        "outputs.rows.partition: cannot be combined with jdbc, since rows have no order and no partition",
    ),
    (
        {
            "outputs": {"rows": {"jdbc": "{env:DB}", "input": "key"}},
            "app": {"command": ["{table:row}"], "transactional": False, "position": "group"},
        },
        "app: {table:row}: unknown placeholder; allowed: {topic:input}, {table:rows}",
    ),
    (
        {
            "outputs": {"rows": {"jdbc": "{database}", "input": "key"}},
            "app": {"command": ["{database}"], "image": "rows", "transactional": False, "position": "group"},
        },
        "app: {database}: sqlite; allowed with image: postgresql, or an address",
    ),
    (
        {"app": {"command": ["{database_file}"], "image": "rows"}},
        "app: {database_file}: sqlite; allowed with image: postgresql, or an address",
    ),
    (
        {"app": {"command": ["x", "{database_file}"]}, "workload": {"database": "postgresql"}},
        'app: {database_file}: allowed only with workload.database = "sqlite"',
    ),
    (
        {"app": {"command": ["x", "{database_port}"]}},
        'app: {database_port}: allowed only with workload.database = "postgresql"',
    ),
    (
        {"app": {"command": ["x"], "assignment": "fixed"}},
        'app.ready: "group" cannot be combined with app.assignment = "fixed"; allowed: reading, log: REGEX, tcp: PORT',
    ),
    (
        {"app": {"command": ["x"], "assignment": "fixed", "ready": "tcp: 80"}, "outputs": None, "model": None}
        | {"workload": {"name": "copy"}},
        "app.assignment: allowed only with tables [outputs.TOPIC]",
    ),
    ({"done": {"by": "soon"}}, "done.by: allowed: group, sentinel, or a time from `quiet: 1s` to `quiet: 600s`"),
    ({"done": {"by": "quiet: 0s"}}, "done.by: allowed: "),
    ({"done": {"by": "sentinel"}, "outputs": {"enriched": {}}, "model": None}, "done.by: sentinel; allowed only"),
    (
        {"done": {"by": "sentinel"}, "outputs": {"enriched": {"input": "key", "each": "0..1"}}, "model": None},
        "done.by: sentinel; allowed only if the model is a query, or if every output sets `input` and every input",
    ),
    ({"model": GOOD["model"] | {"deleted": "gone"}}, 'deleted: allowed only with sql and compare = "final-per-key'),
    (
        {"done": {"by": "sentinel"}, "outputs": None, "model": None, "workload": {"name": "copy"}},
        "done: allowed only with tables [outputs.TOPIC]",
    ),
    (
        {
            "app": {"command": ["x"], "position": "none"},
            "done": {"by": "sentinel"},
            "faults": [{"name": "delete-records", "at_s": 3.0, "to": "behind"}],
        },
        "faults[0].name: delete-records: this fault needs an application that commits its offsets in a consumer group",
    ),
    (
        {"app": {"command": ["x"], "position": "group"}, "outputs": None, "model": None, "workload": {"name": "copy"}},
        "app.position: allowed only with tables [outputs.TOPIC]",
    ),
]


@pytest.mark.parametrize(("tables", "says"), WRONG, ids=[says[:50] for _, says in WRONG])
def test_what_does_not_fit_is_refused(tables: dict[str, Any], says: str) -> None:
    with pytest.raises(BadInput) as refused:
        scenario(**tables)
    assert str(refused.value).startswith("app.toml: ") and says in str(refused.value)
    assert "\n" not in str(refused.value)


SQL = {
    "SELEC 1": "model.sql: [PARSE_SYNTAX_ERROR]",
    "SELECT number, amuont AS total FROM inputs": "with name `amuont` cannot be resolved",
    "SELECT amount AS total FROM inputs": (
        "model.sql: the query returns the columns total; allowed: number, and at least one column"
    ),
    "SELECT number FROM inputs": (
        "model.sql: the query returns the columns number; allowed: number, and at least one column"
    ),
}


@pytest.mark.parametrize("sql", SQL)
def test_a_wrong_model_is_refused(spark: SparkSession, sql: str) -> None:
    with pytest.raises(BadInput) as refused:
        sql_analysis.analyse(spark, scenario(model={"sql": sql}))
    assert SQL[sql] in str(refused.value)


def test_wrong_expressions_are_refused(spark: SparkSession) -> None:
    sql_analysis.analyse(spark, scenario())
    for outputs, says in (
        ({"input": "sql: vaule"}, "outputs.enriched.input: "),
        ({"input": "key", "columns": {"total": "sql: x(value)"}}, "outputs.enriched.columns.total: "),
    ):
        with pytest.raises(BadInput, match=says.replace(".", r"\.")):
            sql_analysis.analyse(spark, scenario(outputs={"enriched": outputs}))
    with pytest.raises(BadInput, match=r"load\.id: "):
        sql_analysis.analyse(spark, scenario(load={"id": "sql: nubmer"}))
    several = {"enriched": {"input": "key"}, "other": {"input": "key"}}
    with pytest.raises(BadInput, match="allowed: number, topic, and at least one column"):
        sql_analysis.analyse(spark, scenario(outputs=several))


def config(what: str) -> dict[str, Any]:
    return {"load": what, "seed": 3, "keys": 10, "key_skew": 0.0, "record_bytes": 150}


def test_json_inputs_have_their_size_and_number() -> None:
    made = load.load(config("json"))
    record = made.record(17)
    assert record == made.record(17) and record.value is not None and len(record.value) == 150
    assert record.value.startswith(b'{"number":17,"key":"') and (NUMBER, b"17") in record.headers
    assert len({made.record(number).value for number in range(100)}) == 100


def test_a_function_makes_inputs(tmp_path: Path) -> None:
    path = tmp_path / "orders.py"
    path.write_text("def make(number, dice):\n    return f'k{dice.randrange(5)}', None, [('a', b'b')]\n")
    record = load.load(config(f"{path}:make")).record(7)
    dice = random.Random("3:7")
    assert record == (f"k{dice.randrange(5)}".encode(), None, [("a", b"b"), (NUMBER, b"7")])
    path = tmp_path / "wrong.py"
    path.write_text("def other(number, dice):\n    return 7\n")
    with pytest.raises(BadInput, match="expected key and value"):
        load.load(config(f"{path}:other".replace("orders", "orders"))).record(7)


def test_the_records_of_a_file_are_inputs(tmp_path: Path) -> None:
    lines, table = tmp_path / "orders.jsonl", tmp_path / "orders.parquet"
    lines.write_text('{"key": "a", "value": {"id": 1}}\n{"key": null, "value": "two"}\n')
    made = load.load(config(str(lines)))
    assert made.record(0)[:2] == (b"a", b'{"id": 1}') and made.record(1)[:2] == (None, b"two")
    with pytest.raises(IndexError):
        made.record(2)
    pq.write_table(pa.table({"key": [b"a"], "value": [b"\x00\xff"]}), table)
    assert load.load(config(str(table))).record(0)[:2] == (b"a", b"\x00\xff")
    lines.write_text('{"value": "two"\n')
    for path in (lines, tmp_path / "none.jsonl"):
        with pytest.raises(BadInput, match=r"load\.value: "):
            load.load(config(str(path)))
