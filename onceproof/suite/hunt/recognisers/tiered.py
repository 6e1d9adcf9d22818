"""The bugs of tiered storage. They reach the records of a partition on every broker."""

from onceproof.harness.record.events import DeletedEarly, FaultBegins, NodeState, Reassigned
from onceproof.suite.hunt.recogniser import Diagnosis, Known, Shown, StoredRun, Symptom


def _counted_twice(run: StoredRun, symptom: Symptom) -> Shown:
    """Return whether retention came too early after a broker was started again, or had got a new replica.

    Only then can a replica lead without knowing how far its log was uploaded.
    """
    if symptom.cause != "early-retention":
        return False
    early = [each.at for each in run.events.of(DeletedEarly) if (each.topic, each.partition) in symptom.partitions]
    ended = {each.fault for each in run.events.of(NodeState, state="exited") if each.node.startswith("broker")}
    fresh = ended | {each.fault for each in run.events.of(Reassigned)}
    began = [each.at for each in run.events.of(FaultBegins) if each.fault in fresh]
    return bool(early and began) and min(began) < min(early)


def _uploaded(run: StoredRun, symptom: Symptom) -> Shown:
    """Return whether any reader got aborted records, all of which an uploaded index hides."""
    if symptom.cls != "aborted-read" or symptom.node or not symptom.partitions:
        return False
    here = (each for each in run.snapshot.tiered or () if (each.topic, each.partition) in symptom.partitions)
    spans = [range(it.first, it.end) for each in here for it in each.shadowed if it.uploaded]
    return all(any(each["offset"] in span for span in spans) for each in symptom.samples)


KNOWN = (
    Known(
        name="KAFKA-20732",
        about="A new leader of a tiered partition counts its local segments twice, and deletes records too early.",
        scenario="size-counted-twice",
        shown=_counted_twice,
    ),
    Known(
        name="the uploaded shadowed abort",
        about="A leader uploads a wrong transaction index, from which every broker then serves aborted records.",
        scenario="uploaded-shadowed-abort",
        shown=_uploaded,
        diagnosis=Diagnosis(
            expected="A Fetch under read_committed lists each aborted transaction of its response, from either tier.",
            source="In 4.3.1, a follower that catches up writes too high a last stable offset into its .txnindex "
            "(ProducerStateManager.lastStableOffset). Once it leads, RemoteLogManager.copyLogSegment uploads that "
            "file, and RemoteLogManager.collectAbortedTransactions of each later leader stops at that entry.",
        ),
    ),
)
