"""After an abort, the consumer goes on behind the inputs of the aborted transaction.

    offset 40 is committed; a transaction with inputs 40..49 is aborted; the same process commits offset 60 with the
    outputs of inputs 50..59

The missing inputs must begin at the committed offset, reach the offset that the aborted transaction sent, if it sent
one, and be at least as many as it had records.
"""

from onceproof.verifiers.causes.mistake import ClientTransaction, Commit, Episode, Gap, Mistake, Run, inputs


def _skipped(run: Run, gap: Gap, commit: Commit, aborted: ClientTransaction) -> bool:
    """Return whether the inputs of an aborted transaction are in the gap."""
    if aborted.process != commit.process or not gap.between_commits(aborted.ended_at):
        return False
    if aborted.offsets:
        return gap.first < aborted.offsets.get(gap.partition, 0) <= gap.above
    if commit.transaction and commit.transaction.transactional_id != aborted.transactional_id:
        return False
    sent = run.records(gap, aborted.batches)
    return sent > 0 and run.all_missing(gap, aborted.batches, Gap.between_commits, aborted.ended_at)


def _gap(run: Run, gap: Gap) -> Episode | None:
    commit, committed = gap.commit, gap.previous.offset if gap.previous else 0
    if commit is None or gap.below >= committed or not run.direct:
        return None
    aborted = [each for each in run.aborted if _skipped(run, gap, commit, each)]
    if not aborted:
        return None
    when = f"A transaction of {commit.process} was aborted at {run.time(aborted[0].ended_at)}"
    if len(aborted) > 1:
        when += f", and {len(aborted) - 1:,} more until {run.time(aborted[-1].ended_at)}"
    says = (
        f"{when}; it did not seek back to offset {committed} of {run.partition(gap.partition)}, and committed offset "
        f"{commit.offset} at {run.time(commit.at)}, past {inputs(gap.inputs)} without an output."
    )
    return Episode(says, [commit.process], [aborted[0].began_at, commit.at])


MISTAKE = Mistake(
    name="no-rewind-after-abort",
    about="The lost inputs begin at the committed offset, and include those of an aborted transaction. The same "
    "process then commits past them.",
    advice="After an abort, seek every assigned partition to its committed offset.",
    explains=("lost",),
    precedence=280,
    gap=_gap,
)
