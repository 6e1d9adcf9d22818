"""Each cause is named for an application with that mistake, and no other cause is."""

import pytest

from tests.chaos.mistakes import MISTAKES, named, with_mistake

pytestmark = pytest.mark.chaos
COVERING = "no-rewind-after-abort"


@pytest.mark.parametrize(
    "mistake", [pytest.param(name, marks=() if name == COVERING else pytest.mark.long) for name in MISTAKES]
)
def test_the_cause_is_the_mistake(chaos, mistake):
    found = named(chaos.run(with_mistake(mistake)))
    assert set(found) == {mistake}
    assert found[mistake] >= MISTAKES[mistake][-1]
