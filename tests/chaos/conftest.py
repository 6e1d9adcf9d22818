"""Every test here has the marker `chaos`. One that needs root, or containers, is skipped where it cannot have them."""

import os
from collections import defaultdict

import pytest

from onceproof import Unavailable
from onceproof.harness.base import kept, paths

_RENEWED = defaultdict(dict)  # by archive and name


@pytest.hookimpl(tryfirst=True)  # the plugin looks for the marker in this hook
def pytest_itemcollected(item):
    if not item.get_closest_marker("chaos"):
        item.add_marker(pytest.mark.chaos)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    if item.get_closest_marker("replayed") and "recording" not in item.fixturenames:
        item.fixturenames = [*item.fixturenames, "recording"]  # the live cases of a test share that list


@pytest.fixture
def recording(request, tmp_path):
    """The recording of a test with the marker `replayed` (`tests/recordings`)."""
    from tests.recordings.recording import Recording

    made = Recording(request.node, tmp_path)
    if "chaos" in request.fixturenames:
        made.take_over(request.getfixturevalue("chaos"))
    yield made
    if made.is_live and made.files:
        _RENEWED[made.archive][made.name] = made.files


@pytest.fixture(name="short_waits")
def with_short_waits(monkeypatch):
    from tests.chaos import short_waits

    short_waits.shorten(monkeypatch.setattr)


@pytest.fixture(scope="module")
def chaos_cluster(chaos_cluster, chaos_clusters):
    """The session's cluster, or its successor if an earlier file has closed the pool."""
    return chaos_clusters.get(chaos_cluster.spec)


@pytest.fixture(scope="module")
def kept_cluster(chaos_clusters):
    """For tests whose commands pass a cluster of their own on with `--keep`. It is removed after the last of them."""
    from onceproof.harness.cluster import cleanup, pool
    from onceproof.harness.model.spec import ClusterSpec

    chaos_clusters.close()
    yield
    if any(kept.is_idle(paths.clusters_dir() / name) for name in cleanup.known()):
        with pool.lease(ClusterSpec(), keep=False):
            pass


def pytest_sessionfinish():
    for name, recordings in _RENEWED.items():
        from tests.recordings import archives

        archives.replace(name, recordings)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    report = yield
    error = call.excinfo.value if call.excinfo else None
    unavailable = error and any(isinstance(each, Unavailable) for each in (error, error.__context__))
    if unavailable and (os.geteuid() or "needs containers" in str(error)):
        report.outcome, report.longrepr = "skipped", (str(item.path), item.location[1], f"Skipped: {error}")
    return report
