"""Notice a filter that has stopped passing records. Without a model, each of its inputs may rightly have no output.

    inputs    ·#·##··#·#·##·#························    # has an output; after the last one, about 12 were due

That proves no loss, so it is a reason to be unsure. It stays in the ledger until it is acknowledged.
"""

from collections.abc import Iterator

from onceproof.harness.record.results import Reason
from onceproof.verifiers.reconcile.compare.evidence import Account
from onceproof.verifiers.reconcile.snapshot import Snapshot

CODE = "filter-silent"
_DUE_MAX = 20  # outputs; by chance, none of so many comes once in 500 million times


def of(snapshot: Snapshot, account: Account) -> Iterator[Reason]:
    """Yield a reason for each partition in which inputs were newly processed, and outputs are long overdue."""
    comparison, learnt = account.comparison, account.learnt
    if comparison.least or snapshot.model or snapshot.until_ms or snapshot.accepts("undecided"):
        return
    for log, (last, count) in sorted(learnt.paired.items()):
        processed, share = account.processed.get(log, 0), count / max(1, last + 1 - learnt.first_paired[log])
        if processed > comparison.processed.get(log, 0) and (processed - last - 1) * min(1, share) > _DUE_MAX:
            says = (
                f"no input of {snapshot.inputs.layout.name(log)} after offset {last} has an output in "
                f"{comparison.name}, although {count:,} earlier ones had; say in a [model] which inputs need one, or "
                "pass --accept undecided, which would hide a filter that drops everything"
            )
            yield Reason(kind="indeterminate", code=CODE, says=says, partitions=[snapshot.inputs.layout.partition(log)])
