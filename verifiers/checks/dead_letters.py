"""Check the dead letters of share groups (KIP-1191), by the members' requests and the groups' stored states.

A partition's leader stores that a record is being archived, writes its dead letter, and stores that it is archived.

    dead-letter-lost      a rejected or exhausted input is archived, and has no dead letter
    dead-letter-repeated  a further dead letter was sent although nothing can have interrupted these three steps
    dead-letter-wrong     a dead letter names an input that was neither rejected nor exhausted, or is no copy of it

The steps are not atomic. A leader sends a dead letter again if it has got no response, and so does the next leader.
The same leader does too if it reads the state again, which it does after all of its members have lost their sessions.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from math import inf
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from onceproof.harness.record import dead_letters, share_states, store_commits
from onceproof.harness.record.dead_letters import DeadLetter
from onceproof.harness.record.events import FaultBegins, NodeExited, ShareGroupDescribed
from onceproof.harness.record.share_requests import ACCEPT, REJECT
from onceproof.harness.record.share_states import ARCHIVED, ARCHIVING
from onceproof.verifiers.evidence import share_ledger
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
    rows,
)
from onceproof.verifiers.evidence.share_ledger import EXHAUSTED, REJECTED, Mask, ShareLedger

CLAIM = (
    "each input that a share group archives has a dead letter, which is repeated only after a failure, and no other "
    "input has one"
)
LOST, REPEATED, WRONG = "dead-letter-lost", "dead-letter-repeated", "dead-letter-wrong"
_SAYS = {
    LOST: "inputs were rejected or reached the delivery limit, and were archived without a dead letter",
    REPEATED: "inputs got a further dead letter, although no failure explains that",
    WRONG: "inputs have a dead letter that they must not have, or that is no copy of them",
}
_SHORTEST_TIME_OUT_S = 1.0  # without a fault, only a time-out makes a broker send a request again


class _Wrong(NamedTuple):
    cls: str
    offset: int
    told: Sample


def _judge(tables: Tables) -> Judged:
    letters = dead_letters.read(tables.folder)
    ledgers = [ledger for ledger in share_ledger.ledgers(tables).values() if _has_topic(ledger)]
    steady = [ledger for ledger in ledgers if len({settings.dead_letters for settings in ledger.settings}) == 1]
    samples: dict[str, dict[tuple[str, int, int], Sample]] = {cls: {} for cls in _SAYS}
    awaited: dict[tuple[str, int], int] = {}
    archived = without_copy = 0
    for ledger in steady:
        own = _by_offset(ledger, letters)
        written = np.isin(np.arange(len(ledger.records)), list(own))
        due, under_way = _due(ledger), _under_way(ledger)
        lost = (_Wrong(LOST, offset, {}) for offset in np.flatnonzero(due & ~under_way & ~written).tolist())
        for wrong in (*lost, *_repeated(tables, ledger, own), *_uncalled(ledger, own), *_changed(tables, ledger, own)):
            samples[wrong.cls].setdefault((*ledger.partition, wrong.offset), {"group": ledger.group, **wrong.told})
        awaited[ledger.partition] = int((due & under_way & ~written).sum())
        archived += int(due.sum())
        if all(settings.copies for settings in ledger.settings):
            without_copy += sum(all(letter.digest is None for letter in same) for same in own.values())
    return Judged(
        compared={"archived inputs": archived, "dead letters": len(letters)},
        findings=[_finding(tables, cls, found) for cls, found in samples.items() if found],
        reasons=list(_awaited(awaited)),
        limits=list(_limits(tables, changed=len(steady) < len(ledgers), without_copy=without_copy)),
    )


def _has_topic(ledger: ShareLedger) -> bool:
    return any(settings.dead_letters for settings in ledger.settings)


def _by_offset(ledger: ShareLedger, letters: Sequence[DeadLetter]) -> dict[int, list[DeadLetter]]:
    """Return the dead letters of one partition in one group, those of each offset in the order of their times."""
    own = defaultdict(list)
    for letter in sorted(letters, key=lambda letter: letter.timestamp_ms):
        if (letter.group_id, (letter.topic, letter.partition)) == (ledger.group, ledger.partition):
            own[letter.offset].append(letter)
    return own


def _answered_with(ledger: ShareLedger, kind: int) -> Mask:
    return ledger.covering(answer for answer in ledger.answers if answer.type == kind)


def _due(ledger: ShareLedger) -> Mask:
    """Return the inputs that were certainly archived. Below the start offset, one with an accept may have ended so."""
    reads_aborted = all(settings.isolation == "read_uncommitted" for settings in ledger.settings)
    undeliverable = ledger.records & (reads_aborted | ~ledger.aborted) & np.isin(ledger.ends, (REJECTED, EXHAUSTED))
    is_kept = np.arange(len(ledger.records)) >= ledger.log_start
    return undeliverable & ((ledger.stored >= ARCHIVING) | (is_kept & ~_answered_with(ledger, ACCEPT)))


def _under_way(ledger: ShareLedger) -> Mask:
    under_way: Mask = (ledger.stored == ARCHIVING) & (np.arange(len(ledger.records)) >= ledger.start_offset)
    return under_way


def _repeated(tables: Tables, ledger: ShareLedger, own: Mapping[int, Sequence[DeadLetter]]) -> Iterator[_Wrong]:
    """Yield the repeats of one leader that had stored the end already, or that has met no fault and no time-out."""
    repeats = {offset: same for offset, same in own.items() if len(same) > 1 and offset < len(ledger.records)}
    if not repeats or tables.plan.scenario.cluster.bootstrap:
        return
    epoch_s, archived_at = store_commits.epoch(tables.events), _archived_at(tables, ledger)
    disturbances = (tables.events.first(FaultBegins), tables.events.first(NodeExited))
    calm_until = min((event.at for event in disturbances if event), default=inf)
    for offset, same in repeats.items():
        first_delivered = min((delivery.request.at for delivery in ledger.deliveries_of(offset)), default=-inf)
        for earlier, later in pairwise(same):
            sent_at = epoch_s + later.timestamp_ms / 1000
            is_at_once = (later.timestamp_ms - earlier.timestamp_ms) / 1000 < _SHORTEST_TIME_OUT_S
            is_needless = later.timestamp_ms > archived_at[offset] or (is_at_once and sent_at < calm_until)
            ended_at = min(sent_at, epoch_s + archived_at[offset] / 1000)
            is_resumed = ledger.is_unsettled(first_delivered, sent_at) or ledger.may_have_reloaded(offset, ended_at)
            if is_needless and not is_resumed:
                yield _Wrong(REPEATED, offset, {"dead_letter": earlier.written_at, "repeated_at": later.written_at})


def _archived_at(tables: Tables, ledger: ShareLedger) -> NDArray[np.float64]:
    """Return for each offset the time in milliseconds at which it was first stored as archived, or infinity."""
    times = np.full(len(ledger.records), inf)
    for state in share_states.read(tables.folder):
        if (state.group_id, (state.topic, state.partition)) == (ledger.group, ledger.partition):
            for batch in (batch for batch in state.batches if batch.state == ARCHIVED):
                span = times[batch.first : batch.last + 1]
                np.minimum(span, state.timestamp_ms, out=span)
    return times


def _uncalled(ledger: ShareLedger, own: Mapping[int, Sequence[DeadLetter]]) -> Iterator[_Wrong]:
    """Yield the dead letters of inputs that nobody has rejected, and that they count as delivered too seldom."""
    rejected = _answered_with(ledger, REJECT)
    limit = min((settings.delivery_limit for settings in ledger.settings if settings.delivery_limit), default=0)
    for offset, (letter, *_) in own.items():
        is_exhausted = letter.deliveries is None or letter.deliveries >= limit
        if offset >= len(rejected) or not (rejected[offset] or is_exhausted):
            yield _Wrong(WRONG, offset, {"dead_letter": letter.written_at, "delivery_count": letter.deliveries})


def _changed(tables: Tables, ledger: ShareLedger, own: Mapping[int, Sequence[DeadLetter]]) -> Iterator[_Wrong]:
    """Yield the dead letters whose key and value are not those that were sent to their offset."""
    copies = [letter for same in own.values() for letter in same if letter.digest is not None]
    index = tables.input_index(*ledger.partition)
    if not copies or index is None:
        return
    named = tables.parquet(dead_letters.FILE, "offset bigint").distinct()
    inputs = tables.expected_inputs.where(f"partition = {index}").join(named, "offset")
    sent = {row["offset"]: row["digest"] for row in rows(inputs.select("offset", "digest"))}
    for letter in copies:
        if sent.get(letter.offset, letter.digest) != letter.digest:
            yield _Wrong(WRONG, letter.offset, {"dead_letter": letter.written_at})


def _finding(tables: Tables, cls: str, found: Mapping[tuple[str, int, int], Sample]) -> Finding:
    shown = [
        {"topic": topic, "partition": partition, "offset": offset, **found[topic, partition, offset]}
        for topic, partition, offset in sorted(found)[: tables.samples_max]
    ]
    return Finding(cls=cls, count=len(found), says=_SAYS[cls], samples=shown)


def _awaited(counts: Mapping[tuple[str, int], int]) -> Iterator[Reason]:
    if places := [place for place, count in counts.items() if count]:
        says = counted(sum(counts.values()), "input|inputs of a share group still awaits|await a dead letter")
        yield Reason(kind="stalled", code="dead-letters-awaited", says=says, partitions=places)


def _limits(tables: Tables, *, changed: bool, without_copy: int) -> Iterator[Limit]:
    if changed:
        says = "a share group has got another topic for dead letters during the run, so these were not checked"
        yield Limit(kind="blind-spot", classes=[LOST, REPEATED, WRONG], says=says)
    if tables.plan.scenario.cluster.bootstrap:
        says = "the brokers of an existing cluster have their own clocks, so repeated dead letters were not judged"
        yield Limit(classes=[REPEATED], says=says)
    if without_copy:
        says = "dead letter|letters has|have no key and value, which Kafka allows if it cannot copy the record"
        yield Limit(kind="blind-spot", classes=[WRONG], says=counted(without_copy, says))


CHECK = Check(
    name="dead-letters",
    claim=CLAIM,
    run=_judge,
    needs=(
        Need(
            says="no share group has a topic for dead letters",
            met=lambda tables: any(event.dead_letters for event in tables.events.of(ShareGroupDescribed)),
        ),
        Need(
            says="the topic for dead letters was not read",
            met=lambda tables: (tables.folder / dead_letters.FILE).exists(),
            essential=True,
        ),
        LOG,
        DECODED_REQUESTS,
    ),
)
