"""A download or a package tool gets another attempt after a pause, but only if that can help."""

import subprocess
import time
from email.utils import formatdate
from unittest.mock import Mock

import docker
import pytest

from onceproof.harness.artifacts import package_tools, transfer
from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.http_server import Answer
from onceproof.harness.cluster.docker import app_container
from tests.catalogs import serving


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch):
    monkeypatch.setattr(transfer, "PAUSES_S", (0.01, 0.02))
    monkeypatch.setenv("no_proxy", "127.0.0.1")


@pytest.mark.long
@pytest.mark.parametrize(("status", "by_date"), [(429, False), (503, True)])
def test_a_busy_server_is_asked_again_when_it_says(tmp_path, status, by_date):
    asked = []

    def answer(_):
        asked.append(time.time())
        if asked[-1] >= asked[0] + 1:
            return Answer(status=200, body=b"content")
        when = formatdate(asked[0] + 2, usegmt=True) if by_date else "1"
        return Answer(status=status, headers=[(b"Retry-After", when.encode())])

    with serving(answer) as url:
        transfer.download(f"{url}/a.jar", tmp_path / "a.jar", None)
    assert ((tmp_path / "a.jar").read_bytes(), len(asked)) == (b"content", 2)


@pytest.mark.sampled(1)
@pytest.mark.parametrize(("status", "attempts"), [(429, 3), (500, 3), (401, 1), (404, 1)])
def test_a_download_gives_up(tmp_path, status, attempts):
    asked = []

    def answer(request):
        asked.append(request)
        return Answer(status=status, headers=[(b"Retry-After", b"soon")])

    with serving(answer) as url, pytest.raises(transfer.TransferError, match=str(status)):
        transfer.download(f"{url}/a.jar", tmp_path / "a.jar", None)
    assert len(asked) == attempts


@pytest.mark.parametrize(
    ("said", "failures", "status"),
    [("dial tcp: lookup proxy: i/o timeout", 2, 0), ("429 Too Many Requests", 3, 1), ("undefined: main", 1, 1)],
)
def test_a_tool_runs_again_only_after_a_failure_of_the_network(said, failures, status):
    results = [subprocess.CompletedProcess([], 0, "", ""), *[subprocess.CompletedProcess([], 1, "", said)] * failures]
    assert package_tools.with_retries("go", results.pop).returncode == status


@pytest.mark.parametrize(("said", "attempts"), [("toomanyrequests: rate limit", 3), ("pull access denied", 1)])
def test_an_image_is_pulled_again_only_after_a_failure_of_the_network(monkeypatch, said, attempts):
    engine = Mock()
    engine.images.get.side_effect = docker.errors.ImageNotFound("")
    engine.images.pull.side_effect = docker.errors.APIError("", explanation=said)
    monkeypatch.setattr(app_container, "engine", lambda: engine)
    with pytest.raises(BadInput, match=said):
        app_container.ready("shop:1")
    assert engine.images.pull.call_count == attempts
