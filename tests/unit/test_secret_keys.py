"""A secret in any key of a description is in nothing that is printed or stored, whatever else is wrong with it."""

import copy
import hashlib
import json
import tomllib
from pathlib import Path

import pytest
import tomli_w

from onceproof.cli.main import main
from onceproof.harness.base import paths, secret_parts
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.redaction import Redaction, secrets_in
from onceproof.harness.migration import pipeline_file
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios import reconciliation, scenario, secret_keys
from onceproof.harness.record.exploration import Exploration
from onceproof.pytest_plugin import Chaos
from onceproof.run import spark_warmup
from onceproof.suite.campaigns.battery import plans as battery
from onceproof.suite.campaigns.explore import start
from onceproof.suite.execution import preflight, repeat
from onceproof.suite.execution.runner import Runner
from onceproof.suite.shrinking import replay
from tests.plans import text_of

DESCRIPTION = """
name = "billing"
about = "Each order becomes an invoice."
client.config = { "ssl.key.password" = "Hunter-client", "linger.ms" = 5 }
cluster.settings = { "ssl.truststore.password" = "Hunter-broker" }
workload = { records = 1000, database = "jdbc:postgresql://127.0.0.1/shop?user=me&password=Hunter-database" }
[app]
command = ["true", "{database}", "--password", "Hunter-option", "-Dapi.key=Hunter-property"]
build = ["true", "https://me:Hunter-build@127.0.0.1/"]
s3 = { access_key = "me", secret_key = "Hunter-s3" }
env = { DB_PASSWORD = "Hunter-env", URL = "redis://:Hunter-url@127.0.0.1", BUCKET = "{s3_bucket}", MODE = "fast" }
next = { command = ["true", "--token=Hunter-next"], build = ["true", "PASS=Hunter-b"], env = { API_KEY = "Hunter-e" } }
[app.stages.all]
reads = ["orders"]
command = ["sh", "-c", "PGPASSWORD=Hunter-shell true {database}"]
env = { SETTINGS = '{"client_secret": "Hunter-json"}' }
next = { command = ["true", "--pwd", "Hunter-c"], build = ["true", "token=Hunter-d"], env = { SECRET = "Hunter-f" } }
[inputs.orders]
value = "json"
[outputs.invoices]
input = "json: $.number"
jdbc = "jdbc:postgresql://127.0.0.1/shop?sslpassword=Hunter-jdbc"
[outputs.rows]
input = "json: $.number"
store = { name = "table", url = "jdbc:postgresql://me:Hunter-table@127.0.0.1/shop" }
[outputs.dumped]
input = "json: $.number"
store = { name = "command", command = "true --password Hunter-dump", prepare = ["true", "--token", "Hunter-prepare"] }
"""
TABLES = tomllib.loads(DESCRIPTION)
JDBC = {"name": "jdbc", "url": "jdbc:mariadb://127.0.0.1/shop", "driver": "a:b:1"}
# Here a secret is refused, and not hidden.
REFUSED = [
    (("app", "schema_registry"), "https://me:Hunter@127.0.0.1"),
    (("app", "s3"), {"endpoint": "http://127.0.0.1", "access_key": "me", "secret_key": "Hunter"}),
    (("app", "s3", "session_token"), "Hunter"),
    (("app", "iceberg_catalog"), {"uri": "http://127.0.0.1", "token": "Hunter"}),
    (("app", "python"), {"requirements": ["mine @ https://me:Hunter@127.0.0.1/mine.whl"]}),
    (("app", "env", "DB_PASSWORD"), [82736455]),
    (("app", "env", "spring"), {"datasource": {"password": "Hunter"}}),
    (("app", "command"), "./sink -p Hunter"),
    (("inputs", "orders", "jdbc"), "jdbc:mysql://127.0.0.1/shop?password=Hunter"),
    (("outputs", "calls"), {"service": {"upstream": "http://me:Hunter@127.0.0.1"}}),
    (("outputs", "rows", "store"), JDBC | {"password": "Hunter"}),
    (("outputs", "rows", "store"), JDBC | {"password": 82736455}),
    (("outputs", "rows", "store"), {"name": "jdbc", "url": JDBC["url"], "password": "Hunter"}),
    (("outputs", "rows", "store"), {"name": "iceberg", "token": "Hunter"}),
    (("outputs", "rows", "store"), {"name": "iceberg", "credential": "me:Hunter"}),
    (("outputs", "rows", "store"), {"name": "iceberg", "oauth_server": "https://me:Hunter@127.0.0.1"}),
    (("outputs", "rows", "store"), {"name": "delta", "secret_key": "Hunter"}),
    *(
        (("outputs", "rows", "store"), JDBC | {"url": f"jdbc:other://127.0.0.1{each}=Hunter"})
        for each in (";SecretAccessKey", "?private_key_base64", ";OAuthPvtKey")
    ),
]


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("app.toml").write_text(DESCRIPTION)


def changed(place, value):
    tables = copy.deepcopy(TABLES)
    above = secret_keys.at(tables, place[:-1])
    if value is None:
        del above[place[-1]]
    else:
        above[place[-1]] = value
    return tables


def places(data, above=()):
    for step, each in data.items() if isinstance(data, dict) else enumerate(data) if isinstance(data, list) else ():
        yield (*above, step)
        yield from places(each, (*above, step))


def leaks(text):
    return [line for line in text.splitlines() if "Hunter" in line or "82736455" in line]


def refusal(read, tables):
    try:
        read(tables, where="app.toml")
    except BadInput as error:
        return str(error)
    return ""


@pytest.mark.sampled(1)
@pytest.mark.parametrize("read", [scenario.parse, reconciliation.parse])
def test_no_refusal_has_a_secret(read):
    """Each key is left out, misspelt, and given each wrong type, also around what it had."""
    said = []
    for place in places(TABLES):
        value = secret_keys.at(TABLES, place)
        said += [refusal(read, changed(place, each)) for each in (None, -1, "?", [value], {"odd": value}, [[value]])]
        if isinstance(place[-1], str):
            misspelt = changed(place, None)
            secret_keys.at(misspelt, place[:-1])[f"{place[-1]}?"] = value
            said.append(refusal(read, misspelt))
    assert len(set(said)) > 50 and leaks("\n".join(said)) == []


@pytest.mark.parametrize(("place", "value"), REFUSED)
def test_a_refused_secret_is_not_printed(capsys, place, value):
    Path("app.toml").write_text(tomli_w.dumps(changed(place, value)))
    for command in (["check"], ["run", "--dry-run"], ["battery", "--print"]):
        assert main([*command, "app.toml"]) == 2
        said = capsys.readouterr()
        assert f"app.toml: {place[0]}" in said.err and leaks(said.out + said.err) == []


@pytest.mark.parametrize(
    "place", [("app", "stages", "all", "command"), ("app", "build"), ("outputs", "dumped", "store", "command")]
)
def test_a_command_in_one_item_is_refused_without_its_secret(place):
    with pytest.raises(BadInput, match=r"sink --password \*\*\*.?: no such program"):
        preflight.download(
            scenario.parse(changed(place, ["sink --password Hunter", "{database}"]), where="app.toml"), "app.toml"
        )


@pytest.mark.long
def test_nothing_that_is_printed_or_stored_has_a_secret(capsys):
    for command in (["check"], ["run", "--dry-run"], ["battery", "--print"]):
        assert main([*command, "app.toml"]) == 0
    loaded, runs = scenario.load(Path("app.toml")), Path("runs")
    (runs / "plan.json").write_text(plan.make(loaded, 1).to_json())
    pipeline_file.write(loaded.pipeline, runs)
    battery.write(Path("app.toml"), runs, ["no-faults"])
    said = repeat.command(loaded, 1, runs=runs, source="app.toml") + repr(loaded) + "".join(capsys.readouterr())
    assert '"MODE": "fast"' in said and 'MODE = "fast"' in said
    assert leaks("\n".join([said, *(each.read_text() for each in runs.rglob("*.*"))])) == []
    assert plan.read(runs / "plan.json").to_json() == (runs / "plan.json").read_text()
    assert [each.name for each in pipeline_file.read(runs).sinks] == list(loaded.outputs)
    assert leaks(loaded.redaction.text(DESCRIPTION)) == []


def test_each_copy_gets_its_secrets_back():
    loaded, secrets = scenario.load(Path("app.toml")), scenario.load(Path("app.toml")).secrets
    repeat.command(loaded, 1, runs=Path(), source="app.toml")
    [(_, of_battery)], [repeated] = battery.write(Path("app.toml"), Path(), ["no-faults"]), Path("repeat").iterdir()
    Path("plan.json").write_text(plan.make(loaded, 1).to_json())
    assert leaks(repeated.read_text() + of_battery.read_text() + Path("plan.json").read_text()) == []
    assert repeat.load(repeated, "app.toml") == replay.plan_of(Path(), explicit=loaded)[0] == loaded
    assert repeat.load(of_battery, "app.toml").model_copy(update={"name": loaded.name}) == loaded
    assert len([each for each in secrets if " " not in each]) == DESCRIPTION.count("Hunter") - 2  # the two settings
    with pytest.raises(BadInput, match=r"app\.env\.DB_PASSWORD, .* are not stored in it, .*; give --scenario FILE"):
        replay.plan_of(Path())
    with pytest.raises(BadInput, match=r"workload\.database, .*: \*\*\* stands for a secret"):
        preflight.check(scenario.load(of_battery), "copy")


def test_a_password_is_not_taken_for_another_host():
    repeat.command(scenario.load(Path("app.toml")), 1, runs=Path())
    Path("app.toml").write_text(DESCRIPTION.replace("127.0.0.1/shop?user", "127.0.0.2/shop?user"))
    with pytest.raises(BadInput, match=r"the values of workload\.database are not stored in it"):
        repeat.load(next(Path("repeat").iterdir()), "app.toml")


def test_a_comment_with_a_secret_is_not_copied():
    text = (paths.applications_dir() / "confluent-kafka" / "app.toml").read_text()
    Path("app.toml").write_text(text)
    assert "# instances" in text_of(Path("app.toml"), "no-faults")
    Path("app.toml").write_text(f'{text}# DB_PASSWORD = "Hunter"\n')
    assert leaks(text_of(Path("app.toml"), "no-faults")) == []


def test_an_exploration_of_0_4_0_with_secrets_is_resumed(monkeypatch):
    monkeypatch.setattr(Runner, "check", lambda *_: None)
    loaded = scenario.load(Path("app.toml"))
    then = plan.make(loaded, 0).to_json(start._DIGESTED_VERSION, hide=str)
    assert "Hunter-env" in then and "Hunter-client" not in then
    digest = hashlib.sha256(then.encode()).hexdigest()[:16]
    Exploration(name=loaded.name, about=loaded.about, seed=5, digest=digest).write(Path())
    assert start.checked_state(Runner(folder=Path()), Path("app.toml"), loaded, seed=None, resume=True).seed == 5


def test_nothing_that_is_shipped_loses_a_value():
    for path in (*paths.scenarios_dir().rglob("*.toml"), *paths.applications_dir().glob("*/*.toml")):
        assert secret_keys.secrets(scenario.tables(path)) == [], path


def test_a_model_and_its_selectors_are_kept():
    tables = {
        "model": {"sql": "SELECT 1 WHERE token = 'a'"},
        "outputs": {"secret": {"columns": {"token": "json: $.t"}}},
    }
    assert secret_keys.shown(tables) == tables


@pytest.mark.parametrize(
    "value",
    [
        "jdbc:sqlserver://h;user=me;password={};encrypt=true",
        "jdbc:oracle:thin:me/{}@h:1521/x",
        "jdbc:snowflake://h/?private_key_file_pwd={}&db=a",
        "me:{}@tcp(h:3306)/shop",
        "host=h password={} dbname=shop",
        "-Xmx1g -Djavax.net.ssl.keyStorePassword={} -Da=b",
        'a.PlainLoginModule required username="me" password="{}";',
        "sink --client-secret '{}' --fast",
        "Authorization: {}",
        "user: me\npassword: {}\nport: 1",
        "STRIPE_KEY={}",
    ],
)
def test_a_secret_within_a_value(value):
    secret = "Hunter2Hunter2Hunter2"
    assert secret_parts.in_value(value.format(secret)) == value.format("***")
    assert secret_parts.in_value(value.format("***")) == value.format("***")
    assert secret_parts.in_value(value.format("{env:MINE}")) == value.format("{env:MINE}")


@pytest.mark.parametrize(
    "data",
    [
        {"PASSWORD_FILE": "/run/a", "PARTITION_KEY": "id", "MAX_TOKENS": "5", "BYPASS": "a", "SECRET_NAME": "a"},
        {"REST_PASSWORD": "{secret}", "TOKEN": "Bearer {env:T}", "PASSWORD": "", "USE_PASSWORD": "false"},
        ["sink", "--ask-password", "{bootstrap}", "--no-token", "--fast", "sh -c 'PGPASSWORD=$PW psql'"],
        "jdbc:mysql://h:3306/d?user=me@shop&allowPublicKeyRetrieval=true&passwordCharacterEncoding=utf8&sslkey=/a/b",
        "repository:tag@sha256:1234",
    ],
    ids=json.dumps,
)
def test_what_is_no_secret_stays(data):
    assert secret_parts.in_data(data) == data


def test_placeholders_stay_beside_a_secret():
    given = {
        "TOKEN": "hush-{instance}",
        "LINE": "PGPASSWORD=hush psql ${HOME} {topic:a}",
        "URL": "x?pwd=hush --to {group}",
    }
    hidden = {"TOKEN": "***{instance}", "LINE": "PGPASSWORD=*** {topic:a}", "URL": "x?pwd=*** --to {group}"}
    assert secret_parts.in_data(given) == hidden


def test_a_secret_is_hidden_as_a_program_quotes_it():
    given = ["sh", "-c", "PGPASSWORD=hush psql", "https://me:qu%40iet@h", "Authorization: Bearer silent"]
    assert Redaction(secrets=secrets_in(given)).text("hush, qu@iet, silent, psql") == "***, ***, ***, psql"


def test_a_plan_under_pytest_has_the_secrets_of_its_description(monkeypatch):
    monkeypatch.setattr(Runner, "check", lambda *_: None)
    monkeypatch.setattr(spark_warmup, "start_spark", lambda *_: lambda: None)
    [(_, path)] = battery.write(Path("app.toml"), Path(), ["no-faults"])
    chaos = Chaos(None, path, seed=1, runs=Path(), version=None, description=Path("app.toml"))
    runner = chaos._runner(path)
    loaded = chaos._checked(path, runner)
    assert loaded.app.env == TABLES["app"]["env"] and runner.source == Path("app.toml")
