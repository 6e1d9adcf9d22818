"""Each cause is named for an application with that mistake, and no other cause is."""

import pytest

from tests.chaos.mistakes import MISTAKES, check, with_mistake

pytestmark = [pytest.mark.chaos, pytest.mark.long]


@pytest.mark.parametrize("mistake", MISTAKES)
def test_the_cause_is_the_mistake(chaos, mistake):
    check(chaos.run(with_mistake(mistake)), mistake)
