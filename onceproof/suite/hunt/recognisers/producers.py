"""Producers that give up, or send records again."""

from collections import Counter

import pyarrow.compute as pc

from onceproof.harness.artifacts import clients
from onceproof.suite.hunt.recogniser import Diagnosis, Known, Shown, StoredRun, Symptom, logged

_SAME = ("producer_id", "records", "timestamp_ms")


def _expiry_in_abort(run: StoredRun, symptom: Symptom) -> Shown:
    """Return whether a producer waits for an epoch after an abort that took long enough for a batch to expire."""
    timeout_s = run.plan.scenario.workload.message_timeout_ms / 1000
    expired = any(not each.asked and symptom.last_at - each.begin > timeout_s for each in symptom.transactions)
    return expired and symptom.met("from state INITIALIZING to state IN_TRANSACTION")


def _abort_of_nothing(run: StoredRun, symptom: Symptom) -> Shown:
    """Return whether an abort failed whose transaction the coordinator had not begun."""
    if not symptom.failed("abort", "INVALID_TXN_STATE") or not run.states:
        return False
    opened = [each.at for each in run.states if each.producer in symptom.producers and each.name == "Ongoing"]
    return not any(each.begin < at < each.end for each in symptom.transactions for at in opened)


def _sent_again_in_new_epoch(run: StoredRun, symptom: Symptom) -> Shown:
    """Return whether records are in batches that librdkafka's idempotent producer wrote in two epochs, after a gap.

    The generator is such a producer in each run.
    """
    if symptom.code == "not-in-ledger":
        inputs = run.pipeline.partitions(*run.pipeline.input_topics)  # an earlier release did not name its partitions
        found = [bool(_repeated(run, each)) for each in symptom.partitions or inputs]
        return all(found) if symptom.partitions else any(found)
    if symptom.cls != "duplicate" or clients.family(run.plan.scenario.workload.client) != "librdkafka":
        return False
    batches = [span for each in symptom.partitions for span in _repeated(run, each)]
    return all(any(first <= each["offset"] <= last for first, last in batches) for each in symptom.samples)


def _repeated(run: StoredRun, place: tuple[str, int]) -> list[tuple[int, int]]:
    """Return the first and last offsets of the batches that a producer with a gap has written in two epochs."""
    gaps = {it for each in run.errors if each.matches("OutOfOrderSequenceException") for it in each.producers}
    batches = run.logs.batches(place, ~pc.field("transactional") & pc.field("producer_id").isin([-2, *gaps]))
    epochs = Counter(key for key, _ in {(tuple(map(each.get, _SAME)), each["producer_epoch"]) for each in batches})
    return [(each["first"], each["last"]) for each in batches if epochs[tuple(map(each.get, _SAME))] > 1]


def _first_batch_refused(run: StoredRun, symptom: Symptom) -> Shown:
    """Return whether a batch with sequence 0 was refused and expired, so that the worker sent its poll again."""
    expired = not run.pipeline.claim.transactional and any(each.errors for each in symptom.transactions)
    fits = expired and symptom.cls in ("duplicate", "reordered")
    return fits and bool(logged(run, symptom, "OutOfOrderSequenceException", r": 0 \(incoming seq"))


KNOWN = (
    Known(
        name="the expiry in an abort",
        about="If a batch expires during an abort, the Java producer can never begin another transaction.",
        scenario="expiry-in-abort",
        any_broker=True,
        shown=_expiry_in_abort,
        diagnosis=Diagnosis(
            expected="After abortTransaction has returned, beginTransaction succeeds.",
            source="In 4.3.1, TransactionManager.maybeResolveSequences (line 888) asks for an epoch bump after the "
            "abort has decided against one (415). resetTransactionState (1349) then leaves the producer INITIALIZING.",
        ),
    ),
    Known(
        name="librdkafka#4953",
        about="After a sequence gap in one partition, an idempotent producer bumps its epoch and duplicates batches "
        "in other partitions.",
        shown=_sent_again_in_new_epoch,
    ),
    Known(
        name="librdkafka#4849",
        about="A producer gets a fatal error when it aborts a transaction that the coordinator does not know.",
        scenario="abort-of-nothing",
        shown=_abort_of_nothing,
    ),
    Known(
        name="KAFKA-15591",
        about="A partition accepts the second batch of a new idempotent producer before the first, and then never "
        "accepts the first.",
        scenario="first-batch-refused",
        shown=_first_batch_refused,
    ),
)
