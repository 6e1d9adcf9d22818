"""What all tests run with."""

import signal

import pytest
from hypothesis import HealthCheck, settings

# How long an example takes says nothing on a busy machine.
settings.register_profile("onceproof", deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("onceproof")


def pytest_configure() -> None:
    """Heed SIGINT. A shell starts what runs in the background with SIGINT ignored, and every process that a test starts
    would inherit that."""
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)


@pytest.fixture(scope="session")
def spark():
    """One Spark session for all tests that need it."""
    from onceproof.verifiers.spark import session as sessions

    yield sessions.session()
    sessions.stop()
