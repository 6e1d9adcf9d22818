"""The pytest plugin: scenarios as tests, on clusters that are shared by the whole session.

    import pytest

    @pytest.mark.chaos("chaos/my-scenario.toml")
    def test_no_input_is_lost(chaos):
        chaos.check()                       # fails with the verdict, the findings and the path of the report

    @pytest.mark.chaos(app="orders.toml", faults=["kill-worker@before-commit", "rebalances"])
    def test_orders(chaos):                 # one test for each plan; `onceproof battery` has the same plans
        chaos.check()

    @pytest.mark.chaos(app="orders.toml")
    def test_the_likeliest_faults(chaos):
        chaos.battery(quick=True)           # as `onceproof battery --quick`

    @pytest.mark.chaos(app="orders.toml")
    def test_every_answer(chaos):
        chaos.explore(only=["EndTxn"])      # as `onceproof explore`

    @pytest.mark.chaos
    def test_my_own(chaos_cluster): ...     # a Kafka cluster behind Toxiproxy; chaos_cluster.bootstrap(lane=1)

`pytest -m chaos` runs them. The plugin adds the marker `chaos`, the fixtures `chaos`, `chaos_cluster` and
`chaos_clusters`, and the options --chaos-seed, --chaos-kafka, --chaos-runtime, --chaos-jobs, --chaos-keep and
--chaos-runs. pytest prints the seed after collection of chaos tests; the same seed gives the same plans.

Chaos tests share clusters and the memory of one machine, so they do not run in parallel. Under pytest-xdist, they need
`--dist loadgroup`: one process then runs all of them, one after another, while the others run what else is selected. A
session that selects them with another distribution ends with a usage error.

The plans of one marker with `faults` are run side by side, at the first call of `check` or `run`, if their test takes
no fixture but `chaos`: no other fixture can then have prepared something for a single plan.

Nothing heavy is imported until a chaos test is set up.
"""

from __future__ import annotations

import secrets
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from onceproof.harness.cluster.pool import Clusters
    from onceproof.harness.cluster.protocols import Cluster
    from onceproof.harness.model.scenarios.scenario import Scenario
    from onceproof.harness.record.exploration import Exploration
    from onceproof.harness.record.results import Results
    from onceproof.run.run import Run
    from onceproof.suite.campaigns.battery.page import Battery
    from onceproof.suite.execution.plans_of_test import PlansOfTest
    from onceproof.suite.execution.runner import Runner

pytest_plugins = ["onceproof.compat.pytest_names"]

_RELEASE = pytest.StashKey[str | None]()
_PLANS = pytest.StashKey[dict[str, "PlansOfTest"]]()  # by the id of a test without its parameter
_SEED = "onceproof_chaos_seed"  # in what a process of pytest-xdist is given
_SELECTED = "onceproof_chaos_selected"  # in what it hands back
_MARKER = (
    "chaos(scenario, *, app, faults): run the test on a real Kafka cluster. The `chaos` fixture runs `scenario`: the "
    "path of a TOML file from pytest's root directory or from the test's folder, or the name of a scenario that "
    "`onceproof list` shows. Or it runs `app`, a file without faults, once with each of `faults`, which "
    "are plans of `onceproof battery`."
)
_NOT_RUN = "the scenario of the marker `chaos` was not run"
_GROUP = "chaos"  # of pytest-xdist: its tests run in one process
_NOT_PARALLEL = (
    "chaos tests share clusters, so pytest-xdist cannot run them in parallel; use -n0, or --dist loadgroup without "
    'an xdist_group of your own on them, or deselect them with -m "not chaos"'
)


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the plugin's options, which all begin with `--chaos-`."""
    group = parser.getgroup("onceproof", "chaos tests on real Kafka clusters")
    group.addoption(
        "--chaos-seed", type=int, metavar="N", help="seed for the faults of all chaos tests (default: random)"
    )
    group.addoption(
        "--chaos-kafka",
        metavar="VERSION",
        help="the Kafka release for scenarios and `chaos_cluster`: a version (4.1.2, 4.1.x, latest, latest-1), a "
        "tarball or a folder of jars (default: the scenario's)",
    )
    group.addoption(
        "--chaos-runtime",
        choices=("auto", "docker", "local"),
        help="run the cluster in containers (docker) or as processes (local) (default: the scenario's, "
        "ONCEPROOF_RUNTIME, or auto)",
    )
    group.addoption(
        "--chaos-allow-writes",
        action="store_true",
        help="let runs create and delete their topics and groups on the cluster that `cluster.bootstrap` names",
    )
    group.addoption(
        "--chaos-allow-commands",
        action="store_true",
        help="let runs execute `[cluster.commands]`, which kill and start the brokers of that cluster; it takes "
        "effect only on the command line, not in addopts or PYTEST_ADDOPTS",
    )
    group.addoption(
        "--chaos-jobs",
        type=int,
        metavar="N",
        help="execute up to N runs of one chaos test at the same time, each with its own faults (default: what this "
        "machine allows)",
    )
    group.addoption("--chaos-keep", action="store_true", help="leave the clusters up for the next session")
    group.addoption(
        "--chaos-runs", default="runs", metavar="FOLDER", help="where to put the runs' folders (default: runs)"
    )


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker `chaos`, and choose the session's seed if none is given."""
    config.addinivalue_line("markers", _MARKER)
    if config.option.chaos_jobs is not None and config.option.chaos_jobs < 1:
        raise pytest.UsageError(f"--chaos-jobs: {config.option.chaos_jobs}; allowed: 1 or more")
    if config.option.chaos_seed is None:
        handed = getattr(config, "workerinput", {}).get(_SEED)
        config.option.chaos_seed = secrets.randbelow(1_000_000) if handed is None else handed


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Make one test for each plan that a marker `chaos` names."""
    for marker in metafunc.definition.iter_markers("chaos"):
        if "faults" in marker.kwargs and "chaos" in metafunc.fixturenames:
            metafunc.parametrize("chaos", list(marker.kwargs["faults"]), indirect=True)
            return


def pytest_itemcollected(item: pytest.Item) -> None:
    """Put chaos tests into one group of pytest-xdist."""
    if _is_chaos(item) and getattr(item.config.option, "loadgroup", False):
        item.add_marker(pytest.mark.xdist_group(_GROUP))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Iterator[None]:
    """Fail a test that passed without having run the scenario that its marker names."""
    yield
    chaos = getattr(item, "funcargs", {}).get("chaos")
    marker = item.get_closest_marker("chaos")
    if marker is None or not (marker.args or marker.kwargs):
        return
    if chaos is None and any(each.name == "chaos" for each in item.own_markers):
        pytest.fail(f"{_NOT_RUN}: give the test the fixture `chaos`, and call chaos.check()", pytrace=False)
    if isinstance(chaos, Chaos) and not chaos.started:
        pytest.fail(f"{_NOT_RUN}: call chaos.check()", pytrace=False)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Refuse what chaos tests cannot run with, before anything starts."""
    chaos = [item for item in items if _is_chaos(item)]
    if hasattr(config, "workeroutput"):  # a process of pytest-xdist, whose errors would not be one line
        if not all(_in_group(item.nodeid) for item in chaos):
            config.workeroutput[_SELECTED] = True
            items.clear()
    elif chaos:
        _release(config)  # a release that does not exist is refused before anything starts


@pytest.hookimpl(optionalhook=True)
def pytest_configure_node(node: Any) -> None:
    """In the main process of pytest-xdist: give the others the session's seed."""
    node.workerinput[_SEED] = node.config.option.chaos_seed


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_node_collection_finished(node: Any, ids: list[str]) -> None:
    """In the main process of pytest-xdist, which collects nothing itself: check and print what a session would."""
    config = node.config
    if any(map(_in_group, ids)) and _RELEASE not in config.stash:
        config.get_terminal_writer().line(_repeats(config))


@pytest.hookimpl(optionalhook=True, tryfirst=True)
def pytest_testnodedown(node: Any) -> None:
    """In the main process of pytest-xdist: end the session if a worker selected chaos tests."""
    if getattr(node, "workeroutput", {}).get(_SELECTED):
        raise pytest.UsageError(_NOT_PARALLEL)


def pytest_report_collectionfinish(config: pytest.Config, items: list[pytest.Item]) -> list[str]:
    """Print the options that repeat this session's chaos tests."""
    return [_repeats(config)] if any(map(_is_chaos, items)) and not config.option.collectonly else []


def _is_chaos(item: pytest.Item) -> bool:
    return bool(item.get_closest_marker("chaos")) or "chaos_clusters" in getattr(item, "fixturenames", ())


def _in_group(nodeid: str) -> bool:
    """Whether pytest-xdist has a test in the group of chaos tests, and in no other one besides."""
    return nodeid.endswith(f"@{_GROUP}")


def _repeats(config: pytest.Config) -> str:
    given = {"seed": config.option.chaos_seed, "kafka": _release(config), "runtime": config.option.chaos_runtime}
    return "onceproof: " + " ".join(f"--chaos-{name}={value}" for name, value in given.items() if value is not None)


def _release(config: pytest.Config) -> str | None:
    """The release that --chaos-kafka names, or None. Raises UsageError if there is no such release."""
    if _RELEASE not in config.stash:
        config.stash[_RELEASE] = None
        if named := config.getoption("--chaos-kafka"):
            from onceproof.harness.artifacts import jars
            from onceproof.harness.base.errors import BadInput, HarnessError

            try:
                config.stash[_RELEASE] = jars.release(named)
            except (BadInput, HarnessError) as error:
                raise pytest.UsageError(f"--chaos-kafka: {error}") from None
    return config.stash[_RELEASE]


@contextmanager
def _failing_in_one_line() -> Iterator[None]:
    """Fail the test without a traceback for bad input, or if the harness fails."""
    from onceproof.harness.base.errors import BadInput, HarnessError

    try:
        yield
    except (BadInput, HarnessError) as error:
        pytest.fail(str(error), pytrace=False)


class Chaos:
    """The `chaos` fixture: `check` runs the test's scenario and fails the test if the verdict is not as expected.

    A scenario that is given as a string is looked for as the marker's is, by `find`. `started` says whether the test
    has run a scenario.
    """

    def __init__(
        self,
        clusters: Clusters,
        scenario: Path | None,
        *,
        seed: int,
        runs: Path,
        version: str | None,
        jobs: int = 1,
        plans: PlansOfTest | None = None,
        find: Callable[[str], Path] = Path,
        description: Path | None = None,
    ) -> None:
        self._clusters, self._scenario, self.seed, self._runs, self._version = clusters, scenario, seed, runs, version
        self.started, self._jobs, self._plans, self._find = False, jobs, plans, find
        self._description = description

    def start(self, scenario: Scenario | Path | str | None = None, *, faults: bool = True) -> Run:
        """A run whose steps the test takes itself.

        Close it (`with contextlib.closing(run)`). Without `faults`, its verdict must be `unknown: vacuous`. What
        cannot be run fails the test in one line, before a cluster is started.
        """
        from onceproof.run.spark_turn import outlive_call

        outlive_call()
        self.started = True
        named = scenario or self._scenario
        if named is None:
            raise pytest.UsageError("no scenario: name one in @pytest.mark.chaos(...) or pass it to the call")
        if isinstance(named, str):
            named = self._find(named)
        runner = self._runner(named, faults=faults)
        with _failing_in_one_line():
            loaded = self._checked(named, runner)
            cluster = self._clusters.borrow(loaded.cluster)
        run = runner.new_run(loaded, self.seed, cluster)
        self.folder = run.folder
        return run

    def _runner(self, named: Scenario | Path, *, faults: bool = True) -> Runner:
        from onceproof.suite.execution.runner import Runner

        source = named if isinstance(named, Path) else ""
        if self._description and named == self._scenario:  # the copy under a plan lacks its secrets
            source = self._description
        return Runner(folder=self._runs, faults=faults, source=source, shared_clusters=self._clusters, jobs=self._jobs)

    def _checked(self, named: Scenario | Path, runner: Runner) -> Scenario:
        """Return the scenario, checked as `onceproof check` does. Raises BadInput when it cannot be run here.

        Spark is started, since a verdict will be asked for. The SQL of a workload by file is waited for.
        """
        from onceproof.harness.base.errors import BadInput
        from onceproof.run import spark_warmup
        from onceproof.suite.execution import lookup, repeat

        loaded = repeat.load(named, runner.source) if isinstance(named, Path) else named
        loaded = lookup.on_release(loaded, self._version) if self._version else loaded
        where = str(named) if isinstance(named, Path) else loaded.name
        runner.check({where: loaded})
        analysed = spark_warmup.start_spark(runner.master, loaded)
        try:
            analysed()
        except BadInput as error:
            raise BadInput(f"{where}: {error}") from None
        return loaded

    def run(
        self, scenario: Scenario | Path | str | None = None, at_rest: Callable[[Run], Any] | None = None
    ) -> Results:
        """Run to the verdict. `at_rest` is called before the topics are collected."""
        from onceproof.run.spark_turn import spark_turn

        with spark_turn():
            if self._plans and self._scenario and not (scenario or at_rest or self.started):
                runner = self._runner(self._scenario)
                if found := self._plans.take(self._scenario, self.seed, runner, self._checked):
                    self.started, (self.folder, results) = True, found
                    return results
            return self.start(scenario).all(at_rest)

    def check(self, scenario: Scenario | Path | str | None = None) -> Results:
        """Run to the verdict, and fail with the findings and the path of the report if it is not as expected."""
        results = self.run(scenario)
        if not results.as_expected:
            pytest.fail(self.explain(results), pytrace=False)
        return results

    def battery(self, *, quick: bool = False, first: bool = False) -> Battery:
        """Try the marker's application as `onceproof battery` does, and fail with its page unless it holds."""
        from onceproof.run.spark_turn import spark_turn
        from onceproof.suite.campaigns.battery.strategy import BatteryStrategy

        file = self._application()
        runner = self._runner(file)
        self.folder = runner.folder = self._runs / "battery" / f"{file.stem}-{secrets.token_hex(3)}"
        with _failing_in_one_line(), spark_turn():
            done = BatteryStrategy(
                runner, file, say=print, seed=self.seed, kafka=self._version, quick=quick, first=first
            ).execute()
        left = f"\n{done.left_line}" * quick
        if not done.held:
            pytest.fail(f"{done.page(brief=True)}\npage: {self.folder / 'battery.md'}{left}", pytrace=False)
        sys.stdout.write(f"page: {self.folder / 'battery.md'}{left}\n")
        return done

    def _application(self) -> Path:
        self.started = True
        if self._scenario is None:
            raise pytest.UsageError("no application: name one in @pytest.mark.chaos(app=...)")
        return self._scenario

    def explore(
        self, *, only: Sequence[str] = (), skip: Sequence[str] = (), minutes: float | None = None, first: bool = False
    ) -> Exploration:
        """Explore the marker's application as `onceproof explore` does, and fail with the findings if there are any."""
        from onceproof.report import campaign_page
        from onceproof.run.spark_turn import spark_turn
        from onceproof.suite.campaigns.explore import start
        from onceproof.suite.campaigns.explore.explorer import Explorer, Limits
        from onceproof.suite.campaigns.shared_runs.trials import CellRunner

        file = self._application()
        if isinstance(only, str) or isinstance(skip, str):
            raise pytest.UsageError("chaos.explore: only and skip: expected lists of patterns")
        runner, limits = self._runner(file), Limits(only=only, skip=skip, minutes=minutes, first=first)
        with _failing_in_one_line(), spark_turn():
            loaded = self._checked(file, runner)
            self.folder = runner.folder = self._runs / "explore" / f"{loaded.name}-{secrets.token_hex(3)}"
            state = start.checked_state(runner, file, loaded, seed=self.seed, resume=False)
            explorer = Explorer(CellRunner(file=file, loaded=loaded, runner=runner), state, limits, print)
            explorer.explore()
        if not state.held:
            record = explorer.journal.record
            pytest.fail(
                "\n".join(campaign_page.text(record, self.folder, campaign_page.findings(record))), pytrace=False
            )
        return state

    def explain(self, results: Results) -> str:
        """The verdict with its findings and reasons, the report, and the command that repeats the run."""
        from onceproof.harness.record.results import place_of

        lines = [f"{results.name}: {results.verdict_line} ({results.expectation})"]
        for finding in results.findings:
            lines.append(f"  {finding.line}")
            lines += [f"    {place_of(each)}" for each in list(finding.samples)[:3]]
        lines += [f"  {reason.line}" for reason in results.reasons]
        return "\n".join([*lines, f"  report: {self.folder / 'report.html'}", f"  repeat: {results.command}"])


@pytest.fixture(scope="session")
def chaos_clusters(request: pytest.FixtureRequest) -> Iterator[Clusters]:
    """The clusters of the session: `chaos_clusters.get(ClusterSpec(version="3.9.2"))` starts one or gives it again.

    All of them are removed at the end of the session, unless --chaos-keep is given.
    """
    from onceproof.harness.cluster import runtimes
    from onceproof.harness.cluster.external import consent
    from onceproof.harness.cluster.pool import Clusters
    from onceproof.run import spark_warmup

    clusters = Clusters(keep=request.config.getoption("--chaos-keep"))
    typed = "--chaos-allow-commands" in request.config.invocation_params.args  # and not added by a file or a variable
    try:
        with (
            consent.given(request.config.getoption("--chaos-allow-writes"), commands=typed),
            runtimes.given(request.config.getoption("--chaos-runtime")),
        ):
            yield clusters
    finally:
        clusters.close()
        spark_warmup.wait()  # a module that another thread imports is there in part only
        spark = sys.modules.get("onceproof.verifiers.spark.session")
        if spark is not None:
            spark.stop()


@pytest.fixture(scope="session")
def chaos_cluster(request: pytest.FixtureRequest, chaos_clusters: Clusters) -> Cluster:
    """A Kafka cluster of three brokers and three controllers behind Toxiproxy, shared by the whole session.

    `chaos_cluster.bootstrap(lane=1)` is its bootstrap.servers. --chaos-kafka chooses its release.
    """
    from onceproof.harness.artifacts.clients import DEFAULT_KAFKA
    from onceproof.harness.model.spec import ClusterSpec

    return chaos_clusters.get(ClusterSpec(version=_release(request.config) or DEFAULT_KAFKA))


@pytest.fixture
def chaos(request: pytest.FixtureRequest, chaos_clusters: Clusters) -> Chaos:
    """Runs the scenario that the test's `chaos` marker names: `chaos.check()` fails if the verdict is not as expected.

    `chaos.run()` returns the results without comparing, and `chaos.start()` a run whose steps the test takes itself.
    """
    marker = request.node.get_closest_marker("chaos")
    config = request.config
    named = marker and (marker.args[0] if marker.args else marker.kwargs.get("app"))
    find = partial(_scenario, config.rootpath, request.path.parent)
    path = find(named) if named else None
    runs = config.rootpath / config.getoption("--chaos-runs")
    from onceproof.suite.execution.sharing import default_jobs

    jobs, plans, file = config.option.chaos_jobs or default_jobs(), None, path
    if path is not None and (plan := getattr(request, "param", None)):
        plans, path = _plans_of(request, path) if jobs > 1 else None, _under(path, plan, runs)
    chaos_clusters.release_idle()
    seed, version = config.option.chaos_seed, _release(config)
    return Chaos(
        chaos_clusters, path, seed=seed, runs=runs, version=version, jobs=jobs, plans=plans, find=find, description=file
    )


def _plans_of(request: pytest.FixtureRequest, file: Path) -> PlansOfTest | None:
    """Return the plans with which a test was selected; None if it has other fixtures of its own, or parameters."""
    from onceproof.suite.execution.plans_of_test import PlansOfTest

    node: Any = request.node
    own = {name for name, found in node._fixtureinfo.name2fixturedefs.items() if found[-1].scope == "function"}
    if own | set(node.callspec.params) != {"chaos"}:
        return None
    name, selected = f"{node.parent.nodeid}::{node.originalname}[", list[Any](request.session.items)
    plans = [each.callspec.params["chaos"] for each in selected if each.nodeid.startswith(name)]
    return request.config.stash.setdefault(_PLANS, {}).setdefault(name, PlansOfTest(file, plans))


def _under(file: Path, plan: str, runs: Path) -> Path:
    """Write the scenario of a file under a plan of a battery, and return its path. Fails if there is no such plan."""
    from onceproof.suite.campaigns.battery import plans as battery

    runs.mkdir(parents=True, exist_ok=True)
    with _failing_in_one_line():
        [(_, path)] = battery.write(file, runs, [plan])
    return path


def _scenario(root: Path, beside: Path, named: str | Path) -> Path:
    """A scenario file below pytest's root directory, or beside the test, or a shipped one. Fails if there is none."""
    from onceproof.harness.base.paths import scenarios_dir

    for path in (root / named, beside / named):
        if path.exists():
            return path
    for shipped in scenarios_dir().rglob("*.toml"):
        if shipped.stem == named:
            return shipped
    pytest.fail(
        f"chaos({named!r}): there is no such file below {root} or beside the test, and no scenario has that name",
        pytrace=False,
    )
