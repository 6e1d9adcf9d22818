"""The application commits the offset of the last input that it has processed, and not the next one.

    a transaction writes the outputs of inputs 40..49, and commits offset 49

Input 49 is processed again by whoever starts at that offset, and the lag never reaches 0. It takes two such commits,
and none that is further behind: offsets that are a whole batch late are another mistake.
"""

from onceproof.verifiers.causes.mistake import Batch, Commit, Episode, Misplaced, Mistake, Run, Surplus, share


def _episode(run: Run, commit: Commit | None, result: str = "", again: Batch | None = None) -> Episode | None:
    found = run.distances
    if commit is None or commit.transaction is None or run.distance(commit) != 0 or found[0] < 2 or min(found) < 0:
        return None
    says = (
        f"{commit.process} committed offset {commit.offset} of {run.partition(commit.partition)} at "
        f"{run.time(commit.at)} together with the output of the input at that offset{result}; "
        f"{share(found[0], found.total())} committed offsets are one too low."
    )
    later = [again] if again else []
    times = [commit.transaction.began_at, commit.at, *(each.at for each in later)]
    return Episode(says, [commit.process, *(each.process for each in later)], times)


def _commit_with(run: Run, batch: Batch | None, partition: int, offset: int) -> Commit | None:
    """Return the commit of an input's own offset in the transaction of a batch."""
    mine = (each for each in run.log.commits.get(partition, ()) if batch and each.transaction is batch.transaction)
    return next((each for each in mine if each.offset == offset), None)


def _surplus(run: Run, surplus: Surplus) -> Episode | None:
    first, again = surplus.copies[0], surplus.copies[-1]
    if surplus.inputs > 1 or first.transaction is again.transaction:
        return None
    result = f", which {again.process} processed again at {run.time(again.at)}"
    return _episode(run, _commit_with(run, first, surplus.partition, surplus.offsets[0]), result, again)


def _misplaced(run: Run, sample: Misplaced) -> Episode | None:
    return _episode(run, _commit_with(run, sample.batch, sample.partition, sample.offset))


def _stall(run: Run) -> Episode | None:
    """Only the last input of a partition may be left; if more is, the application has stopped for another reason."""
    last = {partition: commits[-1] for partition, commits in run.log.commits.items()}
    if any(partition not in last or last[partition].offset < offset for partition, offset in run.last_inputs.items()):
        return None
    behind = (each for partition, each in last.items() if each.offset == run.last_inputs.get(partition))
    return next(filter(None, (_episode(run, each, ", so the lag never reached 0") for each in behind)), None)


MISTAKE = Mistake(
    name="offset-too-low",
    about="At least two transactions commit the offset of their last input itself, and none commits less.",
    advice="Commit the offset of the last processed record plus one.",
    explains=("duplicate", "offset-divergence", "stalled"),
    precedence=200,
    surplus=_surplus,
    misplaced=_misplaced,
    stall=_stall,
)
