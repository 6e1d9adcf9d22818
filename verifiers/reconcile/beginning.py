"""Find the inputs that were there before the pipeline began, as with `auto.offset.reset=latest`.

They are the first ones of a partition, which existed then, and they are older than the first output. The first records
of a partition that was added later are not among them.
"""

from collections.abc import Mapping

from onceproof.verifiers.reconcile.evidence import NEVER, Evidence
from onceproof.verifiers.reconcile.pairs import Measures
from onceproof.verifiers.reconcile.snapshot import Comparison

_START_MS = 60_000  # the instances of a pipeline do not all begin at once
_MOMENT = 100  # a part of the inputs, and of their time


def skipped(evidence: Evidence, comparison: Comparison, of: Mapping[int, Measures]) -> tuple[dict[int, int], str]:
    """Return offsets of logs of inputs below which the pipeline may have skipped those that meet a condition in SQL."""
    inputs = {log: each for log, each in of.items() if log >= 0 and each.first_ms is not None}
    below = {log: NEVER if each.first_paired is None else each.first_paired for log, each in inputs.items()}
    paired = [(each.first_paired_ms, each.latency_ms) for each in inputs.values() if each.first_paired_ms is not None]
    if began_ms := evidence.snapshot.began_ms:
        return below, f"timestamp_ms < {began_ms}L"
    if comparison.ran or not paired:
        return {}, "false"
    began_ms, latency_ms = min(first for first, _ in paired), min(each or 0 for _, each in paired)
    if _with_its_topics(evidence, comparison, inputs, sum(below.values()), began_ms):
        return {}, "false"

    def by_outputs(time_ms: int, own_ms: int | None) -> int:
        return time_ms + (latency_ms if own_ms is None else own_ms)

    def existed(log: Measures) -> bool:
        """Its producer's clock may be another one than that of other partitions."""
        first_ms = (log.first_ms or 0) - log.jitter_ms
        return first_ms <= began_ms or by_outputs(first_ms, log.latency_ms) <= min(by_outputs(*each) for each in paired)

    outputs = (each.first_ms + each.jitter_ms for log, each in of.items() if log < 0 and each.first_ms is not None)
    older = f"partner_ms <= {min(outputs, default=began_ms) + _START_MS}L"
    return {log: offset for log, offset in below.items() if existed(inputs[log])}, older


def _with_its_topics(
    evidence: Evidence, comparison: Comparison, inputs: Mapping[int, Measures], skipped: int, began_ms: int
) -> bool:
    """Return whether a pipeline began in the first moment of its topics, so that they had no past to skip."""
    first_ms, last_ms = (
        min(each.first_ms or 0 for each in inputs.values()),
        max(each.last_ms or 0 for each in inputs.values()),
    )
    return (
        not any(each.start for each in evidence.logs(comparison, inputs=True))
        and skipped * _MOMENT < sum(each.records for each in inputs.values())
        and began_ms - first_ms <= _START_MS
        and (began_ms - first_ms) * _MOMENT < last_ms - first_ms
    )
