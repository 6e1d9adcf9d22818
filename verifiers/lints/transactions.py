"""The lints about whole transactions. Each function yields the EndTxn requests that break its rule.

An EndTxn breaks none if it is a retry, or if its process has not initialised the transactional id: a process that is
restored from a checkpoint commits its predecessor's transaction, which may be committed already.
"""

from collections.abc import Iterator

from onceproof.harness.record import apis as api
from onceproof.harness.record.requests import Process, Request
from onceproof.verifiers.lints.design import Design

APIS = (
    api.INIT_PRODUCER_ID,
    api.PRODUCE,
    api.ADD_PARTITIONS_TO_TXN,
    api.ADD_OFFSETS_TO_TXN,
    api.TXN_OFFSET_COMMIT,
    api.END_TXN,
)


def empty_commit(design: Design) -> Iterator[Request]:
    """Yield the commits of nothing. A checkpoint has a transaction whether or not there were records."""
    for end, began, _ in _ends(design):
        if began is None and end.body.get("committed") and not design.checkpointed:
            yield end


def short_timeout(design: Design) -> Iterator[Request]:
    """Yield the ends of transactions that lasted longer than their producer's time-out."""
    return (end for end, began, timeout_s in _ends(design) if began is not None and end.at - began > timeout_s)


def _ends(design: Design) -> Iterator[tuple[Request, float | None, float]]:
    """Yield each EndTxn with the time of its transaction's first request, if it has one, and the time-out (s)."""
    timeouts_s: dict[tuple[Process, str], float] = {}
    began: dict[tuple[Process, str], float | None] = {}  # no entry after an EndTxn
    for each in design.of(*APIS):
        key = each.process, each.transactional_id
        if each.api == api.INIT_PRODUCER_ID:
            timeouts_s[key], began[key] = each.body.get("transactionTimeoutMs", 0) / 1000, None
        elif each.api != api.END_TXN:
            if began.get(key) is None:
                began[key] = each.at
        elif key in began and key in timeouts_s:
            yield each, began.pop(key), timeouts_s[key]
