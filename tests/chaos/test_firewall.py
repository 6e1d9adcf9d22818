"""Setup and the container get everything from a mirror with a password, and what they made runs without a network."""

import io
import os
import re
import shutil
import subprocess
import sys
import urllib.error

import pytest

from onceproof.harness.artifacts import conda_forge, maven_repository, toxiproxy, transfer
from tests.mirror import Handler, certified, serving
from tests.parts import ROOT

pytestmark = pytest.mark.long
_WHEELS = "https://files.pythonhosted.org"
_ONCEPROOF = (sys.executable, "-m", "onceproof.cli.main")


def registries(scratch):
    """Return for each variable its folder in the mirror, and the registry that is behind that."""
    of_go = toxiproxy._environment(scratch)
    if not (go := shutil.which("go")):
        conda_forge.install(conda_forge.GO, scratch / "conda", scratch / "conda", scratch)
        go = scratch / "conda" / conda_forge.GO.program
    return {
        "ONCEPROOF_MAVEN_CENTRAL": ("maven2", maven_repository._CENTRAL),
        "ONCEPROOF_CONDA_FORGE": ("conda-forge", conda_forge._CHANNEL),
        "UV_DEFAULT_INDEX": ("simple", "https://pypi.org/simple"),
        "DEBIAN_MIRROR": ("debian", printed("bash", "-c", ". ci/lib.sh; bookworm_mirror", cwd=ROOT).strip()),
        "GOPROXY": ("go", re.split(r"[,|\n]", printed(go, "env", "GOPROXY", env=of_go))[0]),
    }


class Forwarding(Handler):
    """Delivers what the registries have."""

    def deliver(self):
        folder, _, rest = self.path[1:].partition("/")
        origin = self.server.origins[folder]
        try:
            with origin.request(f"{origin.url.rstrip('/')}/{rest}", self.command) as answer:
                body, headers = answer.read(), answer.headers
        except urllib.error.HTTPError as error:
            error.close()
            return self.send_error(error.code)
        body = body.replace(_WHEELS.encode(), b"") if self.path.startswith("/simple/") else body
        self.send_response(200)
        self.send_header("Content-Type", headers["Content-Type"])
        if length := len(body) or headers["Content-Length"]:
            self.send_header("Content-Length", length)
        self.end_headers()
        return io.BytesIO(body)


@pytest.fixture
def settings(tmp_path, chaos_clusters):
    """The variables of a machine from which each way but that to the mirror ends at a proxy that refuses."""
    chaos_clusters.close()
    tls, behind = certified(tmp_path / "certificates.pem"), registries(tmp_path / "scratch")
    urls = dict(behind.values(), packages=f"{_WHEELS}/packages")
    with serving(tmp_path, tls, handler=Forwarding) as mirror, serving(tmp_path) as wall:
        mirror.origins = {path: transfer.Origin(url) for path, url in urls.items()}
        mirrors = {name: f"{mirror.with_password}/{path}" for name, (path, _) in behind.items()}
        yield {**mirrors, "HTTP_PROXY": wall.url, "HTTPS_PROXY": wall.url, "NO_PROXY": "127.0.0.1"}
    assert [path for path, _ in wall.seen] == []


def printed(*command, **how):
    done = subprocess.run(command, capture_output=True, text=True, timeout=1800, check=False, **how)
    said = done.stdout + done.stderr
    assert done.returncode == 0 and "hush" not in said, said[-5000:]
    return said


@pytest.mark.skipif(os.geteuid() != 0, reason="it makes a network namespace, and mounts in another")
def test_a_cache_that_was_filled_elsewhere_needs_no_network(settings, tmp_path):
    plain = {name: os.environ[name] for name in ("PATH", "HOME", "PYTHONPYCACHEPREFIX") if name in os.environ}
    filling = {**plain, **settings, "SSL_CERT_FILE": tmp_path / "certificates.pem", "ONCEPROOF_HOME": tmp_path / "a"}
    printed(*_ONCEPROOF, "init", "--for", "jdbc-sink", cwd=tmp_path)
    printed(*_ONCEPROOF, "setup", "--for-offline", "app.toml", cwd=tmp_path, env=filling)
    home = (tmp_path / "a").rename(tmp_path / "on another machine")
    (stubs := tmp_path / "bin").mkdir()
    for name in ("java", "go", "postgres"):
        (stubs / name).symlink_to(shutil.which("false"))
    hidden = "for it in /usr/lib/postgresql /var/cache; do [ ! -d $it ] || mount -t tmpfs none $it; done"
    alone = ("unshare", "--net", "--mount", "sh", "-ec", f'ip link set lo up; {hidden}; exec "$@"', "sh", *_ONCEPROOF)
    there = {**plain, "PATH": f"{stubs}:{plain['PATH']}", "ONCEPROOF_HOME": home, "ONCEPROOF_RUNTIME": "local"}
    assert f"using Java 17 in {home}" in printed(*alone, "setup", cwd=tmp_path, env=there)
    printed(*alone, "run", "app.toml", cwd=tmp_path, env=there)
    assert '"verdict": "valid"' in (tmp_path / "runs/latest/results.json").read_text()
    shutil.rmtree(home)


@pytest.mark.containers
def test_the_container_is_built_from_mirrors_and_has_no_password(settings, tmp_path):
    context, image = tmp_path / "checkout", "onceproof/behind-a-firewall"
    left_out = shutil.ignore_patterns(".git", ".venv", ".*_cache", "build", "runs", "tests")
    shutil.copytree(ROOT, context, symlinks=True, ignore=left_out)
    shutil.copy(tmp_path / "certificates.pem", context)
    (context / "mirrors.env").write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    printed("bash", ROOT / "ci/images.sh", "python")
    options = ("--network", "host", "--build-arg", "BASE=onceproof/python", "--force-rm", "--tag", image)
    printed("docker", "build", "--file", "compose/unprivileged/Dockerfile", *options, ".", cwd=context)
    try:
        assert printed("sh", "-c", f"docker save {image} | grep -acE 'builder:hush|hush(%40|@/)' || true") == "0\n"
        confined = ("--rm", "--cap-drop", "ALL", "--network", "none", "--user", "1234")
        assert "invalid: duplicate" in printed("docker", "run", *confined, image, "run", "control-at-least-once")
    finally:
        printed("docker", "image", "rm", image)
