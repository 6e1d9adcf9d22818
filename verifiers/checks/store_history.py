"""Check the history of each store that keeps one. Its last state may be right although readers of its changes are not.

    duplicate   a commit adds a file whose rows still stand, or its writer appends a batch again with the same rows
    lost        the store acknowledged a commit, and its history does not have it
    corrupted   a live file is gone, or does not have the size or the number of rows that its commit gives

    version 4 adds part-7     version 5 adds part-7       duplicate, although the table has those rows once
    version 4 adds part-7     version 5 removes part-7    version 6 adds part-7       nothing: a restore

An acknowledged commit may have expired, or have gone with a table that the application made anew. So it is `lost` only
if the history began before it. One that the store keeps aside, as after a rollback or on a branch, is not gone. Objects
have no log of their own from which a commit could vanish.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from urllib.parse import unquote

from onceproof.harness.record import store_commits
from onceproof.harness.record.store_commits import Attempt, Landed
from onceproof.harness.record.store_history import StoreHistory
from onceproof.verifiers.evidence import commit_anomalies
from onceproof.verifiers.evidence.check import Check, Judged, Limit, Need, Reason, Tables, counted
from onceproof.verifiers.evidence.commit_anomalies import Anomaly

_LISTED = 1_000  # samples: commits whose rows are duplicates too are told once only if each of them is known


def _judge(tables: Tables) -> Judged:
    anomalies, limits = list[Anomaly](), list[Limit]()
    for name, history in tables.histories.items():
        sink, tried = tables.pipeline.sink(name), store_commits.attempts(tables.events, name)
        landed = store_commits.landed(history, tried, tables.events)
        times = {each.commit.id: each.at for each in landed}
        # Only the retry of a commit that had no answer is known to meet its files as that commit left them.
        expired = [it.commit for it in landed if it.unlisted and it.attempt and not it.attempt.acknowledged]
        found = commit_anomalies.of(sink.location, history, () if history.complete else expired)
        limits += commit_anomalies.limits(name, history)
        absent = [] if sink.traits.commits == "overwrite" else list(_absent(history, tried))
        began = _began(tables, history, landed)
        gone = [each for each in absent if (each.awaited_until if history.complete else each.sent.at) > began]
        found += [_lost(sink.location, each) for each in gone]
        if older := len(absent) - len(gone):
            those = counted(older, "acknowledged commit|commits is|are")
            limits.append(
                Limit(
                    says=f"{those} older than the history of {name} (the commits that the table still lists), so "
                    "only the rows were checked, and not the commit log"
                )
            )
        anomalies += [replace(it, details={**it.details, "committed_at": times.get(it.commit)}) for it in found]
    commits = sum(len(each.commits) for each in tables.histories.values())
    findings = commit_anomalies.findings(anomalies, max(tables.samples_max, _LISTED))
    return Judged(compared={"commits of stores": commits}, findings=findings, reasons=_doubts(tables), limits=limits)


def _doubts(tables: Tables) -> list[Reason]:
    remedy = 'use the run\'s catalog (catalog = "rest") or one in SQLite in {state}, or set accept_newest_metadata'
    histories = tables.histories.items()
    return [it for name, each in histories for it in commit_anomalies.unconfirmed(tables.topic(name), each, remedy)]


def _absent(history: StoreHistory, tried: Sequence[Attempt]) -> Iterator[Attempt]:
    """Yield the acknowledged commits that a history lacks. Another commit may have taken the number of a version."""
    files = {commit.id: {_name(each.path) for each in commit.added} for commit in history.commits}
    for each in tried:
        there = each.sent.id in files and files[each.sent.id].issuperset(map(_name, each.sent.files))
        if each.acknowledged and not there and each.sent.id not in history.aside:
            yield each


def _name(path: str) -> str:
    """A request may name a file relative to its table, and escaped."""
    return unquote(path).rpartition("/")[2]


def _began(tables: Tables, history: StoreHistory, landed: Sequence[Landed]) -> float:
    """Return a time from which on a history has every commit.

    A commit's own timestamp is taken before it is sent, so after an expiry only the proxy's times are certain.
    """
    if history.complete:
        first_ms = history.commits[0].timestamp_ms if history.commits else -math.inf
        return store_commits.epoch(tables.events) + first_ms / 1000
    return min((each.at for each in landed if each.attempt and not each.unlisted), default=math.inf)


def _lost(location: str, attempt: Attempt) -> Anomaly:
    sent = attempt.sent
    details = {"file": next(iter(sent.files), None), "request": sent.number, "sent_by": sent.source}
    named = commit_anomalies.batch_of(sent.writer, sent.batch)
    return Anomaly(cls="lost", location=location, commit=sent.id, details=details | named)


CHECK = Check(
    name="store-history",
    claim=commit_anomalies.CLAIM,
    run=_judge,
    needs=(Need(says="no output is in a store that keeps a commit log", met=lambda tables: bool(tables.histories)),),
)
