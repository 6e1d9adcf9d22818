"""A transaction has the outputs of several partitions, and the offsets of only some of them.

    a transaction writes the outputs of partitions 0 and 1, and commits only the offset of its last record, in 1

Whoever starts at the committed offset of partition 0 processes its inputs again. It takes two such transactions.
"""

from onceproof.verifiers.causes.mistake import (
    Batch,
    ClientTransaction,
    Episode,
    Misplaced,
    Mistake,
    Run,
    Surplus,
    share,
)


def _episode(
    run: Run, transaction: ClientTransaction | None, partition: int, result: str = "", again: Batch | None = None
) -> Episode | None:
    lacking = run.lacking_offsets
    if transaction is None or partition not in lacking.get(transaction, ()) or len(lacking) < 2:
        return None
    total = len({each for each, _ in run.log.written})
    says = (
        f"{transaction.process} committed a transaction at {run.time(transaction.ended_at)} with outputs of "
        f"{run.partition(partition)} and without its offset, although it sent those of other partitions{result}; "
        f"{share(len(lacking), total)} transactions lack the offset of a partition."
    )
    later = [again] if again else []
    times = [transaction.began_at, transaction.ended_at, *(each.at for each in later)]
    return Episode(says, [transaction.process, *(each.process for each in later)], times)


def _surplus(run: Run, surplus: Surplus) -> Episode | None:
    first, again = surplus.copies[0], surplus.copies[-1]
    result = f", and {again.process} processed these inputs again at {run.time(again.at)}"
    return _episode(run, first.transaction, surplus.partition, result, again)


def _misplaced(run: Run, sample: Misplaced) -> Episode | None:
    return _episode(run, sample.batch.transaction, sample.partition) if sample.batch else None


def _stall(run: Run) -> Episode | None:
    for (transaction, partition), span in run.log.written.items():
        if span.last == run.last_inputs.get(partition) and run.log.covering(partition, span.last)[1] is None:
            return _episode(run, transaction, partition, ", so the lag never reached 0")
    return None


MISTAKE = Mistake(
    name="offsets-of-some-partitions",
    about="At least two transactions contain outputs from an input partition, but commit the offsets of other "
    "partitions only.",
    advice="Send the next offset of every partition that the transaction has read.",
    explains=("duplicate", "offset-divergence", "stalled"),
    precedence=250,
    surplus=_surplus,
    misplaced=_misplaced,
    stall=_stall,
)
