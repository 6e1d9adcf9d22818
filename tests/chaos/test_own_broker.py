"""A broker of the user's on an unusual port gets no byte from a program that `init` starts."""

import shutil
import socket
from pathlib import Path

import pytest

from tests.chaos.commands import onceproof
from tests.unit.test_connection_guard import port_of, received

pytestmark = [pytest.mark.long, pytest.mark.fixed_ports, pytest.mark.usefixtures("kept_cluster")]
# Each tries the port in OF_FILE, that in OF_SHELL and PORT, and then writes the file `tried`.
PYTHON = """import os, socket
for port in (os.environ['OF_FILE'], os.environ['OF_SHELL'], PORT):
    socket.socket().connect_ex(('127.0.0.1', int(port)))
open('tried', 'w')"""
NODE = """for (const port of [process.env.OF_FILE, process.env.OF_SHELL, PORT])
  require('net').connect(+port, '127.0.0.1').on('error', () => require('fs').writeFileSync('tried', ''))"""
JAVA = """class Client { public static void main(String[] arguments) throws Exception {
  for (String port : new String[] {System.getenv("OF_FILE"), System.getenv("OF_SHELL"), "PORT"})
    try { new java.net.Socket("127.0.0.1", Integer.parseInt(port)); } catch (java.io.IOException refused) {}
  new java.io.File("tried").createNewFile(); } }"""
GO = """package main
import ("net"; "os")
func main() {
  for _, port := range []string{os.Getenv("OF_FILE"), os.Getenv("OF_SHELL"), "PORT"} {
    net.Dial("tcp", "127.0.0.1:" + port)
  }
  os.Create("tried")
}"""
CLIENTS = {"python client.py": PYTHON, "node client.js": NODE, "java Client.java": JAVA, "go run client.go": GO}


@pytest.mark.parametrize("command", CLIENTS)
def test_wherever_its_address_is(tmp_path, monkeypatch, command):
    words = command.split()
    if not shutil.which(words[0]):
        pytest.skip(f"it needs {words[0]}")
    with socket.create_server(("127.0.0.1", 0)) as broker:
        port = str(port_of(broker))
        (tmp_path / words[-1]).write_text(CLIENTS[command].replace("PORT", port))
        (tmp_path / ".env").write_text(f"OF_FILE={port}\n")
        monkeypatch.setenv("OF_SHELL", port)
        samples = Path(__file__).with_name("dependent") / "payments.jsonl"
        done = onceproof(tmp_path, "init", "chaos", "--sample", samples, "--env-file", ".env", "--", *words)
        assert (tmp_path / "tried").exists()
        assert received(broker) is None
    assert done.returncode == 2
    assert f"that port is in the variable OF_FILE; allowed: --dependency NAME=127.0.0.1:{port}" in done.stderr
