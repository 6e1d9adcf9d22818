"""A good run's folder to break."""

import shutil

import pytest

from tests.unit.good_run import GoodRun


@pytest.fixture
def good_run() -> GoodRun:
    return GoodRun()


@pytest.fixture(scope="session")
def _hunted_runs(tmp_path_factory):
    from tests.unit.hunted_runs import unpacked

    return unpacked(tmp_path_factory.mktemp("hunted"))


@pytest.fixture
def hunted_runs(request, _hunted_runs, tmp_path):
    """A folder with a copy of each recorded run of a hunt, or only of the one in the test's parameter `name`."""
    only = request.getfixturevalue("name") if "name" in request.fixturenames else ""
    shutil.copytree(_hunted_runs / only, tmp_path / only, dirs_exist_ok=True)
    return tmp_path
