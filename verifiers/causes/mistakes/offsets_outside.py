"""Outputs are written in transactions, and offsets are committed by OffsetCommit or in transactions of their own.

    outputs of inputs 40..49 are committed; the process ends before it commits offset 50        duplicate
    offset 50 is committed; the transaction with the outputs of inputs 40..49 is aborted         lost

An application that keeps its place in a checkpoint, and says so, commits offsets only for monitoring.
"""

from onceproof.verifiers.causes.mistake import Commit, Episode, Gap, Misplaced, Mistake, Run, Surplus, inputs


def _apart(run: Run, commit: Commit) -> str:
    """Return how an offset was committed apart from outputs; empty if it was not.

    A transaction without outputs is no evidence where others have both: its inputs may have been filtered out.
    """
    if not run.pipeline.source_at(commit.partition)[0].tracked:
        return ""
    if commit.transaction is None:
        return "by OffsetCommit"
    both = (each for each in run.clients.transactions if each.batches and each.offsets)
    return "" if any(both) else "in a transaction without outputs"


def _surplus(run: Run, surplus: Surplus) -> Episode | None:
    first, again, partition = surplus.copies[0], surplus.copies[-1], surplus.partition
    transaction = first.transaction
    if transaction is None or transaction.offsets or transaction is again.transaction or not run.direct:
        return None
    previous, commit = run.log.covering(partition, surplus.offsets[0])
    how = _apart(run, example) if (example := commit or previous) else ""
    if not how or (commit and commit.at < again.at and commit.process == first.process):
        return None
    says = (
        f"{first.process} committed the outputs of {inputs(surplus.inputs)} of {run.partition(partition)} at "
        f"{run.time(transaction.ended_at)} in a transaction without their offsets, which it commits {how}; "
        f"{again.process} processed them again at {run.time(again.at)}, before any offset covered them."
    )
    return Episode(says, [first.process, again.process], [transaction.began_at, again.at])


def _gap(run: Run, gap: Gap) -> Episode | None:
    commit = gap.commit
    if commit is None or gap.above < commit.offset or not run.direct or not (how := _apart(run, commit)):
        return None
    mine = (each for each in run.clients.transactions if each.process == commit.process and not each.offsets)
    transaction = next((each for each in mine if each.ended_at > commit.at), None)
    if transaction is None or transaction.committed or not gap.between_outputs(transaction.began_at):
        return None
    says = (
        f"{commit.process} committed offset {commit.offset} of {run.partition(gap.partition)} at {run.time(commit.at)} "
        f"{how}, past {inputs(gap.inputs)} without an output; the transaction that it began at "
        f"{run.time(transaction.began_at)} was not committed."
    )
    return Episode(says, [commit.process], [transaction.began_at, commit.at])


def _misplaced(run: Run, sample: Misplaced) -> Episode | None:
    commit = sample.commit
    if commit is None or not (how := _apart(run, commit)):
        return None
    mine = (each for each in run.clients.transactions if each.process == commit.process and each.batches)
    near = min(mine, key=lambda each: abs(each.began_at - commit.at), default=None)
    transaction = sample.batch.transaction if sample.batch else near
    if transaction is None:
        return None
    says = (
        f"{commit.process} committed offset {commit.offset} of {run.partition(commit.partition)} at "
        f"{run.time(commit.at)} {how}, outside of the transactions in which it writes its outputs."
    )
    return Episode(says, [commit.process], [transaction.began_at, commit.at])


MISTAKE = Mistake(
    name="offsets-outside-transaction",
    about="The offsets are committed by OffsetCommit or in a separate transaction, and a failure came between that "
    "commit and the commit of the outputs.",
    advice="Send the offsets in the same transaction as their outputs, and set enable.auto.commit = false.",
    explains=("unprotected", "duplicate", "lost", "offset-divergence"),
    precedence=300,
    surplus=_surplus,
    gap=_gap,
    misplaced=_misplaced,
)
