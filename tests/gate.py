"""Choose the cases of a test that `make test` runs. `make test-all` runs the others too."""

from collections import defaultdict

import pytest


def only(chosen, cases, others=pytest.mark.long):
    """Return the cases as parameters, of which all but the chosen ones have the marker `others`."""
    cases = list(cases)
    assert all(each in cases for each in chosen), f"not among the cases: {chosen}"
    return [each if each in chosen else pytest.param(each, marks=others) for each in cases]


def sample(items):
    """Of a test with the marker `sampled(N)`, mark all but N cases as long. The N are evenly spread."""
    cases_of = defaultdict(list)
    for item in items:
        if item.get_closest_marker("sampled") and not item.get_closest_marker("long"):
            cases_of[item.function].append(item)
    for cases in cases_of.values():
        [count] = cases[0].get_closest_marker("sampled").args
        kept = {step * (len(cases) - 1) // max(1, count - 1) for step in range(count)}
        for index, item in enumerate(cases):
            if index not in kept:
                item.add_marker(pytest.mark.long)
