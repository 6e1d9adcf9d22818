"""Mutants of what the replicas of a compacted partition have at rest, as if the cluster of a run had aged."""

from dataclasses import replace

from onceproof.harness.record.snapshot import AS_WRITTEN
from tests.cleaned_logs import Batch, cleaned
from tests.mutants.catalogue import ABORTS, mutant

VALUE, TOMBSTONE = 3, 400  # the offsets of a key that is set and deleted; every other record has a key of its own


def written(run):
    """Return the log of stock/0, which has one aborted transaction."""

    def record(offset):
        return offset, b"%d" % (VALUE if offset == TOMBSTONE else offset), None if offset == TOMBSTONE else b"value"

    rows = [each for each in run.log("stock", 0) if each["broker"] == run.pinned("stock", 0)["leader"]]
    log = [
        Batch(
            each["first"],
            each["last"],
            tuple(map(record, range(each["first"], each["last"] + 1))),
            each["producer_id"],
            commits=each["control"] and each["control"] == "commit",
        )
        for each in sorted(rows, key=lambda each: each["first"])
    ]
    assert sum(not each.marker and each.first <= at <= each.last for each in log for at in (VALUE, TOMBSTONE)) == 2
    return log


def at_rest(run, whole, second):
    """Broker 1 has cleaned everything, broker 2 has `second`, and broker 3 has cleaned the first half once."""
    pinned = run.pinned("stock", 0)
    logs = {
        AS_WRITTEN: whole,
        "broker1": cleaned(written(run), pinned["end"] - 20, passes=3),
        "broker2": second,
        "broker3": cleaned(written(run), pinned["end"] // 2),
    }
    run.compacted = [pinned]
    run.at_rest = [
        {"topic": pinned["topic"], "partition": 0, "broker": broker, "first": each.first, "last": each.last}
        | {"records": len(each.records), "producer_id": each.producer, "producer_epoch": 0, "transactional": True}
        | {"timestamp_ms": 0, "intact": True, "control": _control(each)}
        | {
            "contents": None
            if each.marker
            else [{"offset": at, "key": key, "digest": value and 1} for at, key, value in each.records]
        }
        for broker, log in logs.items()
        for each in log
    ]


def _control(batch):
    return None if not batch.marker else "unreadable" if not batch.records else "commit" if batch.commits else "abort"


def transaction(log, marker):
    """Return the batches that a marker ends."""
    mine = [each for each in log if each.producer == marker.producer and each.first < marker.first]
    after = max((each.first for each in mine if each.marker), default=-1)
    return [each for each in mine if each.first > after]


def without(run, log, marker):
    at_rest(run, log, [each for each in log if each is not marker])
    return transaction(log, marker)


@mutant(ABORTS)
def replicas_at_different_stages_of_cleaning(run):
    """Harmless: one replica has been cleaned to its end, one in part, and one not at all."""
    at_rest(run, written(run), written(run))
    return {}


@mutant(ABORTS)
def tombstone_missed(run):
    """A follower never got a tombstone, and serves its key."""
    log = written(run)
    at_rest(run, log, [replace(each, records=tuple(it for it in each.records if it[0] != TOMBSTONE)) for each in log])
    return {"returned-key": {("stock", 0, VALUE)}}


@mutant(ABORTS)
def abort_marker_missed(run):
    """A follower never got an abort marker, so the producer's next commit makes the records visible."""
    log = written(run)
    batches = without(run, log, next(each for each in log if each.commits is False))
    return {"aborted-read": {("stock", 0, each.first) for each in batches}}


@mutant(ABORTS)
def commit_marker_missed(run):
    """A follower never got the commit marker before an abort, which hides the committed records too."""
    log = written(run)
    abort = next(each for each in log if each.commits is False)
    commit = [each for each in log if each.commits and each.producer == abort.producer and each.first < abort.first][-1]
    return {"lost": {("stock", 0, at) for each in without(run, log, commit) for at, _, _ in each.records}}


@mutant(ABORTS)
def last_marker_missed(run):
    """A follower never got the last marker of a producer, so its last stable offset is stuck."""
    log = written(run)
    return {"hung-transaction": {("stock", 0, without(run, log, log[-1])[0].first)}}


@mutant(ABORTS, unknown="stock/0: segments were removed before they were kept")
def segment_not_kept(run):
    """Nothing is asserted: the log as it was written lacks a batch."""
    at_rest(run, written(run)[1:], written(run))
    return {}


def indexed(run):
    """Give each replica of stock/0 the index of its markers; return the entry of broker 2, and the batches of that."""
    log, pinned = written(run), run.pinned("stock", 0)
    abort = next(each for each in log if each.commits is False)
    first, end = transaction(log, abort)[0].first, pinned["high_watermark"]
    replicas = [{"topic": pinned["topic"], "partition": 0, "broker": f"broker{each}"} for each in (1, 2, 3)]
    run.indexed = [each | {"start": 0, "end": end, "settled_start": 0, "settled_end": end} for each in replicas]
    entry = {"producer_id": abort.producer, "first": first, "marker": abort.first, "found_from": first}
    run.index_entries = [each | entry for each in replicas]
    return run.index_entries[1], {("stock", 0, each.first) for each in transaction(log, abort)}


@mutant(ABORTS)
def index_of_a_cleaned_replica(run):
    """Harmless: the cleaner has removed an aborted transaction from a replica, and its entry with it."""
    indexed(run)
    at_rest(run, written(run), written(run))
    del run.index_entries[0]
    return {}


@mutant(ABORTS)
def index_entry_missing(run):
    """The transaction index of a follower lacks an aborted transaction."""
    entry, batches = indexed(run)
    run.index_entries.remove(entry)
    return {"aborted-read": batches}


@mutant(ABORTS)
def index_entry_shadowed(run):
    """A follower's search of its transaction index ends before an entry."""
    entry, batches = indexed(run)
    entry["found_from"] = entry["marker"]
    return {"aborted-read": batches}


@mutant(ABORTS)
def index_entry_begins_early(run):
    """An entry in the transaction index of a follower also covers the committed transaction before it."""
    entry, log = indexed(run)[0], written(run)
    commits = [it for it in log if it.commits and it.producer == entry["producer_id"] and it.first < entry["first"]]
    batches = transaction(log, commits[-1])
    entry["first"] = entry["found_from"] = batches[0].first
    return {"lost": {("stock", 0, each.first) for each in batches}}
