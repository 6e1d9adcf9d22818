"""Pause a worker with SIGSTOP until its time-outs have passed, and then resume it as a zombie.

    [[faults]]
    name = "zombie"
    when = { worker = 0, phase = "produced", count = 20 }
    past = ["session"]               # default; "transaction": the coordinator has aborted its transaction
    fenced = "generation"            # or "epoch", "either", "any", or "never"; an application may leave it out
    lasts_s = 60                     # default: deadline for each of the time-outs to take effect

The worker is resumed when every time-out in `past` has taken effect. For `session`, that is when the group has given
its partitions to other workers. For `transaction`, it is when the coordinator has aborted its open transaction.
`fenced` says what must then happen to the worker:

- `generation`: the worker's session has expired before it sent its offsets. A successor has committed on its
  partitions, and the worker's offsets are refused with an abortable error (KIP-447).
- `epoch`: the worker's transaction has timed out, or a successor has initialised the same transactional id. The
  producer epoch was raised, so the worker's requests are refused with a fatal error (KIP-98).
- `either`: the worker is fenced by generation or by epoch. Use this if other faults may delay the worker until its
  transaction has timed out too.
- `any`: this is like `either`, but the client may also abort the transaction itself, after its own time-out.
- `never`: the worker is not fenced, which happens in three cases. If it had already sent its offsets, the successor
  must wait for them (KIP-447), and the zombie's commit succeeds. If it had already committed, it just joins its group
  again. If its client sends offsets without a generation, the successor commits, and then the zombie commits the same
  inputs again.

If anything else happens to the worker, the run is vacuous. If you do not set `fenced`, it is enough that the time-outs
take effect. For an application, onceproof reads the time-outs from its requests, and adds `lasts_s` to them.
"""

import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Annotated, Any, ClassVar, Literal

from pydantic import model_validator

from onceproof.faults._cases import at, for_services, past_session, plan
from onceproof.faults.workers._fencing import Fenced, not_fenced
from onceproof.faults.workers._takeover import await_takeover
from onceproof.harness.cluster.admin_api.admin import AdminError
from onceproof.harness.cluster.admin_api.described import Member
from onceproof.harness.context.fault import (
    OPEN_PHASES,
    QUICK_WAIT_MAX_S,
    Case,
    Chance,
    Events,
    FaultContext,
    FaultSpec,
    Key,
    Observed,
    PlannedFault,
    Scenario,
    Undo,
    When,
    until,
)
from onceproof.harness.model.stores.databases import SQLITE
from onceproof.harness.record.events import FaultInjected, FaultTarget, Outcome, ZombieLate

# The phases at which its offsets are pending.
_SENT = ("offsets-sent", "before-commit")
_ASSIGNED_DEADLINE_S = 10.0
# For so long a successor asks in vain for offsets that are pending.
_PENDING_S = 1.0

_PLANS = {"produced": ["session"], "before-commit": ["transaction"], "offsets-sent": ["session", "transaction"]}
_PLANNED_WAIT_MAX_S = 120  # a battery pauses no instance for longer than this to let its transaction time out


class ZombieSpec(FaultSpec):
    """The keys of `zombie`.

    - `when`: the worker to pause, and the phase and transaction at which that happens. This key is required.
    - `past`: the time-outs that must take effect before the worker resumes: `session` (default), `transaction` or both.
      `transaction` needs a phase with an open transaction: `produced`, `offsets-sent` or `before-commit`.
    - `fenced`: how the worker must be fenced: by its group `generation`, by its producer `epoch`, by `either` of the
      two, or in `any` way that keeps it from committing. `never` means that it must not be fenced. By default, nothing
      is required.
    - `lasts_s`: how many seconds to wait for each time-out to take effect.
    - `skip_session`: whether an application's instance is removed from its group at once, without waiting for its
      session to expire. Its client then does not know from its own clock that the session has ended.
    """

    when: When
    past: Annotated[tuple[Literal["session", "transaction"], ...], Key(min_length=1, strict=False)] = ("session",)
    fenced: Fenced | Literal["any", "never"] | None = None
    lasts_s: Annotated[float, Key(gt=0, le=600)] = 60.0
    skip_session: bool = False

    @model_validator(mode="after")
    def _has_a_transaction(self) -> "ZombieSpec":
        if "transaction" in self.past and self.when.phase not in OPEN_PHASES:
            raise ValueError(f"past: no transaction is open at {self.when.phase}; allowed: {', '.join(OPEN_PHASES)}")
        return self

    @property
    def pending(self) -> bool:
        """Whether the worker's offsets are sent and still pending when it is resumed."""
        return self.fenced == "never" and self.when.phase in _SENT


class Zombie:
    """A worker is stopped past its time-outs and then resumed."""

    name: ClassVar = "zombie"
    about: ClassVar = (
        "Pauses a worker until its time-outs have passed, and resumes it after its group or coordinator has given up "
        "on it."
    )
    params: ClassVar = ZombieSpec
    needs: ClassVar = frozenset({"transaction-state"})

    def cases(self, scenario: Scenario, observed: Observed, /) -> Iterator[Case]:
        """Yield a pause past the session, one past the transaction's time-out, and one past both.

        Our own workers must be fenced; an application may deal with that in any way.
        """
        timeouts_s = {"session": observed.session_s, "transaction": observed.transaction_s}
        for phase, past in _PLANS.items():
            keys = {"when": at(phase), "past": past} | ({} if scenario.app else {"fenced": "any"})
            expires_s, skipped = observed.transaction_s * ("transaction" in past), ""
            if "session" in past and not observed.in_group:
                skipped = "it is not a member of any group"
            elif scenario.app and expires_s > _PLANNED_WAIT_MAX_S:
                skipped = f"its transactions time out only after {expires_s:g} s"
            quick = past_session(scenario) if "session" in past and expires_s <= QUICK_WAIT_MAX_S else None
            waits_s = max(timeouts_s[each] for each in past)
            does = f"An instance was paused at the phase {phase} until it had been given up, and then went on."
            zombie = plan(f"zombie@{phase}", 120, keys, skipped=skipped, quick=quick, waits_s=waits_s, does=does)
            yield from for_services(zombie, observed)

    def inject(self, context: FaultContext, fault: PlannedFault[ZombieSpec]) -> Undo:
        """Stop the worker; the returned function resumes it.

        Raises DeadlineError when the worker has no partition for ten seconds, where it must be seen to lose one.
        """
        worker = fault.spec.when.worker
        context.note_worker(fault.id, worker, partitions=self._assigned(context, fault.spec))
        context.workers.pause(worker)
        return lambda: context.workers.resume(worker)

    def hold(self, context: FaultContext, fault: PlannedFault[ZombieSpec], _undo: Undo) -> None:
        """Wait until the group, the coordinator or both have given the worker up.

        Raises DeadlineError when one of that takes longer than `lasts_s`.
        """
        spec = fault.spec
        target = context.history.events().the(FaultTarget, fault=fault.id)
        successor = ""
        if "session" in spec.past and context.plan.scenario.app is None:
            successor = self._succeeded(context, spec, set(target.partitions or ()))
        elif "session" in spec.past:
            successor = await_takeover(
                context,
                spec.when.worker,
                deadline_s=spec.lasts_s,
                commit=not spec.pending,
                skip_session=spec.skip_session,
            )
            context.aborted.wait(_PENDING_S if spec.pending else 0)
        state = self._timed_out(context, spec) if "transaction" in spec.past else ""
        context.note(ZombieLate(fault=fault.id, successor=successor, state=state))

    def _succeeded(self, context: FaultContext, spec: ZombieSpec, lost: set[int]) -> str:
        """Return the worker that has committed on the zombie's partitions.

        A zombie that was stopped during a rebalance had none; then it is any worker of the group that commits after the
        zombie has left it. Empty when the zombie's offsets are pending, since no successor can commit before they are
        decided.
        """
        worker, names, since = spec.when.worker, context.names, len(context.history)
        if lost:
            until(
                f"the group to give the partitions of worker-{worker} to others: {sorted(lost)}",
                lambda: lost <= self._partitions(context, worker, of_others=True),
                deadline_s=spec.lasts_s,
            )
        else:
            until(
                f"worker-{worker} to be removed from its group",
                lambda: not any(context.workers.is_member(worker, each) for each in self._members(context, worker)),
                deadline_s=spec.lasts_s,
            )
            since = len(context.history)
        if spec.pending:
            context.aborted.wait(_PENDING_S)
            return ""

        def succeeds(event: Outcome) -> bool:
            other = event.worker != worker and names.read_by(event.worker) == names.read_by(worker)
            return other and (_commits(event, lost) if lost else event.type == "ok")

        where = f"on one of {sorted(lost)}" if lost else "in its group"
        commit = context.wait(f"a successor's commit {where}", Outcome, succeeds, deadline_s=spec.lasts_s, since=since)
        return commit.source

    def _timed_out(self, context: FaultContext, spec: ZombieSpec) -> str:
        """Return the state of the worker's transaction after the coordinator has ended it.

        A broker without DescribeTransactions is given the time-out and its interval of clean-ups.
        """
        name = context.workers.transactional_id(spec.when.worker)
        due = time.monotonic() + context.workers.transaction_timeout_s + context.cluster.cleanup_s

        def ended() -> str:
            try:
                found = context.cluster.admin.transaction(name)
            except AdminError as error:
                if not error.is_unsupported:
                    raise
                return "past its time-out" if time.monotonic() > due else ""
            return "" if found.open else found.state

        what, own_s = f"the coordinator to abort the open transaction of {name}", context.workers.transaction_timeout_s
        return until(what, ended, deadline_s=spec.lasts_s + own_s, abort=context.check_aborted)

    def draw(self, chance: Chance) -> Mapping[str, Any] | None:
        """Return keys that stop a worker before it sends its offsets, or None if every worker is already hit.

        It is to be fenced past its session, or by epoch past both time-outs. Past its session, other faults of the
        period decide whether that is by generation or by epoch. If workers have no transactional id of their own, it is
        fenced past its session, in whichever way. If no group assigns the partitions, only the transaction's time-out
        counts.

        A zombie that has written to SQLite holds its only lock, so no successor could commit. A worker is stopped
        before it writes. When an application writes is not known, so it gets no zombie.
        """
        if chance.workload.share_stages or (not chance.grouped and not (chance.epochs and chance.expires)):
            return None  # nothing fences it
        worker = chance.worker()
        if worker is None:
            return None
        ways: Sequence[tuple[list[str], str | None]]
        if chance.scenario.app is not None:
            ways = [(["session"], None)]
        elif not chance.grouped:
            ways = [(["transaction"], "epoch")]
        elif chance.epochs:
            ways = [(["session"], "either"), (["session", "transaction"], "epoch")][: 1 + chance.expires]
        else:
            ways = [(["session"], "any")]
        past, fenced = chance.dice.choice(ways)
        app, phase = chance.scenario.app, "produced"
        if chance.scenario.workload.database == SQLITE:
            if app is not None and app.names_database:
                return None
            if app is None and chance.workload.outside_kafka:
                # Only a position in the database fences it. With one in the group, it commits what it has deduplicated.
                phase, fenced = "begun", fenced if chance.workload.in_database else None
        return {"when": chance.at(worker, phase), "past": past, "fenced": fenced}

    def missing(self, fault: PlannedFault[ZombieSpec], events: Events) -> str | None:
        """Return a message unless the worker was given up and then fenced, or not fenced, as claimed."""
        spec = fault.spec
        worker, target = spec.when.worker, events.the(FaultTarget, fault=fault.id)
        late = events.first(ZombieLate, fault=fault.id)
        if late is None:
            return f"worker-{worker} was never considered dead by its group or coordinator"
        if spec.fenced is None:
            return None
        own = events.each(Outcome, process=(f"worker-{worker}", target.incarnation))
        after = [each.type for each in own if each.at > late.at]
        if spec.fenced == "any":
            return f"worker-{worker} committed its transaction after it was resumed" if after[:1] == ["ok"] else None
        if spec.fenced != "never":
            return not_fenced(spec.fenced, target, late.at, events)
        if "ok" not in after:
            return f"worker-{worker} did not commit after it was resumed"
        lost, stopped = set(target.partitions or ()), events.the(FaultInjected, fault=fault.id).at
        early = (each for each in events.each(Outcome) if stopped < each.at < late.at)
        if spec.pending and any(_commits(each, lost) and each.worker != worker for each in early):
            return f"a successor of worker-{worker} committed before the pending offsets were decided"
        return None

    def _assigned(self, context: FaultContext, spec: ZombieSpec) -> list[int]:
        """Return the partitions that the group has assigned to the worker, in order.

        A worker without partitions, as during a rebalance, cannot be seen to lose them. Where no fencing error will
        show that it was a zombie, this waits for an assignment. Raises DeadlineError after ten seconds.
        """
        worker = spec.when.worker

        def assigned() -> list[int]:
            return sorted(self._partitions(context, worker, of_others=False))

        if spec.fenced != "never" or "session" not in spec.past:
            return assigned()
        return until(f"worker-{worker} to have a partition of its group", assigned, deadline_s=_ASSIGNED_DEADLINE_S)

    def _partitions(self, context: FaultContext, worker: int, *, of_others: bool) -> set[int]:
        """Return the partition indexes of a worker, or of the other members of its group, of the topics they read."""
        pipeline = context.names.pipeline
        read = pipeline.reads(pipeline.stage_of(worker))
        if context.plan.scenario.app is not None:
            held = context.workers.assignments(pipeline.stage_of(worker))
            theirs = (partitions for each, partitions in held.items() if (each == worker) != of_others)
            return {read[topic] + partition for each in theirs for topic, partition in each if topic in read}
        return {
            read[topic] + partition
            for member in self._members(context, worker)
            if context.workers.is_member(worker, member) != of_others
            for topic, partition in member.partitions
            if topic in read
        }

    @staticmethod
    def _members(context: FaultContext, worker: int) -> list[Member]:
        """Return the members of the worker's group."""
        group, _ = context.names.read_by(worker)
        return context.cluster.patient_admin.members(group)


def _commits(event: Outcome, partitions: set[int]) -> bool:
    """Whether the event is a successful commit of inputs from one of these partitions."""
    return event.type == "ok" and bool(partitions & set(map(int, event.sources)))


FAULT = Zombie()
