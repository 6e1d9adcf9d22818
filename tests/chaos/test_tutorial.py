"""Every command of the guides to an application, a state and a pipeline ends and prints as its page says."""

import shutil

import pytest

from tests import tutorial
from tests.chaos import guided_tour

pytestmark = [pytest.mark.chaos, pytest.mark.long, pytest.mark.fixed_ports, pytest.mark.usefixtures("kept_cluster")]


@pytest.fixture
def reader(tmp_path):
    return tutorial.Reader(tmp_path, keeps=True)


def test_the_tutorial(tmp_path):
    """Its commands are typed as they stand: the first starts a cluster, and the last removes it."""
    tutorial.write_files(tutorial.DOCS / "tutorials" / "application.md", tmp_path)
    tutorial.Reader(tmp_path).follow(*tutorial.steps())


def test_the_template_of_init_is_broken_and_mended(reader):
    reader.follow(*guided_tour.WITH_THE_TEMPLATE)


def test_the_guide_to_state(reader):
    reader.follow(*tutorial.steps_of(tutorial.DOCS / "how-to" / "state.md"))


def test_the_guide_to_an_outbox(reader):
    reader.follow(*tutorial.steps("outbox"))


def test_the_guide_to_reconcile(tmp_path, reader):
    shutil.copytree(tutorial.DOCS / "examples", tmp_path / "docs" / "examples")
    reader.follow(*tutorial.steps_of(tutorial.DOCS / "how-to" / "reconcile.md"))


def test_the_guide_to_a_race(tmp_path, reader):
    tutorial.write_files(tutorial.DOCS / "tutorials" / "race.md", tmp_path)
    reader.follow(*tutorial.steps("race"))
