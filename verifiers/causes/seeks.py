"""Whether a consumer's own change of position explains a symptom, so that a failure of that time is not to blame.

    the database fails while inputs 40..49 are written; the process reconnects, and fetches from a wrong offset:
    from 20     it repeats inputs 20..39, whose write had succeeded, so this is no retry
    from 70     it skips inputs 40..69, most of which it never tried to write

The first Fetch of a process is recorded, and so is each one that goes back. A seek beyond all that the client has
prefetched looks like ordinary progress, since the responses are not recorded.
"""

from collections.abc import Iterator

from onceproof.verifiers.causes.clients import Fetch
from onceproof.verifiers.causes.failures import Failure
from onceproof.verifiers.causes.run import Run
from onceproof.verifiers.causes.symptoms import Gap, Surplus


def was_read_again(run: Run, surplus: Surplus, failure: Failure) -> bool:
    """Return whether a seek went back over these inputs, other than to the committed offset, where a retry begins."""
    previous, commit = run.log.covering(surplus.partition, surplus.offsets[0])
    for seek in _seeks_since(run, surplus.partition, failure):
        if seek.offset > surplus.offsets[-1]:
            continue
        if commit is None or commit.at < seek.at:
            return True
        if previous and previous.at < seek.at and seek.offset < previous.offset:
            return True
    return False


def was_skipped(run: Run, gap: Gap, failure: Failure) -> bool:
    """Return whether a seek passed these inputs.

    An error handler that gives up a record seeks past it too, but it has retried the record or commits that offset.
    """
    seeks = _seeks_since(run, gap.partition, failure)
    if any(gap.below < seek.offset <= gap.last for seek in seeks):
        return False
    for partition in _same_number(run, gap.partition):
        for seek in _seeks_since(run, partition, failure):
            is_committed = gap.commit is not None and gap.commit.offset <= seek.offset
            if gap.last < seek.offset <= gap.above and not is_committed:
                return True
    return False


def began_behind(run: Run, gap: Gap) -> bool:
    """Return whether the process that committed past a gap only ever fetched later inputs."""
    if gap.commit is None:
        return False
    offsets = run.clients.fetch_offsets.get((gap.commit.process, gap.partition), ())
    return min(offsets, default=0) > gap.last


def _seeks_since(run: Run, partition: int, failure: Failure) -> list[Fetch]:
    return [seek for seek in run.clients.seeks.get(partition, ()) if failure.met_before(seek.at)]


def _same_number(run: Run, index: int) -> Iterator[int]:
    """Yield a partition and its namesakes in other inputs, which a position without a topic moves to one offset."""
    number = run.pipeline.source_at(index)[1]
    return (other for other in run.clients.seeks if run.pipeline.source_at(other)[1] == number)
