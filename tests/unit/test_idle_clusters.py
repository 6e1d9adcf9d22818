"""A session lets go of the clusters that its runs no longer use."""

from contextlib import contextmanager
from types import SimpleNamespace

from onceproof.harness.cluster import pool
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


def test_the_order_of_settings_makes_no_other_cluster():
    """A kept cluster's file has them sorted."""
    settings = [("num.io.threads", 4), ("log.retention.hours", 1)]
    keys = [ClusterSpec(settings=dict(each)).key for each in (settings, sorted(settings), settings[:1])]
    assert keys[0] == keys[1] != keys[2]
