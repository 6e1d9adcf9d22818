"""The application commits an offset that is one beyond the next input.

    a transaction writes the outputs of inputs 40..49, and commits offset 51

Input 50 is skipped by whoever starts at that offset. An application that drops the last input of each transaction
commits the same offsets. So the run must also show that such an input had not been read: a later transaction wrote its
output, or the offset is beyond the end of the log. No commit of the run may be nearer to its outputs.
"""

from onceproof.verifiers.causes.mistake import Commit, Episode, Gap, Misplaced, Mistake, Run, share

_DISTANCE = 2


def _unread(run: Run, partition: int) -> bool:
    """Return whether a commit of a partition passed an input that had not been read."""
    firsts = {span.first for (_, of), span in run.log.written.items() if of == partition}
    end = run.facts.input_ends.get(partition)
    passed = (each.offset - 1 for each in run.log.commits[partition] if run.distance(each) == _DISTANCE)
    return any(offset in firsts or offset == end for offset in passed)


def _episode(run: Run, commit: Commit | None, result: str = "") -> Episode | None:
    found = run.distances
    if commit is None or commit.transaction is None or run.distance(commit) != _DISTANCE:
        return None
    if found[_DISTANCE] < 2 or min(found) < _DISTANCE or not _unread(run, commit.partition):
        return None
    says = (
        f"{commit.process} committed offset {commit.offset} of {run.partition(commit.partition)} at "
        f"{run.time(commit.at)}, when it had processed the inputs up to offset {commit.offset - _DISTANCE}{result}; "
        f"{share(found[_DISTANCE], found.total())} committed offsets are one too high."
    )
    return Episode(says, [commit.process], [commit.transaction.began_at, commit.at])


def _gap(run: Run, gap: Gap) -> Episode | None:
    if gap.commit is None or gap.first != gap.commit.offset - 1:
        return None
    return _episode(run, gap.commit, f", and the input at offset {gap.first} was skipped")


def _misplaced(run: Run, sample: Misplaced) -> Episode | None:
    if sample.commit is None or (sample.batch and sample.offset != sample.commit.offset - 1):
        return None
    return _episode(run, sample.commit)


MISTAKE = Mistake(
    name="offset-too-high",
    about="Transactions commit the offset of their last input plus two, and never less. One of these offsets lies "
    "beyond the end of the log, or skips an input.",
    advice="Add one to the offset of the last processed record only once. A consumer's position already includes "
    "that one.",
    explains=("lost", "offset-divergence"),
    precedence=210,
    gap=_gap,
    misplaced=_misplaced,
)
