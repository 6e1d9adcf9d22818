"""Choose the cases of a test that `make test` runs. `make test-all` runs the others too."""

import pytest


def only(chosen, cases, others=pytest.mark.long):
    """Return the cases as parameters, of which all but the chosen ones have the marker `others`."""
    cases = list(cases)
    assert all(each in cases for each in chosen), f"not among the cases: {chosen}"
    return [each if each in chosen else pytest.param(each, marks=others) for each in cases]
