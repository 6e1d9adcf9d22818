"""Requests reach real containers, and the services of a system reach each other. No cluster is started."""

import os
import secrets
import socket
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from onceproof.harness.base import listening
from onceproof.harness.base.deadlines import until, until_none
from onceproof.harness.cluster.docker import app_container
from onceproof.harness.cluster.docker.containers import engine
from onceproof.harness.cluster.docker.projects import command
from onceproof.harness.cluster.docker.projects.running import RunningProject
from onceproof.harness.cluster.docker.projects.service import ProjectService
from onceproof.harness.context import web_addresses
from onceproof.harness.context.instance_ports import InstancePorts
from onceproof.harness.episodes.requests import Request
from onceproof.harness.model.applications.compose import project
from onceproof.harness.model.applications.compose.spec import ComposeSpec
from onceproof.harness.record.events import Spawned
from onceproof.workloads.episodes.http_callee import HttpCallee
from tests.compose_images import shop

pytestmark = [pytest.mark.long, pytest.mark.containers, pytest.mark.fixed_ports]
SERVER = """
import http.server, sys, urllib.request
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        host = self.path[1:]
        body = urllib.request.urlopen(f"http://{host}/", timeout=5).read() if host else sys.argv[2].encode()
        self.send_response(200)
        self.end_headers()
        self.wfile.write(body)
http.server.ThreadingHTTPServer(("", int(sys.argv[1])), Handler).serve_forever()
"""


def serving(word, port=8080):
    """Return a command that answers / with a word, and /HOST:PORT with what that server answers."""
    return ["python3", "-c", SERVER, str(port), word]


def watched(ends, state, spawned, copy, port):
    ports = InstancePorts(spawned, lambda _: os.getpid(), copy)
    web = ends.enter_context(closing(web_addresses.WebAddresses(state, ports.process, ports.listeners)))
    web.watch("api", port, [0])
    return web


def get(state, path="/"):
    reply = HttpCallee("api", state).attempt(Request(method="GET", path=path, headers={}), 0)
    return reply.content["body"] if reply.content else reply.outcome


def test_services_and_a_dependency_that_all_have_one_port_are_told_apart(tmp_path):
    services = {name: {"image": shop.make_python(), "command": serving(name)} for name in ("orders", "stock", "prices")}
    command.write(tmp_path / "compose.json", {"services": {**services, "kafka": {"image": "apache/kafka"}}})
    system = project.of(ComposeSpec(file="compose.json"), tmp_path, (("orders", "orders"), ("stock", "stock")))
    cluster = f"test-{secrets.token_hex(4)}"
    copy = RunningProject(system, cluster=cluster, run="run", database=None, abort=lambda: None, schedule=(0, 1))
    spawned = {}
    with closing(copy), ExitStack() as ends:
        copy.start()
        way_in = ends.enter_context(closing(ProjectService(copy, "prices", 8080)))
        way_in.start()
        unused = f"127.0.0.1:{listening.reserve_port(ends)}"
        copy.connect([(unused, "", [])] * 2, "", [("prices", 8080, listening.split(way_in.addresses()[0])[1])])
        assert copy.listeners(0) == []
        web = watched(ends, tmp_path, spawned, copy, 8080)
        for worker in (0, 1):
            about = copy.instance(worker, 1, command=[], env={}, image=None, reads=[], writes=[], wiped=False)
            assert command.problem(Path(about["file"]), "up", "--detach", deadline_s=60) == ""
            spawned[worker] = Spawned(container=about["name"])
        until_none("orders to listen", web.remaining, deadline_s=30)
        until("stock to listen", lambda: web.ports(1), deadline_s=30)
        assert [get(tmp_path, path) for path in ("/", "/stock:8080", "/prices:8080")] == ["orders", "stock", "prices"]
        engine().containers.get(spawned[0].container).remove(force=True)
        assert get(tmp_path) == "unsent"


def test_a_container_of_an_image_gets_requests_and_its_successor_on_the_port_does_not(tmp_path):
    name = f"test-{secrets.token_hex(4)}"
    with ExitStack() as ends:
        port = listening.reserve_port(ends)
        container = app_container.AppContainer(
            shop.make_python(), serving("ours", port), name=name, env={}, labelled={}, state=tmp_path
        )
        ends.callback(container.remove)
        web = watched(ends, tmp_path, {0: Spawned(container=name)}, None, port)
        until_none("the container to listen", web.remaining, deadline_s=30)
        assert get(tmp_path) == "ours"
        container.remove()
        with socket.create_server(("127.0.0.1", port)):
            until("its address to be withdrawn", web.remaining, deadline_s=5)
            assert get(tmp_path) == "unsent"
