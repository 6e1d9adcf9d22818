"""Choose the cases of a test that `make test` runs. `make test-all` runs the others too."""

import pytest


def only(chosen, cases):
    """Return the cases as parameters, of which all but the chosen ones are `long`."""
    cases = list(cases)
    assert all(each in cases for each in chosen), f"not among the cases: {chosen}"
    return [each if each in chosen else pytest.param(each, marks=pytest.mark.long) for each in cases]
