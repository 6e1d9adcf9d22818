"""Followers that end up with another log or index than their leader. That reaches the records of that replica."""

from functools import partial

from onceproof.harness.record.events import FaultTarget, ReplicasChanged
from onceproof.suite.hunt.recogniser import Diagnosis, Known, Shown, StoredRun, Symptom


def _of_replica(run: StoredRun, symptom: Symptom, *, cause: str) -> Shown:
    """Return whether a replica that was behind has this cause; or has it for the same records, and has come to lead."""
    if symptom.node:
        return symptom.cause == cause and _was_behind(run, symptom.node)
    if symptom.cause == cause:  # a reader of a tiered partition was served from an index that is gone by now
        return True
    caused = (
        each for each in run.results.findings if each.cls == symptom.cls and each.cause and each.cause.name == cause
    )
    of_replicas = (it for each in caused for it in each.samples if "replica" in it)
    here = (it for it in of_replicas if (it["topic"], it["partition"]) in symptom.partitions)
    spans = [range(it["offset"], it.get("marker", it["offset"] + 1)) for it in here if _was_behind(run, it["replica"])]
    return bool(spans) and all(any(each["offset"] in span for span in spans) for each in symptom.samples)


def _was_behind(run: StoredRun, node: str) -> bool:
    """Return whether a fault has hit a broker or its Fetch requests, or it has left an ISR."""
    if run.events.first(FaultTarget, node=node) or any((each.api, each.sender) == ("Fetch", node) for each in run.late):
        return True
    return any(int(node.removeprefix("broker")) not in each.isr for each in run.events.of(ReplicasChanged))


def _cannot_append(run: StoredRun, symptom: Symptom) -> Shown:
    """Return whether a fetcher has failed on a partition whose log start offset has advanced."""
    if not symptom.threw("UnexpectedAppendOffsetException"):
        return False
    return "retention" in run.plan.scenario.cluster.aged or any(each.traits.deletes_records for each in run.plan.faults)


KNOWN = (
    Known(
        name="the cleaned marker",
        about="The cleaner removes a marker that a replica has not fetched yet.",
        scenario="cleaned-marker",
        lasting=True,
        shown=partial(_of_replica, cause="cleaned-marker"),
    ),
    Known(
        name="the cleaned tombstone",
        about="The cleaner removes a tombstone that a replica has not fetched yet.",
        scenario="cleaned-marker",
        shown=partial(_of_replica, cause="cleaned-tombstone"),
    ),
    Known(
        name="the shadowed abort",
        about="A follower that catches up writes a transaction index from which it later serves aborted records.",
        scenario="shadowed-abort",
        shown=partial(_of_replica, cause="shadowed-abort"),
        diagnosis=Diagnosis(
            expected="A Fetch under read_committed lists each aborted transaction of its response, on any replica.",
            source="In 4.3.1, UnifiedLog.append (lines 1266 to 1274) applies all batches of an append before it "
            "indexes their aborts, and ProducerStateManager.lastStableOffset (526 to 539) skips the later "
            "transactions of the same producer. TransactionIndex.collectAbortedTxns (169) stops at that offset. The "
            "denser offset index of KAFKA-806 lets the upper bound of a Fetch fall below it.",
        ),
    ),
    Known(
        name="a replica fails after DeleteRecords",
        about="A replica that truncates to a log start offset in the middle of a batch cannot append any more, and "
        "stays out of the ISR.",
        lasting=True,
        shown=_cannot_append,
    ),
)
