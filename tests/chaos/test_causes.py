"""Each cause is named for an application with that mistake, and no other cause is."""

import pytest

from tests.chaos.mistakes import MISTAKES, check, with_mistake

pytestmark = pytest.mark.chaos
COVERING = "commit-redone"


@pytest.mark.parametrize(
    "mistake", [pytest.param(name, marks=() if name == COVERING else pytest.mark.long) for name in MISTAKES]
)
def test_the_cause_is_the_mistake(chaos, mistake):
    check(chaos.run(with_mistake(mistake)), mistake)
