"""An application that exits again and again is not called hung."""

from types import SimpleNamespace

from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.failures import Failures


def test_only_repeated_exits_without_a_commit_are_a_crash_loop():
    failures = Failures()
    context = SimpleNamespace(workers=SimpleNamespace(failures=failures), writing=False)
    failures.ended(0, 1, "KeyError", under_fault=True)
    assert FaultContext.standstill(context) == "the application is hung"
    failures.ended(0, 1, "KeyError", under_fault=True)
    assert FaultContext.standstill(context) == "the application exits again and again"
    failures.committed(0)
    assert FaultContext.standstill(context) == "the application is hung"
