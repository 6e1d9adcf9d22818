"""A pytest plugin that lists the tests that pass in the file $PASSED_BEFORE, and skips those that are listed there."""

import os
from pathlib import Path

import pytest

FILE = Path(os.environ["PASSED_BEFORE"])
PASSED = pytest.StashKey()


@pytest.hookimpl(trylast=True)  # xdist adds a test's group to its id
def pytest_collection_modifyitems(items):
    before = set(FILE.read_text().splitlines()) if FILE.exists() else ()
    for item in (each for each in items if each.nodeid in before):
        item.add_marker(pytest.mark.skip(reason="it has passed on this code"))


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item):
    report = yield
    item.stash[PASSED] = item.stash.get(PASSED, True) and report.passed
    if report.when == "teardown" and item.stash[PASSED]:
        with FILE.open("a") as file:
            file.write(f"{item.nodeid}\n")
    return report
