"""Count the inputs of several findings, each input once.

A range has its first and last offset and the number of its inputs, but may not say which offsets between the two are
meant. So where ranges with such gaps overlap, only bounds are known:

    orders    offsets 10 to 19, 10 inputs
    invoices  offsets 15 to 24, 10 inputs      together 15
    mails     offsets 20 to 39,  8 inputs      together at least 18, and at most 23
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import accumulate, pairwise

from onceproof.harness.base.grouping import grouped
from onceproof.harness.base.text import counted
from onceproof.harness.record.results import Finding, InputRange


@dataclass(frozen=True, kw_only=True)
class Count:
    """A number that is proved. Unless it `is_exact`, the true one may be higher."""

    least: int
    is_exact: bool

    def text(self, noun: str) -> str:
        """Return the number with its noun, as `counted` takes that: `57 inputs`, or `at least 57 inputs`."""
        number = counted(self.least, noun)
        return number if self.is_exact else f"at least {number}"


def distinct_inputs(findings: Sequence[Finding]) -> Count:
    """Return how many different inputs these findings affect; at least 0 if none of them has counted its inputs."""
    placed = [finding for finding in findings if _is_placed(finding)]
    whole = (piece for finding in placed for span in finding.ranges for piece in _between_gaps(span))
    by_partition = grouped(((span.topic, span.partition), span) for span in whole)
    bounds = [_bounds(spans) for spans in by_partition.values()]
    in_ranges = sum(least for least, _ in bounds)
    least = max([in_ranges, *(finding.inputs or 0 for finding in findings)])
    most = sum(most for _, most in bounds)
    most += sum(finding.inputs or 0 for finding in findings if not _is_placed(finding))
    return Count(least=least, is_exact=least >= most and all(map(_has_counted_all, findings)))


def _between_gaps(span: InputRange) -> Iterator[InputRange]:
    """Yield the parts of a range between its known gaps; without any, the range itself."""
    if not span.gaps:
        yield span
        return
    for before, after in pairwise([span.first - 1, *span.gaps, span.last + 1]):
        if inputs := after - before - 1:
            yield replace(span, first=before + 1, last=after - 1, inputs=inputs, gaps=[])


def _is_placed(finding: Finding) -> bool:
    return bool(finding.ranges) and not any(span.ambiguous for span in finding.ranges)


def _has_counted_all(finding: Finding) -> bool:
    """The inputs of a finding with ranges are only those of the occurrences that a replay has reproduced."""
    return bool(finding.inputs) and (not finding.ranges or finding.reproduced >= finding.count)


def _bounds(spans: Sequence[InputRange]) -> tuple[int, int]:
    """Return the lowest and the highest number of inputs that the ranges of one partition can have together."""
    certain = _Offsets(span for span in spans if span.inputs >= _length(span))
    with_gaps = [span for span in spans if span.inputs < _length(span)]
    least = len(certain) + _most_without_overlap(with_gaps, certain)
    most = len(certain) + sum(min(span.inputs, _length(span) - certain.within(span)) for span in with_gaps)
    return least, min(most, len(_Offsets(spans)))


def _length(span: InputRange) -> int:
    return span.last - span.first + 1


def _most_without_overlap(spans: Sequence[InputRange], certain: "_Offsets") -> int:
    """Return the most inputs beside the `certain` ones that ranges have of which no two overlap."""
    ordered = sorted(spans, key=lambda span: span.last)
    lasts = [span.last for span in ordered]
    best = [0]  # by the number of ranges that were considered
    for span in ordered:
        before = best[bisect_left(lasts, span.first)]
        best.append(max(best[-1], before + span.inputs - certain.within(span)))
    return best[-1]


class _Offsets:
    """All offsets from the first to the last of each of some ranges."""

    def __init__(self, spans: Iterable[InputRange]) -> None:
        self._starts: list[int] = []
        self._stops: list[int] = []
        for span in sorted(spans, key=lambda span: span.first):
            if self._stops and span.first <= self._stops[-1]:
                self._stops[-1] = max(self._stops[-1], span.last + 1)
            else:
                self._starts.append(span.first)
                self._stops.append(span.last + 1)
        lengths = (stop - start for start, stop in zip(self._starts, self._stops, strict=True))
        self._totals = list(accumulate(lengths, initial=0))

    def __len__(self) -> int:
        return self._totals[-1]

    def within(self, span: InputRange) -> int:
        """Return how many of them lie between the ends of a range."""
        return self._below(span.last + 1) - self._below(span.first)

    def _below(self, offset: int) -> int:
        begun = bisect_left(self._starts, offset)
        if not begun:
            return 0
        return self._totals[begun] - max(0, self._stops[begun - 1] - offset)
