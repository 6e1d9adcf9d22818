"""Check that each batch whose acknowledgement a client got is in the log, as it was sent.

    lost    a batch was acknowledged with acks=all, and the log has none with its producer id, epoch and sequence
            number, or another one

    worker 0 sends sequence 40 of producer 4000 (CRC 17), and is told: offset 812
      output/3: [sequence 40, CRC 17] at 812                      right
      output/3: [sequence 40, CRC 99] at 790                      lost: the broker took it for a repetition of that one

The brokers keep the last five batches of a producer and acknowledge a repetition without appending it (KIP-98). A
client that gives a batch up and uses its sequence number again for another one is told that this one is in the log,
where it is not (franz-go 1217). Nothing that outputs say of themselves is used here, so an application can be judged by
it of which nothing else is known.

A client may encode a batch anew when it repeats it, with other timestamps and so another CRC, as kafkajs does. It is in
the log if an attempt with the same keys, values and headers is.

A broker may write a batch anew, as it does from the moment at which a topic gets a compression of its own. So another
batch with the sequence number proves a loss only if a client has sent that one. Where no batch of a partition has the
CRC with which it was sent, none of it is judged. Batches of producers without an id are not judged either.
"""

import itertools
import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

import pyarrow.compute as pc

from onceproof.harness.base.spilled import SpilledDict
from onceproof.harness.record import requests
from onceproof.harness.record.tables import REQUESTS, parts
from onceproof.verifiers.evidence import incomplete_partitions, sent_batches
from onceproof.verifiers.evidence.check import DECODED_REQUESTS, LOG, Check, Finding, Judged, Sample, Tables, explained
from onceproof.verifiers.evidence.check import REQUESTS as RECORDED

CLAIM = "each acknowledged batch is in the log as it was sent"
_SAYS = "batches were acknowledged, but are missing from the log, or other batches have their sequence numbers"
_PRODUCE, _ALL, _NONE = 0, -1, 0
_COMPRESSION, _OF_THE_PRODUCER = "compression.type", "producer"
Partition = tuple[str, int]
Key = tuple[int, int, int]


@dataclass(frozen=True, kw_only=True)
class Sent:
    """A batch that was sent and acknowledged: where, by whom, its CRC and records, and the offset that was returned."""

    place: Partition
    key: Key
    crc: int
    records: int
    offset: int
    worker: int


def acknowledged(rows: Iterable[Mapping[str, Any]]) -> Iterator[Sent]:
    """Yield the batches with a sequence number that were acknowledged with acks=all; `rows` are those of `requests`."""
    for row in rows:
        if row["api"] != _PRODUCE or row["response"] is None:
            continue
        asked, told = json.loads(row["request"]), json.loads(row["response"])
        if asked.get("acks", _ALL) != _ALL:
            continue
        offsets = {
            (topic.get("name", ""), each["index"]): each["baseOffset"]
            for topic in told.get("responses", ())
            for each in topic["partitionResponses"]
            if each["errorCode"] == _NONE
        }
        for batch in asked.get("batches", ()):
            place = batch.get("topic", ""), batch["partition"]
            if place in offsets and batch["producerId"] >= 0 and "crc" in batch:
                yield Sent(
                    place=place,
                    key=(batch["producerId"], batch["producerEpoch"], batch["baseSequence"]),
                    crc=batch["crc"],
                    records=batch["records"],
                    offset=offsets[place],
                    worker=row["worker"],
                )


def contents(rows: Iterable[Mapping[str, Any]]) -> dict[int, int]:
    """Return the checksum of the keys, values and headers of every batch that was sent, by its CRC."""
    return {each["crc"]: each["content"] for each in _batches(rows) if each.get("content") is not None}


def _batches(rows: Iterable[Mapping[str, Any]]) -> Iterator[Mapping[str, Any]]:
    return (each for row in rows if row["api"] == _PRODUCE for each in json.loads(row["request"]).get("batches", ()))


def wrong(
    sent: Iterable[Sent], log: Mapping[Partition, Mapping[Key, int]], *, as_sent: bool = True
) -> Iterator[tuple[Sent, int | None]]:
    """Yield the batches that are not in the log as they were sent, with the CRC that is there.

    `log` has the CRC of each batch of the partitions that are judged, and `as_sent` is whether brokers keep batches as
    they are.
    """
    kept, differ = set[Partition](), SpilledDict[int, tuple[Sent, int | None]]()
    for nth, each in enumerate(each for each in sent if each.place in log):
        if (there := log[each.place].get(each.key)) == each.crc:
            kept.add(each.place)
        else:
            differ[nth] = each, there
    for _, (each, there) in differ.each():
        lost = each.place in kept if as_sent else there is None
        if lost:
            yield each, there


def _log(tables: Tables) -> dict[Partition, SpilledDict[Key, int]]:
    """Return the batches of the leader of each partition that is complete and of which nothing was deleted."""
    whole = {
        (each.topic, each.partition): each.leader
        for each in tables.snapshot.partitions
        if not each.start and (tables.role(each.topic), each.partition) not in incomplete_partitions.incomplete(tables)
    }
    found = {place: SpilledDict[Key, int]() for place in whole}
    columns = ["topic", "partition", "broker", "producer_id", "producer_epoch", "sequence", "control", "crc"]
    batches = parts(tables.folder / "tables" / "batches.parquet", columns)
    for row in (row for part in batches for row in part.filter(pc.field("control").is_null()).to_pylist()):
        place = row["topic"], row["partition"]
        if whole.get(place) == row["broker"]:
            found[place][row["producer_id"], row["producer_epoch"], row["sequence"]] = row["crc"]
    return found


def _judge(tables: Tables) -> Judged:
    path = tables.folder / "tables" / "requests.parquet"
    REQUESTS.check([path])
    produced, count = partial(requests.rows, path, pc.field("api") == _PRODUCE), itertools.count()
    sent = (each for each, _ in zip(acknowledged(produced()), count, strict=False))
    settings = [tables.plan.scenario.cluster.settings, *(each.config for each in tables.pipeline.on_cluster.values())]
    as_sent = all(each.get(_COMPRESSION, _OF_THE_PRODUCER) == _OF_THE_PRODUCER for each in settings)
    differ = list(wrong(sent, _log(tables), as_sent=as_sent))
    if differ:  # speed
        known, crcs = contents(produced()), {None, *(each.get("crc") for each in _batches(produced()))}
        differ = [
            (each, there)
            for each, there in differ
            if there is not None or not sent_batches.rewritten(tables)
            if there in crcs and (each.crc not in known or known.get(there or -1) != known[each.crc])
        ]
    samples = [_sample(each, there) for each, there in differ[: tables.samples_max]]
    findings = []
    if differ:
        shown = explained(tables, "lost", samples)
        findings = [Finding(cls="lost", count=len(differ), says=_SAYS, samples=shown)]
    return Judged(compared={"acknowledged batches": next(count)}, findings=findings)


def _sample(sent: Sent, there: int | None) -> Sample:
    producer, epoch, sequence = sent.key
    return {
        "topic": sent.place[0],
        "partition": sent.place[1],
        "offset": sent.offset,
        "worker": sent.worker,
        "records": sent.records,
        "producer_id": producer,
        "producer_epoch": epoch,
        "sequence": sequence,
        "sent_crc": sent.crc,
        "crc_in_the_log": there,
    }


CHECK = Check(name="written", claim=CLAIM, run=_judge, needs=(LOG, RECORDED, DECODED_REQUESTS))
