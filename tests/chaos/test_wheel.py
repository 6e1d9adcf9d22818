"""The wheel, with the newest dependencies that it allows and no others, runs each command outside of the checkout."""

import shutil
import socket
import subprocess
import sys
import urllib.request

import pytest

from onceproof.harness.artifacts import uv
from onceproof.harness.base.deadlines import until
from tests import tutorial
from tests.chaos import guided_tour
from tests.unit.test_package import ROOT, build

pytestmark = [pytest.mark.long, pytest.mark.containers, pytest.mark.fixed_ports]  # `spark up` needs them


@pytest.fixture
def programs(tmp_path_factory):
    wheel, place = build("wheel", ROOT, tmp_path_factory.mktemp("wheel")), tmp_path_factory.mktemp("environment")
    made = ["venv", "--no-project", "--python", sys.executable, place]
    for words in (made, ["pip", "install", "--python", place / "bin/python", wheel]):
        subprocess.run([sys.executable, "-m", "uv", *words], cwd=place, env=uv.environment(), check=True, timeout=900)
    yield place / "bin"
    subprocess.run([place / "bin/onceproof", "clean"], check=True, timeout=300)
    shutil.rmtree(place)


def test_each_command(programs, tmp_path, chaos_clusters):
    chaos_clusters.close()
    shutil.copy(tutorial.DOCS / "examples/lossy_pipeline.py", tmp_path)
    reader = tutorial.Reader(tmp_path, programs)
    reader.follow(tutorial.Step("python -c 'import onceproof; print(onceproof)'", [f"…{programs.parent}/lib/…"]))
    reader.follow(*guided_tour.STEPS)
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]

    def page():
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{port}") as answer:
            return answer.read()

    with subprocess.Popen([programs / "onceproof", "serve", "wrong", "--port", str(port)], cwd=tmp_path) as server:
        try:
            assert b"control-database-apart" in until("the list of runs", page, deadline_s=60)
        finally:
            server.terminate()
