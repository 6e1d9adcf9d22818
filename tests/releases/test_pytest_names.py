"""The names that the pytest plugin of 1034e51 had work, and shadow nothing of a project's."""

import pytest

from tests.unit.test_plugin import _pytest

OLD = """
import pytest

@pytest.mark.chaos
@pytest.mark.quick
def test_it(cluster, onceproof_clusters): ...
"""
OWN = """
import pytest

def pytest_addoption(parser):
    parser.addoption("--kafka-version")

@pytest.fixture(name="cluster")
def mine(request):
    return request.config.option.kafka_version
"""


def test_old_fixtures_marker_and_option(tmp_path):
    (tmp_path / "test_it.py").write_text(OLD)
    done = _pytest(tmp_path, "--kafka-version", "4.1.2", "--strict-markers", "-Werror", "--setup-plan")
    assert done.returncode == 0, done.stdout + done.stderr
    assert "--chaos-kafka=4.1.2" in done.stdout and "S cluster (fixtures used: chaos_cluster)" in done.stdout


@pytest.mark.parametrize(("module", "options"), [("conftest", ()), ("theirs", ("-p", "theirs"))])
def test_a_project_or_plugin_keeps_its_own(tmp_path, module, options):
    (tmp_path / f"{module}.py").write_text(OWN)
    (tmp_path / "test_it.py").write_text("def test_it(cluster):\n    assert cluster == 'mine'")
    done = _pytest(tmp_path, *options, "--kafka-version=mine")
    assert "1 passed" in done.stdout, done.stdout + done.stderr


def test_the_old_option_is_none_when_it_is_not_given(tmp_path):
    (tmp_path / "test_it.py").write_text(
        "def test_it(request): assert request.config.getoption('--kafka-version') is None"
    )
    assert "1 passed" in _pytest(tmp_path).stdout
