"""The functions of the Python API (docs/reference/python-api.md). Import them from `onceproof`.

Spark, Docker and the Kafka clients are imported by the first call that needs them.
"""

from __future__ import annotations

import secrets
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any, get_args

from onceproof.harness.base.errors import BadInput
from onceproof.harness.base.progress import Progress
from onceproof.harness.cluster import runtimes
from onceproof.harness.cluster.external import consent
from onceproof.harness.model.scenarios.scenario import Scenario, load, tables
from onceproof.harness.model.spec import Runtime
from onceproof.harness.record import manifest, results
from onceproof.harness.record.results import Mode, Results
from onceproof.run.spark_turn import spark_turn
from onceproof.suite.execution import lookup

if TYPE_CHECKING:
    from onceproof.harness.record.campaign import CampaignRecord
    from onceproof.suite.campaigns.campaign import Strategy
    from onceproof.verifiers.audit.audit import Audit

StrPath = str | PathLike[str]
_MASTER = "local[*]"


@dataclass(frozen=True, kw_only=True)
class CompletedRun:
    """A run that has ended: its `folder`, and its `results`."""

    folder: Path
    results: Results

    @property
    def report(self) -> Path:
        """The path of the run's report."""
        return self.folder / "report.html"


def load_scenario(scenario: StrPath) -> Scenario:
    """Read a TOML file, or a scenario that `onceproof list` shows. Raises BadInput with the file and the key."""
    return load(lookup.find_one(Path(scenario)))


@spark_turn()
def run_scenario(
    scenario: Scenario | StrPath,
    *,
    seed: int | None = None,
    kafka: StrPath | None = None,
    runs: StrPath = "runs",
    mode: Mode = "full",
    faults: bool = True,
    keep: bool = False,
    quiet: bool = True,
    allow_writes: bool = False,
    allow_commands: bool = False,
    spark_master: str = _MASTER,
    runtime: Runtime | None = None,
) -> CompletedRun:
    """Run a scenario as `onceproof run` does, whose options these are, and return it whatever its verdict is.

    Raises BadInput before anything starts, and HarnessError when the cluster does not start.
    """
    _check_seed(seed)
    if mode not in get_args(Mode):
        raise BadInput(f"mode: {mode!r:.60}; allowed: {', '.join(get_args(Mode))}")
    loaded, where = (
        (scenario, scenario.name) if isinstance(scenario, Scenario) else (load_scenario(scenario), str(scenario))
    )
    if kafka is not None:
        loaded = lookup.on_release(loaded, str(kafka))
    from onceproof.suite.execution.runner import Runner

    source = "" if isinstance(scenario, Scenario) else where
    runner = Runner(
        folder=Path(runs), master=spark_master, mode=mode, faults=faults, keep=keep, quiet=quiet, source=source
    )
    with runtimes.given(runtime):
        runner.check({where: loaded})
        with consent.given(allow_writes, commands=allow_commands), runner:
            finished = runner.run(loaded, secrets.randbelow(1_000_000) if seed is None else seed)
    return CompletedRun(folder=finished.run.folder, results=finished.results)


@spark_turn()
def run_campaign(
    strategy: Strategy,
    scenario: StrPath,
    *,
    runs: StrPath = "runs/campaign",
    resume: bool = False,
    first: bool = False,
    seed: int | None = None,
    kafka: StrPath | None = None,
    jobs: int | None = None,
    say: Callable[[str], None] = print,
    allow_writes: bool = False,
    allow_commands: bool = False,
    spark_master: str = _MASTER,
    runtime: Runtime | None = None,
) -> CampaignRecord:
    """Try the cases of your strategy on a scenario file without faults. The options are those of `onceproof battery`.

    `say` gets a line for each outcome. Raises BadInput for a case that cannot be run, or a folder that cannot be
    resumed, and HarnessError when the cluster does not start.
    """
    _check_seed(seed)
    from onceproof.suite.campaigns import custom
    from onceproof.suite.execution import sharing
    from onceproof.suite.execution.runner import Runner

    file = lookup.find_one(Path(scenario))
    runner = Runner(folder=Path(runs), master=spark_master, source=file, jobs=jobs or sharing.default_jobs())
    release = None if kafka is None else str(kafka)
    with runtimes.given(runtime), consent.given(allow_writes, commands=allow_commands):
        return custom.execute(strategy, runner, file, say=say, seed=seed, kafka=release, resume=resume, first=first)


def _check_seed(seed: int | None) -> None:
    if seed is not None and (type(seed) is not int or not 0 <= seed < 2**63):
        raise BadInput(f"seed: {seed!r:.60}; allowed: a whole number from 0 to {2**63 - 1}")


@spark_turn()
def verify(
    folder: StrPath, *, checks: Sequence[str] = (), workload: str | None = None, spark_master: str = _MASTER
) -> Results:
    """Judge a run's folder again as `onceproof verify` does, and write its results and its report.

    Raises BadInput when it is no run's folder, and HarnessError when Spark's executors cannot read it.
    """
    from onceproof.report import report
    from onceproof.suite.execution import preflight
    from onceproof.verifiers.judge import judge

    preflight.machine(spark_master)
    judged = judge(Path(folder), master=spark_master, checks=checks, workload=workload)
    report.write(Path(folder))
    return judged


def read_results(folder: StrPath) -> Results:
    """Return the last verdict of a run's folder, without Spark. Raises BadInput if it has none, or has been changed."""
    judged = results.read(Path(folder) / "results.json")
    manifest.check_results(Path(folder))
    return judged


@spark_turn()
def audit(
    *directories: StrPath,
    run: StrPath | None = None,
    stopped: bool = False,
    kafka: StrPath | None = None,  # noqa: ARG001
    bootstrap: str | None = None,
    command_config: StrPath | None = None,
    topics: Sequence[str] = (),
    since_ms: int = 0,
    bytes_per_s: int = 0,
    leaders_only: bool = False,
    spark_master: str = _MASTER,
) -> Audit:
    """Judge copied log directories, those in the folder `run`, or the cluster `bootstrap`, as `onceproof audit` does.

    `kafka` has no effect. Raises BadInput when there are no logs, and HarnessError when Spark cannot read them.
    """
    if bool(directories) + (run is not None) + (bootstrap is not None) != 1:
        raise BadInput(
            "audit: expected one of these: log directories, run or bootstrap; pass exactly one of these arguments"
        )
    from onceproof.harness.cluster.external import access
    from onceproof.suite import auditing
    from onceproof.suite.execution import preflight

    preflight.machine(spark_master)
    return auditing.execute(
        [Path(each) for each in directories],
        run=_path(run),
        stopped=stopped,
        master=spark_master,
        connection=None if bootstrap is None else access.connection(bootstrap, _path(command_config)),
        topics=topics,
        since_ms=since_ms,
        bytes_per_s=bytes_per_s,
        leaders_only=leaders_only,
    )


@spark_turn()
def reconcile(
    description: StrPath | Mapping[str, Any],
    *,
    bootstrap: str,
    command_config: StrPath | None = None,
    output_bootstrap: str | None = None,
    output_command_config: StrPath | None = None,
    since_ms: int = 0,
    until_ms: int = 0,
    wait_s: float = 30,
    runs: StrPath = "runs",
    spark_master: str = _MASTER,
    progress: Progress | None = None,
    command: str = "onceproof.reconcile(…)",
    max_lag_s: float = 900,
    began_ms: int = 0,
    accept: Sequence[str] = (),
    payloads: bool = True,
    state: StrPath | None = None,
    horizon_s: float | None = None,
    retention_only: bool = False,
    erased: StrPath | None = None,
    erased_after_s: float = 0,
) -> CompletedRun:
    """Compare inputs and outputs as `onceproof reconcile` does; `description` is its file, or that file's tables.

    Raises BadInput when a topic, table or group is missing or may not be read, and HarnessError when reading fails.
    """
    from onceproof.suite import reconciling
    from onceproof.verifiers.reconcile.read.reading import Options

    given = isinstance(description, Mapping)
    reconciler = reconciling.prepared(
        description if isinstance(description, Mapping) else tables(Path(description)),
        where="reconcile" if given else str(description),
        source=(bootstrap, _path(command_config)),
        target=(output_bootstrap, _path(output_command_config)),
        options=Options(
            since_ms=since_ms,
            until_ms=until_ms,
            wait_s=wait_s,
            max_lag_s=max_lag_s,
            began_ms=began_ms,
            accept=accept,
            payloads=payloads,
            retention_only=retention_only,
            erased=_path(erased),
            erased_after_s=erased_after_s,
        ),
        runs=Path(runs),
        master=spark_master,
        progress=progress or Progress(quiet=True),
        command=command,
    )
    if state is None:
        folder, judged = reconciler.whole()
        return CompletedRun(folder=folder, results=judged)
    with reconciler.state(Path(state), horizon_s) as held, reconciler.increment(held) as (folder, judged):
        return CompletedRun(folder=folder, results=judged)


def _path(path: StrPath | None) -> Path | None:
    return None if path is None else Path(path)
