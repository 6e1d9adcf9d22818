"""A transaction outlived its time-out, and its commit was refused after its inputs had been recorded as done.

    a checkpoint has offset 50 and the open transaction with inputs 40..49; the process is killed; the coordinator
    aborts the transaction; the restored process sends EndTxn for it, is refused, and goes on at offset 50

The transaction must lie between the outputs of the inputs around the gap, and have as many records as are missing. A
process that commits offsets loses nothing when its own transaction expires, unless it fails to seek back.
"""

from onceproof.harness.record.refusals import FATAL, error_name
from onceproof.verifiers.causes.mistake import Call, ClientTransaction, Episode, Gap, Mistake, Run, inputs


def _refused(transaction: ClientTransaction) -> Call | None:
    """Return the commit that was refused after the time-out, if no request had ended the transaction before."""
    expired_at = transaction.began_at + transaction.timeout_s
    refused = next((each for each in transaction.commits if each.error in FATAL), None)
    if refused is None or min(refused.at, transaction.initialised_at, *(e.at for e in transaction.aborts)) < expired_at:
        return None
    return refused


def _gap(run: Run, gap: Gap) -> Episode | None:
    expired = [
        (each, refused)
        for each in run.aborted
        if (refused := _refused(each))
        and gap.between_outputs(each.began_at)
        and run.records(gap, each.batches)
        and run.all_missing(gap, each.batches, Gap.between_outputs, each.began_at)
    ]
    records = sum(run.records(gap, each.batches) for each, _ in expired)
    if not expired or records < gap.inputs * gap.sink.least:
        return None
    transaction, refused = expired[0]
    if refused.process == transaction.process:
        if run.pipeline.source_at(gap.partition)[0].tracked:
            return None  # it has its committed offsets to go back to
        who = "its"
    else:
        restored = refused.process.worker == transaction.process.worker
        who = "the restored process's" if restored else f"{refused.process}'s"
    says = (
        f"The transaction that {transaction.process} began at {run.time(transaction.began_at)} expired after its "
        f"time-out of {transaction.timeout_s:g} s; {who} commit at {run.time(refused.at)} was refused with "
        f"{error_name(refused.error or 0)}, and {inputs(gap.inputs)} of {run.partition(gap.partition)} "
        f"{'was' if gap.inputs == 1 else 'were'} not processed again."
    )
    return Episode(says, [transaction.process, refused.process], [transaction.began_at, refused.at])


MISTAKE = Mistake(
    name="transaction-expired",
    about="The transaction that held the lost outputs exceeds its time-out. Its commit is refused, usually after a "
    "restore from a checkpoint.",
    advice="Set transaction.timeout.ms above the checkpoint interval plus the longest restart.",
    explains=("lost",),
    precedence=220,
    gap=_gap,
)
