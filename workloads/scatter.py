"""Scatter: a copy whose outputs go to changing partitions, so that the transactions of workers interleave in a log.

    input/2:  inputs below 50 → output/0, the next fifty → output/1, then output/2, and output/0 again

An input goes to a partition with its own number or a lower one. So every worker writes to output/0.
"""

from collections.abc import Iterator

from onceproof.harness.model.workload import Output, Source, Workload
from onceproof.harness.record import payload

_TOGETHER = 50


def scatter(source: Source) -> Iterator[Output]:
    """Yield the output of an input; nothing for one that the generator did not send."""
    if (number := payload.number(source.value)) is not None:
        partition = number // _TOGETHER % (source.partition + 1)
        yield Output(topic="output", partition=partition, key=source.key, value=source.value)


_PARTITION = f"int((number div {_TOGETHER}) % (partition + 1))"
SCATTER = Workload(
    name="scatter",
    about="Copies to changing output partitions, which all workers share; the outputs and the offsets are in one "
    "transaction.",
    transform=scatter,
    expected=f"SELECT 'output' AS topic, {_PARTITION} AS partition, number, digest, input FROM inputs",
)
