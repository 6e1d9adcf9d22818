"""Runs on a broker that is not Apache Kafka: franz-go's kfake, which has no internal topics."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

import onceproof
from onceproof.harness.base import paths

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(shutil.which("go") is None, reason="the Go toolchain is not installed"),
]
KILLED = '[[faults]]\nname = "kill-worker"\ntarget = "worker-0"\nwhen = { worker = 0, phase = "produced", count = 4 }\n'


@pytest.fixture(scope="module")
def bootstrap(tmp_path_factory):
    program = tmp_path_factory.mktemp("kfake") / "kfake"
    subprocess.run(["go", "build", "-o", program, "."], cwd=Path(__file__).parent / "kfake", check=True, timeout=600)
    with subprocess.Popen([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as brokers:
        yield brokers.stdout.readline().strip()


@pytest.mark.parametrize(("isolation", "found"), [("read_committed", []), ("read_uncommitted", ["aborted-read"])])
def test_a_mistake_is_found_and_nothing_is_called_valid(bootstrap, tmp_path, monkeypatch, isolation, found):
    source = paths.applications_dir() / "clients" / "librdkafka"
    monkeypatch.chdir(tmp_path)
    Path("copier.py").write_text((source / "copier.py").read_text().replace("read_committed", isolation))
    app = re.sub(r"\[app\.python]\n.*\n", "", (source / "app.toml").read_text())
    Path("app.toml").write_text(f'{app}\n[cluster]\nbootstrap = "{bootstrap}"\n{KILLED}')
    results = onceproof.run_scenario("app.toml", seed=1, runs=tmp_path, allow_writes=True).results
    assert [each.cls for each in results.findings] == found, results.reasons
    assert results.verdict == ("invalid" if found else "unknown")
    says = "\n".join(each.says for each in results.reasons)
    assert "__transaction_state do not exist" in says and "followers do not serve consumers" in says
