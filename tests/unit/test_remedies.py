"""A wrong description is refused with what to write, a doubtful one gets a warning, and neither shows a secret."""

import json
from pathlib import Path

import pytest

from onceproof.cli.examine import clusters
from onceproof.harness.base import paths
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model.scenarios import scenario, secret_keys
from onceproof.suite.execution import preflight
from onceproof.suite.execution.runner import Runner

COMMAND = '["true", "{bootstrap}", "{topic:orders}", "{topic:invoices}"]'
RIGHT = f"""name = "billing"
about = "Each order becomes one invoice."
[app]
command = {COMMAND}
#app
[workload]
workers = 1
records = 50
[inputs.orders]
#input
[outputs.invoices]
input = "json: $.number"
#output
"""


def loaded(tmp_path: Path, old: str, new: str) -> scenario.Scenario:
    assert old in RIGHT
    (file := tmp_path / "app.toml").write_text(RIGHT.replace(old, new))
    return scenario.load(file)


def refusal(tmp_path: Path, old: str, new: str) -> str:
    with pytest.raises(BadInput) as raised:
        preflight._take((preflight._wiring, preflight._ids), loaded(tmp_path, old, new), "app.toml")
    return str(raised.value)


@pytest.mark.parametrize(
    ("old", "new", "says"),
    [
        ('"billing"', "\u201cbilling\u201d", "write straight quotes"),
        ('name = "billing"', 'name =\u00a0"billing"', "write ordinary spaces"),
        ('name = "billing"', '```toml\nname = "billing"', "Markdown fence lines around the file's text"),
        ('name = "billing"', "", 'as in name = "billing"'),
        ('"billing"', '"Billing Service"', "write a name of a-z, 0-9 and -"),
        ("#app", "transactional = False", "write true or false, in lower case"),
        ("#app", "transactional = no  # none", "write true or false, in lower case"),
        ("#app", 'transactional = "false"', "write true or false, without quotes"),
        ("50", "10,000", "without commas or spaces"),
        ("50", '"50"', "write a number, without quotes"),
        ("#input", "aborted = 0,05", "write a decimal point"),
        ("#app", "stop_s = 30s", "write the number of seconds without a unit"),
        ("#app", 'stop_s = "30s"', "write a number of seconds, without quotes or a unit"),
        ("#app", "wait = 30s", "write a duration in quotes"),
        ("#app", "group = Hunter2", "write text in quotes"),
        ("#app", "group = {prefix}", "write text in quotes"),
        ("#app", 'group = "Hunter2', "write the quote that closes"),
        ("#app", "group =", "write a value"),
        ("#app", "group: billing", "write = between"),
        ("#app", "// a comment", "write # before"),
        ("#app", 'ready = "log: \\d+"', "in single quotes"),
        ("#app", 'build = ["go" "build"]', "write a comma between"),
        ("#app", "[app]", "write each table once"),
        ("#app", 'command = ["x"]', "write each key once"),
        ("#output", "each = 0..1", "write text in quotes"),
        ("#app", "instances = 2", "app.instances: unknown key; write workers in [workload]"),
        ("#app", "records = 2", "write records in [workload]"),
        ("records = 50", 'guarantee = "at-least-once"', "write guarantee in [app]"),
        ("#app", "each = 2", "write each in [outputs.NAME]"),
        (COMMAND, '"./sink --password Hunter2"', "each argument as an item of a list"),
        (COMMAND, '["x", "--port", 8080]', "write it in quotes"),
        ("#output", 'config = { cleanup.policy = "compact" }', 'dots in quotes: "cleanup.policy"'),
        ("#output", "[client.config]\nlinger.ms = 5", 'dots in quotes: "linger.ms"'),
        ("#app", '[app.files]\napp.properties = "a"', 'dots in quotes: "app.properties"'),
        ("#app", '[app.env]\nspring.datasource.password = "Hunter2"', "write SPRING_DATASOURCE_PASSWORD,"),
        ("#app", '[app.env]\n"server port" = "1"', "letters, digits, underscores, dots and dashes"),
        ('input = "json: $.number"', 'from_inputs = ["orders"]', "remove from_inputs"),
        (
            "{bootstrap}",
            "${bootstrap}",
            "app.command: ${bootstrap} keeps its $ when the placeholder is filled in; write {bootstrap}",
        ),
        ("{bootstrap}", "{BOOTSTRAP}", "is not a placeholder, so it stays as it is; write {bootstrap}"),
        ("{bootstrap}", "--brokers={bootstrap.servers}", "write {bootstrap}"),
        ("{bootstrap}", "{ bootstrap }", "write {bootstrap}"),
        ("{bootstrap}", "--db=localhost:5432 -b localhost:9092", "write {bootstrap} for it, or port = 9092 in [app]"),
        ("{bootstrap}", "kafka:9092", "not at kafka:9092"),
        ('"true", "{bootstrap}"', '"true {bootstrap} --password Hunter2"', "as an item of its own"),
        ('"true"', '"{python} copier.py"', "as an item of its own"),
        ("#input", 'id = "json: $.Number"', 'first 50 inputs has json: $.Number; did you mean "json: $.number"?'),
        ("#input", 'id = "json: $.key.id"', "inputs.orders.id: none of the first 50 inputs"),
    ],
)
def test_a_refusal_says_what_to_write(tmp_path, old, new, says):
    said = refusal(tmp_path, old, new)
    assert says in said and "Hunter2" not in said and "\n" not in said


def test_numbers_and_booleans_are_taken_for_their_texts(tmp_path):
    assert loaded(tmp_path, "#output", "each = 2").outputs["invoices"].each == "2"
    app = loaded(tmp_path, "#app", "env = { PORT = 0, DEBUG = true, SHARE = 0.5 }").app
    assert app.env == {"PORT": "0", "DEBUG": "true", "SHARE": "0.5"}


def test_a_password_that_is_a_number_is_hidden():
    shown = secret_keys.shown({"app": {"env": {"DB_PASSWORD": 82736455, "PORT": 80}}})
    assert shown == {"app": {"env": {"DB_PASSWORD": "***", "PORT": 80}}}


def test_a_wait_may_have_a_unit():
    assert list(map(clusters.wait_s, ("0", "30", "30s", "2m", "1_000"))) == [0, 30, 30, 120, 1000]


@pytest.mark.parametrize(
    ("old", "new", "says"),
    [
        ('"true"', '"true", "${group}"', "${group} keeps its $"),
        ('"true"', '"true", "{Group.Id}"', "write {group}"),
        ('"true"', '"true", "{BOOTSTRAP}"', "write {bootstrap}"),
        ("{topic:orders}", "{topic.orders}", "write {topic:orders}"),
        ("{topic:orders}", "orders", 'names = "fixed"'),
        ('"{bootstrap}", ', "", "nothing tells the program where the brokers are"),
        ('"true"', '"true", ">", "log"', "it does not run in a shell"),
    ],
)
def test_what_may_work_gets_a_warning(tmp_path, old, new, says):
    described = loaded(tmp_path, old, new)
    [warning] = preflight.warnings(described)
    assert says in warning and not preflight._wiring(described)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ('"true"', '"true", "${HOME}", "${GROUP}", "${{group}}", "{{bootstrap}}", "{Other}", \'{"port": 0}\''),
        (COMMAND, '["true", "localhost:9092"]\nport = 9092\nnames = "fixed"'),
        ('"true"', '"true", "localhost:9092"'),
        ("#input", 'id = "json: $.number"'),
        ("#input", 'id = "key"'),
    ],
)
def test_what_is_right_gets_none(tmp_path, old, new):
    described = loaded(tmp_path, old, new)
    assert (preflight.warnings(described), preflight._ids(described)) == ([], "")


def test_a_program_may_have_a_space_in_its_path(tmp_path):
    (program := tmp_path / "my -copier").touch(mode=0o700)
    assert preflight.warnings(loaded(tmp_path, '"true"', f'"{program}"')) == []


def test_an_id_is_looked_for_in_avro_and_in_later_inputs(tmp_path):
    (file := tmp_path / "orders.jsonl").write_text('{"id": null}\n' * 49 + '{"id": "A"}\n')
    schema = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": ["null", "string"]}]}
    (tmp_path / "order.avsc").write_text(json.dumps(schema))
    keys = f'value = "{file}"\nvalue_format = {{ name = "avro", schema = "{tmp_path}/order.avsc", registry = true }}\n'
    assert preflight._ids(loaded(tmp_path, "#input", keys + 'id = "json: $.id"')) == ""
    assert "none of the first 50 inputs" in refusal(tmp_path, "#input", keys + 'id = "json: $.ID"')


def test_a_run_prints_each_warning_once(tmp_path, capsys):
    described = loaded(tmp_path, "{topic:orders}", "orders")
    Runner(folder=tmp_path).check({"a.toml": described, "b.toml": described}, dry_run=True)
    assert capsys.readouterr().err.count("warning: app: the topic orders") == 1


@pytest.mark.parametrize(
    "file", sorted(paths.applications_dir().rglob("*.toml")), ids=lambda it: "/".join(it.parts[-2:])
)
def test_no_shipped_description_has_a_slip(file, monkeypatch):
    monkeypatch.chdir(file.parent)
    described = scenario.load(file)
    assert (preflight.warnings(described), preflight._ids(described)) == ([], "")
