"""Every command of the guides to an application, a state and a pipeline ends and prints as its page says."""

import shutil

import pytest

from onceproof.harness.cluster import pool
from onceproof.harness.model.spec import ClusterSpec
from tests import tutorial

pytestmark = [pytest.mark.chaos, pytest.mark.long, pytest.mark.fixed_ports]


def test_the_tutorial(tmp_path, chaos_clusters):
    chaos_clusters.close()  # the commands start a cluster of their own
    reader = tutorial.Reader(tmp_path)
    try:
        reader.follow(*tutorial.steps())
    except AssertionError:
        with pool.lease(ClusterSpec(), keep=False):  # removes the kept cluster, as the last command would have
            pass
        raise


def test_the_guide_to_state(tmp_path, chaos_clusters):
    chaos_clusters.close()
    reader = tutorial.Reader(tmp_path)
    reader.follow(*tutorial.steps("state"))


def test_the_guide_to_an_outbox(tmp_path, chaos_clusters):
    chaos_clusters.close()
    shutil.copytree(tutorial.DOCS.parent / "applications" / "shop", tmp_path / "applications" / "shop")
    reader = tutorial.Reader(tmp_path)
    reader.follow(*tutorial.steps("outbox"))


def test_the_guide_to_reconcile(tmp_path, chaos_clusters):
    chaos_clusters.close()
    shutil.copytree(tutorial.DOCS / "examples", tmp_path / "docs" / "examples")
    reader = tutorial.Reader(tmp_path)
    try:
        reader.follow(*tutorial.steps("pipeline"))
    finally:
        with pool.lease(ClusterSpec(), keep=False):  # removes the kept cluster
            pass


def test_the_guide_to_a_race(tmp_path, chaos_clusters):
    chaos_clusters.close()
    tutorial.write_files(tutorial.DOCS / "tutorials" / "race.md", tmp_path)
    tutorial.Reader(tmp_path).follow(*tutorial.steps("race"))
