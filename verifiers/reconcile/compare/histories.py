"""Judge the histories of the stores of a reconciliation, which are read whole each time.

A repeated commit belongs to the window by its timestamp. A damaged file belongs to every window, since it is damaged
now. What an earlier increment has seen is not reported again.
"""

from collections.abc import Iterator
from dataclasses import replace

import xxhash

from onceproof.harness.base.text import counted
from onceproof.harness.record import history_table
from onceproof.harness.record.balance import NEWEST_METADATA, REPEATED_COMMITS
from onceproof.harness.record.examination import iso
from onceproof.harness.record.results import SAMPLES_MAX, Limit, Reason
from onceproof.harness.record.store_history import StoreHistory
from onceproof.verifiers.evidence import commit_anomalies
from onceproof.verifiers.evidence.check import ALLOWED, Judged
from onceproof.verifiers.evidence.commit_anomalies import Anomaly
from onceproof.verifiers.reconcile.compare.evidence import Evidence
from onceproof.verifiers.reconcile.snapshot import Snapshot


def judge(evidence: Evidence) -> tuple[Judged, dict[str, str]]:
    """Return what is new in the histories and inside the window, and the classes of the open anomalies by their keys.

    A repeated commit stays open when it expires from the history.
    """
    snapshot, histories = evidence.snapshot, history_table.read(evidence.folder)
    known, found = set(snapshot.seen_in_histories), []
    every = [it for location, history in histories.items() for it in commit_anomalies.of(location, history)]
    for each in every:
        at_ms = each.timestamp_ms
        if _key(each) not in known and (not at_ms or snapshot.since_ms <= at_ms < (snapshot.until_ms or at_ms + 1)):
            found.append(replace(each, details={**each.details, "timestamp": iso(at_ms)}) if at_ms else each)
    there, allowed = set(map(_key, every)), {*ALLOWED[snapshot.guarantee]}
    allowed.update(["duplicate"] * (REPEATED_COMMITS in snapshot.accept))
    earlier = {key: cls for key, cls in snapshot.ledger.commits.items() if key in there or cls != "corrupted"}
    still = {key: cls for key, cls in (earlier | {_key(it): it.cls for it in found}).items() if cls not in allowed}
    limits = [it for location, history in histories.items() for it in commit_anomalies.limits(location, history)]
    if REPEATED_COMMITS in snapshot.accept and (repeats := sum(each.cls == "duplicate" for each in found)):
        limits.append(
            Limit(
                says=f"{counted(repeats, 'commit|commits repeats|repeat')} an earlier commit of the table; this is "
                f"not a finding, because you have accepted {REPEATED_COMMITS}"
            )
        )
        found = [each for each in found if each.cls != "duplicate"]
    doubts = (doubt(snapshot, *each) for each in histories.items() for doubt in (_unread, _unconfirmed))
    judged = Judged(
        compared={"commits of stores": sum(len(each.commits) for each in histories.values())} if histories else {},
        findings=commit_anomalies.findings(found, SAMPLES_MAX),
        reasons=[reason for each in doubts for reason in each],
        limits=limits,
    )
    return judged, still


def seen(evidence: Evidence) -> list[str]:
    """Return a key for each anomaly of the histories, also for those before the window, and for their ends."""
    histories = history_table.read(evidence.folder).items()
    newest = {_hashed(location, "newest", each.id) for location, history in histories for each in history.commits[-1:]}
    return sorted(
        newest | {_key(it) for location, history in histories for it in commit_anomalies.of(location, history)}
    )


def _unread(snapshot: Snapshot, location: str, history: StoreHistory) -> Iterator[Reason]:
    """Yield a reason if commits were left out that are neither before the window nor known to an earlier increment."""
    if not history.unread or "undecided" in snapshot.accept or history.commits[0].timestamp_ms < snapshot.since_ms:
        return
    if {_hashed(location, "newest", each.id) for each in history.commits}.isdisjoint(snapshot.seen_in_histories):
        those, first = counted(history.unread, "commit"), iso(history.commits[0].timestamp_ms)
        says = f"the commit log of {location} was judged from {first} on, without {those} before that"
        remedy = "use a later --since to judge the rest, or pass --accept undecided, which can hide a repeated commit"
        yield Reason(kind="indeterminate", code="commits-unread", says=f"{says}; {remedy}", partitions=[(location, 0)])


def _unconfirmed(snapshot: Snapshot, location: str, history: StoreHistory) -> Iterator[Reason]:
    if NEWEST_METADATA not in snapshot.accept:
        remedy = f"name the catalog, or its current metadata file as path, or --accept {NEWEST_METADATA}"
        remedy += ", which can hide a loss"
        yield from commit_anomalies.unconfirmed(location, history, remedy)


def _key(anomaly: Anomaly) -> str:
    """The commit of a damaged file is no part of it: that is no longer known once it has expired."""
    what = anomaly.details["file"] if anomaly.cls == "corrupted" else anomaly.commit
    return _hashed(anomaly.location, anomaly.cls, what)


def _hashed(*parts: str) -> str:
    return xxhash.xxh3_128_hexdigest(repr(parts).encode())
