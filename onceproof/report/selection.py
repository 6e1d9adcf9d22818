"""Which transactions of a long run its report draws. Its curves and counts are of all."""

import heapq
from bisect import bisect_left
from collections.abc import Iterable, Sequence

from onceproof.harness.record.results import Finding
from onceproof.report import timeline
from onceproof.report.timeline import FaultSpan, Transaction

TRANSACTIONS_MAX = 20_000


def drawn(told: Iterable[Transaction], faults: Sequence[FaultSpan], findings: Iterable[Finding]) -> list[Transaction]:
    """Return those that findings name, then those that have failed, then those nearest to a fault or to the start."""
    named = {name for finding in findings for sample in finding.samples for name in timeline.named_by(sample)}
    moments = sorted([0.0, *(at for each in faults for at in (each.begin, each.end))])

    def rank(each: Transaction) -> tuple[bool, bool, float]:
        place = bisect_left(moments, each.begin)
        distance = min(abs(each.begin - at) for at in moments[max(0, place - 1) : place + 1])
        plain = each.outcome == timeline.COMMITTED and not each.errors
        return (each.source, each.incarnation, each.number) not in named, plain, distance

    return timeline.stacked(heapq.nsmallest(TRANSACTIONS_MAX, told, key=rank))
