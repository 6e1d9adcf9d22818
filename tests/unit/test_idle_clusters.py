"""A session lets go of the clusters that its runs no longer use."""

from contextlib import contextmanager
from types import SimpleNamespace
from unittest.mock import create_autospec

import pytest

from onceproof.harness.cluster import pool
from onceproof.harness.cluster.started_cluster import StartedCluster
from onceproof.harness.model.spec import ClusterSpec


def test_only_the_usual_the_last_and_those_that_a_test_holds_stay_up(monkeypatch):
    up = set()

    @contextmanager
    def lease(spec, **_):
        up.add(spec.version)
        yield SimpleNamespace(healthy=lambda: True)
        up.remove(spec.version)

    monkeypatch.setattr(pool, "lease", lease)
    clusters = pool.Clusters(keep=False)
    clusters.get(ClusterSpec(version="3.5.2"))
    for version in ("4.3.1", "4.3.1", "3.9.2", "4.0.0", "4.1.2"):
        clusters.borrow(ClusterSpec(version=version))
    assert len(up) == 5
    clusters.release_idle()
    assert up == {"3.5.2", "4.3.1", "4.1.2"}


@pytest.fixture
def paused(monkeypatch):
    """The versions of the clusters that are paused now."""
    paused = set()

    @contextmanager
    def lease(spec, **_):
        cluster = create_autospec(StartedCluster, instance=True)
        cluster.suspend.side_effect = lambda: paused.add(spec.version)
        cluster.wake.side_effect = lambda: paused.discard(spec.version)
        yield cluster

    monkeypatch.setattr(pool, "lease", lease)
    return paused


def run_test(clusters, *versions):
    clusters.release_idle()
    for version in versions:
        clusters.borrow(ClusterSpec(version=version))


def test_a_cluster_is_paused_while_tests_use_another(paused):
    clusters = pool.Clusters(keep=True)
    clusters.get(ClusterSpec(version="3.5.2"))
    run_test(clusters, "4.3.1")
    run_test(clusters, "4.3.1", "3.9.2")
    assert paused == set()
    run_test(clusters, "3.9.2")
    assert paused == {"4.3.1"}
    run_test(clusters, "4.3.1")
    assert paused == {"3.9.2"}
    clusters.close()
    assert paused == set()  # `--chaos-keep` leaves clusters that answer


def test_a_cluster_that_was_closed_is_no_longer_held_by_its_test(paused):
    clusters = pool.Clusters(keep=False)
    clusters.get(ClusterSpec(version="4.3.1"))
    clusters.close()
    run_test(clusters, "4.3.1")
    run_test(clusters, "3.9.2")
    assert paused == {"4.3.1"}


def test_the_order_of_settings_makes_no_other_cluster():
    """A kept cluster's file has them sorted."""
    settings = [("num.io.threads", 4), ("log.retention.hours", 1)]
    keys = [ClusterSpec(settings=dict(each)).key for each in (settings, sorted(settings), settings[:1])]
    assert keys[0] == keys[1] != keys[2]
