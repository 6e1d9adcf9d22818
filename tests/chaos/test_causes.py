"""Each cause is named for an application with that mistake, and no other cause is."""

import pytest

from tests.chaos.mistakes import MISTAKES, check, with_mistake

pytestmark = [pytest.mark.chaos, pytest.mark.long]
# One for each kind of evidence that is collected: requests, the writes to a database, and the commits to a store.
LIVE = ("shared-transactional-id", "retry-after-lost-answer", "zombie-commit")


@pytest.mark.parametrize("mistake", LIVE)
def test_a_mistake_is_explained_on_a_cluster(chaos, mistake):
    check(chaos.run(with_mistake(mistake)), mistake)


@pytest.mark.parametrize("mistake", [pytest.param(each, marks=pytest.mark.replayed(each)) for each in MISTAKES])
def test_the_cause_is_the_mistake(chaos, mistake):
    check(chaos.run(with_mistake(mistake)), mistake)
