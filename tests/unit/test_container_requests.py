"""Requests reach the container of an instance, and nothing else. The real relay runs here without an engine."""

import json
import socket
import subprocess
import threading
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from types import SimpleNamespace

import pytest

from onceproof.harness.artifacts import java
from onceproof.harness.base import doors, listening, work
from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster.docker import app_container
from onceproof.harness.cluster.docker.projects import images
from onceproof.harness.episodes.requests import Request
from onceproof.harness.model.scenarios import scenario
from onceproof.workloads.episodes.http_callee import HttpCallee


@pytest.fixture(scope="module")
def door():
    with work.folder() as folder:
        path = Path(folder, "door")
        command = [str(java.program()), "-cp", str(images.relay()), "Relay", f"{path}=door"]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as relay:
            try:
                assert relay.stdout.readline() == b"ready\n"
                yield path
            finally:
                relay.kill()


class Accepting(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(202)
        self.end_headers()
        self.wfile.write(b'{"id": 7}')


def attempt(state, door, port, **options):
    addresses = {"api": {"0": doors.address(door, f"127.0.0.1:{port}")}}
    (state / "web-addresses.json").write_text(json.dumps(addresses))
    return HttpCallee("api", state).attempt(Request(method="GET", path="/", headers={}), 0, **options)


def test_a_request_passes_the_door(tmp_path, door):
    with HTTPServer(("127.0.0.1", 0), Accepting) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        assert server.server_address in doors.listeners(door)
        reply = attempt(tmp_path, door, server.server_port)
    assert (reply.status, reply.content["body"]) == (202, {"id": 7})


def test_a_request_is_unsent_while_nothing_listens_behind_the_door(tmp_path, door):
    with ExitStack() as held:
        port = listening.reserve_port(held)
        assert ("127.0.0.1", port) not in doors.listeners(door)
        assert attempt(tmp_path, door, port).outcome == "unsent"


def test_a_shut_door_does_not_lead_to_the_same_port_of_this_machine(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as other:
        assert attempt(tmp_path, Path("no-door"), other.getsockname()[1]).outcome == "unsent"


def test_a_caller_that_hangs_up_resets_the_connection_behind_the_door(tmp_path, door):
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(5)
        assert attempt(tmp_path, door, server.getsockname()[1], hang_up_s=0.05).outcome == "unknown"
        with server.accept()[0] as connection:
            connection.settimeout(5)
            assert connection.recv(1_000).startswith(b"GET / ")
            with pytest.raises(ConnectionResetError):
                connection.recv(1_000)


def test_a_process_outside_the_container_is_not_taken_for_its_first(monkeypatch):
    container = SimpleNamespace(id="c0ffee" * 10, attrs={"State": {"Pid": 1}})
    engine = SimpleNamespace(containers={"instance": container})
    monkeypatch.setattr(app_container, "engine", lambda: engine)
    assert app_container.first_process("instance") == 0


def described(folder, app, workers):
    (folder / "api.http").write_text("GET http://localhost:8080/orders/1\n")
    tables = {
        "name": "api",
        "about": "It takes requests.",
        "app": {"names": "fixed", "transactional": False, **app},
        "workload": {"workers": workers},
        "inputs": {"api": {"http": 8080, "samples": str(folder / "api.http")}},
        "outputs": {"placed": {}},
    }
    return scenario.parse(tables, where="app.toml")


def test_only_compose_gives_each_container_its_own_port(tmp_path):
    described(tmp_path, {"compose": {"file": "compose.yaml", "service": "api"}}, workers=2)
    described(tmp_path, {"image": "shop/api"}, workers=1)
    with pytest.raises(BadInput, match=r"inputs\.api\.http: several containers of `image` would listen on .* 8080"):
        described(tmp_path, {"image": "shop/api"}, workers=2)
