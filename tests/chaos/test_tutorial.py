"""Every command of the guides to an application, a state and a pipeline ends and prints as its page says."""

import shutil

import pytest

from onceproof.harness.cluster import pool
from onceproof.harness.model.spec import ClusterSpec
from tests import tutorial
from tests.chaos import guided_tour

pytestmark = [pytest.mark.chaos, pytest.mark.long, pytest.mark.fixed_ports]


def follow_with_kept_cluster(reader, steps):
    try:
        reader.follow(*steps)
    finally:
        with pool.lease(ClusterSpec(), keep=False):  # removes the kept cluster
            pass


def test_the_tutorial(tmp_path, chaos_clusters):
    chaos_clusters.close()  # the commands start a cluster of their own
    tutorial.write_files(tutorial.DOCS / "tutorials" / "application.md", tmp_path)
    follow_with_kept_cluster(tutorial.Reader(tmp_path), tutorial.steps())


def test_the_template_of_init_is_broken_and_mended(tmp_path, chaos_clusters):
    chaos_clusters.close()
    follow_with_kept_cluster(tutorial.Reader(tmp_path), guided_tour.WITH_THE_TEMPLATE)


def test_the_guide_to_state(tmp_path, chaos_clusters):
    chaos_clusters.close()
    reader = tutorial.Reader(tmp_path)
    reader.follow(*tutorial.steps_of(tutorial.DOCS / "how-to" / "state.md"))


def test_the_guide_to_an_outbox(tmp_path, chaos_clusters):
    chaos_clusters.close()
    reader = tutorial.Reader(tmp_path)
    reader.follow(*tutorial.steps("outbox"))


def test_the_guide_to_reconcile(tmp_path, chaos_clusters):
    chaos_clusters.close()
    shutil.copytree(tutorial.DOCS / "examples", tmp_path / "docs" / "examples")
    follow_with_kept_cluster(tutorial.Reader(tmp_path), tutorial.steps_of(tutorial.DOCS / "how-to" / "reconcile.md"))


def test_the_guide_to_a_race(tmp_path, chaos_clusters):
    chaos_clusters.close()
    tutorial.write_files(tutorial.DOCS / "tutorials" / "race.md", tmp_path)
    follow_with_kept_cluster(tutorial.Reader(tmp_path), tutorial.steps("race"))
