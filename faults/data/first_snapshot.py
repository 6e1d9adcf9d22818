"""Fill the tables before the program first starts, and kill it while it copies their rows.

    [[faults]]
    name = "first-snapshot"
    episodes = 10000                 # default
    at_s = 0                         # it is injected before the program starts

The rows come from copies of the SQL samples, equally many of which end after each sample. The kill comes when some
batches are written and others are not. The usual load begins when the restarted program is ready.

These rows are judged only by `mirrors`. So a row that is missing from the topic is found, and a repeated one is not.
"""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Annotated, Any, ClassVar

from onceproof.faults._cases import plan
from onceproof.faults.workers import _mid_work
from onceproof.faults.workers._mid_work import MidWork
from onceproof.harness.context import database_scan, sql_session
from onceproof.harness.context.fault import (
    Case,
    DeadlineError,
    Events,
    FaultContext,
    FaultSpec,
    FaultTraits,
    Key,
    Observed,
    Pipeline,
    PlannedFault,
    Scenario,
)
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.episodes.sql import reader, transactions
from onceproof.harness.record.events import KillAimed

_ORDER = 238
_EPISODES = 10_000
_LOAD_S = 500  # of the usual load, which a slow program gets at most


class FirstSnapshotSpec(FaultSpec):
    """The key of `first-snapshot`.

    - `episodes`: how many copies of the samples fill the tables.
    """

    episodes: Annotated[int, Key(ge=2, le=100_000)] = _EPISODES

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:
        """Return the key that this pipeline cannot have; empty if there is none."""
        if app and pipeline.takes_only_sql:
            return ""
        return f"name: {self.name}: allowed only if the one input has SQL as its `samples`"


class _Snapshot:
    """The course of the fault, in which so many `rows` must reach the topics. Calling it undoes the fault."""

    def __init__(self, work: MidWork, rows: int) -> None:
        self.work = work
        self.rows = rows

    def __call__(self) -> None:
        self.work.release()


class FirstSnapshot:
    """The program is killed amid the rows that it finds at its first start."""

    name: ClassVar = "first-snapshot"
    about: ClassVar = "Fills the tables before a CDC program first starts, and kills it while it copies their rows."
    params: ClassVar = FirstSnapshotSpec

    def traits(self, _spec: FirstSnapshotSpec) -> FaultTraits:
        """The rows must be there before the program is."""
        return FaultTraits(before_load=True, before_start=True)

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield its plan."""
        keys = {"episodes": min(_EPISODES, _LOAD_S * scenario.workload.records_per_s), "at_s": 0}
        suits = observed.pipeline.takes_only_sql
        does = "The program was killed while it copied the rows that were there before its first start."
        yield plan(self.name, _ORDER, keys, suits=suits, skipped=_obstacle(scenario), alone=True, does=does)

    def inject(self, context: FaultContext, fault: PlannedFault[FirstSnapshotSpec]) -> _Snapshot:
        """Fill the tables. Raises DeadlineError if that cannot be done, or if nothing would judge their rows."""
        scenario = context.plan.scenario
        if obstacle := _obstacle(scenario):
            raise DeadlineError(obstacle)
        [source] = context.workers.processes.sources()
        fill_tables(source, context.workers.processes.first_id, fault.spec.episodes)
        sizes = {table.name.rpartition(".")[2]: len(table.items) for table in database_scan.tables(source["url"])}
        mirrors = {name: output.mirrors for name, output in scenario.outputs.items() if output.mirrors}
        rows = sum(sizes.get(table.rpartition(".")[2], 0) for table in mirrors.values())
        if not rows:
            raise DeadlineError(f"the samples leave no row in {', '.join(mirrors.values())}")
        work = MidWork(context, fault.id, list(mirrors))
        work.arm()
        return _Snapshot(work, rows)

    def hold(self, context: FaultContext, fault: PlannedFault[FirstSnapshotSpec], snapshot: _Snapshot) -> None:
        """Kill the program amid the rows, and wait for the rest of them."""
        context.note(KillAimed(fault=fault.id, missed=snapshot.work.kill(snapshot.rows)))
        snapshot.work.release()
        snapshot.work.await_end(snapshot.rows)

    def missing(self, fault: PlannedFault[FirstSnapshotSpec], events: Events) -> str | None:
        """Return a message unless an instance was killed."""
        return _mid_work.not_killed(fault.id, events)


def _obstacle(scenario: Scenario) -> str:
    if not any(output.mirrors for output in scenario.outputs.values()):
        return "no output has `mirrors`, so the rows from before the start would not be judged"
    moments = {step.when for step in scenario.setup}
    return "" if moments == {"before-start"} else "its tables must be made by [[setup]], all before the program starts"


def fill_tables(source: Mapping[str, Any], first_id: int, episodes: int) -> None:
    """Execute the last episodes that there are ids for, which the load never reaches."""
    steps = transactions.as_steps(source["name"], reader.read(Path(source["samples"])))
    renaming = Renaming(steps, [(source["name"], path) for path in source["rename"]], first_id)
    numbers = range(renaming.episodes_max // 2, renaming.episodes_max)[-episodes:]
    for index, step in enumerate(steps):
        assert step.call is not None
        records = [renaming.copy(step, number, {}) for number in numbers if number % len(steps) >= index]
        ended = sql_session.insist(source["url"], transactions.of_records(step.call.sample, records))
        if ended.outcome != "done":
            raise DeadlineError(f"sample {index + 1} cannot fill the tables: {ended.says}")


FAULT = FirstSnapshot()
