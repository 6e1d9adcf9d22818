"""A share group, record by record: who got it when, who ended it, and what was stored of it."""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import datetime
from itertools import pairwise

from tests.oracle.case import Case
from tests.rundata import Row

_ACCEPT, _REJECT = 1, 3
_ACKNOWLEDGED, _ARCHIVING, _ARCHIVED = 2, 3, 4


@dataclass
class _Record:
    """`fetches` delivered it, `answers` are (request, type, whether it was confirmed), and `stored` its states."""

    fetches: list[Row] = field(default_factory=list)
    answers: list[tuple[Row, int, bool]] = field(default_factory=list)
    stored: list[int] = field(default_factory=list)
    deliveries: int = 0
    taken_back: list[float] = field(default_factory=list)

    def ends(self) -> Iterator[Row]:
        """The confirmed accepts and rejects of a member that certainly held it."""
        for row, kind, confirmed in self.answers:
            held = (each for each in self.fetches if _member(each) == _member(row) and each["answered"] <= row["at"])
            if confirmed and kind in (_ACCEPT, _REJECT) and any(row["answered"] < _expiry(each) for each in held):
                yield row


def judge(case: Case) -> None:
    """Add the findings, and say of each input whether it awaits a delivery or needs no output."""
    if not case.pipeline.shared:
        return
    records, starts = _records(case), _starts(case)
    [*_, group] = (each for each in case.run.events if each["event"] == "share-group-described")
    for (partition, offset), record in records.items():
        fate = case.fate(("input", partition, offset))
        if fate == "aborted" and record.fetches and group["isolation"] == "read_committed":
            case.add("aborted-read", "input", partition, offset)
        for cls in _of_deliveries(case, record) if fate == "visible" else ():
            case.add(cls, "input", partition, offset)
    for row in case.run.ledger:
        place = row["partition"], row["offset"]
        record = records[place]
        state = record.stored[-1] if record.stored else None
        if state not in (_ACKNOWLEDGED, _ARCHIVING, _ARCHIVED) and row["offset"] >= starts[row["partition"]]:
            case.awaited.add(place)
            case.wonder("stalled", "unacknowledged", row["partition"])
            if any(record.ends()):
                case.add("state-regression", "input", *place)
        if any(end["at"] < at for end in record.ends() for at in record.taken_back):
            case.add("state-regression", "input", *place)
        rejected = any(kind == _REJECT for _, kind, _ in record.answers)
        if state != _ACKNOWLEDGED and (rejected or record.deliveries >= group["delivery_limit"]):
            case.excused |= {(topic, row["number"]) for topic in case.pipeline.judged}
        if group.get("dead_letters"):
            _of_dead_letters(case, row, record, group)


def _of_dead_letters(case: Case, sent: Row, record: _Record, group: Row) -> None:
    """Compare the dead letters of one input with what became of it."""
    place = sent["partition"], sent["offset"]
    own = (it for it in case.run.dead_letters or () if it["group_id"] == group["group"])
    letters = sorted((it for it in own if (it["partition"], it["offset"]) == place), key=lambda it: it["timestamp_ms"])
    rejected = any(kind == _REJECT for _, kind, _ in record.answers)
    given_up = rejected or record.deliveries >= group["delivery_limit"]
    if not letters and given_up and record.stored[-1:] == [_ARCHIVED]:
        case.add("dead-letter-lost", "input", *place)
    if not letters and record.stored[-1:] == [_ARCHIVING]:
        case.wonder("stalled", "dead-letter-awaited", sent["partition"])
    if letters and (not given_up or any(it["digest"] not in (None, sent["digest"]) for it in letters)):
        case.add("dead-letter-wrong", "input", *place)
    states = [it for it in case.run.share_states if it["partition"] == sent["partition"]]
    for earlier, later in pairwise(letters):
        known = [it for it in states if it["timestamp_ms"] < later["timestamp_ms"]]
        has_new_leader = len({it["leader_epoch"] for it in known} - {-1}) > 1
        had_ended = any(it["state"] == _ARCHIVED and it["first"] <= sent["offset"] <= it["last"] for it in known)
        at = _on_the_clock(case, later["timestamp_ms"])
        was_disturbed = any(it["event"] == "fault-begins" and it["at"] < at for it in case.run.events)
        may_have_timed_out = later["timestamp_ms"] - earlier["timestamp_ms"] >= 1_000
        was_read_again = _was_read_again(case, record, known, sent["offset"], at)
        if not (has_new_leader or was_read_again) and (had_ended or not (was_disturbed or may_have_timed_out)):
            case.add("dead-letter-repeated", "input", *place)


def _was_read_again(case: Case, record: _Record, states: list[Row], offset: int, sent_at: float) -> bool:
    """Whether a member opened a session at the record's leader after its delivery, and before its end was stored."""
    ends = (it for it in states if it["state"] == _ARCHIVED and it["first"] <= offset <= it["last"])
    until = min((_on_the_clock(case, it["timestamp_ms"]) for it in ends), default=sent_at)
    openings = (row for row in case.run.requests if row["request"]["shareSessionEpoch"] == 0)
    return any(
        _broker(opening) == _broker(fetch) and fetch["at"] < opening["at"] <= until
        for opening in openings
        for fetch in record.fetches
    )


def _on_the_clock(case: Case, timestamp_ms: int) -> float:
    began = next(each for each in case.run.events if each["event"] == "history")
    return float(began["at"] + timestamp_ms / 1000 - datetime.fromisoformat(began["wall"]).timestamp())


def _of_deliveries(case: Case, record: _Record) -> Iterator[str]:
    for later in record.fetches:
        if any(_broker(end) == _broker(later) and end["answered"] < later["at"] for end in record.ends()):
            yield "accepted-redelivery"
        for first in (each for each in record.fetches if each["answered"] < later["answered"]):
            now = later["answered"]
            given_up = any(
                _member(row) == _member(first) and first["at"] < row["at"] < now for row, *_ in record.answers
            )
            session = (
                e for e in case.run.requests if (e["link"], e["connection"]) == (first["link"], first["connection"])
            )
            lasts = any(each["at"] > now and each["response"] for each in session)
            if _broker(first) == _broker(later) and now < _expiry(first) and lasts and not given_up:
                yield "lock-overlap"


def _records(case: Case) -> dict[tuple[int, int], _Record]:
    records: dict[tuple[int, int], _Record] = defaultdict(_Record)
    for row in case.run.requests:
        topics = (row["response"] or {}).get("responses", ())
        results = {each["partitionIndex"]: each for topic in topics for each in topic["partitions"]}
        for partition, result in results.items():
            for got in result.get("acquiredRecords", ()):
                for offset in range(got["firstOffset"], got["lastOffset"] + 1):
                    records[partition, offset].fetches.append(row)
                    records[partition, offset].deliveries = got["deliveryCount"]
        for entry in (each for topic in row["request"]["topics"] for each in topic["partitions"]):
            result = results.get(entry["partitionIndex"], {})
            confirmed = result.get("acknowledgeErrorCode", result.get("errorCode")) == 0
            for batch in entry["acknowledgementBatches"]:
                for nth, offset in enumerate(range(batch["firstOffset"], batch["lastOffset"] + 1)):
                    kind = batch["acknowledgeTypes"][min(nth, len(batch["acknowledgeTypes"]) - 1)]
                    records[entry["partitionIndex"], offset].answers.append((row, kind, confirmed))
    for state in case.run.share_states:
        if state["state_epoch"] is not None and state["first"] is None:  # an empty snapshot
            for (partition, offset), record in records.items():
                if partition == state["partition"] and offset >= state["start_offset"]:
                    record.stored.clear()
        for offset in range(state["first"], state["last"] + 1) if state["first"] is not None else ():
            record = records[state["partition"], offset]
            if record.stored[-1:] == [_ACKNOWLEDGED] and state["state"] != _ACKNOWLEDGED:
                record.taken_back.append(_on_the_clock(case, state["timestamp_ms"]))
            record.stored.append(state["state"])
    return records


def _starts(case: Case) -> dict[int, int]:
    """The highest start offset of each partition. A lower one after it is a finding."""
    starts: dict[int, int] = defaultdict(int)
    for state in case.run.share_states:
        if 0 <= state["start_offset"] < starts[state["partition"]]:
            case.add("state-regression", "input", state["partition"], state["start_offset"])
        starts[state["partition"]] = max(starts[state["partition"]], state["start_offset"])
    return starts


def _member(row: Row) -> str:
    return str(row["request"]["memberId"])


def _broker(row: Row) -> str:
    return str(row["link"].rpartition(">")[2])


def _expiry(fetch: Row) -> float:
    return float(fetch["at"] + fetch["response"]["acquisitionLockTimeoutMs"] / 1000)
