"""Credentials and time-outs of the client for schema registries."""

import base64
import json
import socket
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.codecs import registry_client


@pytest.fixture
def server():
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            given = base64.b64decode(self.headers["Authorization"].removeprefix("Basic ")).decode()
            allowed = given == "me:p@ss/word"
            self.send_response(200 if allowed else 401)
            self.end_headers()
            self.wfile.write(json.dumps({"schema": '"int"'} if allowed else {"message": f"not\n{given}"}).encode())

        def log_message(self, *_):
            pass

    with HTTPServer(("127.0.0.1", 0), Handler) as opened:
        threading.Thread(target=opened.serve_forever, args=(0.01,), daemon=True).start()
        yield f"127.0.0.1:{opened.server_port}"
        opened.shutdown()


def test_credentials_in_the_url_are_basic_authentication(server):
    assert registry_client.schemas(f"http://me:p%40ss%2Fword@{server}/", [3])[3].schema == '"int"'


def test_the_password_is_in_no_message(server):
    with pytest.raises(HarnessError) as raised:
        registry_client.schemas(f"http://me:hush@{server}", [3])
    assert str(raised.value) == f"schema registry http://{server}: GET /schemas/ids/3: HTTP 401: not me:***"


@pytest.mark.parametrize("url", ["me:hush@127.0.0.1", "http://me:hush/x@127.0.0.1", "http://me:hush@", ""])
def test_an_invalid_url_is_not_quoted(url):
    with pytest.raises(BadInput, match="allowed: http") as raised:
        registry_client.schemas(url, [])
    assert "hush" not in str(raised.value)


def test_a_silent_registry_is_a_harness_error(monkeypatch):
    monkeypatch.setattr(registry_client, "TIMEOUT_S", 0.1)
    with (
        socket.create_server(("127.0.0.1", 0)) as silent,
        pytest.raises(HarnessError, match=r"no answer within 0\.1 s"),
    ):
        registry_client.schemas(f"http://127.0.0.1:{silent.getsockname()[1]}", [1])
