"""Downloads behind a firewall, with the real Ivy and uv against a mirror and a proxy that the test starts."""

import hashlib
import os
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from onceproof.cli import main
from onceproof.harness.artifacts import environments, jars, java, maven_repository, pins, transfer
from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.base.redaction import without_credentials
from tests.mirror import JAR, PASSWORD, certified, jar, publish, serving

VARIABLE = maven_repository.VARIABLE


@pytest.fixture
def mirror(tmp_path, monkeypatch):
    java.use()
    for name in [each for each in os.environ if each.lower().endswith("_proxy") or each.startswith("UV_")]:
        monkeypatch.delenv(name)
    for name, file in {"ONCEPROOF_HOME": "home", "SSL_CERT_FILE": "authority.pem", "NETRC": "netrc"}.items():
        monkeypatch.setenv(name, str(tmp_path / file))
    publish(tmp_path / "served/maven2", "org.shop", "base", "1.0", jar(b"of base"))
    for version in ("1.9", "1.10"):
        publish(tmp_path / "served/maven2", "org.shop", "orders", version, needs=["org.shop:base:1.0"])
    with serving(tmp_path / "served", certified(tmp_path / "authority.pem", maven_repository.CENTRAL_HOST)) as server:
        monkeypatch.setenv(VARIABLE, f"{server.with_password}/maven2/")
        yield server
    assert not [each for each in (tmp_path / "home").rglob("*") if each.is_file() and b"hush" in each.read_bytes()]


def orders():
    return {each.name: each.read_bytes() for each in jars.artifacts(["org.shop:orders:1.9"]).glob("*.jar")}


ORDERS = {"orders-1.9.jar": JAR, "base-1.0.jar": jar(b"of base")}


@pytest.mark.long
def test_jars_and_versions_come_from_the_mirror(mirror):
    assert orders() == ORDERS
    assert jars.newest("org.shop:orders:latest.release") == "1.10"
    with pytest.raises(BadInput, match=f"the mirror in {VARIABLE} does not have org.shop#orders;2"):
        jars.artifacts(["org.shop:orders:2"])


@pytest.fixture
def listed(mirror, monkeypatch):
    """The set of `orders` is pinned, with its files."""
    name = jars.name_of(["org.shop:orders:1.9"])
    paths = {name: ["org/shop/base/1.0/base-1.0.jar", "org/shop/orders/1.9/orders-1.9.jar"]}
    hashes = {file: hashlib.sha256(content).hexdigest() for file, content in ORDERS.items()}
    kept = pins.kept() | {"releases": [name], "jars": hashes, "paths": paths}
    monkeypatch.setattr(pins, "kept", lambda: kept)
    return paths[name]


def test_a_pinned_set_needs_one_request_a_jar_and_no_pyspark(mirror, listed, monkeypatch):
    monkeypatch.setitem(sys.modules, "pyspark", None)
    assert orders() == ORDERS
    assert [path for path, _ in mirror.seen] == [f"/maven2/{each}" for each in listed]


@pytest.mark.parametrize(
    ("content", "says"),
    [(None, "orders-1.9.jar was not downloaded: HTTP Error 404"), (jar(b"other"), "orders-1.9.jar has the wrong SHA")],
    ids=["missing", "changed"],
)
def test_nothing_is_kept_of_a_pinned_set_with_a_wrong_jar(listed, tmp_path, content, says):
    path = tmp_path / "served/maven2" / listed[1]
    path.write_bytes(content) if content else path.unlink()
    with pytest.raises(HarnessError, match=says):
        orders()
    assert not list((tmp_path / "home").rglob("*.jar"))


@pytest.mark.long
def test_ivy_is_asked_when_only_java_may_reach_maven_central(mirror, listed, tmp_path, monkeypatch):
    def refused(*_):
        raise HarnessError("its certificate is refused")

    monkeypatch.delenv(VARIABLE)
    monkeypatch.setattr(maven_repository, "download", refused)
    with serving(tmp_path, leads_to=mirror.server_port) as proxy:
        mirror.protected = proxy.protected = False
        monkeypatch.setenv("HTTPS_PROXY", proxy.url)
        assert orders() == ORDERS


def test_a_password_of_netrc_does_not_follow_a_redirect(mirror, tmp_path, monkeypatch):
    (tmp_path / "netrc").write_text(f"machine 127.0.0.1 login builder password {PASSWORD}\n")
    monkeypatch.setenv(VARIABLE, f"{mirror.url}/maven2")
    with serving(tmp_path / "served") as storage:
        storage.protected, mirror.redirects_to = False, storage.url
        assert orders() == ORDERS
    assert {headers["Authorization"] for _, headers in storage.seen} == {None}


@pytest.mark.parametrize("protected", [True, False], ids=["with a password", "without"])
@pytest.mark.long
def test_maven_central_is_reached_through_a_proxy(mirror, tmp_path, monkeypatch, protected):
    monkeypatch.delenv(VARIABLE)
    with serving(tmp_path, leads_to=mirror.server_port) as proxy:
        mirror.protected, proxy.protected = False, protected
        monkeypatch.setenv("HTTPS_PROXY", proxy.with_password if protected else proxy.url)
        assert orders() == ORDERS
    assert {path for path, _ in proxy.seen} == {f"{maven_repository.CENTRAL_HOST}:443"}
    assert {headers["Proxy-Authorization"] for _, headers in mirror.seen} == {None}


@pytest.mark.long
def test_a_wrong_password_is_tried_once_and_not_printed(mirror, monkeypatch, capfd):
    monkeypatch.setenv(VARIABLE, mirror.url.replace("://", "://builder:hushed@"))
    assert main.main(["run", "copy-broker-killed", "--dry-run"]) == 3
    said = "".join(capfd.readouterr())
    assert "HTTP Error 401: Unauthorized; give its user and password" in said and "hush" not in said
    assert len(mirror.seen) == 1
    with pytest.raises(HarnessError, match="401"):
        orders()
    monkeypatch.setenv(VARIABLE, f"{mirror.with_password}/maven2")
    assert orders() == ORDERS


@pytest.mark.parametrize(
    ("file", "content", "says"),
    [
        ("orders/1.9/orders-1.9.pom", None, "does not have org.shop#orders;1.9"),
        ("orders/1.9/orders-1.9.pom", b"<!DOCTYPE html>Sign in", "orders-1.9.pom: the answer is a web page"),
        ("base/1.0/base-1.0.jar", None, "lacks org.shop#base;1.0!base.jar, or has it with a wrong checksum$"),
        ("base/1.0/base-1.0.jar", b"blocked", "the file base-1.0.jar from .* is not a valid jar"),
    ],
)
@pytest.mark.long
def test_nothing_is_kept_of_a_mirror_that_is_incomplete(mirror, tmp_path, file, content, says):
    path = tmp_path / "served/maven2/org/shop" / file
    right = path.rename(tmp_path / "right")
    if content:
        path.write_bytes(content)
    with pytest.raises((BadInput, HarnessError), match=says):
        orders()
    right.replace(path)
    assert orders() == ORDERS


def test_an_index_that_cannot_be_asked_is_no_fault_of_the_requirements(mirror, monkeypatch):
    monkeypatch.setenv("UV_DEFAULT_INDEX", f"{mirror.url}/simple")
    with pytest.raises(HarnessError, match=r"uv could not install these packages: .*401 Unauthorized"):
        environments.interpreter(["till"])
    monkeypatch.setenv("UV_DEFAULT_INDEX", f"{mirror.with_password.removeprefix('https://')}/simple")
    with pytest.raises(BadInput, match=r"^UV_DEFAULT_INDEX: it has no scheme"):
        environments.interpreter(["till"])


def test_a_refusal_says_what_to_set(mirror, tmp_path, monkeypatch):
    def download():
        transfer.download(f"{mirror.with_password}/maven2/org/shop/base/1.0/base-1.0.jar", tmp_path / "got", None)
        return (tmp_path / "got").read_bytes()

    with serving(tmp_path, leads_to=mirror.server_port) as proxy:
        monkeypatch.setenv("HTTPS_PROXY", proxy.with_password)
        assert download() == jar(b"of base")
        monkeypatch.setenv("HTTPS_PROXY", proxy.url)
        with pytest.raises(transfer.TransferError, match=r"407 .*; give the proxy's user and password in its URL$"):
            download()
        monkeypatch.setenv("NO_PROXY", "127.0.0.1")
        assert (download(), len(proxy.seen)) == (jar(b"of base"), 2)
        mirror.redirects_to = proxy.url
        with pytest.raises(transfer.TransferError, match=f"401: Unauthorized, after a redirect to {proxy.url}, which"):
            download()
    monkeypatch.delenv("SSL_CERT_FILE")
    with pytest.raises(transfer.TransferError, match=r"its certificate is refused: .*; SSL_CERT_FILE names"):
        download()


@pytest.mark.parametrize(
    "url", ["127.0.0.1/hush", "ftp://a:hush@127.0.0.1", "https://a:hush/x@127.0.0.1", "http://[hush"]
)
def test_what_is_no_url_is_refused_without_being_shown(mirror, monkeypatch, capsys, url):
    monkeypatch.setenv(VARIABLE, url)
    assert main.main(["run", "copy-broker-killed", "--dry-run"]) == 2
    said = capsys.readouterr().err
    assert f"{VARIABLE}: not the URL of a repository; allowed: " in said and "hush" not in said


def test_the_relay_serves_only_its_own_path(mirror, tmp_path):
    with maven_repository.opened() as repository, pytest.raises(transfer.TransferError, match="404"):
        transfer.download(repository.root.rsplit("/", 2)[0] + "/org/shop/base/1.0/base-1.0.jar", tmp_path / "got", None)
    assert mirror.seen == []


@pytest.mark.parametrize(
    ("said", "shown"),
    [
        ("get https://token@a.test/x/@v/list: 401", "get https://***@a.test/x/@v/list: 401"),
        ("(https://me:a/b@a.test/x)", "(https://***@a.test/x)"),
        ("https://a.test:8443/x/@v/list", "https://a.test:8443/x/@v/list"),
    ],
)
def test_what_other_programs_say_loses_its_credentials(said, shown):
    assert without_credentials(said) == shown


@pytest.mark.long
def test_a_cache_of_another_path_and_python_needs_no_mirror(mirror, tmp_path, monkeypatch):
    (index := tmp_path / "served/simple/till").mkdir(parents=True)
    with zipfile.ZipFile(index / "till-1-py3-none-any.whl", "w") as wheel:
        wheel.writestr("till.py", "def main(): print('open')")
        wheel.writestr("till-1.dist-info/METADATA", "Metadata-Version: 2.1\nName: till\nVersion: 1\n")
        wheel.writestr("till-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr("till-1.dist-info/entry_points.txt", "[console_scripts]\ntill = till:main\n")
        wheel.writestr("till-1.dist-info/RECORD", "")
    monkeypatch.setenv("UV_DEFAULT_INDEX", f"{mirror.with_password}/simple")
    monkeypatch.setenv("ONCEPROOF_HOME", str(tmp_path / "elsewhere"))
    with monkeypatch.context() as other:
        other.setattr(sys, "version", "another build")
        python = environments.interpreter(["till"])
    assert orders() == ORDERS
    python.unlink()
    python.symlink_to(tmp_path / "a Python that is not here")
    shutil.rmtree(tmp_path / "elsewhere/uv")
    monkeypatch.setenv("ONCEPROOF_HOME", str((tmp_path / "elsewhere").rename(tmp_path / "home")))
    mirror.seen.clear()
    assert subprocess.check_output(environments.interpreter(["till"]).with_name("till"), timeout=60) == b"open\n"
    assert (orders(), mirror.seen) == (ORDERS, [])


def test_the_build_of_the_container_reads_its_settings_as_text(tmp_path):
    script = shutil.copy(Path(__file__).parents[2] / "compose/unprivileged/with-mirrors.sh", tmp_path)
    (tmp_path / "certificates.pem").write_text("ours\n")
    (tmp_path / "mirrors.env").write_bytes(b"\xef\xbb\xbf# ours\r\n\r\nHTTPS_PROXY=a $(b) 'c'\r\nUV_DEFAULT_INDEX=d=e")
    command = ["bash", script, "sh", "-c", 'printenv https_proxy PIP_INDEX_URL; tail -n1 "$SSL_CERT_FILE"']
    assert subprocess.check_output(command, timeout=60) == b"a $(b) 'c'\nd=e\nours\n"
    (tmp_path / "mirrors.env").write_text("A=b\nexport C=hush\n")
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, done.stderr) == (2, "mirrors.env: line 2; allowed: NAME=VALUE, or a comment\n")
