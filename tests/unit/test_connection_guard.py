"""An instance reaches only the servers that are known. All servers here are sockets of the test."""

import select
import shutil
import socket
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

import pytest

from onceproof.harness.base import connect_calls, listening
from onceproof.harness.base.deadlines import until
from tests import servers
from tests.unit.test_supervisor import Instance

OBSTACLE = connect_calls.obstacle(redirects=True)

# Each sends "hello" to PORT.
PYTHON = "import socket; socket.create_connection(('localhost', PORT)).sendall(b'hello')"
ASYNCIO = """import asyncio
async def main():
    _, writer = await asyncio.open_connection('::ffff:127.0.0.1', PORT)
    writer.write(b'hello')
asyncio.run(main())"""
NODE = "const it = require('net').connect(PORT, '127.0.0.1', () => it.end('hello', () => process.exit()))"
JAVA = """class Hello { public static void main(String[] arguments) throws Exception {
    new java.net.Socket("localhost", PORT).getOutputStream().write("hello".getBytes()); } }"""
GO = """package main
import "net"
func main() { if it, err := net.Dial("tcp", "127.0.0.1:PORT"); err == nil { it.Write([]byte("hello")) } }"""
CLIENTS = [
    pytest.param((sys.executable, "hello.py"), PYTHON, id="python"),
    pytest.param((sys.executable, "hello.py"), ASYNCIO, id="asyncio"),
    pytest.param(("node", "hello.js"), NODE, id="node", marks=pytest.mark.long),
    pytest.param(("java", "Hello.java"), JAVA, id="java", marks=pytest.mark.long),
    pytest.param(("go", "run", "hello.go"), GO, id="go", marks=pytest.mark.long),
]


@pytest.fixture
def listen():
    with ExitStack() as stack:
        yield lambda: stack.enter_context(socket.create_server(("127.0.0.1", 0)))


def port_of(server):
    return server.getsockname()[1]


def received(server):
    """Return what a client has sent; None if nobody has connected."""
    if not select.select([server], [], [], 0)[0]:
        return None
    with server.accept()[0] as connection:
        return connection.recv(100)


def guarded(folder, port, command=(sys.executable, "hello.py"), source=PYTHON, **guard):
    """Run a client, and return what was reported of its connections."""
    if OBSTACLE:
        pytest.skip(OBSTACLE)
    if not shutil.which(command[0]):
        pytest.skip(f"it needs {command[0]}")
    (folder / command[-1]).write_text(source.replace("PORT", str(port)))
    instance = Instance(folder, *command, guard={"servers": [], "dependencies": [], "refuses": True, **guard})
    assert instance.child.wait(120), instance.log()
    return {(event["address"], event["outcome"]) for event in instance.events if event["event"] == "connecting"}


@pytest.mark.parametrize(("command", "source"), CLIENTS)
def test_an_unknown_server_gets_no_connection(tmp_path, listen, command, source):
    server = listen()
    assert (f"127.0.0.1:{port_of(server)}", "refused") in guarded(tmp_path, port_of(server), command, source)
    assert received(server) is None


@pytest.mark.parametrize(("command", "source"), CLIENTS)
def test_a_dependency_is_reached_only_through_its_proxy(tmp_path, listen, command, source):
    server = listen()
    proxy = listen()
    route = ("localhost", port_of(server), port_of(proxy))
    reported = guarded(tmp_path, port_of(server), command, source, dependencies=[route])
    assert reported == set()
    assert (received(server), received(proxy)) == (None, b"hello")


@pytest.mark.parametrize(("host", "sent"), [("127.0.0.1", b"hello"), ("127.0.0.2", None)])
def test_a_server_of_the_run_is_known_by_host_and_port(tmp_path, listen, host, sent):
    server = listen()
    guarded(tmp_path, port_of(server), servers=[(host, port_of(server))])
    assert received(server) == sent


def test_without_refusals_an_unknown_server_is_reported(tmp_path, listen):
    server = listen()
    assert (f"127.0.0.1:{port_of(server)}", "allowed") in guarded(tmp_path, port_of(server), refuses=False)
    assert received(server) == b"hello"


def test_a_port_without_a_listener_is_no_server(tmp_path):
    with ExitStack() as held:
        assert {outcome for _, outcome in guarded(tmp_path, listening.reserve_port(held))} == {"no-listener"}


def test_a_program_may_connect_to_itself(tmp_path):
    source = "import socket\nown = socket.create_server(('127.0.0.1', 0))\n"
    source += "socket.create_connection(own.getsockname())\nopen('connected', 'w')"
    assert guarded(tmp_path, 0, source=source) == set()
    assert (tmp_path / "connected").exists()


@pytest.mark.parametrize("source", [PYTHON, ASYNCIO], ids=["blocking", "asyncio"])
def test_a_client_that_meets_an_outage_gets_the_error(tmp_path, listen, source):
    port = port_of(listen())
    with ExitStack() as held:
        route = ("localhost", port, listening.reserve_port(held))
        assert guarded(tmp_path, port, source=source, dependencies=[route]) == set()
    assert "ConnectionRefusedError" in (tmp_path / "worker-0.1.log").read_text()


def test_a_program_whose_port_is_taken_gets_another_and_reaches_itself_there(tmp_path, listen):
    taken = listen()
    source = f"import socket\nown = socket.create_server(('127.0.0.1', PORT))\n{PYTHON}\n"
    source += "open('received', 'wb').write(own.accept()[0].recv(9))"
    guarded(tmp_path, port_of(taken), source=source)
    assert (received(taken), (tmp_path / "received").read_bytes()) == (None, b"hello")


BY_PATH = "import socket\nit = socket.socket(socket.AF_UNIX)\nit.connect({!r})\nit.sendall(b'hello')"


@pytest.fixture
def folder():
    """A folder whose path is short enough for a socket."""
    with tempfile.TemporaryDirectory() as name:
        yield Path(name).resolve()


@pytest.mark.sampled(2)
@pytest.mark.parametrize(
    "name",
    ["mysql.sock", "mysqld.sock", ".s.PGSQL.5432", "redis-server.sock", "mongodb-27017.sock", "run/valkey/6379"],
)
def test_the_socket_of_a_database_gets_no_connection(folder, name):
    path = folder / name
    path.parent.mkdir(parents=True, exist_ok=True)
    with socket.create_server(str(path), family=socket.AF_UNIX) as server:
        assert guarded(folder, 0, source=BY_PATH.format(str(path))) == {(str(path), "refused")}
        assert received(server) is None


def test_such_a_socket_is_known_by_a_relative_link_too(folder):
    (folder / "db").symlink_to("mysqld.sock")
    with socket.create_server(str(folder / "mysqld.sock"), family=socket.AF_UNIX) as server:
        assert guarded(folder, 0, source=BY_PATH.format("db")) == {(str(folder / "db"), "refused")}
        assert received(server) is None


@pytest.mark.long
def test_such_a_socket_is_known_by_its_server_too(folder):
    program = servers.dependency("redis", 0)["command"][0]
    command = [program, "--port", "0", "--save", "", "--unixsocket", "plain"]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL) as server:
        try:
            until("its socket", (folder / "plain").exists, deadline_s=20)
            assert guarded(folder, 0, source=BY_PATH.format("plain")) == {(str(folder / "plain"), "refused")}
        finally:
            server.kill()


@pytest.mark.parametrize(("name", "refuses", "outcomes"), [("log.sock", True, []), ("mysql.sock", False, ["allowed"])])
def test_a_socket_that_may_be_used(folder, name, refuses, outcomes):
    with socket.create_server(str(folder / name), family=socket.AF_UNIX) as server:
        reported = guarded(folder, 0, source=BY_PATH.format(name), refuses=refuses)
        assert ([outcome for _, outcome in reported], received(server)) == (outcomes, b"hello")


def test_a_program_may_use_the_socket_of_its_own_database(folder):
    source = f"import socket\nown = socket.create_server('redis.sock', family=socket.AF_UNIX)\n{BY_PATH}\n"
    assert guarded(folder, 0, source=source.format("redis.sock") + "open('connected', 'w')") == set()
    assert (folder / "connected").exists()


def test_an_absent_socket_fails_as_usual(folder):
    assert guarded(folder, 0, source=BY_PATH.format("mysql.sock")) == {(str(folder / "mysql.sock"), "no-listener")}
    assert "FileNotFoundError" in (folder / "worker-0.1.log").read_text()
