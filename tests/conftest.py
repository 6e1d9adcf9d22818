"""What all tests run with."""

import signal

import pytest
from hypothesis import HealthCheck, settings

# How long an example takes says nothing on a busy machine.
settings.register_profile("onceproof", deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("onceproof")


def pytest_configure(config: pytest.Config) -> None:
    """Heed SIGINT. A shell starts what runs in the background with SIGINT ignored, and every process that a test starts
    would inherit that."""
    config.addinivalue_line("markers", "containers: a test that is skipped unless the runtime is docker")
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    if item.get_closest_marker("containers"):
        from onceproof.harness.cluster import runtimes
        from onceproof.harness.model.spec import ClusterSpec

        with runtimes.given(item.config.getoption("--chaos-runtime")):
            if (choice := runtimes.of(ClusterSpec())).name != "docker":
                pytest.skip(f"it needs containers; {choice.line}")


@pytest.fixture(scope="session")
def spark():
    """One Spark session for all tests that need it."""
    from onceproof.verifiers.spark import session as sessions

    yield sessions.session()
    sessions.stop()
