"""A secret that is known under one name reaches no draft, sample or log under another. All are made up."""

import base64
import json
import os
import sys
from unittest.mock import patch
from urllib.parse import quote_plus

import pytest

from onceproof.cli.applications.init_environment import read_file
from onceproof.harness.base import secret_parts
from onceproof.harness.base.redaction import Redaction
from onceproof.harness.context.process import Child
from onceproof.harness.episodes import requests
from onceproof.harness.episodes.fields import list_fields
from onceproof.harness.episodes.renaming import can_rename
from onceproof.harness.episodes.requests import Request
from onceproof.harness.model.scenarios import scenario, secret_keys
from onceproof.run.episodes.responses import Responses
from onceproof.suite.drafting.secret_settings import without_secrets
from onceproof.suite.drafting.start import Start, with_placeholders
from onceproof.workloads import processes
from onceproof.workloads.episodes.call_log import CallLog, Entry
from onceproof.workloads.episodes.script import read_requests
from onceproof.workloads.request_files.reader import jsonl

JWT = "eyJhbGciOiJub25lIn0.eyJzdWIiOiJib2IifQ.aHVzaA"
UUID = "fcc9e97f-6a4b-4989-89d4-59c502eee0ab"


@pytest.fixture(autouse=True)
def own_variables():
    with patch.dict(os.environ):
        for name in [name for name in os.environ if name.startswith(("ONCEPROOF_REQUEST_", "ONCEPROOF_SECRET_"))]:
            del os.environ[name]
        yield


def drafted(folder, text, command=("./shop",)):
    (folder / ".env").write_text(text)
    return without_secrets(with_placeholders(Start(command=command, env=read_file(folder / ".env"))))[0]


def read(path, text, **options):
    path.write_text(text)
    return read_requests(path, **options)


def line(path, body=None, **headers):
    return json.dumps({"method": "POST", "path": path, "headers": headers, "body": body}) + "\n"


@pytest.mark.parametrize(
    "setting",
    [
        "MAILER_KEY=SG.hush0123456789abcdefgh.0123456789abcdefghijkl",
        "APP_KEY=base64:aHVzaC1odXNoLWh1c2gtaHVzaC1odXNoIQ==",
        "JWT_KEY=some-phrase",
        "CACHE_AUTH=hush",
        f"BACKEND={JWT}",
        "PAYMENTS=${PAYMENTS_SECRET}",
        "DB_PASSWORD=hush\nCOPY=shop:${DB_PASSWORD}",
        "DB_PASSWORD='p&ss w0rd'\nCOPY=https://mail.example/?p=p%26ss+w0rd",
        "DB_HOST=localhost\nDB_PORT=5432\nDB_USER=shop\nDB_NAME=shop\nDB_PASSWORD=hush-42\nCOPY=${DB_PASSWORD}",
    ],
)
def test_a_draft_has_no_known_secret_of_an_env_file(tmp_path, setting):
    os.environ["PAYMENTS_SECRET"] = "hush-7"
    name, value = list(drafted(tmp_path, setting).env.items())[-1]
    assert value == f"{{env:{name}}}"


@pytest.mark.parametrize(
    "setting",
    [
        "ROUTING_KEY=orders.v2.created.eu-west-1.priority",
        "TLS_KEY=/etc/ssl/0123456789abcdefghijklmn.pem",
        "SSL_CLIENT_AUTH=want",
        "CACHE_AUTH=none",
        "MAIL_PASSWORD=order-service\nGROUP=order-service",
        "MAIL_PASSWORD=shop\nIMAGE=shop/shop:7",
        "MAIL_PASSWORD=1234\nLIMIT=1234",
    ],
)
def test_a_draft_keeps_what_only_resembles_a_secret(tmp_path, setting):
    assert list(drafted(tmp_path, setting).env.values())[-1] == setting.rpartition("=")[2]


def test_a_secret_of_the_variables_is_hidden_in_the_command(tmp_path):
    start = drafted(tmp_path, "MAIL_PASSWORD=hush-42", ("./shop", "--mail=shop:hush-42"))
    assert start.command == ("./shop", "--mail=shop:{env:MAIL_SECRET}")


def test_a_stored_scenario_is_known_to_lack_a_key():
    stored = secret_keys.shown({"app": {"env": {"MAILER_KEY": "SG.hush0123456789abcdefgh.x", "CACHE_AUTH": "hush"}}})
    assert [place[-1] for place in secret_keys.lacking(stored)] == ["MAILER_KEY", "CACHE_AUTH"]


def test_no_value_of_the_private_file_is_in_the_samples(tmp_path):
    private = {"partner": "hush & 1", "door": "4711", "word": "hush", "first": "17"}
    (tmp_path / "http-client.private.env.json").write_text(json.dumps({"dev": private}))
    text = 'POST /doors/{{door}}?by={{%partner}}\nX-Partner: {{partner}}\n\n{"id": {{first}}, "note": "say {{word}}"}'
    [request] = read(tmp_path / "a.http", text).requests
    assert "hush" not in jsonl([request])
    assert "4711" not in request.path
    assert request.body["id"] == 17
    assert requests.with_secrets(request.path) == "/doors/4711?by=hush%20%26%201"
    assert requests.with_secrets(request.headers["x-partner"]) == "hush & 1"


@pytest.mark.parametrize(
    "text",
    [
        line("/a", {"note": "for hush-hush-1"}) + line("/b", authorization="Bearer hush-hush-1"),
        line("/a/hush-hush-1?visit=hush-hush-1", cookie="theme=dark; sid=hush-hush-1"),
        line("/a;jsessionid=hush?session_id=hush2"),
        line("/a", assertion=JWT),
        line("/a", {"credentials": [{"type": "pin", "value": "hush"}], "form": [{"name": "pwd", "value": "hush2"}]}),
        line("/a", {"query": 'mutation { login(password: "hush") }'}),
        line("/a", "<login><password>hush</password></login>"),
    ],
)
def test_samples_have_no_known_secret_and_are_read_back_unchanged(tmp_path, text):
    found = read(tmp_path / "a.jsonl", text)
    written = jsonl(found.requests)
    assert "hush" not in written
    assert JWT not in written
    assert list(map(json.loads, requests.with_secrets(written).splitlines())) == list(
        map(json.loads, text.splitlines())
    )
    assert read(tmp_path / "b.jsonl", written).requests == found.requests


def test_ids_that_resemble_a_secret_stay_in_the_samples(tmp_path):
    body = {"login": "testuser1", "password": "testuser1", "pwd": "1234", "cents": "1234", "session": "s-17"}
    [request] = read(tmp_path / "a.jsonl", line("/a?session_id=s-17", body)).requests
    assert request.path == "/a?session_id=s-17"
    assert [name for name in body if request.body[name] != body[name]] == ["password", "pwd"]


def test_what_an_earlier_draft_renames_is_no_secret(tmp_path):
    text = line("/a?session_id=s-17", {"proof": JWT})
    assert not read(tmp_path / "a.jsonl", text, renamed=["query.session_id", "value.proof"]).secrets


def test_the_name_of_a_secret_in_a_text_is_never_renamed():
    [step] = requests.as_steps("api", [Request(method="POST", path="", headers={}, body="order-7 {env:SECRET_2}")])
    assert [value for _, value in list_fields(step.record) if can_rename(value)] == ["order-7"]


def test_two_files_keep_their_own_secrets(tmp_path):
    tokens = ["Bearer hush-1", "Bearer hush-2"]
    files = [read(tmp_path / f"{token}.jsonl", line("/a", authorization=token)) for token in tokens]
    assert [requests.with_secrets(file.requests[0].headers["authorization"]) for file in files] == tokens


def test_logs_and_messages_have_no_secret_of_the_samples_or_of_the_shell(tmp_path):
    os.environ.update(PARTNER="hush & 1", MAIL_TOKEN="hush-of-the-shell")
    read(tmp_path / "a.jsonl", line("/a?api_key=hush2", {"password": "1234"}, partner="{env:PARTNER}"))
    printed = f"hush2 {quote_plus('hush & 1')} hush-of-the-shell user-400001234 password=1234"
    hidden = "*** *** *** user-400001234 password=***"
    command = [sys.executable, "-c", f"print({printed!r})"]
    config = {"command": command, "env": {}, "folder": str(tmp_path), "container": None, "stop_s": 1}
    child = Child(processes.SUPERVISOR, config, folder=tmp_path, name="worker", on_event=id, on_exit=lambda *_: None)
    assert child.wait(30)
    assert child.log.read_text().strip() == hidden
    assert "hush" not in (tmp_path / "worker.json").read_text()
    described = scenario.parse({"name": "x", "about": "A test.", "workload": {"name": "copy"}}, where="test")
    assert described.redaction.text(printed) == hidden


@pytest.mark.parametrize(
    ("secret", "text", "said"),
    [
        ("Basic " + base64.b64encode(b"ann:hush").decode(), "ann has hush", "ann has ***"),
        ("pässword", json.dumps("pässword"), '"***"'),
        ("hush", "mysql -phush \x1b[32mhush redis://hush@cache", "mysql -p*** \x1b[32m*** redis://***@cache"),
        ("1234", "offset 1234: {'cents': 1234, 'door': 1234}", "offset 1234: {'cents': 1234, 'door': ***}"),
        ("test", "the latest test-17", "the latest test-17"),
        ("consent=1; sid=hush", "worker 1 has hush", "worker 1 has ***"),
    ],
)
def test_a_log_loses_each_form_of_a_secret_and_nothing_else(secret, text, said):
    assert Redaction(secrets=[secret]).text(text) == said


def test_a_response_keeps_its_ids_and_loses_its_tokens(tmp_path):
    ids = {"key": UUID, "order_key": "order-of-ann-400000016"}
    tokens = {"token": UUID, "accessKey": UUID, "live_key": "sk0123hush456abcdefghij", "proof": JWT}
    content = {"headers": {}, "body": ids | tokens}
    CallLog(tmp_path).append(Entry(source="api", name="POST /a", position=1, mark=0, status=201, content=content))
    [table] = Responses(tmp_path).look(reads=False)
    assert table.items[0]["body"] == ids | dict.fromkeys(tokens, secret_parts.HIDDEN)
