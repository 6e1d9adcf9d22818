"""What all tests run with, and which of them `pytest -m chaos` selects."""

import gc
import os
import signal
from importlib.util import find_spec
from pathlib import Path

import pytest

from tests import gate

if find_spec("hypothesis"):  # `pytest -m chaos` also works after `make chaos`, which installs no tools for development
    from hypothesis import HealthCheck, settings

    # How long an example takes says nothing on a busy machine.
    settings.register_profile("onceproof", deadline=None, suppress_health_check=[HealthCheck.too_slow])
    settings.load_profile("onceproof")

_CHAOS = Path(__file__).resolve().parent / "chaos"
_MUTANTS = _CHAOS.parent / "mutants" / "test_mutants.py"
_QUICK = _CHAOS / "test_scenarios.py"
_LEFT_OUT = pytest.StashKey[bool]()
# The time limit of a test, by whether it needs a cluster and whether it is long. A first run also downloads.
_LIMITS_S = {(False, False): 300, (False, True): 900, (True, False): 900, (True, True): 3_600}


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--no-skips", action="store_true", help="fail a test that cannot run")
    parser.addoption("--renew", action="store_true", help="run tests that have recordings live, and record them")


def pytest_configure(config: pytest.Config) -> None:
    """Heed SIGINT. A shell starts what runs in the background with SIGINT ignored, and every process that a test starts
    would inherit that."""
    gc.set_threshold(20_000)  # with the default of 700, collecting takes much of the time of tests that parse or load
    os.environ.setdefault("ONCEPROOF_KEEP_S", "300")  # for what a test's `--keep` leaves running
    config.addinivalue_line("markers", "containers: a test that is skipped unless the runtime is docker")
    config.addinivalue_line("markers", "sampled(count): `make test` runs so many cases, and the others are long")
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)


def _only_quick(config: pytest.Config) -> bool:
    """Whether the session is `pytest -m chaos` on the whole folder of chaos tests, which would take hours."""
    if config.option.markexpr.strip() != "chaos" or config.option.keyword:
        return False
    return any(_CHAOS.is_relative_to((config.invocation_params.dir / each).resolve()) for each in config.args)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Save `pytest -m chaos` the import of the other tests, some of which need the tools for development."""
    other = collection_path.match("test_*.py") and collection_path.resolve() != _QUICK
    return True if other and _only_quick(config) else None


def _by_pack(items: list[pytest.Item]) -> None:
    """Put the tests of each pack of mutants together, so that it is judged once."""
    places = [index for index, item in enumerate(items) if item.path == _MUTANTS and "judged" in item.fixturenames]
    ordered = sorted((items[index] for index in places), key=lambda item: item.callspec.params["judged"])
    for index, item in zip(places, ordered, strict=True):
        items[index] = item


def _group(items: list[pytest.Item]) -> None:
    """Give each file to one worker of xdist, and all files that need Spark to the same one.

    A second Spark would compile the same code again, and a second worker would fill a file's caches again.
    """
    with_spark = {item.path for item in items if "spark" in getattr(item, "fixturenames", ())}
    for item in (each for each in items if not each.get_closest_marker("xdist_group")):
        item.add_marker(pytest.mark.xdist_group("spark" if item.path in with_spark else item.path.stem))


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]):
    if getattr(config.option, "loadgroup", False):
        _group(items)
    gate.sample(items)
    yield
    _by_pack(items)
    for item in items:
        kind = (bool(item.get_closest_marker("chaos")), bool(item.get_closest_marker("long")))
        if not item.get_closest_marker("timeout"):
            item.add_marker(pytest.mark.timeout(_LIMITS_S[kind]))
    if _only_quick(config):
        others = [item for item in items if not item.get_closest_marker("quick")]
        items[:] = [item for item in items if item.get_closest_marker("quick")]
        config.hook.pytest_deselected(items=others)
        config.stash[_LEFT_OUT] = bool(others)


def pytest_collection_finish():
    """Keep the thousands of collected tests and modules out of every later pass of the garbage collector."""
    gc.freeze()


@pytest.hookimpl(optionalhook=True)
def pytest_handlecrashitem(crashitem):
    """End the run. xdist would first let the other workers finish, which takes minutes."""
    pytest.exit(f"a test worker died in {crashitem}", returncode=1)


def pytest_unconfigure(config: pytest.Config) -> None:
    """Say how to run the other chaos tests. Only this hook comes after pytest's own last line."""
    if config.stash.get(_LEFT_OUT, False):
        rest = 'pytest -m "chaos and not quick"'
        config.get_terminal_writer().line(f"The other chaos tests need `make setup`, and take hours: {rest}")


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    if item.get_closest_marker("containers"):
        from onceproof.harness.cluster import runtimes
        from onceproof.harness.model.spec import ClusterSpec

        with runtimes.given(item.config.getoption("--chaos-runtime")):
            if (choice := runtimes.of(ClusterSpec())).name != "docker":
                pytest.skip(f"it needs containers; {choice.line}")


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item):
    report = yield
    if report.skipped and item.config.option.no_skips and not hasattr(report, "wasxfail"):
        report.outcome = "failed"
        report.longrepr = f"--no-skips: this test cannot run here: {report.longrepr[-1]}"
    return report


@pytest.fixture(scope="session")
def spark():
    """One Spark session for all tests that need it."""
    from onceproof.verifiers.spark import session as sessions

    yield sessions.session()
    sessions.stop()
