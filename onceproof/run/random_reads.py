"""Read the tiered partitions of a run from random offsets, as consumers do that replay a topic (the table `reads`).

Half of the reads begin just below the oldest offset that a broker has on its disk, and so cross from one tier into the
other. The size of their Fetches varies, since a broker seeks aborted transactions only up to the end of its response.
Some are aimed at the aborted transactions that an uploaded index may hide, so that they meet several leaders.

At rest, collect reads each topic through both tiers in large Fetches. What that cannot show is read here once more: all
of those transactions, one batch to a Fetch, and the topics that collect takes from files.
"""

import random
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, suppress
from pathlib import Path

from onceproof.harness.cluster.admin_api.admin import AdminError
from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.cluster.admin_api.seeking_reader import SeekingReader
from onceproof.harness.cluster.network import topology
from onceproof.harness.context import aged_topics
from onceproof.harness.context.context import FaultContext
from onceproof.harness.model.scenarios import ageing
from onceproof.harness.record.tables import READS
from onceproof.workloads.processes.parts import Parts

_ONE_BATCH, _LARGE = 1, 1 << 20
_FETCH_BYTES = (_ONE_BATCH, 4_096, _LARGE)
_OFFSETS = 100  # of a read
_PAUSE_S, _SILENCE_S, _LOOK_S = 0.15, 1.5, 2.0
_AT_REST_S, _SILENCE_AT_REST_S = 60.0, 15.0
_PART_READS = 1_000


class RandomReads:
    """The reads of one run. `remote` has the number of offsets that were read from remote storage, by topic."""

    def __init__(self, context: FaultContext, folder: Path) -> None:
        self._context, self._dice = context, random.Random(f"reads {context.plan.seed}")
        self._parts = Parts(folder / "ledger", "reads", READS.arrow, most=_PART_READS)
        self._ranges: dict[Partition, range] = {}
        self._suspects: list[tuple[Partition, range]] = []
        self._next_look = 0.0
        self.remote: dict[str, int] = {}

    def run(self, wait: Callable[[float], bool]) -> None:
        """Read until `wait`, which pauses for some seconds, returns True. Raises OSError."""
        with ExitStack() as stack:
            readers = {each: stack.enter_context(self._reader(each)) for each in _FETCH_BYTES}
            while not wait(_PAUSE_S):
                if drawn := self._draw():
                    size = self._dice.choice(_FETCH_BYTES)
                    self._read(readers[size], size, *drawn, silence_s=_SILENCE_S, stopped=lambda: wait(0))

    def finish(self) -> None:
        """Read what collect does not, for a minute at most, and write the table. Call it at rest, after `run`."""
        end = time.monotonic() + _AT_REST_S
        self._look()
        for size, stretches in ((_ONE_BATCH, self._suspects), (_LARGE, self._not_collected())):
            with self._reader(size) as reader:
                for each in stretches:
                    self._read(
                        reader, size, *each, silence_s=_SILENCE_AT_REST_S, stopped=lambda: time.monotonic() > end
                    )
        self._parts.write()

    def with_records(self) -> set[str]:
        """Return the topics to which something was seen to be written."""
        return {topic for (topic, _), offsets in dict(self._ranges).items() if offsets.stop}

    def _reader(self, fetch_bytes: int) -> closing[SeekingReader]:
        return closing(SeekingReader(self._context.cluster.connection(topology.OBSERVER_LANE), fetch_bytes))

    def _look(self) -> None:
        """Learn the offsets that a consumer can read. Those from before stay if a fault is in the way."""
        admin, pipeline = self._context.cluster.admin, self._context.names.pipeline
        places = pipeline.partitions(*aged_topics.tiered(self._context.plan, pipeline))
        with suppress(AdminError):
            starts, ends = (admin.offsets(places, each, "read_committed") for each in ("earliest", "latest"))
            self._ranges = {each: range(starts[each], ends[each]) for each in places}
        began = time.monotonic()
        self._suspects = list(self._shadowed())
        self._next_look = time.monotonic() + max(_LOOK_S, 20 * (time.monotonic() - began))  # a long run has many files

    def _draw(self) -> tuple[Partition, range] | None:
        if time.monotonic() > self._next_look:
            self._look()
        if self._suspects and self._dice.random() < 0.3:
            return self._dice.choice(self._suspects)
        if not (readable := [each for each in self._ranges.items() if each[1]]):
            return None
        place, offsets = self._dice.choice(readable)
        first = self._dice.choice(offsets)
        if self._dice.random() < 0.5:
            near = aged_topics.tiers(self._context, place).local_start() - self._dice.randint(1, _OFFSETS // 2)
            first = near if near in offsets else first
        return place, range(first, min(first + _OFFSETS, offsets.stop))

    def _shadowed(self) -> Iterator[tuple[Partition, range]]:
        for place, offsets in self._ranges.items():
            for each in aged_topics.tiers(self._context, place).shadowed():
                if each.uploaded and each.end > offsets.start:
                    yield place, range(max(each.first, offsets.start), each.end)

    def _not_collected(self) -> Iterator[tuple[Partition, range]]:
        plan, pipeline = self._context.plan, self._context.names.pipeline
        names = [*aged_topics.cut(plan, pipeline), *ageing.expiring(plan.scenario.cluster.aged, pipeline)]
        return ((each, self._ranges[each]) for each in pipeline.partitions(*names) if self._ranges.get(each))

    def _read(
        self,
        reader: SeekingReader,
        size: int,
        place: Partition,
        offsets: range,
        *,
        silence_s: float,
        stopped: Callable[[], bool],
    ) -> None:
        local_start = aged_topics.tiers(self._context, place).local_start()
        got = reader.read(place, offsets, silence_s=silence_s, stopped=stopped)
        how = local_start, got.broker, size, got.refused, round(time.monotonic(), 3)
        self._parts.add(*place, offsets.start, got.reached, *how, got.offsets, got.digests)
        remote = max(0, min(got.reached, local_start) - offsets.start)
        self.remote[place[0]] = self.remote.get(place[0], 0) + remote
