"""Every command of docs/tutorial.md ends and prints as the page says: three runs on one cluster."""

import pytest

from onceproof.harness.cluster import pool
from onceproof.harness.model.spec import ClusterSpec
from tests import tutorial

pytestmark = [pytest.mark.chaos, pytest.mark.long]


def test_the_tutorial(tmp_path, chaos_clusters):
    chaos_clusters.close()  # the commands start a cluster of their own
    reader = tutorial.Reader(tmp_path)
    try:
        for step in tutorial.steps():
            reader.follow(step)
    except AssertionError:
        with pool.lease(ClusterSpec(), keep=False):  # removes the kept cluster, as the last command would have
            pass
        raise
