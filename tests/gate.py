"""Choose the tests of `make test`, which loads this module as a pytest plugin.

It leaves out the tests that are marked `long`, and those that take few new branches for their time. deferred.json has
the functions of the latter, each with the cases that stay (`tests/changed/choose_gate.py`). So a new test is in the
gate unless you mark it.
"""

import json
from pathlib import Path

import pytest

DEFERRED = Path(__file__).with_name("deferred.json")


def function_and_case(name):
    function, _, case = name.partition("[")
    return function, case.removesuffix("]")


@pytest.hookimpl(wrapper=True)  # before xdist adds a group to each id
def pytest_collection_modifyitems(config, items):
    deferred = json.loads(DEFERRED.read_text())

    def stays(item):
        function, case = function_and_case(item.nodeid)
        return not item.get_closest_marker("long") and case in deferred.get(function, [case])

    config.hook.pytest_deselected(items=[item for item in items if not stays(item)])
    items[:] = filter(stays, items)
    yield


def only(chosen, cases):
    """Return the cases as parameters, of which all but the chosen ones are `long`."""
    cases = list(cases)
    assert all(each in cases for each in chosen), f"not among the cases: {chosen}"
    return [each if each in chosen else pytest.param(each, marks=pytest.mark.long) for each in cases]
