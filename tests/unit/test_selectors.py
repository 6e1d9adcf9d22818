"""Ids in headers, JSON inside a JSON string, and which column of a model a field is compared with."""

import json
from pathlib import Path

import pytest
from pyspark.sql import SparkSession

from onceproof.harness.model.applications import selector
from onceproof.suite.execution import preflight
from tests.chaos import outbox_events
from tests.unit.described_run import DescribedRun
from tests.unit.test_descriptions import BY_NUMBER, counts, judged, with_values
from tests.unit.test_remedies import loaded, refusal

EVENTS = f'value = "{outbox_events.__file__}:event"\n'


@pytest.mark.parametrize(
    ("path", "paths"),
    [
        ("$.a | $.b|$[0]", ["$.a", "$.b", "$[0]"]),
        ("$.a|b", ["$.a|b"]),
        ("$['a | $.b'] | $.c", ["$['a | $.b']", "$.c"]),
    ],
)
def test_a_pipe_separates_paths(path: str, paths: list[str]) -> None:
    assert selector.nested_paths(path) == paths


@pytest.mark.parametrize(
    "keys",
    ['id = "header: id"', EVENTS + 'id = "header: id"', EVENTS + 'id = "json: $.payload | $.id"'],
    ids=["generated", "header", "nested"],
)
def test_an_id_that_the_inputs_have_is_accepted(tmp_path: Path, keys: str) -> None:
    assert preflight._ids(loaded(tmp_path, "#input", keys)) == ""


@pytest.mark.parametrize(
    ("written", "says"),
    [
        ("header: ID", "has header: ID; allowed: a header of the inputs: id, input-number"),
        ("json: $.payload.id", 'did you mean "json: $.payload | $.id"?'),
        ("json: $.payload | $.ID", 'did you mean "json: $.payload | $.id"?'),
        ("json: $.payloads[*] | $.id", "[*] only after the last |"),
    ],
)
def test_another_id_is_refused(tmp_path: Path, written: str, says: str) -> None:
    assert says in refusal(tmp_path, "#input", f'{EVENTS}id = "{written}"')


def text_of(number: int) -> dict[str, str]:
    return {"text": "wrong" if number == 7 else f"text {number}"}


@pytest.mark.long
def test_a_column_is_found_inside_a_string(spark: SparkSession, tmp_path: Path) -> None:
    output = {**BY_NUMBER, "columns": {"text": "json: $.payload | $.text"}}
    run = DescribedRun(outputs={"output": output}, model={"sql": "SELECT number, text FROM inputs"})
    with_values(run, lambda number: json.dumps({"payload": json.dumps(text_of(number))}).encode())
    run.contents[8]["value"] = b'{"payload": "no JSON"}'
    assert counts(judged(run, tmp_path)) == {"corrupted": 2}


@pytest.mark.long
@pytest.mark.parametrize(
    ("selected", "columns", "corrupted"),
    [
        pytest.param("NULL AS text, text AS its_text", {"its_text": "json: $.text"}, 1, id="another column has it"),
        pytest.param("NULL AS text", {}, 80, id="it must be erased"),
        pytest.param("NULL AS text", {"text": "sql: NULL"}, None, id="it is exempt"),
    ],
)
def test_a_null_column_with_the_name_of_a_field(
    spark: SparkSession, tmp_path: Path, selected: str, columns: dict[str, str], corrupted: int | None
) -> None:
    output = {**BY_NUMBER, "columns": columns}
    run = DescribedRun(outputs={"output": output}, model={"sql": f"SELECT number, {selected} FROM inputs"})
    with_values(run, lambda number: json.dumps(text_of(number)).encode())
    results = judged(run, tmp_path)
    assert results.verdict == ("invalid" if corrupted else "valid")
    assert counts(results).get("corrupted") == corrupted
