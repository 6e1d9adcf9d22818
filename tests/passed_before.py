"""A pytest plugin that lists the tests that pass in the file $PASSED_BEFORE, and skips those that are listed there."""

import os
from pathlib import Path

import pytest

FILE = Path(os.environ["PASSED_BEFORE"])
PASSED, LISTED = pytest.StashKey(), pytest.StashKey()


def pytest_addoption(parser):
    parser.addoption("--no-skips", action="store_true", help="fail a test that is skipped for any other reason")


@pytest.hookimpl(trylast=True)  # xdist adds a test's group to its id
def pytest_collection_modifyitems(items):
    before = set(FILE.read_text().splitlines()) if FILE.exists() else ()
    for item in (each for each in items if each.nodeid in before):
        item.stash[LISTED] = True
        item.add_marker(pytest.mark.skip(reason="it has passed on this code"))


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item):
    report = yield
    if report.skipped and item.config.option.no_skips and LISTED not in item.stash:
        report.outcome, report.longrepr = "failed", f"it must run: {report.longrepr}"
    item.stash[PASSED] = item.stash.get(PASSED, True) and report.passed
    if report.when == "teardown" and item.stash[PASSED]:
        with FILE.open("a") as file:
            file.write(f"{item.nodeid}\n")
    return report
