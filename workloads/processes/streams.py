"""Send the inputs of one source, and enter each in the ledger of the run."""

import time
from collections.abc import Callable, Mapping
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any

from confluent_kafka import Producer

from onceproof.harness.base.connection import Connection
from onceproof.harness.model.pipelines.numbering import ODD
from onceproof.harness.model.stores.input_store import CommitsLate, LateCommits, Stored
from onceproof.harness.record import payload
from onceproof.harness.record.tables import LEDGER
from onceproof.workloads import load
from onceproof.workloads.processes.bait import Bait
from onceproof.workloads.processes.child import Child
from onceproof.workloads.processes.destinations import Topic, destination
from onceproof.workloads.processes.odd_records import OddRecords
from onceproof.workloads.processes.parts import Parts
from onceproof.workloads.processes.renewed_producer import RenewedProducer
from onceproof.workloads.processes.retirement import Retirement

_PART_BYTES = 8 << 20
PRELOADED_AT_ONCE = 1_000
_CLOSING_MAX = 20_000
PART_RECORDS = 50_000
_TRICKLE_S, _TRICKLE_MIN = 20, 5  # a trickle takes so long to send an input for each key; inputs a second at least
_KEYS_COUNTED_MAX = 100_000
_OF_ANY_SIZE = {"queue.buffering.max.kbytes": 32_768, "queue.buffering.max.messages": 50_000}  # bound the memory


class Ledger:
    """The inputs that were sent, in parts.

    - `acknowledged`: how many of the rows are acknowledged.
    """

    def __init__(self, folder: Path, prefix: str = "sent") -> None:
        self._parts = Parts(folder, prefix, LEDGER.arrow, most=PART_RECORDS)
        self.acknowledged = 0

    def add(
        self, number: int, partition: int, offset: int | None, digest: int, grouping: int, *, acknowledged: bool
    ) -> None:
        """Add an input; `offset` is None if the client did not report it, `grouping` is the hash of its key."""
        self.acknowledged += acknowledged
        self._parts.add(number, partition, offset, digest, grouping, acknowledged)

    def write(self) -> None:
        """Write the rows that are not written yet as the next part."""
        self._parts.write()


class Stream:
    """The inputs of one source.

    - `sent`: how many were sent.
    - `ended`: whether its file has no more.
    - `unacknowledged`: how many records of episodes the brokers have not acknowledged.
    """

    def __init__(
        self,
        source: Mapping[str, Any],
        producer: Producer | RenewedProducer,
        ledger: Ledger,
        contents: Parts | None,
        made: load.Load,
    ) -> None:
        self.source, self._ledger, self._contents = source, ledger, contents
        self._load = made
        self._destination = destination(source, producer)
        self._bytes = 0
        self.rate: int = source["records_per_s"]
        self.bait = Bait(source, self._load, producer_config(source)) if source["aborted"] else None
        self.sent, self.ended = 0, False
        self.unacknowledged = 0
        self._odd: list[OddRecords] = []
        self._odd_numbers = count(ODD)
        self._late: dict[str, LateCommits] = {}
        self._keys = load.keys_of(self._load)
        self._retirement = Retirement(self._keys) if self._keys and source.get("keeps_state") else None
        self._seen: set[bytes | None] = set()

    @property
    def trickle(self) -> float:
        """The share of its rate at which few inputs overwrite a recent one."""
        return min(1.0, max(_TRICKLE_MIN, len(self._seen) / _TRICKLE_S) / self.rate)

    def change(self, command: Mapping[str, Any]) -> None:
        """Carry out a command `change`."""
        to, fault = self._destination, command["fault"]
        if command["change"] == "odd-records":
            self._odd.append(OddRecords(command, self.source, self._load))
        elif command["change"] == "retire-keys":
            assert self._retirement is not None
            self._retirement.retire(command["count"], self.source["first_number"] + self.sent)
        elif command["change"] == "hold-rows":
            assert isinstance(to, CommitsLate)
            self._late[fault] = to.commit_late()
        elif fault in self._late:
            self._late[fault].release()

    def report(self, child: Child, *, last: bool = False) -> None:
        """Write the events of the changes that are complete; with `last`, of all. Raises as `LateCommits.offsets`."""
        for odd in [each for each in self._odd if last or each.complete]:
            self._odd.remove(odd)
            child.emit("odd-records-sent", fault=odd.fault, topic=self.source["name"], form=odd.form, places=odd.places)
        for fault in [fault for fault, each in self._late.items() if last or each.complete]:
            child.emit("held-rows-committed", fault=fault, offsets=self._late.pop(fault).offsets())
        if last and self._keys and self._keys.retired:
            child.emit("keys-retired", topic=self.source["name"], keys=sorted(self._keys.retired.items()))

    def send_until(self, due: int, began_ms: int) -> None:
        """Send the inputs below a number. One without a timestamp gets the time at which it is due after `began_ms`."""
        spaced = not self.source["preloaded"]
        for number in range(self.sent, 0 if self.ended else due):
            try:
                record = self._load.record(number)
            except IndexError:
                self.ended = True
                break
            timestamp_ms = 0
            if self._contents is not None:
                timestamp_ms = getattr(record, "timestamp_ms", began_ms + spaced * number * 1000 // self.rate)
            if not (self._odd and self._send_odd(number, record, timestamp_ms)):
                self._destination.write(number, record, timestamp_ms, self._entered(number, record, timestamp_ms))
            self.sent = number + 1
            if self._retirement is not None:
                self._retirement.sent(self.source["first_number"] + number)
            if self.source.get("keeps_state") and len(self._seen) < _KEYS_COUNTED_MAX:
                self._seen.add(record.key)
        self._destination.flush()

    def send(
        self, record: load.Record, partition: int, timestamp_ms: int, placed: Callable[[int | None], None]
    ) -> None:
        """Send a step of an episode as the next input. `placed` gets its offset."""
        assert isinstance(self._destination, Topic)
        if self._odd:  # an odd record must have no id of the episode
            self._send_odd(self.sent, self._load.record(self.sent), timestamp_ms, partition)
        entered = self._entered(self.sent, record, timestamp_ms)

        def stored(partition: int, offset: int | None, acknowledged: bool) -> None:
            entered(partition, offset, acknowledged)
            self.unacknowledged -= acknowledged
            placed(offset)

        self.unacknowledged += 1
        self._destination.write_to(partition, record, timestamp_ms, stored)
        self.sent += 1

    def send_odd(self, command: Mapping[str, Any], number: int, partition: int, timestamp_ms: int) -> OddRecords:
        """Send one tombstone or poison record now. The result has its place once it is acknowledged."""
        odd = OddRecords({**command, "records": 1}, self.source, self._load)
        self._write_odd(odd, number, odd.record(number, self._load.record(self.sent)), timestamp_ms, partition)
        return odd

    def enter(self, record: load.Record) -> Callable[[bool], None]:
        """Take a call as the next input, and return what must be told whether it was acknowledged."""
        stored = partial(self._entered(self.sent, record, time.time_ns() // 1_000_000), 0, self.sent)
        self.sent += 1
        return stored

    def poll(self) -> None:
        """Take the acknowledgements that have come."""
        self._destination.flush()

    def send_again(self, sent: int, timestamp_ms: int) -> None:
        """Send the last of `sent` inputs again, with the next numbers; nothing if one has a timestamp of its own."""
        records = [self._load.record(number) for number in range(max(0, sent - _CLOSING_MAX), sent)]
        if any(hasattr(each, "timestamp_ms") for each in records):
            return
        for number, each in enumerate(records, sent):
            record = load.renumbered(each, self.source["first_number"] + number)
            self._destination.write(number, record, timestamp_ms, self._entered(number, record, timestamp_ms))
            self.sent += 1
            if not self.sent % PRELOADED_AT_ONCE:
                self._destination.flush()

    def _send_odd(self, number: int, record: load.Record, timestamp_ms: int, partition: int | None = None) -> bool:
        """Send an odd record before an input or in its place, if one is due, and return whether it took its place."""
        topic = self._destination
        assert isinstance(topic, Topic)
        partition = topic.partition(number, record) if partition is None else partition
        odd = next((each for each in self._odd if each.takes(partition)), None)
        if odd is None:
            return False
        if in_place := odd.form == "null-key":
            record = record._replace(key=None, headers=odd.headers(record, without="key"))
        else:
            number = next(self._odd_numbers)
            record = odd.record(number, record)
        self._write_odd(odd, number, record, timestamp_ms, partition)
        return in_place

    def _write_odd(self, odd: OddRecords, number: int, record: load.Record, timestamp_ms: int, partition: int) -> None:
        assert isinstance(self._destination, Topic)
        stored = self._entered(number, record, timestamp_ms, kept=odd.form == "null-key" or odd.own_keys)
        self._destination.write_to(partition, record, timestamp_ms, partial(odd.stored, stored))

    def _entered(self, number: int, record: load.Record, timestamp_ms: int, *, kept: bool = True) -> Stored:
        """Keep the content of an input, and return what enters it in the ledger when it is stored."""
        number += self.source["first_number"]
        if kept and self._contents is not None:
            self._keep(self._contents, number, record, timestamp_ms)
        return partial(self._stored, number, payload.digest(record.key, record.value), payload.key_hash(record.key))

    def _keep(self, contents: Parts, number: int, record: load.Record, timestamp_ms: int) -> None:
        contents.add(number, *load.contents(self.source, record), timestamp_ms, load.id_header(self.source, record))
        self._bytes += len(record.key or b"") + len(record.value or b"")
        if self._bytes > _PART_BYTES:
            contents.write()
            self._bytes = 0

    def _stored(self, number: int, digest: int, grouping: int, partition: int, offset: int | None, known: bool) -> None:
        self._ledger.add(number, self.source["first_index"] + partition, offset, digest, grouping, acknowledged=known)


def producer_config(config: Mapping[str, Any]) -> dict[str, Any]:
    """Return the configuration of the generator's producer."""
    return {
        **Connection.from_json(config).librdkafka(),
        "client.id": "generator",
        "enable.idempotence": True,
        "linger.ms": 100,
        # While a partition waits for an acknowledgement, librdkafka's thread for its broker spins, unless a request is
        # queued behind those in flight. With the default of five, slow brokers make the generator take whole cores.
        "max.in.flight.requests.per.connection": 1,
        "compression.type": config["compression"],
        "queue.buffering.max.messages": 1_000_000,
        **(_OF_ANY_SIZE if config.get("load") else {}),
        "retry.backoff.ms": 50,
        "reconnect.backoff.max.ms": 1000,
        "log_level": 3,
        **config["client_config"],
        "message.timeout.ms": 120_000,  # the load is not under test: retry until its inputs are in the log
    }
