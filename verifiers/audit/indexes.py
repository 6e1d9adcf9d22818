"""Compare the transaction indexes of copied log directories, or of a run, with their markers (`served/indexes.py`).

A disagreement is only `unknown` at the end of a running broker's index, in the active segment of a crashed broker, and
in a segment that the cleaner may have replaced. So is an entry that ends at no abort marker, since what it hides
depends on where a consumer begins. Segments without an `.index` are skipped, because a broker rebuilds their indexes.
An audit of a run leaves the compacted partitions of an aged cluster to the run's own verdict.
"""

from collections.abc import Iterator

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from onceproof.harness.record.results import SAMPLES_MAX, Finding, Limit, Reason
from onceproof.harness.record.transaction_index import IndexedRange
from onceproof.verifiers.audit import logs
from onceproof.verifiers.audit.copies import LogCopies
from onceproof.verifiers.served import indexes
from onceproof.verifiers.served.differences import REPLICA
from onceproof.verifiers.spark.frames import rows


def judge(copies: LogCopies, held: logs.Held) -> tuple[list[Finding], list[Reason], int]:
    """Return where they disagree, where that may be due to the copying, and the number of compared replicas."""
    if copies.index_entries is None:
        return [], [], 0
    ranges = list(_ranges(copies, copies.index_entries, held)) if copies.indexed is None else copies.indexed
    return *indexes.judge(copies.batches, copies.index_entries, ranges, samples_max=SAMPLES_MAX), len(ranges)


def unread(copies: LogCopies) -> Iterator[Limit]:
    """Yield a note if no index was read: right markers do not show that a broker tells its consumers the same."""
    if copies.index_entries is not None:
        return
    if copies.bootstrap:
        why = "Kafka's protocol does not serve these files, but an audit of copied log directories reads them"
    elif copies.own:
        why = "the run's folder has none, as after a run on an existing cluster or by an earlier release"
    else:
        why = "a copy needs them, and the .index file of each segment"
    unseen = "a replica whose wrong index serves aborted records, or hides committed ones, is not seen"
    yield Limit(says=f"no .txnindex was read, so {unseen}; {why}")


def _ranges(copies: LogCopies, entries: DataFrame, held: logs.Held) -> Iterator[IndexedRange]:
    """Yield what can be compared of each replica.

    A broker appends an entry after its marker, and rebuilds the index of its active segment after a crash. Its cleaner
    replaces a segment and its indexes one after the other.
    """
    last_entries = {((row[0], row[1]), row[2]): row[3] for row in rows(entries.groupBy(*REPLICA).agg(F.max("marker")))}
    for place, of in sorted(held.items()):
        for broker, log in sorted(of.items()):
            noted = logs.noted_of(copies, place, broker)
            if noted.indexed_from is None:
                continue
            cleaned, final = noted.cleaned is not None, copies.stopped and noted.clean_shutdown
            end = log.last + 1 if log.damaged is None else log.damaged
            written = 0 if copies.stopped else last_entries.get((place, broker), -1) + 1
            yield IndexedRange(
                topic=place[0],
                partition=place[1],
                broker=broker,
                start=max(noted.indexed_from, noted.start, 0 if cleaned else log.whole_from),
                end=end,
                settled_start=noted.base if cleaned and not final else 0,
                settled_end=end if final else max(noted.base, written),
            )
