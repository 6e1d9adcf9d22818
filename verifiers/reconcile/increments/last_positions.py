"""Remember the positions of a pipeline, for when its own are gone or belong to a log that is gone.

A broker expires the offsets of an idle group, and a checkpoint may be deleted. A position from before a rewrite of its
partition says nothing of the records that have taken those offsets; it is *void* until it changes.
"""

from collections.abc import Mapping, Sequence

from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.verifiers.markers.findings import first_of
from onceproof.verifiers.reconcile.increments.state_file import Cut, Position, Stored, by_topic, of_side
from onceproof.verifiers.reconcile.read.topics import Offsets, Topics


class LastPositions:
    """A `positions.Memory`. `recorded` and `query_id` are then for the next state, and `notes` for the report."""

    def __init__(self, stored: Stored, cuts: Sequence[Cut] = ()) -> None:
        self._stored, self._cuts = stored, {(it.topic, it.partition): it.offset for it in cuts if it.input}
        self.recorded: dict[str, Mapping[str, Mapping[int, Position]]] = {}
        self.query_id, self.notes = stored.query_id, list[str]()

    def knows(self, source: str) -> bool:
        """Return whether an earlier increment has had offsets from a group or checkpoint, so that its name is right."""
        stored = self._stored
        return source in stored.recorded or bool(stored.increments and f"{source} " in f"{stored.subject} ")

    def completed(self, source: str, found: Offsets, inputs: Topics) -> Offsets:
        """Return the positions of a source, with the last known ones in the place of missing and void ones."""
        known, now = of_side("inputs", self._stored.recorded.get(source, {})), dict[Partition, Position]()
        high = inputs.high() if self._cuts else {}
        for at in (at for at in inputs.partitions if at in found or at in known):
            offset, last, cut = found.get(at), known.get(at, Position(offset=0)), self._cuts.get(at)
            if cut is not None:
                is_old = (
                    offset is not None and offset > cut and (offset in (last.offset, last.void) or offset > high[at])
                )
                last = Position(offset=min(last.offset, cut), void=offset if is_old else None)
            now[at] = last if offset is None or offset == last.void else Position(offset=offset)
        self.recorded[source] = by_topic("inputs", now)
        if gone := [f"{topic}/{n}" for topic, n in now if (topic, n) not in found] or ["its inputs"] * (not found):
            says = f"no offsets of {first_of(gone)} are left in {source}"
            says += ", as when an idle group expires or a topic is deleted"
            self.notes.append(f"{says}; the last known offsets are used instead")
        return {at: each.offset for at, each in now.items()}

    def saw_query(self, query_id: str) -> None:
        """Take the id of the query that a checkpoint belongs to."""
        if query_id and self.query_id and query_id != self.query_id:
            self.notes.append("the checkpoint was replaced; inputs that its query skips or repeats are findings")
        self.query_id = query_id or self.query_id
