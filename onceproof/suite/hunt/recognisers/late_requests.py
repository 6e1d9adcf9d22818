"""Requests that take effect after their transaction. They reach that in which they arrive, and a write its own."""

from functools import partial

from onceproof.harness.artifacts import versions
from onceproof.report.disturbed import LAG_S
from onceproof.suite.hunt.recogniser import (
    NEAR_S,
    OF_TRANSACTIONS,
    WRONG_STATE,
    DisturbedRequest,
    FixedSpec,
    Known,
    Shown,
    StoredRun,
    Symptom,
    near,
)

_VERSION_2 = (FixedSpec(transaction_version=(2,)),)
_VERIFIED_SINCE = {"Produce": (3, 6, 0), "TxnOffsetCommit": (3, 7, 0)}  # KIP-890


def _accepted_late(run: StoredRun, symptom: Symptom, *apis: str) -> list[DisturbedRequest]:
    """Return the requests that took effect after their transaction; for a finding, in one of its own."""
    if symptom.node or not symptom.producers:  # a request leaves the same on all replicas
        return []
    found = [each for each in near(run, symptom, *apis) if each.displaced]
    if symptom.kind != "finding" or not symptom.transactions:
        return found
    return [each for each in found if any(run.has_reached(each, one) for one in symptom.transactions)]


def _has_marked(run: StoredRun, symptom: Symptom, end: DisturbedRequest) -> bool:
    """Return whether an EndTxn has left a marker in a later transaction of a symptom, before its worker ended that."""
    own = (each for each in symptom.transactions if each.source == end.sender)
    spans = [(it.begin, it.asked or it.end) for it in own if end.sent < it.begin < end.arrived < (it.asked or it.end)]
    marked = (each.at for each in run.markers if each.producer in end.producers)
    at_arrival = [at for at in marked if end.arrived - LAG_S < at < end.arrived + NEAR_S] if spans else []
    return any(first < at < last for first, last in spans for at in at_arrival)


def _late_end(run: StoredRun, symptom: Symptom) -> Shown:
    """Without a coordinator's log, as on a broker that is not Kafka, only the markers show what an EndTxn has done."""
    if run.states or not run.plan.scenario.cluster.bootstrap:
        return _ends_next(run, symptom, api="EndTxn")
    accepted = (each for each in run.late if each.api == "EndTxn" and each.held and each.accepted)
    fits = symptom.cls in OF_TRANSACTIONS and not symptom.node
    return fits and [each for each in accepted if _has_marked(run, symptom, each)]


def _ends_next(run: StoredRun, symptom: Symptom, *, api: str) -> Shown:
    """Return the requests of this API that ended a later transaction than their own."""
    fits = symptom.cls in OF_TRANSACTIONS or (api == "EndTxn" and symptom.met(WRONG_STATE))
    return fits and _accepted_late(run, symptom, api)


def _marker_despite_epoch(run: StoredRun, symptom: Symptom) -> Shown:
    return run.transaction_version == 2 and _ends_next(run, symptom, api="WriteTxnMarkers")


def _opens(run: StoredRun, write: DisturbedRequest) -> bool:
    """Return whether a late write found no transaction to join, on brokers that do not ask the coordinator."""
    unverified = versions.numbers(run.plan.scenario.cluster.version) < _VERIFIED_SINCE[write.api]
    return unverified and (write.state != "Ongoing" or write.outdated)


def _opens_transaction(run: StoredRun, symptom: Symptom, *, api: str) -> Shown:
    fits = symptom.cls in (*OF_TRANSACTIONS, "hung-transaction")
    return fits and [each for each in _accepted_late(run, symptom, api) if _opens(run, each)]


def _joins_next(run: StoredRun, symptom: Symptom) -> Shown:
    fits = symptom.cls in OF_TRANSACTIONS
    return fits and [each for each in _accepted_late(run, symptom, *_VERIFIED_SINCE) if not _opens(run, each)]


KNOWN = (
    Known(
        name="KAFKA-17754",
        about="An EndTxn that arrives late ends the next transaction.",
        scenario="late-end-txn",
        any_broker=True,
        shown=_late_end,
    ),
    Known(
        name="a late marker ends the next transaction",
        about="Without transaction version 2, a broker cannot tell to which transaction a marker belongs (KIP-1228).",
        kind="documented limit",
        fixed=_VERSION_2,
        shown=partial(_ends_next, api="WriteTxnMarkers"),
    ),
    Known(
        name="KAFKA-19446",
        about="A marker that arrives late ends the next transaction, although that transaction has a newer epoch.",
        scenario="late-marker",
        shown=_marker_despite_epoch,
    ),
    Known(
        name="KAFKA-14561",
        about="A Produce that arrives late opens a transaction of which the coordinator knows nothing.",
        scenario="late-produce",
        lasting=True,
        shown=partial(_opens_transaction, api="Produce"),
    ),
    Known(
        name="KAFKA-15449",
        about="A TxnOffsetCommit that arrives late opens a transaction of which the coordinator knows nothing.",
        fixed=(FixedSpec(kafka=">=3.7.0"),),
        lasting=True,
        shown=partial(_opens_transaction, api="TxnOffsetCommit"),
    ),
    Known(
        name="a late write joins the next transaction",
        about="Without transaction version 2, a broker cannot tell to which transaction a write belongs (KIP-890).",
        kind="documented limit",
        fixed=_VERSION_2,
        shown=_joins_next,
    ),
)
