"""Decides from the history whether a run is vacuous: whether it could not have shown what it claims.

Each fault that is not `optional` must have been injected, must have had its effect (`Witness`), and must have been
healed. A transaction must have been committed between injection and heal, if the fault lasts long enough, and another
one after the heal. The scenario may require a number of transactions that are open at each injection, and it requires a
number of acknowledged inputs. An aged cluster must have been seen to age.
(`verifiers/checks/readers.py` checks that the live observer read records.)

An application decides itself how soon it recovers, so it need not commit before the heal. If it hangs or crashes for
good, the run is `stalled` or a `workload-error`, and its missing commits are not reported again here. The same holds
for a built-in pipeline that stalls after a power failure has taken acknowledged records: a lost marker in
`__consumer_offsets` blocks its group for good, and that is the fault's effect.

A fault still waits up to 80 s for such a commit of an application. A plan for which the seed drew no fault is not
vacuous.
"""

from onceproof.harness.context.fault import SelfTimed, Witness, fault
from onceproof.harness.judge.power_failures import unprotected
from onceproof.harness.model.plans.plan import Plan, PlannedFault
from onceproof.harness.model.spec import FaultSpec
from onceproof.harness.record.events import (
    AgeingAwaited,
    Began,
    Exited,
    FaultBegins,
    FaultFailed,
    FaultHealed,
    FaultInjected,
    FaultMissed,
    FaultNotDone,
    FaultTarget,
    FaultWitnessed,
    Finished,
    Noted,
    Outcome,
    Stalled,
    Started,
    WorkloadFailed,
)
from onceproof.harness.record.events.of_faults import TOO_FEW_BROKERS
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import Reason

# A fault that lasts at least this long must have a commit between injection and heal.
_LASTS_LONG_S = 3.0


def witnessed(plan: Plan, events: Events) -> list[FaultWitnessed]:
    """Ask the code of each fault by file whether it had its effect, for the history of a run at its end.

    Faults by entry point are asked whenever the run is judged.
    """
    found = []
    for planned in (each for each in plan.faults if ":" in each.name):
        kind = fault(planned.name)
        try:
            missing = kind.missing(planned, events) if isinstance(kind, Witness) else None
        except (Exception, SystemExit) as error:  # code of the user
            missing = f"{planned.name} cannot say whether it had its effect: {type(error).__name__}: {error}"[:300]
        found.append(FaultWitnessed(fault=planned.id, missing=missing, self_timed=isinstance(kind, SelfTimed)))
    return found


def vacuous(plan: Plan, events: Events) -> list[Reason]:
    """Return every reason for which the run is vacuous; none if it is not."""
    found: list[tuple[str, str]] = []
    if plan.has_load and events.first(Outcome, type="ok") is None and not _halted(plan, events):
        found.append(("never-committed", "no worker ever committed"))
    if plan.scenario.cluster.aged and not _halted(plan, events):
        awaited = events.first(AgeingAwaited)
        unseen = plan.scenario.cluster.aged if awaited is None else awaited.unseen
        found += [("not-aged", f"the scenario asks for an aged cluster, but no {each} was seen") for each in unseen]
    least = plan.scenario.workload.records
    for each in events.of(Finished, source="generator") if plan.has_load else ():
        if (each.acknowledged or 0) < least:
            found.append(("too-few-inputs", f"only {each.acknowledged} of at least {least} inputs were acknowledged"))
        if any(load.aborted for load in plan.scenario.loads.values()) and not each.bait:
            found.append(("no-bait", "no input was aborted, although the scenario asks for bait"))
    of_faults = [reason for planned in plan.faults for reason in _of_fault(planned, plan, events)]
    return [*of_faults, *(Reason(kind="vacuous", code=code, says=says) for code, says in found)]


def _of_fault(planned: PlannedFault[FaultSpec], plan: Plan, events: Events) -> list[Reason]:
    if planned.spec.optional and events.first(FaultFailed, fault=planned.id) is None:
        return []
    begun, healed = (events.first(kind, fault=planned.id) for kind in (FaultBegins, FaultHealed))
    first_at, last_at = begun.at if begun else None, healed.at if healed else None
    return [
        Reason(kind="vacuous", code="fault-not-shown", says=says, first_at=first_at, last_at=last_at)
        for says in not_shown(planned, plan, events)
    ]


def not_shown(planned: PlannedFault[FaultSpec], plan: Plan, events: Events) -> list[str]:
    """Return what the history does not show of a fault, be it `optional` or not; nothing if it took effect."""
    injected, healed = (events.first(kind, fault=planned.id) for kind in (FaultInjected, FaultHealed))
    if injected is None:
        ended = events.first(FaultNotDone, fault=planned.id)
        return [f"fault {planned.id} never happened: {ended.reason if ended else 'the run ended before it'}"]
    problems = []
    missing = _missing(planned, events)
    if missing:
        problems.append(missing)
    elif cut_short := events.first(FaultMissed, fault=planned.id):
        problems.append(f"it was cut short: {cut_short.reason}")
    if healed is None:
        return [f"fault {planned.id}: {says}" for says in [*problems, "it was never healed"]]
    if planned.traits.sweeps:  # each of its trials has waited for the program
        return [f"fault {planned.id}: {says}" for says in problems]
    commits = events.tally.commits
    own_workers = plan.scenario.app is None
    if (
        own_workers
        and must_commit_under(planned, plan, events)
        and not any(injected.at < at < healed.at for at in commits)
    ):
        problems.append("no transaction was committed while it lasted")
    is_blocked = events.first(Stalled) and any(each.fault == planned.id for each in unprotected(events))
    if not any(at > healed.at for at in commits) and not _halted(plan, events) and not is_blocked:
        problems.append("no transaction was committed after it was healed")
    problems += _not_running(planned, events)
    if plan.scenario.app is not None and not planned.traits.before_load and not _is_bystander(planned, plan, events):
        problems += _idle(planned, injected.at, events)
    problems += _too_few_open(planned, plan.scenario.expect.open_transactions_at_fault, events)
    return [f"fault {planned.id}: {says}" for says in problems]


def _halted(plan: Plan, events: Events) -> bool:
    """Return whether the history says already that an application has stopped committing."""
    return plan.scenario.app is not None and bool(events.first(WorkloadFailed) or events.first(Stalled))


def _worker_hit(planned: PlannedFault[FaultSpec], events: Events) -> str:
    """Return the worker that a fault was aimed at, as `worker-0`; empty if it was aimed at none."""
    target = events.first(FaultTarget, fault=planned.id)
    return target.role if target is not None and target.role.startswith("worker-") else ""


def _not_running(planned: PlannedFault[FaultSpec], events: Events) -> list[str]:
    """Return a message if the fault was aimed at a worker that did not run, such as one that was killed before."""
    worker, begins = _worker_hit(planned, events), events.first(FaultBegins, fault=planned.id)
    if not worker or begins is None:
        return []
    last = [each for kind in (Started, Exited) for each in events.of(kind, source=worker) if each.at < begins.at]
    if isinstance(max(last, key=lambda each: each.at, default=None), Exited):
        return [f"{worker} was not running when it was injected"]
    return []


def _is_bystander(planned: PlannedFault[FaultSpec], plan: Plan, events: Events) -> bool:
    """Return whether the fault hit a program of a system that reads and writes nothing, and so never commits."""
    app = plan.scenario.app
    worker = _worker_hit(planned, events)
    if app is None or not app.stages or not worker or events.first(Outcome, source=worker):
        return False
    number = app.schedule[int(worker.removeprefix("worker-")) % len(app.schedule)]
    stage = list(app.stages.values())[number]
    return any(load.samples for load in plan.scenario.loads.values()) and not (stage.reads or stage.writes)


def _idle(planned: PlannedFault[FaultSpec], injected: float, events: Events) -> list[str]:
    """Return a message if the fault hit an instance of an application that had not committed anything before.

    It may still have been joining its group, or restoring its state, also after it was started again. A later
    incarnation is past that when it has begun a transaction.
    """
    worker = _worker_hit(planned, events)
    if not worker:
        return []
    before = {each.incarnation for each in events.each(Outcome, source=worker, type="ok") if each.at < injected}
    working = before | {each.incarnation for each in events.each(Began, source=worker) if each.at < injected}
    if before and _newest(worker, injected, events) in (None, *working):
        return []
    return [f"{worker} had not committed any transaction before it"]


def _newest(role: str, at: float, events: Events) -> int | None:
    started = [each.incarnation for each in events.of(Started, source=role) if each.at < at]
    return started[-1] if started else None


def _missing(planned: PlannedFault[FaultSpec], events: Events) -> str | None:
    """Return the effect of a fault that the history does not show, in words; None if it shows it."""
    if ":" not in planned.name:
        kind = fault(planned.name)
        try:
            return kind.missing(planned, events) if isinstance(kind, Witness) else None
        except LookupError as error:  # an event is missing that the fault has always written
            return str(error)
    told = events.first(FaultWitnessed, fault=planned.id)
    return told.missing if told else f"the history does not say whether {planned.name} had its effect"


def _self_timed(planned: PlannedFault[FaultSpec], events: Events) -> bool:
    if ":" not in planned.name:
        return isinstance(fault(planned.name), SelfTimed)
    told = events.first(FaultWitnessed, fault=planned.id)
    return told is not None and told.self_timed


def must_commit_under(planned: PlannedFault[FaultSpec], plan: Plan, events: Events) -> bool:
    """Return whether a transaction must be committed between the injection of a fault and its heal."""
    if not plan.scenario.expect.commit_under_fault or planned.spec.from_start or _self_timed(planned, events):
        return False
    target = events.first(FaultTarget, fault=planned.id)
    role = "" if target is None else target.role
    # No worker can commit while a fault affects the only one, or the database to which all of them write.
    alone = role == "database" or (plan.scenario.workload.workers == 1 and role.startswith("worker-"))
    alone |= events.first(Noted, fault=planned.id, what=TOO_FEW_BROKERS) is not None
    refused = plan.scenario.app is not None and planned.traits.refuses_writes
    return planned.spec.lasts_s >= _LASTS_LONG_S and not (alone or refused or planned.traits.stops_commits)


def _too_few_open(planned: PlannedFault[FaultSpec], wanted: int, events: Events) -> list[str]:
    if not wanted:
        return []
    begins = events.first(FaultBegins, fault=planned.id)
    found = begins.open_transactions if begins else None
    if found is None:
        return ["the cluster did not report the open transactions when it was injected"]
    if len(found) < wanted:
        return [f"only {len(found)} of at least {wanted} transactions were open when it was injected"]
    return []
