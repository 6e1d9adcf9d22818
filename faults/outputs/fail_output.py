"""Make an output of an application fail. The output can be a topic, a table, an HTTP endpoint or another store.

    [[faults]]
    name = "fail-output"
    output = "invoices"              # default: the first one
    mode = "outage"
    at_s = 3
    lasts_s = 35

`mode` is one of these:

    refused       each write is refused: with MESSAGE_TOO_LARGE, an error of the database, or the status 500
    outage        no write succeeds: the partitions have no leader, the database cannot be reached, or calls are reset
    answer-lost   one write takes effect and its connection is closed; for a table, that is a commit in doubt
    throttled     an HTTP endpoint answers 429
    slow          a call of an HTTP endpoint takes effect, and is answered after lasts_s
    items-refused every second document of a bulk call to Elasticsearch fails with 429, inside an answer 200
    killed        the run's PostgreSQL is killed, and started again after lasts_s

The fault hits the writes of all instances, and `lasts_s` counts from the first write that it hits. The failure ends
sooner if the application has given up on the write. That is assumed when an instance has ended, or when five seconds
have passed and every instance is committing offsets or transactions again. The fault ends when all instances have
recovered.

A SQLite table supports the modes `refused` and `outage`; the outage is a lock on the database. A table in your own
PostgreSQL supports the same two modes, by means of a trigger on the run's table. For a topic, the error applies to the
whole Produce request.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import ClassVar, Literal

from onceproof.faults import _shutdown
from onceproof.faults._cases import cell, for_outputs, plan
from onceproof.faults._recovery import Recovery, not_fired, then_recovers
from onceproof.faults.outputs._disturbance import Disturbed
from onceproof.faults.outputs._outputs import FAILS_FOR_S, OutputFaultSpec, failing
from onceproof.harness.context.fault import Case, FaultContext, Observed, Pipeline, PlannedFault, Scenario
from onceproof.harness.model.stores.databases import OF_THE_RUN, POSTGRESQL, SQLITE

_DELIVERY_TIMEOUT_S = 120  # the default of delivery.timeout.ms, after which a Java producer gives a record up
_PLANS = (
    ("answer-lost", 60, "answer-lost", "One write to SUBJECT took effect, and its response was lost."),
    ("throttle", 60, "throttled", "The endpoint SUBJECT answered 429 for some seconds."),
    ("slow-answer", 60, "slow", "A call of SUBJECT took effect, and was answered late."),
    ("refuse-items", 60, "items-refused", "Every second document of a bulk call was refused."),
    ("outage", 90, "outage", "No write to SUBJECT was possible for up to 35 s."),
)


class FailOutputSpec(OutputFaultSpec):
    """The keys of `fail-output`, in addition to those of `OutputFaultSpec` and `RecoverySpec`.

    - `mode`: `refused`, `outage`, `answer-lost`, `throttled`, `slow`, `items-refused` or `killed`, as described above.
    - `terminate`: whether all instances get SIGTERM after `lasts_s`, while their writes keep failing.
    """

    mode: Literal["refused", "outage", "answer-lost", "throttled", "slow", "killed", "items-refused"]
    terminate: bool = False
    _later_keys = (*OutputFaultSpec._later_keys, "terminate")

    @property
    def says(self) -> str:
        """The fault in words."""
        return f"{self.output or 'the first output'}: {self.mode}{', and SIGTERM' if self.terminate else ''}"

    def needs_postgresql(self, pipeline: Pipeline) -> str:
        """Return the key that needs PostgreSQL as a node of the cluster, with its value; empty if none does."""
        return f"mode: {self.mode}" if self.mode in self.sink(pipeline).traits.node_modes else ""

    def cuts_database(self, pipeline: Pipeline) -> str:
        """Return the key by which it acts on the links to the run's PostgreSQL, with its value; empty if none does."""
        return (
            f"mode: {self.mode}" if self.mode in ("outage", "answer-lost") and self.sink(pipeline).traits.node else ""
        )

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:
        """Return the key that this pipeline cannot have; empty if there is none."""
        if problem := super().unfit(pipeline, app=app):
            return problem
        sink = self.sink(pipeline)
        traits, modes = sink.traits, [each for each in sink.traits.modes if each != "held"]
        if not modes:
            return f"output: {sink.name}: the writes to a {traits.noun} cannot be made to fail; allowed: another output"
        if self.mode not in modes:
            return f"mode: {self.mode}; allowed for the {traits.noun} {sink.name}: {', '.join(modes)}"
        if self.mode in traits.node_modes and not traits.node:
            allowed = ", ".join(each for each in modes if each not in traits.node_modes)
            return f"mode: {self.mode}; allowed for a {traits.noun} that is not in {OF_THE_RUN}: {allowed}"
        return _shutdown.problem(self.mode) if self.terminate else ""


class FailOutput:
    """The writes to an output fail."""

    name: ClassVar = "fail-output"
    about: ClassVar = (
        "Makes a topic, table or HTTP endpoint refuse writes, become unavailable, or lose the response to a "
        "successful write."
    )
    params: ClassVar = FailOutputSpec
    needs: ClassVar = frozenset({"links"})
    missing = staticmethod(not_fired)

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield each failure that an output can have.

        Clients retry through the outage of a topic, so a quick battery leaves it out. In an exploration, a topic fails
        by the answers to Produce, and has cells of its own only beside other outputs.
        """
        pipeline = observed.pipeline
        for name, order, mode, does in _PLANS:
            failure = plan(name, order, failing(mode), suits=scenario.app is not None, does=does)
            failure = replace(failure, beside_sweep="none" if mode == "answer-lost" else "each")
            cases = for_outputs(failure, observed, lambda sink: mode in sink.traits.modes)  # noqa: B023
            if mode == "outage":
                cases = (replace(case, quick=None) if case.subject in pipeline.topics else case for case in cases)
                cases = _one_for_database(cases, scenario)
            yield from cases
        keys = failing("outage") | {"lasts_s": _DELIVERY_TIMEOUT_S + 10}
        does = "The topic SUBJECT took no write for longer than a Java producer retries by default."
        until_timeout = plan("outage@delivery-timeout", 236, keys, suits=pipeline.takes_calls, quick=None, does=does)
        yield from for_outputs(until_timeout, observed, lambda sink: sink.traits.log)
        keys = failing("outage") | _shutdown.KEYS
        does = "The instances got SIGTERM while their writes to SUBJECT kept failing."
        at_shutdown = for_outputs(
            plan("outage@shutdown", 233, keys, suits=scenario.app is not None, quick=None, does=does),
            observed,
            lambda sink: "outage" in sink.traits.modes,
            lambda part: part.guarantee != "at-most-once",
        )
        yield from _one_for_database(at_shutdown, scenario)
        for sink in (each for each in pipeline.sinks if observed.has_written(each.name)):
            for mode, lasts_s in FAILS_FOR_S.items() if len(pipeline.sinks) > 1 or not sink.traits.log else ():
                yield cell(f"output/{sink.name}", mode, {"output": sink.name, "mode": mode, "lasts_s": lasts_s})

    def inject(self, context: FaultContext, fault: PlannedFault[FailOutputSpec]) -> Recovery:
        """Begin to follow the history; the failure itself may have to wait for a write."""
        return Recovery(context, fault)

    @then_recovers
    def hold(self, context: FaultContext, fault: PlannedFault[FailOutputSpec], recovery: Recovery) -> str | None:
        """Let the writes fail, and wait for the recovery."""
        spec, sink = fault.spec, fault.spec.sink(context.names.pipeline)
        disturbed = Disturbed(recovery, [sink.name], spec.mode)
        disturbed.begin([sink])
        missing = disturbed.await_write()
        if missing is None and spec.mode != "answer-lost":
            recovery.await_giving_up(spec.lasts_s)
        if missing is None and spec.terminate:
            _shutdown.end_all(recovery)
        return missing


def _one_for_database(outages: Iterable[Case], scenario: Scenario) -> Iterator[Case]:
    """Skip all but one of the outages of tables in the run's own database, since each takes the whole of it out."""
    first = ""
    for case in outages:
        output = scenario.outputs.get(case.subject)
        is_ours = output and output.in_database_of_run and scenario.workload.database in (SQLITE, POSTGRESQL)
        if is_ours and first and not case.skipped:
            yield replace(case, skipped=f"the outage of {first} is that of the whole database, and so the same")
            continue
        if is_ours and case.suits and not case.skipped:
            first = case.subject
        yield case


FAULT = FailOutput()
