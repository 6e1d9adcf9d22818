"""The lints about how committed offsets are read and written. Each function yields the requests that break its rule."""

from collections.abc import Iterator

from onceproof.harness.record import apis as api
from onceproof.harness.record.requests import Partition, Process, Request
from onceproof.verifiers.lints.design import Design, takes_id


def unstable_offsets(design: Design) -> Iterator[Request]:
    """Yield the OffsetFetch from which a process may start while a transaction with later offsets is open.

    A process that fetches stable offsets too starts from those, and uses the others for monitoring.
    """
    fetches = list(design.of(api.OFFSET_FETCH))
    stable = {(each.process, each.group) for each in fetches if each.body.get("requireStable")}
    exposed = _exposed(design)
    return (each for each in fetches if each.group in exposed and (each.process, each.group) not in stable)


def _exposed(design: Design) -> set[str]:
    """Return the groups in which a process goes on from an offset without having fenced its previous writer first."""
    taken: dict[tuple[Process, str], float] = {}
    read: dict[tuple[Process, str, Partition], float] = {}
    exposed = set()
    for each in design.of(api.INIT_PRODUCER_ID, api.OFFSET_FETCH, api.TXN_OFFSET_COMMIT):
        name = each.transactional_id
        if takes_id(each):
            taken[each.process, name] = each.answered or each.at
        elif each.api == api.OFFSET_FETCH:
            read |= {(each.process, each.group, partition): each.at for partition in each.offsets}
        elif each.api == api.TXN_OFFSET_COMMIT:
            fences = name in (design.bound if each.process in design.joined else design.exclusive)
            since = taken.get((each.process, name), 0.0)
            if not fences or any(read.get((each.process, each.group, one), since) < since for one in each.offsets):
                exposed.add(each.group)
    return exposed


def commit_ahead(design: Design) -> Iterator[Request]:
    """Yield the OffsetCommit or the accept that passed an input whose output was acknowledged only later."""
    asked = design.of(api.OFFSET_COMMIT, api.SHARE_FETCH, api.SHARE_ACKNOWLEDGE)
    return (each for each in asked if (each.process, each.at) in design.ahead)


def offsets_apart(design: Design) -> Iterator[Request]:
    """Yield the OffsetCommit that moves an offset on which exactly-once depends.

    A commit on assignment moves none: it repeats what OffsetFetch has just said, or sets the first offset.
    """
    told: dict[tuple[str, Partition], int] = {}
    produced: set[Process] = set()
    for each in design.of(api.PRODUCE, api.OFFSET_FETCH, api.OFFSET_COMMIT, api.TXN_OFFSET_COMMIT):
        if each.api == api.PRODUCE:
            produced.add(each.process)
            continue
        offsets = {(each.group, partition): offset for partition, offset in each.offsets.items()}
        if each.api == api.OFFSET_FETCH:
            told |= offsets
            continue
        may_be_first = each.group in design.transactional_groups or each.process not in produced
        moved = [
            key for key, at in offsets.items() if told.get(key) != at and not (may_be_first and told.get(key) == -1)
        ]
        if each.api == api.OFFSET_COMMIT and moved and _relied_on(each, design):
            yield each
        if each.api == api.OFFSET_COMMIT:
            told |= {key: at for key, at in offsets.items() if key not in moved}
        for key in moved if each.api == api.OFFSET_COMMIT else offsets:
            told.pop(key, None)


def _relied_on(commit: Request, design: Design) -> bool:
    """Return whether the application goes on from the offsets of a commit after a failure, and must not repeat."""
    pipeline = design.pipeline
    if commit.group in design.transactional_groups:
        return pipeline.guarantee == "exactly-once" or pipeline.commits_in_transactions
    if not commit.of_member and (design.checkpointed or design.connect):
        return False
    if pipeline.commits_in_transactions:
        return True
    written = design.written_in_transactions
    elsewhere = (
        not pipeline.claim.commits_by_consumer or bool(pipeline.outside_kafka) or any(map(design.internal, written))
    )
    return pipeline.guarantee == "exactly-once" and commit.of_member and bool(written) and not elsewhere
