"""A transaction is committed with outputs of a partition that was revoked in the meantime.

    worker-0 writes the outputs of inputs 40..49; the partition goes to worker-1, which starts at offset 40;
    worker-0 commits

With an eager rebalance the partition may also come back to the same process, which then fetches its committed offset
and reads the same inputs into the transaction that is still open.
"""

from onceproof.verifiers.causes.mistake import (
    Batch,
    ClientTransaction,
    Episode,
    Misplaced,
    Mistake,
    Run,
    Surplus,
    inputs,
)


def _lost_at(run: Run, transaction: ClientTransaction, partition: int) -> float | None:
    """Return when the process of a transaction lost a partition, if that was before the commit and for all of it.

    A process that has lost the partition before the transaction began, and not got it back, had kept its records.
    """
    owns, lost_at = False, None
    for at, process, partitions in run.assignments:
        if at >= transaction.ended_at:
            break
        mine = process == transaction.process
        if mine and partition in partitions:
            owns, lost_at = True, None if at < transaction.began_at else lost_at
        elif owns and (mine or partition in partitions):
            owns, lost_at = False, at if lost_at is None else lost_at
    return lost_at


def _lost(run: Run, transaction: ClientTransaction | None, partition: int) -> tuple[str, list[float]] | None:
    """Return the beginning of the sentence and its times, if the transaction spans the loss of the partition."""
    if transaction is None or not transaction.commits or not run.direct:
        return None
    lost_at = _lost_at(run, transaction, partition)
    if lost_at is None:
        return None
    how = " with a transaction open, and committed it"
    if lost_at < transaction.began_at:
        how = ", and committed a transaction with outputs of that partition"
    says = f"{transaction.process} lost {run.partition(partition)} at {run.time(lost_at)}{how}"
    return f"{says} at {run.time(transaction.ended_at)}", [transaction.began_at, lost_at, transaction.ended_at]


def _read_anew(run: Run, surplus: Surplus, first: Batch, again: Batch) -> Episode | None:
    """Explain the inputs that a process read again when their partition was assigned to it anew."""
    transaction, partition = first.transaction, surplus.partition
    if transaction is None or first.process != again.process or not run.direct:
        return None
    until = min(again.at, transaction.ended_at)
    mine = (at for at, process, partitions in run.assignments if process == first.process and partition in partitions)
    assigned_at = next((at for at in mine if transaction.began_at < at < until), None)
    fetched = run.clients.fetched.get((first.process, partition), ())
    if assigned_at is None or not any(assigned_at <= at < until for at in fetched):
        return None
    says = (
        f"{first.process} kept a transaction open across a rebalance that assigned it {run.partition(partition)} "
        f"again at {run.time(assigned_at)}, read the same {inputs(surplus.inputs)} again, and committed the "
        f"transaction at {run.time(transaction.ended_at)}."
    )
    return Episode(says, [first.process], [transaction.began_at, transaction.ended_at, again.at])


def _surplus(run: Run, surplus: Surplus) -> Episode | None:
    for batch in surplus.copies:
        other = next((each for each in surplus.copies if each.process != batch.process), None)
        if other and (lost := _lost(run, batch.transaction, surplus.partition)):
            who = other.process if other.process.worker != batch.process.worker else "another process of it"
            says = f"{lost[0]}; {who} processed the same {inputs(surplus.inputs)} at {run.time(other.at)}."
            return Episode(says, [batch.process, other.process], [*lost[1], other.at])
    return _read_anew(run, surplus, surplus.copies[0], surplus.copies[-1])


def _misplaced(run: Run, sample: Misplaced) -> Episode | None:
    """An output of the successor is misplaced as well if the zombie was the first to commit its input."""
    for transaction in (each.transaction for each in (sample.batch, sample.commit) if each):
        if transaction and (lost := _lost(run, transaction, sample.partition)):
            return Episode(f"{lost[0]}.", [transaction.process], lost[1])
    return None


MISTAKE = Mistake(
    name="transaction-spans-revocation",
    about="A process commits outputs from a partition that it no longer owns. Or it is assigned the partition again, "
    "and reads the committed offset while its transaction is still open.",
    advice="End the open transaction when partitions are revoked or lost, drop their buffered records, and send "
    "offsets with the consumer's group metadata (KIP-447).",
    explains=("duplicate", "zombie-write", "offset-divergence"),
    precedence=240,
    surplus=_surplus,
    misplaced=_misplaced,
)
