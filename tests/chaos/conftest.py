"""A test that needs root, or an image that only root can make, is skipped for other users."""

import os

import pytest

from onceproof import Unavailable


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    report = yield
    error = call.excinfo.value if call.excinfo else None
    if os.geteuid() and error and any(isinstance(each, Unavailable) for each in (error, error.__context__)):
        report.outcome, report.longrepr = "skipped", (str(item.path), item.location[1], f"Skipped: {error}")
    return report
