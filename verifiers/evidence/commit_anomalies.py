"""What a store's history shows by itself, in a run and in a reconciliation: repeated commits and damaged files.

A file is repeated if a commit adds it while its rows still stand: it is live, or rewrites have moved its rows into
files that all are. What a commit removes goes first, so a restore and a deletion vector repeat nothing, and neither
does a rewrite, which tells readers that it changes no row.

A batch is repeated if its writer appends it twice with the same rows. Its name alone proves nothing: Flink may make
several snapshots of one checkpoint, and a program may give two batches one version.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby
from operator import attrgetter
from typing import Any

from onceproof.harness.base.text import counted
from onceproof.harness.record.results import Finding, Limit, Reason
from onceproof.harness.record.store_history import Commit, StoreHistory

CLAIM = (
    "no batch or file is committed twice, no acknowledged commit is gone, and each file has the size and rows that "
    "its commit records"
)
_SAYS = {
    "corrupted": "committed files are gone, or do not have the size or the rows that their commits record",
    "duplicate": "commits add a file or a batch that was committed before, so readers of the changes get it twice",
    "lost": "commits were acknowledged, but are not in the commit log of their store",
}


@dataclass(frozen=True, kw_only=True)
class Anomaly:
    """One occurrence in the output at `location`. `nth` is the place of its `commit` in the history, or -1."""

    cls: str
    location: str
    commit: str
    nth: int = -1
    timestamp_ms: int = 0
    details: Mapping[str, Any]

    @property
    def sample(self) -> dict[str, Any]:
        """It as the sample of a finding."""
        return {"topic": self.location, "partition": 0, "offset": self.nth, "commit": self.commit, **self.details}


def of(location: str, history: StoreHistory, expired: Sequence[Commit] = ()) -> list[Anomaly]:
    """Return the anomalies of a history. `expired` are earlier commits whose files are known to stand."""
    places = {each.id: nth for nth, each in enumerate(history.commits)}
    repeats = {it[0].id: it for it in (*_repeated_batches(history), *_repeated_files(history, expired))}
    found = [
        Anomaly(
            cls="duplicate",
            location=location,
            commit=again.id,
            nth=places[again.id],
            timestamp_ms=again.timestamp_ms,
            details={"file": path, "first_commit": first.id, **batch_of(again.writer, again.batch)},
        )
        for again, first, path in repeats.values()
    ]
    for each in history.damaged:
        sizes = {"file": each.file.path, "committed_bytes": each.file.size_bytes, "found_bytes": each.size_bytes}
        nth = places.get(each.commit, -1)
        found.append(Anomaly(cls="corrupted", location=location, commit=each.commit, nth=nth, details=sizes))
    return found


def batch_of(writer: str, batch: str) -> dict[str, str]:
    """Return the writer and the batch of a commit for a sample, if it names them."""
    return {"writer": writer, "batch": batch} if batch else {}


def findings(anomalies: Sequence[Anomaly], samples_max: int) -> list[Finding]:
    """Return a finding for each class."""
    ordered = sorted(anomalies, key=attrgetter("cls", "location", "nth"))
    by_class = ((cls, list(mine)) for cls, mine in groupby(ordered, key=attrgetter("cls")))
    return [
        Finding(cls=cls, count=len(mine), says=_SAYS[cls], samples=[each.sample for each in mine[:samples_max]])
        for cls, mine in by_class
    ]


def limits(name: str, history: StoreHistory) -> list[Limit]:
    """Return a note on the batches whose commits could not be compared, since their files were rewritten or removed."""
    unknown = [again for first, again in _same_batch(history) if not (first.rows_digest and again.rows_digest)]
    says = (
        f"{counted(len(unknown), 'commit')} of {name} with the same batch id as an earlier commit cannot be compared "
        "with that commit, since the files are no longer live; a repeat would show only in the comparison of rows "
        "with their inputs"
    )
    return [Limit(says=says)] if unknown else []


def _same_batch(history: StoreHistory) -> Iterator[tuple[Commit, Commit]]:
    earlier: dict[tuple[str, str], list[Commit]] = {}
    for commit in history.commits:
        if commit.operation == "append" and commit.batch and commit.added:
            alike = earlier.setdefault((commit.writer, commit.batch), [])
            if alike:
                yield next((each for each in alike if each.rows_digest == commit.rows_digest), alike[0]), commit
            alike.append(commit)


def _repeated_batches(history: StoreHistory) -> Iterator[tuple[Commit, Commit, str]]:
    for first, again in _same_batch(history):
        if again.rows_digest and again.rows_digest == first.rows_digest:
            yield again, first, again.added[0].path


def _repeated_files(history: StoreHistory, expired: Sequence[Commit]) -> Iterator[tuple[Commit, Commit, str]]:
    adders = {file.path: commit for commit in expired for file in commit.added}
    live, moved_to = set(adders), dict[str, list[str]]()
    for commit in history.commits:
        rewrites = commit.operation == "rewrite"
        live.difference_update(commit.removed)
        moved_to |= dict.fromkeys(commit.removed, [each.path for each in commit.added] if rewrites else [])
        for file in commit.added:
            if not rewrites and file.records != 0 and file.path in adders and _stands(file.path, live, moved_to):
                yield commit, adders[file.path], file.path
            else:
                adders[file.path] = adders.get(file.path, commit) if rewrites else commit
            live.add(file.path)


def _stands(path: str, live: set[str], moved_to: Mapping[str, Sequence[str]]) -> bool:
    waiting, seen = [path], {path}
    while waiting:
        if (current := waiting.pop()) not in live:
            if not moved_to[current]:
                return False
            waiting += set(moved_to[current]) - seen
            seen.update(moved_to[current])
    return True


def unconfirmed(location: str, history: StoreHistory, remedy: str) -> Iterator[Reason]:
    """Yield a reason if a table was read in a state that its catalog may have refused."""
    if history.unconfirmed:
        says = f"{location} was read as {history.unconfirmed} describes it, but only its catalog knows whether that was"
        says = f"{says} committed; {remedy}"
        yield Reason(kind="indeterminate", code="metadata-unconfirmed", says=says, partitions=[(location, 0)])
