"""A good run's folder to break."""

import pytest

from tests.unit.good_run import GoodRun


@pytest.fixture
def good_run() -> GoodRun:
    return GoodRun()
