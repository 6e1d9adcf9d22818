"""Find the mechanism of a known bug in the evidence of a run: for the producer of a symptom, and at its time."""

import re
from collections.abc import Sequence
from math import inf

from onceproof.harness.artifacts import clients
from onceproof.harness.cluster.described import INTERNAL_TOPICS
from onceproof.harness.record.events import FaultTarget, PowerLost
from onceproof.report import timeline
from onceproof.suite.hunt.evidence import FENCING_EPOCH, LateRequest, RunEvidence
from onceproof.suite.hunt.records import partitions_of
from onceproof.suite.hunt.symptoms import Symptom

Shown = bool | list[LateRequest]  # whether the mechanism is there, or the requests that show it
_OF_TRANSACTIONS = (
    "aborted-read",
    "torn-transaction",
    "lost",
    "duplicate",
    "offset-divergence",
    "zombie-write",
    "unprotected",
)
_NEAR_S = 1.0
_BETWEEN_S = 0.25  # a transaction stays open in a partition until its marker comes, after its worker has ended it
_RESTART_S = 30.0  # after a power failure, until all that was open then has ended


def near(run: RunEvidence, symptom: Symptom, *apis: str) -> list[LateRequest]:
    """Return the late requests that were on their way for a symptom's producers, at the time of its transactions."""
    return [
        each
        for each in run.late
        if (not apis or each.fault.api in apis)
        and (not (symptom.producers and each.producers) or set(each.producers) & set(symptom.producers))
        and (
            not symptom.transactions
            or any(one.begin - _NEAR_S < each.arrived and each.sent < one.end + _NEAR_S for one in symptom.transactions)
        )
    ]


def _accepted_late(run: RunEvidence, symptom: Symptom, *apis: str) -> list[LateRequest]:
    """Return those of `near` that took effect after their transaction; for a finding, in one of its own."""
    found = [each for each in near(run, symptom, *apis) if each.overtaken and each.answer == "ok"]
    if symptom.kind != "finding":
        return found
    if not symptom.transactions:
        return [each for each in found if set(each.producers) & set(symptom.producers)]
    return [each for each in found if any(_is_hit(run, one, each) for one in symptom.transactions)]


def _is_hit(run: RunEvidence, transaction: timeline.Transaction, request: LateRequest) -> bool:
    """Return whether a request was sent or has arrived during a transaction of its producer."""
    own = run.producers_of(transaction.source, transaction)
    begin, end = transaction.begin - _BETWEEN_S, transaction.end + _BETWEEN_S
    during = begin < request.arrived < end or (request.fault.path == "clients" and begin < request.sent < end)
    return during and not (request.producers and own.isdisjoint(request.producers))


def _wrong_state(symptom: Symptom) -> bool:
    return symptom.met("INVALID_TXN_STATE|in an invalid state")


def _logged(run: RunEvidence, pattern: str) -> bool:
    """Return whether a node has logged an error with this pattern."""
    return any(re.search(pattern, str(each)) for each in run.errors)


def late_end(run: RunEvidence, symptom: Symptom, *, api: str) -> Shown:
    """Return the requests of this API that ended a later transaction than their own."""
    fits = symptom.cls in _OF_TRANSACTIONS or (api == "EndTxn" and _wrong_state(symptom))
    return fits and [each for each in _accepted_late(run, symptom, api) if not each.state.startswith("Complete")]


def stale_sequence(run: RunEvidence, symptom: Symptom) -> Shown:
    """Return whether a leader refused the producer's batch because of a sequence that it had seen before."""
    if symptom.code != "client-error" or not symptom.met("OUT_OF_ORDER_SEQUENCE_NUMBER"):
        return False
    return _logged(run, f"producer ({'|'.join(map(str, symptom.producers))}) .*earliest seen sequence")


def late_write(run: RunEvidence, symptom: Symptom, *, apis: Sequence[str], hangs: bool) -> Shown:
    """Return the writes that were appended after their transaction; with `hangs`, those that joined no other one."""
    hung = symptom.cls == "hung-transaction" or symptom.kind == "stall"
    fits = symptom.cls in _OF_TRANSACTIONS or (hangs and hung)
    late = (each for each in _accepted_late(run, symptom, *apis) if each.fault.path == "clients")
    return fits and [each for each in late if not hangs or each.state != "Ongoing" or each.outdated]


def commit_after_timeout(run: RunEvidence, symptom: Symptom) -> Shown:
    """Return whether a commit failed after the transaction's time-out."""
    timeout_s = run.plan.scenario.workload.transaction_timeout_ms / 1000
    expired = any(each.asked and each.end - each.begin > timeout_s for each in symptom.transactions)
    return expired and symptom.failed("commit", "INVALID_TXN_STATE")


def abort_of_nothing(run: RunEvidence, symptom: Symptom) -> Shown:
    """Return whether an abort failed whose transaction the coordinator had not begun."""
    if not symptom.failed("abort", "INVALID_TXN_STATE") or not run.states:
        return False
    opened = [each.at for each in run.states if each.producer in symptom.producers and each.name == "Ongoing"]
    return not any(each.begin < at < each.end for each in symptom.transactions for at in opened)


def verification_cut(run: RunEvidence, symptom: Symptom) -> Shown:
    """Return whether a producer was told of a network error between brokers."""
    cut = [each for each in near(run, symptom, "AddPartitionsToTxn") if each.fault.path == "brokers"]
    return symptom.met("TxnOffsetCommitResponse: The server disconnected") and (cut or True)


def cleaned(run: RunEvidence, symptom: Symptom, *, cause: str) -> Shown:
    """Return whether a finding has this cause, or follows from one that has: the replica may have become the leader."""
    if symptom.cause:
        return symptom.cause == cause
    caused = [each for each in run.results.findings if each.cause and each.cause.name == cause]
    places = {(it["topic"], it["partition"]) for each in caused if each.cls == symptom.cls for it in each.samples}
    hung = symptom.kind == "stall" and any(each.cls == "hung-transaction" for each in caused)
    return hung or not places.isdisjoint(symptom.partitions)


def power_lost(run: RunEvidence, symptom: Symptom, *, last_replica: bool) -> Shown:
    """Return whether acknowledged records were lost. That excuses no failure of a node or of onceproof."""
    if symptom.kind == "node" or symptom.thrown or symptom.of_harness:
        return False
    before = run.start + symptom.last_at if symptom.kind == "client" else inf
    lost = [each for each in run.events.of(PowerLost) if each.unprotected and each.at < before]
    lost = [each for each in lost if symptom.kind != "finding" or _reaches(run, each, symptom)]
    alone = any(len(each.brokers) == 1 and not each.eligible_leaders for each in lost)
    return alone and bool(run.results.findings) if last_replica else bool(lost)


def _reaches(run: RunEvidence, failure: PowerLost, symptom: Symptom) -> bool:
    """Return whether records are in a partition that lost some, or belong to a transaction that relied on one.

    Any transaction relies on the coordinators' partitions. Only the offsets of an input are used again afterwards.
    """
    lost = {(topic, int(number)) for topic, _, number in (each.rpartition("/") for each in failure.unprotected)}
    of_coordinator = any(topic in INTERNAL_TOPICS for topic, _ in lost)
    inputs = lost.intersection(run.pipeline.partitions(*run.pipeline.input_topics))

    def relies(transaction: timeline.Transaction) -> bool:
        used, earlier = (
            partitions_of(run.pipeline, transaction),
            transaction.begin < failure.at - run.start + _RESTART_S,
        )
        return bool(used & inputs) or (earlier and (of_coordinator or bool(used & lost)))

    in_log = of_coordinator and bool(symptom.producers) and not symptom.transactions
    return in_log or not lost.isdisjoint(symptom.partitions) or any(map(relies, symptom.transactions))


def open_at_last_epoch(run: RunEvidence, symptom: Symptom) -> Shown:
    """Return whether a transaction is open at the epoch that is kept for fencing."""
    stuck = {each.producer for each in run.states if (each.name, each.epoch) == ("Ongoing", FENCING_EPOCH)}
    return bool(stuck) if symptom.kind == "stall" else symptom.kind == "client" and bool(stuck & set(symptom.producers))


def commit_during_fence(run: RunEvidence, symptom: Symptom) -> Shown:
    """Return whether a coordinator failed a commit because the transaction's epoch was being fenced."""
    fits = symptom.thrown is not None and symptom.thrown.exception == "IllegalStateException"
    return fits and _logged(run, "(?i)to prepare_?commit while it already a pending state prepare_?epoch_?fence")


def unreadable_markers(run: RunEvidence, symptom: Symptom) -> Shown:
    """Return whether a broker cannot read a request, or the run stalls, and markers have failed."""
    unread = symptom.code == "unreadable-request" and symptom.node.startswith("broker")
    return (unread or symptom.kind == "stall") and _logged(run, "WRITE_TXN_MARKERS|WriteTxnMarkers")


def group_log_unloadable(run: RunEvidence, symptom: Symptom) -> Shown:
    """Return whether the run stalls, and a group coordinator could not load its log."""
    return symptom.kind == "stall" and _logged(run, "IllegalStateException: Cannot (set|remove) the epoch")


def replica_cannot_append(run: RunEvidence, symptom: Symptom) -> Shown:
    """Return whether a replica stays out of the ISR, and one has failed to append."""
    fits = (symptom.kind, symptom.code) == ("stall", "replica-out-of-sync")
    return fits and _logged(run, "UnexpectedAppendOffsetException")


def first_batch_refused(run: RunEvidence, symptom: Symptom) -> Shown:
    """Return whether a batch with sequence 0 was refused and expired, so that the worker sent its records again."""
    expired = run.plan.scenario.workload.name == "produce" and any(each.errors for each in symptom.transactions)
    return expired and symptom.cls in ("duplicate", "reordered") and _logged(run, r": 0 \(incoming seq")


def verification_cleared(run: RunEvidence, symptom: Symptom) -> Shown:
    """Return the late markers that arrived in the transaction whose write then found its verification gone."""
    refused = {each.node for each in run.errors if each.exception == "InvalidTxnStateException"}
    return _wrong_state(symptom) and [
        each
        for each in near(run, symptom, "WriteTxnMarkers")
        if each.receiver in refused and any(one.begin < each.arrived < one.end for one in symptom.transactions)
    ]


def stale_coordinator(run: RunEvidence, symptom: Symptom) -> Shown:
    """Return whether a broker that had coordinated the producer could not reach the controllers when that failed."""
    if not _wrong_state(symptom):
        return False
    cuts = {each.id for each in run.plan.faults if getattr(each.spec, "links", "") == "controllers"}
    during = {each.id for each in timeline.faults(run.events) if each.begin < symptom.last_at < each.end + _NEAR_S}
    nodes = {each.node for each in run.events.of(FaultTarget) if each.node and each.fault in cuts & during}
    return any(run.coordinated_by(each) & set(symptom.producers) for each in nodes)


def sent_again_in_new_epoch(run: RunEvidence, symptom: Symptom) -> Shown:
    """Return whether records are there twice after librdkafka's idempotent producer was told of a gap.

    The generator is such a producer in each run.
    """
    work, gap = run.plan.scenario.workload, r"Out of order sequence number for producer .* in partition \S+"
    of_workers = work.name == "produce" and clients.family(work.client) == "librdkafka"
    topic = (
        "input" if symptom.code == "not-in-ledger" else "output" if symptom.cls == "duplicate" and of_workers else ""
    )
    if not (topic and _logged(run, f"{gap}-{topic}-")):
        return False
    repeated = {each for each in run.repeated_in_new_epoch if each[0] == run.pipeline.location(topic)}
    return bool(repeated.intersection(symptom.partitions) if symptom.kind == "finding" else repeated)


def abort_while_completing(run: RunEvidence, symptom: Symptom) -> Shown:
    """Return whether an abort was fenced while the coordinator still had the state of the transaction before it."""
    if not symptom.failed("abort", "PRODUCER_FENCED"):
        return False
    begun = min((each.begin for each in symptom.transactions), default=0)
    before = [each for each in run.states if each.producer in symptom.producers and each.at < begun]
    opened = any(
        each.producer in symptom.producers
        and begun < each.at < symptom.last_at
        and not each.name.startswith("Complete")
        for each in run.states
    )
    return not opened and any(each.name.startswith("Prepare") for each in before[-1:])


def expiry_in_abort(run: RunEvidence, symptom: Symptom) -> Shown:
    """Return whether a producer waits for an epoch after an abort that took long enough for a batch to expire."""
    timeout_s = run.plan.scenario.workload.message_timeout_ms / 1000
    expired = any(not each.asked and symptom.last_at - each.begin > timeout_s for each in symptom.transactions)
    return expired and symptom.met("from state INITIALIZING to state IN_TRANSACTION")
