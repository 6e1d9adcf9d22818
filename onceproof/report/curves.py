"""The curves of a report: throughput, lag, transactions that are open, in-sync replicas, and the latency of commits.

    {"sampled": {"at": [1000, 2004, …], "in": […], "lag": […], "behind": […], "of": {"output/3": […]}},
     "isr": {"at": […], "least": […]}, "open": {"at": […], "count": […]},
     "commits": {"at": […], "records": […], "p50": […], "p95": […], "p99": […]}}

Times are milliseconds since the start of the run, rates are records a second, and latencies are milliseconds from the
request to commit until its answer. A value that is not known is None.
"""

import itertools
import math
from array import array
from collections import defaultdict
from collections.abc import Sequence

import numpy as np

from onceproof.harness.record.events import ClusterSample, ReplicasChanged
from onceproof.harness.record.history import Events
from onceproof.report.timeline import COMMITTED, Json, Transaction, ms

_POINTS_MAX = 1_000  # of a curve over the whole run
_PARTITIONS_MAX = 24  # curves of single partitions, those that were furthest behind


class Totals:
    """What the curves need of the transactions of a run, in 24 bytes for each."""

    def __init__(self, events: Events) -> None:
        self.width = max(1.0, (events[-1].at - events[0].at) / _POINTS_MAX)
        self.changes = array("q")  # twice the milliseconds of each end, and one more for a beginning
        self.records: dict[int, int] = defaultdict(int)
        self.spent: dict[int, array[float]] = defaultdict(lambda: array("d"))

    def add(self, each: Transaction) -> Transaction:
        """Count a transaction, and return it."""
        self.changes.extend((2 * ms(each.begin) + 1, 2 * ms(each.end)))
        if each.outcome == COMMITTED:
            bucket = int(each.end / self.width)
            self.records[bucket] += each.records
            if each.asked is not None:
                self.spent[bucket].append((each.end - each.asked) * 1000)
        return each


def of(events: Events, told: Sequence[Transaction] | Totals) -> Json:
    """Return all curves of a run."""
    totals = told if isinstance(told, Totals) else Totals(events)
    for each in () if isinstance(told, Totals) else told:
        totals.add(each)
    return {"sampled": _sampled(events), "isr": _isr(events), "open": _open(totals), "commits": _commits(totals)}


def _sampled(events: Events) -> Json:
    samples = _thinned(events.of(ClusterSample))
    rates = [None, *(_rate(before, after) for before, after in itertools.pairwise(samples))]
    grouped = any(each.committed for each in samples)  # otherwise the positions are not those of a group
    most: dict[str, int] = defaultdict(int)
    for each in samples:
        for name, lag in each.behind.items():
            most[name] = max(most[name], lag)
    shown = sorted(sorted(most, key=lambda name: -most[name])[:_PARTITIONS_MAX])
    return {
        "at": [ms(each.at - events[0].at) for each in samples],
        "in": rates[: len(samples)],
        "lag": [max(0, each.input_end - each.committed) if grouped else None for each in samples],
        "behind": [max(0, each.output_hw - each.output_lso) for each in samples],
        "of": {name: [each.behind.get(name, 0) for each in samples] for name in shown},
    }


def _thinned(samples: Sequence[ClusterSample]) -> Sequence[ClusterSample]:
    """Return so many of the samples as a curve can have; of samples that are left out, rates still tell."""
    step = math.ceil(len(samples) / _POINTS_MAX) or 1
    return samples[::step]


def _rate(before: ClusterSample, after: ClusterSample) -> int:
    return round(max(0, after.input_end - before.input_end) / max(after.at - before.at, 0.001))


def _isr(events: Events) -> Json:
    """Return the size of the smallest set of in-sync replicas of any partition, at each change of it."""
    sizes: dict[tuple[str, int], int] = {}
    at: list[int] = []
    least: list[int] = []
    for event in events.of(ReplicasChanged):
        sizes[event.topic, event.partition] = len(event.isr)
        now, smallest = ms(event.at - events[0].at), min(sizes.values())
        if at and at[-1] == now:
            least[-1] = smallest
        elif not least or least[-1] != smallest:
            at.append(now)
            least.append(smallest)
    return {"at": at, "least": least}


def _open(totals: Totals) -> Json:
    """Return how many transactions are open, at each change; of many changes, the greatest number of an interval."""
    changes = np.sort(totals.changes)
    width = max(1, int(changes[-1] // 2 - changes[0] // 2) // _POINTS_MAX) if len(changes) else 1
    count, most = 0, dict[int, int]()
    for at, begins in (divmod(int(each), 2) for each in changes):
        count += 1 if begins else -1
        bucket = at // width * width
        most[bucket] = max(most.get(bucket, 0), count)
        most[bucket + width] = count  # until the next change
    return {"at": list(most), "count": list(most.values())}


def _commits(totals: Totals) -> Json:
    """Return the committed records a second and the latencies of commits, by second or by a longer interval."""
    width, records, spent = totals.width, totals.records, totals.spent
    buckets = range(max(records) + 1) if records else range(0)
    told = any(records.values())  # the requests of a program that commits no offsets do not say how many inputs
    found: Json = {
        "at": [ms(bucket * width) for bucket in buckets],
        "records": [round(records.get(bucket, 0) / width) if told else None for bucket in buckets],
    }
    for percent in (50, 95, 99):
        found[f"p{percent}"] = [_percentile(spent.get(bucket, ()), percent) for bucket in buckets]
    return found


def _percentile(values: Sequence[float], percent: int) -> float | None:
    """Return a percentile by the nearest rank, None of no values."""
    ordered = sorted(values)
    return round(ordered[math.ceil(len(ordered) * percent / 100) - 1], 1) if ordered else None
