"""Check that brokers keep what they promise a share group (KIP-932), by its members' requests and its stored states.

    accepted-redelivery  a record is delivered to a fetch that began after a broker had confirmed its accept or reject
    lock-overlap         a record is delivered while a member certainly holds its lock
    aborted-read         a record of an aborted transaction is delivered to a group with `read_committed`
    state-regression     within one state epoch, a stored start offset goes back, or a confirmed end is not stored or is
                         taken back
    lost                 the group has passed an input that was not accepted, rejected or exhausted; reported here only
                         if its missing outputs cannot show that

    worker-0 accepts 40..49, and is told so      worker-1 fetches, and gets 40..49 again      accepted-redelivery
    worker-0 accepts 40..49, without an answer   worker-1 fetches, and gets 40..49 again      nothing

Kafka does not promise the following, so each is a limit: an order, that a rejected or exhausted input has been
processed, that a deposed leader delivers nothing, and that an accept stays which was never confirmed. An input that
awaits its next delivery when the run ends is a reason (`unknown`). So is an exhausted one without outputs, unless the
description says whether the application allows that.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence

import numpy as np
from numpy.typing import NDArray

from onceproof.harness.record import share_states
from onceproof.harness.record.events import Deployed
from onceproof.verifiers.evidence import share_holders, share_ledger
from onceproof.verifiers.evidence.check import (
    DECODED_REQUESTS,
    LOG,
    Check,
    Finding,
    Judged,
    Limit,
    Need,
    Reason,
    Sample,
    Tables,
    counted,
    explained,
    rows,
)
from onceproof.verifiers.evidence.share_holders import Conflict, Conflicts
from onceproof.verifiers.evidence.share_ledger import (
    EXHAUSTED,
    PENDING,
    REJECTED,
    SKIPPED,
    Delivery,
    Mask,
    ShareLedger,
    broker_of,
)

CLAIM = (
    "each input of a share group is held by one member at a time, and is never delivered again once it is accepted "
    "or rejected"
)
_SAYS = {
    "accepted-redelivery": "records were delivered again after a broker had confirmed that they were accepted or "
    "rejected",
    "lock-overlap": "records were delivered while a member held their locks",
    "aborted-read": "records of aborted transactions were delivered to a share group with read_committed",
    "state-regression": "stored states of a share group went back, or lack an acknowledgement that a broker had "
    "confirmed",
    "lost": "inputs were skipped by their share group, although nobody had accepted or rejected them",
}
Place = tuple[str, int, int]
Seen = tuple[str, NDArray[np.int64], Sample]  # a class, offsets of one partition, and what their samples say


def _judge(tables: Tables) -> Judged:
    ledgers, sessions = share_ledger.ledgers(tables).values(), share_ledger.sessions(tables)
    found = {each: share_holders.conflicts(each, sessions) for each in ledgers}
    samples: dict[str, dict[tuple[str, int, int], Sample]] = {cls: {} for cls in _SAYS}
    for ledger, conflicts in found.items():
        for cls, offsets, told in (*_of_brokers(ledger, conflicts, tables.events[0].at), *_passed(tables, ledger)):
            for offset in offsets.tolist():
                samples[cls].setdefault((*ledger.partition, offset), {"group": ledger.group, **told})
    findings = [_finding(tables, cls, each) for cls, each in samples.items() if each]
    compared = {
        "deliveries": sum(len(each.deliveries) for each in ledgers),
        "acknowledgements": sum(len(each.answers) for each in ledgers),
    }
    archived = list(_archived(tables, ledgers))
    reasons = [*_pending(found), *(each for each in archived if isinstance(each, Reason))]
    limits = [*_limits(found), *(each for each in archived if isinstance(each, Limit))]
    return Judged(compared=compared, findings=findings, reasons=reasons, limits=limits)


def _finding(tables: Tables, cls: str, found: dict[tuple[str, int, int], Sample]) -> Finding:
    first = sorted(found)[: tables.samples_max]
    shown = [
        {"topic": topic, "partition": at, "offset": offset, **found[topic, at, offset]} for topic, at, offset in first
    ]
    return Finding(cls=cls, count=len(found), says=_SAYS[cls], samples=explained(tables, cls, shown))


def _of_brokers(ledger: ShareLedger, conflicts: Conflicts, start: float) -> Iterator[Seen]:
    """Yield what brokers must not have done. The times of samples are seconds since the run's `start`."""
    for cls, some, name in (
        ("accepted-redelivery", conflicts.redeliveries, "ended"),
        ("lock-overlap", conflicts.overlaps, "held"),
    ):
        for each in some:
            at = each.earlier.answered or each.earlier.at
            earlier = {f"{name}_by": str(each.earlier.process), f"{name}_s": round(at - start, 3)}
            yield cls, each.offsets, _delivered(each.delivery, start) | earlier
    if ledger.settings and all(each.isolation == "read_committed" for each in ledger.settings):
        for it in ledger.deliveries:
            yield (
                "aborted-read",
                np.flatnonzero(ledger.aborted[it.first : it.last + 1]) + it.first,
                _delivered(it, start),
            )
    again = _among(ledger, conflicts.redeliveries)
    for back in ledger.regressions:
        stored = {"stored_at": f"{share_states.TOPIC}/{back.state.log} offset {back.state.offset}"}
        if back.what == "start":
            yield "state-regression", back.offsets, stored | {"start_offset_before": back.before}
        else:
            yield "state-regression", back.offsets[((conflicts.binding_at < back.at) & ~again)[back.offsets]], stored
    unstored = np.isfinite(conflicts.binding_at) & (ledger.ends == PENDING) & ~again
    yield "state-regression", np.flatnonzero(unstored), {"stored_at": None}


def _delivered(delivery: Delivery, start: float) -> Sample:
    request = delivery.request
    told = {"delivered_to": str(request.process), "delivered_by": broker_of(request)}
    return {**told, "delivered_s": round(delivery.at - start, 3), "delivery_count": delivery.deliveries}


def _passed(tables: Tables, ledger: ShareLedger) -> Iterator[Seen]:
    """Yield the inputs that were skipped, unless records were deleted under the group or another version read them."""
    pipeline = tables.pipeline
    shown = pipeline.identified and all(each.least for each in pipeline.sinks if each.compared)
    if not (shown or pipeline.expectation.modelled or tables.events.first(Deployed)):
        skipped = np.flatnonzero(_inputs(ledger) & (ledger.ends == SKIPPED))
        yield "lost", skipped[skipped >= ledger.log_start], {"start_offset": ledger.start_offset}


def _inputs(ledger: ShareLedger) -> Mask:
    return ledger.records & ~ledger.aborted


def _among(ledger: ShareLedger, conflicts: Sequence[Conflict]) -> Mask:
    found = np.zeros(len(ledger.records), bool)
    for each in conflicts:
        found[each.offsets] = True
    return found


def _pending(ledgers: Iterable[ShareLedger]) -> list[Reason]:
    left = {each.partition: int((_inputs(each) & (each.ends == PENDING)).sum()) for each in ledgers}
    says = counted(
        sum(left.values()),
        "input|inputs of a share group has|have not been accepted or rejected, nor reached the delivery limit",
    )
    places = [place for place, count in left.items() if count]
    return [Reason(kind="stalled", code="unacknowledged-inputs", says=says, partitions=places)] if places else []


def _archived(tables: Tables, ledgers: Collection[ShareLedger]) -> Iterator[Limit | Reason]:
    """Yield what is said of archived inputs without outputs. A reject is the application's choice; the limit is not."""
    for end, how in ((REJECTED, "rejected by a member"), (EXHAUSTED, "archived at the group's delivery limit")):
        places = [
            (*it.partition, at) for it in ledgers for at in np.flatnonzero(_inputs(it) & (it.ends == end)).tolist()
        ]
        if tables.pipeline.archived == "lost" or not (places := _without_outputs(tables, places)):
            continue
        those, first = counted(len(places), "input|inputs was|were"), "{}/{} offset {}".format(*places[0])
        says = f"{those} {how}{' without an output' * tables.pipeline.identified}, the first at {first}"
        if end == EXHAUSTED and tables.pipeline.archived is None:
            says += '; Kafka allows that, so say in [app] whether your application does: archived = "allowed" or "lost"'
            yield Reason(kind="indeterminate", code="exhausted-inputs", says=says)
        else:
            yield Limit(
                kind="blind-spot",
                classes=["lost"],
                says=f'{says}; such inputs need no output, unless app.archived is "lost"',
            )


def _without_outputs(tables: Tables, places: Sequence[Place]) -> list[Place]:
    """Return those of these records that are ordinary inputs, and that no output names."""
    if not places:
        return []
    known = {
        (tables.input_index(topic, partition), offset): (topic, partition, offset)
        for topic, partition, offset in places
    }
    some = tables.with_progress(tables.expected_inputs).where("progress = 'rejected'")
    if tables.pipeline.identified:
        some = some.join(tables.outputs.select("number"), "number", "left_anti")
    return sorted(filter(None, (known.get(tuple(each)) for each in rows(some.select("partition", "offset")))))


def _limits(found: dict[ShareLedger, Conflicts]) -> Iterator[Limit]:
    yield Limit(
        classes=["reordered"],
        says="a share group does not keep the order of records, so the order of its outputs is not checked",
    )
    if stale := sum(int(_among(ledger, each.stale).sum()) for ledger, each in found.items()):
        says = "that had ended was|were delivered by a broker that may not have known of a newer leader"
        yield Limit(classes=["accepted-redelivery"], says=counted(stale, f"record|records {says}"))
    undone = (
        it.offsets[each.binding_at[it.offsets] >= it.at]
        for one, each in found.items()
        for it in one.regressions
        if it.what == "end"
    )
    if count := sum(map(len, undone)):
        yield Limit(says=counted(count, "stored end|ends that no broker had confirmed was|were taken back"))


CHECK = Check(
    name="share-groups",
    claim=CLAIM,
    run=_judge,
    needs=(
        Need(says="no group is a share group", met=lambda it: bool(it.pipeline.share_stages)),
        LOG,
        DECODED_REQUESTS,
    ),
)
