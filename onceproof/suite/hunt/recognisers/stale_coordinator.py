"""A broker that is cut off from the controllers answers for a transactional id that it no longer coordinates."""

from onceproof.harness.record.events import FaultTarget
from onceproof.harness.record.worker_transactions import COMMITTED, Transaction
from onceproof.suite.hunt.recogniser import (
    NEAR_S,
    OF_TRANSACTIONS,
    WRONG_STATE,
    Diagnosis,
    Known,
    Shown,
    StoredRun,
    Symptom,
)


def _was_cut_off(run: StoredRun, symptom: Symptom, at: float) -> bool:
    """Return whether a broker that had coordinated a symptom's producer could not reach the controllers at a time."""
    cuts = {each.id for each in run.plan.faults if getattr(each.spec, "links", "") in ("controllers", "nodes")}
    during = {each.id for each in run.faults if each.begin < at < each.end + NEAR_S}
    nodes = {each.node for each in run.events.of(FaultTarget) if each.node and each.fault in cuts & during}
    return any(symptom.concerns(run.coordinated_by(each)) for each in nodes)


def _refuses(run: StoredRun, symptom: Symptom) -> Shown:
    return symptom.met(WRONG_STATE) and _was_cut_off(run, symptom, symptom.last_at)


def _acknowledges(run: StoredRun, symptom: Symptom) -> Shown:
    """Return whether records are those of a commit that succeeded then, and that no coordinator has recorded."""
    if symptom.cls not in OF_TRANSACTIONS or symptom.node or not run.states:
        return False
    commits = (each for each in symptom.transactions if each.outcome == COMMITTED and each.outputs)
    return any(_was_cut_off(run, symptom, each.end) and not _is_recorded(run, each) for each in commits)


def _is_recorded(run: StoredRun, commit: Transaction) -> bool:
    own = run.producers_of(commit.source, commit)
    decisions = (each for each in run.states if each.producer in own and each.name == "PrepareCommit")
    return any(commit.begin < each.at < commit.end for each in decisions)


KNOWN = (
    Known(
        name="the stale coordinator",
        about="A broker that does not know that it is no longer the coordinator refuses a transaction, and the "
        "producer fails.",
        scenario="stale-coordinator",
        shown=_refuses,
        avoid=("cut off from: controllers", "transaction version: 2"),
        diagnosis=Diagnosis(
            expected="A broker that cannot confirm that it still coordinates answers with an error that is retried.",
            source="In 4.3.1, TransactionCoordinator.endTransaction (lines 863, 879 and 895) and "
            "handleVerifyPartitionsInTransaction (389 to 392) refuse from the cache, without a write that would fail.",
        ),
    ),
    Known(
        name="the stale commit",
        about="A broker that is no longer the coordinator acknowledges a commit, and the transaction is then aborted.",
        scenario="stale-commit",
        shown=_acknowledges,
        diagnosis=Diagnosis(
            expected="When a commit returns success, the records of its transaction become visible.",
            source="In 4.3.1, TransactionCoordinator.endTransactionWithTV1 (lines 584 to 586) answers a commit in the "
            "cached state CompleteCommit with success. It writes nothing, so it does not notice that it was replaced.",
        ),
    ),
)
