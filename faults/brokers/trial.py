"""Let a broker fail at one request of a transaction, an offset commit or a share acknowledgement.

    [[faults]]
    name = "broker-trial"
    trial = "commit at the last epoch: move the transaction coordinator after EndTxn"
    at_s = 0

It needs a built-in workload with one worker and one partition. The trial `commit: no fault` lists the requests that
there are. [The sweep of brokers](broker-sweep.md) explains the names. The fault ends when all replicas are in sync, and
the worker has committed again.
"""

import time
from collections.abc import Mapping
from contextlib import ExitStack
from typing import Annotated, ClassVar

from pydantic import field_validator, model_validator

from onceproof.faults.brokers import _roles
from onceproof.faults.brokers._trial_course import FIRST_STOP, Course
from onceproof.harness.context import settled
from onceproof.harness.context.fault import (
    DeadlineError,
    Events,
    FaultContext,
    FaultSpec,
    FaultTraits,
    Key,
    Pipeline,
    PlannedFault,
    Undo,
    When,
    topology,
)
from onceproof.harness.model.plans import broker_trials
from onceproof.harness.model.plans.broker_trials import BrokerTrial
from onceproof.harness.record.events import BrokerTrialEnded, Outcome

_IN_SYNC_DEADLINE_S = 60.0
_COMMIT_DEADLINE_S = 20.0


class BrokerTrialSpec(FaultSpec):
    """The keys of `broker-trial`.

    - `trial`: the name of the trial, as the write-up of a hunt lists it.
    - `log_records`: how many records a loading coordinator has to load. By default, they are enough for one request to
      meet the loading.
    """

    trial: Annotated[str, Key(max_length=300)]
    log_records: Annotated[int, Key(ge=1, le=10_000_000)] | None = None

    @field_validator("trial")
    @classmethod
    def _is_a_trial(cls, name: str) -> str:
        return broker_trials.parse(name).name

    @model_validator(mode="after")
    def _starts_in_time(self) -> "BrokerTrialSpec":
        if self.when or self.from_start:
            raise ValueError("when, from_start: the trial stops the worker itself; allowed: at_s, after")
        if self.parsed.state == "in a new topic" and (self.at_s != 0 or self.after is not None):
            raise ValueError("at_s: a topic is new only before the first write; allowed: at_s = 0, without `after`")
        if self.log_records and self.parsed.state != "with a loading coordinator":
            raise ValueError("log_records: no coordinator loads in this trial; allowed: with a loading coordinator")
        return self

    @property
    def parsed(self) -> BrokerTrial:
        """The trial of that name."""
        return broker_trials.parse(self.trial)

    @property
    def stops(self) -> Mapping[str, When]:
        """The worker waits before its first write if the topic is to be new."""
        first = When(worker=_roles.WORKER, phase="begun", count=1)
        return {FIRST_STOP: first} if self.parsed.state == "in a new topic" else {}

    def unfit(self, pipeline: Pipeline, *, app: bool) -> str:
        """Return what this pipeline lacks for the trial; empty if it lacks nothing."""
        trial, roles = self.parsed, _roles.of_pipeline(pipeline)
        is_simple = len(pipeline.sinks) == 1 and not pipeline.outside_kafka and pipeline.sources[0].partitions == 1
        if app or not is_simple or pipeline.wiring.transactional_id_scope != "worker":
            return (
                f"name: {self.name}; allowed only for a built-in workload that copies one partition to one topic, "
                "such as copy, produce or share with partitions = 1"
            )
        if lacking := sorted(trial.roles.difference(roles)):
            allowed = f"requests and faults of {', '.join(roles)}"
            return f"trial: this workload does not use {lacking[0]}, which the trial involves; allowed: {allowed}"
        if trial.state == "at the last epoch" and not pipeline.claim.transactional:
            return f"trial: {trial.state}; allowed only for a workload with transactions"
        if trial.times_out and not (pipeline.claim.transactional or pipeline.share_stages):
            return "trial: a time-out; allowed only for a workload with transactions or a share group"
        return ""


class BrokerFails:
    """A broker is killed, loses a role or loses its response, at one request."""

    name: ClassVar = "broker-trial"
    about: ClassVar = "Kills a broker, moves its role or loses its response, at one named request of a transaction."
    params: ClassVar = BrokerTrialSpec
    needs: ClassVar = frozenset({"links", "node-links", "nodes", "settings", "transaction-state"})

    def traits(self, _spec: BrokerTrialSpec, /) -> FaultTraits:
        """Return that the requests between brokers must be those of one worker."""
        return FaultTraits(one_worker=True)

    def wired(self, spec: BrokerTrialSpec) -> list[str]:
        """Return the links that must lead through the request proxy."""
        of_metadata = topology.to_controllers() if spec.parsed.state == "in a new topic" else []
        from_brokers = [link for link in of_metadata if link.startswith("broker")]
        return [*topology.worker_links(_roles.WORKER), *topology.among_brokers(), *from_brokers]

    def inject(self, context: FaultContext, _fault: PlannedFault[BrokerTrialSpec]) -> Undo:
        """Do nothing yet. Raises DeadlineError if the run has not recovered from an earlier trial."""
        if earlier := context.history.events().first(BrokerTrialEnded, recovered=False):
            raise DeadlineError(f"it was skipped, since the run has not recovered from fault {earlier.fault}")
        return lambda: None

    def hold(self, context: FaultContext, fault: PlannedFault[BrokerTrialSpec], _undo: Undo) -> None:
        """Run the trial, wait for the recovery, and record both."""
        began = time.monotonic()
        stuck = ""
        with ExitStack() as undo:
            course = Course(context, fault, fault.spec.parsed, undo, log_records=fault.spec.log_records)
            try:
                course.run()
            except DeadlineError as error:
                context.check_aborted()
                stuck = str(error)
            requests = [request.name for request in course.requests()]
        context.note(
            BrokerTrialEnded(
                fault=fault.id,
                trial=fault.spec.trial,
                requests=requests,
                missed=course.missed if course.has_begun else f"its situation did not come about: {stuck}",
                recovered=_recovers(context, is_stuck=bool(stuck)),
                seconds=round(time.monotonic() - began, 1),
            )
        )

    def missing(self, fault: PlannedFault[BrokerTrialSpec], events: Events) -> str | None:
        """Return a message unless the fault has struck at its request, in its situation."""
        ended = events.first(BrokerTrialEnded, fault=fault.id)
        return (ended.missed or None) if ended else "the trial did not end"


def _recovers(context: FaultContext, *, is_stuck: bool) -> bool:
    """Wait until all replicas are in sync and the worker commits. Whether it has stalled is for the verdict to say."""
    since = len(context.history)
    try:
        settled.await_in_sync(context, "all replicas to be in sync", deadline_s=_IN_SYNC_DEADLINE_S)
        context.wait(
            "the worker to commit again",
            Outcome,
            lambda event: event.type == "ok",
            deadline_s=context.workers.transaction_timeout_s if is_stuck else context.patient(_COMMIT_DEADLINE_S),
            since=since,
        )
    except DeadlineError:
        return False
    return True


FAULT = BrokerFails()
