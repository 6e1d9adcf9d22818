"""The lints about whole transactions. Each function yields the EndTxn requests that break its rule.

An EndTxn breaks none if it is a retry, or if its process has not initialised the transactional id: a process that is
restored from a checkpoint commits its predecessor's transaction, which may be committed already.
"""

from collections.abc import Iterator

from onceproof.harness.record import apis as api
from onceproof.harness.record.refusals import TRANSACTION_APIS
from onceproof.harness.record.requests import Process, Request
from onceproof.harness.record.transactions import Transaction, Transactions, aborts_previous
from onceproof.verifiers.lints.design import Design


def empty_commit(design: Design) -> Iterator[Request]:
    """Yield the commits of nothing. A checkpoint has a transaction whether or not there were records."""
    for end, transaction in _ends(design):
        if transaction is None and end.body.get("committed") and not design.checkpointed:
            yield end


def short_timeout(design: Design) -> Iterator[Request]:
    """Yield the ends of transactions that lasted longer than their producer's time-out."""
    return (end for end, each in _ends(design) if each and end.at - each.began_at > each.timeout_s)


def _ends(design: Design) -> Iterator[tuple[Request, Transaction | None]]:
    """Yield each EndTxn that the lints look at, with its transaction; None if it directly follows an InitProducerId."""
    transactions, unused = Transactions(Transaction), dict[tuple[Process, str], bool]()
    for each in design.of(*TRANSACTION_APIS):
        key, found = (each.process, each.transactional_id), transactions.on_request(each.call, each.api, each.body)
        first = (found.end_requests == 1 and found.process == each.process) if found else unused.get(key)
        if each.api == api.END_TXN and first:
            yield each, found
        unused[key] = aborts_previous(each.api, each.body)
