"""How a scenario describes outputs that are services or files."""

import json
import re

import pytest

from onceproof import BadInput
from onceproof.harness.model.applications.app import outputs_in
from onceproof.harness.model.applications.selector import Selector
from onceproof.harness.model.pipelines.names import names_of_run
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios import reconciliation
from onceproof.harness.model.scenarios.scenario import parse


def described(command=("true", "{service:out}"), model=None, **outputs):
    app = {"command": list(command), "transactional": False, "position": "group"}
    return parse({"name": "a", "about": "a", "app": app, "outputs": outputs, "model": model}, where="a.toml")


def test_sinks_of_each_kind_and_where_an_instance_finds_them(tmp_path):
    command = ("true", "{service:mails}/send", "{file:rows}")
    loaded = described(
        command, copies={}, mails={"service": True}, rows={"file": "parquet"}, table={"jdbc": "{database}"}
    )
    names = names_of_run("0", 1, loaded.pipeline)
    found = names.pipeline
    assert (found.topics, found.services, found.files, found.tables) == (("copies",), ("mails",), ("rows",), ("table",))
    assert [each.name for each in found.sinks if each.ordered] == ["copies"]
    filled, _ = loaded.app.filled(
        names, 1, bootstrap="", database="", state=tmp_path / "worker-1", addresses={"mails": "http://127.0.0.1:1"}
    )
    assert filled[1:] == ["http://127.0.0.1:1/send", str(outputs_in(tmp_path) / "rows")]


def test_the_parts_of_a_call_are_fields_of_its_key():
    columns = {"a": "header: X-A", "again": "header: x-a", "b": "header: b"}
    sink = described(out={"service": True, "input": "query: id", "columns": columns}).pipeline.sink("out")
    assert sink.input == Selector(kind="key", text="$.query_2")
    assert [sink.column(name).text for name in columns] == ["$.header_1", "$.header_1", "$.header_0"]
    assert sink.column("key") == Selector(kind="value", text="$.key")


def test_a_plan_has_the_keys_only_if_they_are_set_and_is_read_again(tmp_path):
    outputs = {"out": {"service": {"upstream": "{env:MAILS}/v1"}}, "rows": {"file": True}, "copies": {"file": False}}
    made = plan.make(described(("true", "{service:out}", "{file:rows}"), **outputs), 1)
    stored = json.loads(made.to_json())["scenario"]["outputs"]
    assert [{"service", "file"} & set(stored[name]) for name in outputs] == [{"service"}, {"file"}, set()]
    (tmp_path / "plan.json").write_text(made.to_json())
    assert plan.read(tmp_path / "plan.json").to_json() == made.to_json()


@pytest.mark.parametrize(
    ("output", "says"),
    [
        ({"service": "yes"}, "service: allowed: true, or a table with status, body"),
        ({"service": {"staus": 200}}, "service.staus: unknown key"),
        ({"service": {"status": 500}}, "service.status: must be less than or equal to 299"),
        ({"service": {"status": 204, "body": "a"}}, "service.body: a response with the status 204"),
        (
            {"service": {"upstream": "http://127.0.0.1", "status": 201}},
            "service.status: cannot be combined with upstream",
        ),
        ({"service": {"upstream": "http://me:hush@127.0.0.1"}}, "service.upstream: allowed: an http or https URL"),
        ({"service": {"upstream": "127.0.0.1:80"}}, "service.upstream: allowed: an http or https URL"),
        ({"service": {"idempotency_key": "Idempotency-Key"}}, "service.idempotency_key: Idempotency-Key; allowed: h"),
        ({"service": True, "file": True}, "file: cannot be combined with service"),
        ({"service": True, "topic": "a"}, "topic: allowed only for a topic, not for a service"),
        ({"service": True, "order": "per-partition"}, "order: cannot be combined with service"),
        ({"service": True, "input": "path: ("}, "input: 'path: (': not a regular expression"),
        ({"service": True, "input": "path: (a)(b)"}, "input: 'path: (a)(b)': the expression has 2 capturing groups"),
        ({"service": True, "input": "key: $.a"}, "input: key: $.a; allowed with service: json: $.a"),
        ({"service": True, "columns": {"a": "header: Cookie"}}, "columns.a: header: Cookie; allowed: a header without"),
        ({"input": "query: id"}, "input: query: id; allowed only with service"),
        ({"file": "csv"}, "file: must be 'jsonl', 'avro' or 'parquet'"),
        ({"file": True, "input": "header: a"}, "input: header: a; allowed with file: json"),
        ({"file": True, "value_format": "text"}, "value_format: allowed only for a topic, not for a file"),
    ],
)
def test_what_does_not_fit_is_refused_in_a_line(output, says):
    with pytest.raises(BadInput, match="^" + re.escape(f"a.toml: outputs.out.{says}")) as raised:
        described(out=output)
    assert "hush" not in str(raised.value)


def test_an_application_must_be_told_where_its_output_is():
    with pytest.raises(BadInput, match=r"outputs.out: the application is not told where it is; allowed: \{file:out\}"):
        described(("true",), out={"file": True})


def test_calls_have_no_steps_and_are_not_reconciled():
    with pytest.raises(
        BadInput, match="compare: steps needs ordered outputs, and rows have no order; allowed with service"
    ):
        described(out={"service": True}, model={"sql": "SELECT 1", "compare": "steps"})
    with pytest.raises(
        BadInput,
        match=r"outputs\.out\.service: the calls of an HTTP endpoint are recorded only during a run; allowed here",
    ):
        reconciliation.parse({"inputs": {"in": {}}, "outputs": {"out": {"service": True}}}, where="a.toml")
