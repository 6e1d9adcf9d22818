"""The lints about how records are written and read. Each function yields the requests that break its rule."""

from collections.abc import Callable, Iterator

from onceproof.harness.record import apis as api
from onceproof.harness.record.requests import Body, Request
from onceproof.verifiers.lints.design import Design, fetched


def read_uncommitted(design: Design) -> Iterator[Request]:
    """Yield the Fetch that would return aborted records of a topic that it names."""
    topics = {each for each in design.logged | design.written_in_transactions if not design.of_connect(each)}
    return (each for each in design.of(api.FETCH) if not each.body.get("isolationLevel") and topics & fetched(each))


def acks(design: Design) -> Iterator[Request]:
    """Yield the Produce that does not wait for all in-sync replicas."""
    return (each for each in _with_batch(design, lambda _: True) if each.body.get("acks", -1) != -1)


def not_idempotent(design: Design) -> Iterator[Request]:
    """Yield the Produce with a batch that has no producer id."""
    return _with_batch(design, lambda batch: batch["producerId"] < 0)


def outside_transaction(design: Design) -> Iterator[Request]:
    """Yield the Produce with a batch outside a transaction, where transactions are promised."""
    return _with_batch(design, lambda batch: design.pipeline.claim.transactional and not batch["transactional"])


def unnamed_topic(design: Design) -> Iterator[Request]:
    """Yield the Produce with outputs that no check reads."""
    return _with_batch(
        design, lambda batch: design.unnamed(name := batch.get("topic", "")) and not design.internal(name)
    )


def _with_batch(design: Design, breaks: Callable[[Body], bool]) -> Iterator[Request]:
    for each in design.of(api.PRODUCE):
        if any(
            breaks(batch) and not design.of_connect(batch.get("topic", "")) for batch in each.body.get("batches", ())
        ):
            yield each
