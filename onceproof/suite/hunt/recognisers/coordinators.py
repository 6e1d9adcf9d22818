"""Coordinators that fail a request, or cannot do their work."""

from onceproof.report import node_errors
from onceproof.suite.hunt.recogniser import NEAR_S, Diagnosis, FixedSpec, Known, Shown, StoredRun, Symptom

_ACTIVE_BEFORE_LOADED = r"Ignored load completion from __consumer_offsets-\d+ because context is in ACTIVE state"


def _commit_after_timeout(run: StoredRun, symptom: Symptom) -> Shown:
    timeout_s = run.plan.scenario.workload.transaction_timeout_ms / 1000
    expired = any(each.asked and each.end - each.begin > timeout_s for each in symptom.transactions)
    return expired and symptom.failed("commit", "INVALID_TXN_STATE")


def _commit_during_fence(_: StoredRun, symptom: Symptom) -> Shown:
    """Kafka 4.2.0 names the current state where the new one belongs, so there the request tells that it was an end."""
    state = "prepare_?commit|ongoing" if symptom.thrown and symptom.thrown.api == "END_TXN" else "prepare_?commit"
    words = f"(?i)to ({state}) while it already a pending state prepare_?epoch_?fence"
    return symptom.threw("IllegalStateException", words)


def _abort_while_completing(run: StoredRun, symptom: Symptom) -> Shown:
    """Return whether an abort was fenced while the coordinator still had the state of the transaction before it."""
    if not symptom.failed("abort", "PRODUCER_FENCED"):
        return False
    own = [each for each in run.states if each.producer in symptom.producers]
    before = [each for each in own if each.at < symptom.first_at]
    opened = any(symptom.first_at < it.at < symptom.last_at and not it.name.startswith("Complete") for it in own)
    return not opened and any(each.name.startswith("Prepare") for each in before[-1:])


def _unreadable_markers(run: StoredRun, symptom: Symptom) -> Shown:
    """Return whether it is the failure of a WriteTxnMarkers, or waits for a transaction whose markers are still due."""
    failed = [
        each for each in run.errors if each.unreadable and each.matches(each.exception, "(?i)write_?txn_?markers")
    ]
    if symptom.kind != "stall" or not failed:
        return symptom.thrown in failed
    return symptom.concerns([each.producer for each in run.last_states() if each.name.startswith("Prepare")])


def _group_log_unloadable(_: StoredRun, symptom: Symptom) -> Shown:
    return symptom.threw("IllegalStateException", "Cannot (set|remove) the epoch")


def _active_before_loaded(run: StoredRun, symptom: Symptom) -> Shown:
    """Return whether a group coordinator was active before its load had ended, between an output and its duplicate."""
    if symptom.cls != "duplicate" or not symptom.transactions:
        return False
    times = node_errors.times_of(run.path, _ACTIVE_BEFORE_LOADED, run.logs.began)
    return any(symptom.first_at < at < symptom.last_at + NEAR_S for at in times)


def _high_watermark_of_follower(_: StoredRun, symptom: Symptom) -> Shown:
    words = "Execution of HighWatermarkUpdate failed due to (New committed offset|No in-memory snapshot)"
    return any(symptom.threw(each, words) for each in ("IllegalStateException", "RuntimeException"))


KNOWN = (
    Known(
        name="KAFKA-20785",
        about="If a commit arrives after the coordinator has timed the transaction out, the producer gets a fatal "
        "error.",
        scenario="late-commit",
        shown=_commit_after_timeout,
    ),
    Known(
        name="the commit during a fence",
        about="A commit that arrives while the coordinator is aborting a timed-out transaction fails with "
        "UNKNOWN_SERVER_ERROR.",
        shown=_commit_during_fence,
        diagnosis=Diagnosis(
            expected="A commit that races the time-out succeeds, or is told to retry, or that it is fenced.",
            source="In 4.3.1, TransactionCoordinator.abortTimedOutTransactions releases its lock between lines 1051 "
            "and 1056. endTransaction (841; 565 for version 1) lets a commit pass the pending PrepareEpochFence, and "
            "TransactionMetadata.prepareTransitionTo (319 to 321) throws.",
        ),
    ),
    Known(
        name="the fenced abort",
        about="If the coordinator moves while it completes a transaction, the producer is fenced when it aborts the "
        "next one.",
        fixed=(FixedSpec(transaction_version=(0, 1)),),
        shown=_abort_while_completing,
        diagnosis=Diagnosis(
            expected="The abort of a producer with the current epoch gets CONCURRENT_TRANSACTIONS or NOT_COORDINATOR.",
            source="In 4.3.1, TransactionCoordinator.endTransaction (lines 802 and 841 to 849) accepts only the "
            "previous epoch in PrepareCommit, unless a transition is pending. TransactionStateManager (756) clears "
            "that when the write of CompleteCommit fails, which is probably how the state arises.",
        ),
    ),
    Known(
        name="KAFKA-20322",
        about="An upgraded coordinator sends markers in a version that the other brokers cannot read.",
        fixed=(FixedSpec(kafka="!=4.2.0"),),
        shown=_unreadable_markers,
        avoid=("theme: upgrade",),
    ),
    Known(
        name="KAFKA-20634",
        about="A group coordinator that has become a follower wrongly applies its successor's high watermark.",
        fixed=(FixedSpec(kafka=">=4.3.1"),),
        shown=_high_watermark_of_follower,
    ),
    Known(
        name="the half-loaded group",
        about="A broker that becomes the group coordinator again while it still loads answers with old offsets.",
        scenario="half-loaded-group",
        shown=_active_before_loaded,
        diagnosis=Diagnosis(
            expected="A group coordinator answers with COORDINATOR_LOAD_IN_PROGRESS until it has read all of its log.",
            source="In 4.4.0, CoordinatorRuntime.CoordinatorContext.load (lines 583 to 594) activates whichever "
            "context the partition has when a load ends. After an unload, that is a new one, whose own load has "
            "only begun.",
        ),
    ),
    Known(
        name="KAFKA-19862",
        about="A group coordinator fails to load its log if that log is compacted at the same time.",
        scenario="group-log-compacted",
        lasting=True,
        shown=_group_log_unloadable,
    ),
)
