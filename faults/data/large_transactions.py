"""Commit transactions that are larger than a batch, and kill the program while it works through them.

    [[faults]]
    name = "large-transactions"
    episodes = 5000                  # default
    kills = 3                        # default
    at_s = 3

The usual load pauses. The first sample of all these episodes is executed as one transaction, then the second, and so
on. The kills hit the samples that cause most records, and only one sample of each kind. A kill comes when some batches
are written and others are not. If a sample causes several records, it comes between two of these where it can.

A program that remembers only the last transaction or the last row that it has begun loses the rest. If it writes all
records at once, it is killed anyway, and a verdict that is not `invalid` says `not aimed`. A control run has the same
transactions without the kills.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from typing import Annotated, Any, ClassVar

from onceproof.faults._cases import plan
from onceproof.faults.workers import _mid_work
from onceproof.faults.workers._mid_work import MidWork
from onceproof.harness.context.fault import (
    Case,
    DeadlineError,
    Events,
    FaultContext,
    FaultSpec,
    Key,
    Observed,
    Pipeline,
    PlannedFault,
    Scenario,
    Undo,
)
from onceproof.harness.record.events import BulkSent, KillAimed

_ORDER = 237
_EPISODES = 5_000  # Debezium's batches have up to 2,048 records
_LOAD_S = 250  # of the usual load, which a slow program gets at most in one transaction


class LargeTransactionsSpec(FaultSpec):
    """The keys of `large-transactions`.

    - `episodes`: how many episodes share each transaction. Some of them end early, as in the usual load.
    - `kills`: during how many of these transactions the program is killed, at most.
    """

    episodes: Annotated[int, Key(ge=2, le=100_000)] = _EPISODES
    kills: Annotated[int, Key(ge=0, le=20)] = 3

    @property
    def in_control_run(self) -> "LargeTransactionsSpec":
        """The same load without the kills, since a program may treat a large transaction in another way."""
        return LargeTransactionsSpec(name=self.name, episodes=self.episodes, kills=0, at_s=1)

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:
        """Return the key that this pipeline cannot have; empty if there is none."""
        if app and pipeline.takes_only_sql and pipeline.judged:
            return ""
        return f"name: {self.name}: allowed only if the one input has SQL as its `samples`, and an output is a topic"


class LargeTransactions:
    """Thousands of rows change in one transaction."""

    name: ClassVar = "large-transactions"
    about: ClassVar = "Executes each SQL sample for thousands of episodes at once, and kills the program amid them."
    params: ClassVar = LargeTransactionsSpec

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield its plan."""
        suits = observed.pipeline.takes_only_sql and bool(observed.pipeline.judged)
        keys = {"episodes": min(_EPISODES, _LOAD_S * scenario.workload.records_per_s), "at_s": 3}
        does = "The program was killed amid SQL transactions with thousands of rows."
        yield plan(self.name, _ORDER, keys, suits=suits, alone=True, quick={"kills": 1}, does=does)

    def inject(self, context: FaultContext, fault: PlannedFault[LargeTransactionsSpec]) -> Undo:
        """Let the generator set the episodes aside, and pause its load."""
        change_load = context.workers.processes.change_load
        change_load(fault.id, "", "begin-bulk", episodes=fault.spec.episodes)
        return lambda: change_load(fault.id, "", "end-bulk")

    def hold(self, context: FaultContext, fault: PlannedFault[LargeTransactionsSpec], _undo: Undo) -> None:
        """Execute the steps. Raises DeadlineError when the load has ended, or the database refuses one."""
        pipeline = context.names.pipeline
        topics = _mid_work.topics_of(pipeline, _mid_work.relays(pipeline, context.plan.scenario.workload.workers))
        steps = context.workers.processes.episodes["steps"]
        records = [sum(step["records"].get(topic, 0) for topic in topics) for step in steps]
        chosen = steps_to_kill(steps, records)[: fault.spec.kills]
        MidWork(context, fault.id, topics).await_end(0)
        missed = []
        for index, of_episode in enumerate(records):
            name = f"{fault.id}/{index + 1}"
            work = MidWork(context, name, topics)
            with ExitStack() as armed:
                if index in chosen:
                    armed.callback(work.release)
                    work.arm()
                total = of_episode * _send(context, name, index)
                if index in chosen:
                    missed.append(work.kill(total, of_episode))
            if not work.await_end(total):
                break
        if missed:
            context.note(KillAimed(fault=fault.id, missed=next(filter(None, missed), "")))

    def missing(self, fault: PlannedFault[LargeTransactionsSpec], events: Events) -> str | None:
        """Return a message unless a large transaction was executed, and an instance was killed if that was wanted."""
        if events.first(BulkSent, fault=f"{fault.id}/1", failure="") is None:
            return "no large transaction was executed"
        return _mid_work.not_killed(fault.id, events) if fault.spec.kills else None


def steps_to_kill(steps: Sequence[Mapping[str, Any]], records: Sequence[int]) -> list[int]:
    """Return the first step of each kind that causes records, those with most of them first."""
    first_of_kind: dict[str, int] = {}
    for index in (index for index, count in enumerate(records) if count):
        first_of_kind.setdefault(steps[index]["kind"], index)
    return sorted(first_of_kind.values(), key=lambda index: -records[index])


def _send(context: FaultContext, name: str, index: int) -> int:
    """Let the generator execute a step, and return for how many episodes it has."""
    processes = context.workers.processes
    processes.change_load(name, "", "send-bulk", step=index)
    sent = processes.await_generator(f"the large transaction of sample {index + 1}", BulkSent, name)
    if sent.failure:
        raise DeadlineError(f"the large transaction of sample {index + 1} has failed: {sent.failure}")
    return sent.episodes


FAULT = LargeTransactions()
