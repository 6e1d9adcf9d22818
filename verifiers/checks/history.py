"""Check that the history is complete: that it tells of every transaction that the log shows.

Each process numbers the events that it reports. A number that is missing is an event that was lost on its way, and a
worker of the plan without events, or a transaction in the log that no worker began, is one that the history does not
know. Other checks rely on the history, so the verdict is then `unknown` at best.

    worker-0.1 reported its events 1 to 412 and 414 to 500          event 413 is missing
    a commit of input/3 names transaction 9 of worker-1.2           worker-1.2 did not report that it began it

The last events of a process that was killed may be missing, and no check relies on them.
"""

import itertools
from collections import Counter
from collections.abc import Iterator

from pyspark.sql import functions as F

from onceproof.harness.record.events import Exited, Started
from onceproof.verifiers.evidence import fingerprints
from onceproof.verifiers.evidence.check import (
    KNOWN_TRANSACTIONS,
    NUMBERED_EVENTS,
    Check,
    Judged,
    Reason,
    Tables,
    counted,
)
from onceproof.verifiers.evidence.tables import TRANSACTION
from onceproof.verifiers.spark.frames import columns

CLAIM = "the history has every transaction that the log shows, and no event is missing from it"
_SHOWN = 5
_SEEN = ("log", "begin", "outcome")


def _judge(tables: Tables) -> Judged:
    says = [*_gaps(tables), *_silent(tables), *_untold(tables)]
    reasons = [
        Reason(
            kind="indeterminate",
            code="incomplete-history",
            says="the history is incomplete, so checks that rely on this record of the run's events may miss "
            f"something: {each}",
        )
        for each in says
    ]
    numbered = sum(map(len, tables.numbered.values()))
    return Judged(compared={"events": numbered, **tables.sizes("transactions", "commits")}, reasons=reasons)


def _gaps(tables: Tables) -> Iterator[str]:
    """Yield a line for each process of which events are missing."""
    for process, told in sorted(tables.irregular.items(), key=lambda each: str(each[0])):
        numbers = Counter(told)
        twice = [n for n, times in numbers.items() if times > 1]
        if missing := max(numbers) - len(numbers):
            first = next(n for n in itertools.count(1) if n not in numbers)
            yield counted(missing, f"event|events of {_name(process)} is|are missing, the first is number {first}")
        if twice:
            yield counted(
                len(twice), f"event|events of {_name(process)} is|are there twice, the first is number {min(twice)}"
            )


def _name(process: tuple[str, int | None]) -> str:
    source, incarnation = process
    return source if incarnation is None else f"{source}.{incarnation}"


def _silent(tables: Tables) -> Iterator[str]:
    """Yield a line for each worker of the plan that never started, and for each that started and reported nothing."""
    started = {each.source for each in tables.events.of(Started)}
    told = {source for source, _ in tables.numbered}
    for worker in tables.pipeline.workers or range(tables.plan.scenario.workload.workers):
        source = f"worker-{worker}"
        if source not in started:
            yield f"{source} never started"
        elif source not in told:
            yield f"{source} reported nothing"


def _untold(tables: Tables) -> Iterator[str]:
    """Yield a line for each transaction of an output or of a committed offset that no worker began.

    Then one for each transaction of a worker that ended by itself, of which no line says how it ended.
    """
    in_log = fingerprints.output_ranges(tables).select(*TRANSACTION).unionAll(tables.all_commits.select(*TRANSACTION))
    named = in_log.where("worker IS NOT NULL").withColumn("event", F.lit("log"))
    every = named.unionAll(tables.transactions.select(*TRANSACTION, "event"))
    seen = every.groupBy(*TRANSACTION).agg(*(F.expr(f"max(event = '{each}') AS {each}") for each in _SEEN))
    by_itself = {each.process for each in tables.events.of(Exited) if each.code == 0}
    found = sorted(zip(*columns(seen.where("IF(begin, NOT outcome, log)").select(*TRANSACTION, "begin")), strict=True))
    strange = [each for each in found if not each[-1]]
    for worker, incarnation, transaction, _ in strange[:_SHOWN]:
        yield f"transaction {transaction} of worker-{worker}.{incarnation} is in the log, but was never begun"
    if len(strange) > _SHOWN:
        yield counted(len(strange), "transaction|transactions in the log was|were never begun")
    for worker, incarnation, transaction, begun in found:
        if begun and (f"worker-{worker}", incarnation) in by_itself:
            yield f"no line says how transaction {transaction} of worker-{worker}.{incarnation} ended"


CHECK = Check(name="history", claim=CLAIM, run=_judge, needs=(NUMBERED_EVENTS, KNOWN_TRANSACTIONS))
