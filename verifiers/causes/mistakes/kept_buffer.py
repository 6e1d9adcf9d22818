"""After an abort, the consumer seeks back, and the records of the aborted transaction are sent again as well.

    a transaction with inputs 40..49 is aborted; the same process then commits the outputs of 40..49, and of 40..59

One process must have written all copies, the first of them in its first commit of that partition after the abort, and
the repeated inputs must begin with the first one of that transaction.
"""

import math

from onceproof.verifiers.causes.mistake import Episode, Mistake, Run, Surplus, inputs


def _surplus(run: Run, surplus: Surplus) -> Episode | None:
    first, partition = surplus.copies[0], surplus.partition
    transaction, last = first.transaction, surplus.copies[-1].transaction
    if transaction is None or last is None or any(each.process != first.process for each in surplus.copies):
        return None
    start = run.log.written[transaction, partition].first
    if not run.direct or not any(each.has(partition, start) for each in run.surpluses):
        return None
    earlier = (each.at for each in run.log.commits.get(partition, ()) if each.at <= transaction.began_at)
    since = max(earlier, default=-math.inf)
    aborted = [
        each
        for each in run.aborted
        if each.process == first.process
        and since < each.ended_at <= transaction.began_at
        and (partition in each.offsets if each.offsets else each.transactional_id == transaction.transactional_id)
    ]
    if not aborted:
        return None
    says = (
        f"A transaction of {first.process} was aborted at {run.time(aborted[-1].ended_at)}; it then wrote the outputs "
        f"of {inputs(surplus.inputs)} of {run.partition(partition)} more than once, from the offset to which it had to "
        f"seek back, and committed them at {run.time(last.ended_at)}."
    )
    return Episode(says, [first.process], [aborted[-1].began_at, last.ended_at])


MISTAKE = Mistake(
    name="buffer-kept-after-abort",
    about="One process writes all the copies, and the repeated inputs begin with its first commit after an abort.",
    advice="After an abort, drop the buffered records: the consumer reads them again.",
    explains=("duplicate",),
    precedence=290,
    surplus=_surplus,
)
