"""The generator: sends inputs at a steady rate, and keeps a ledger of what was sent and what was acknowledged.

It starts with the command `begin`, sends at least `records`, and continues at its rate until the command `stop`, which
the harness sends when the last fault is healed. Then it sends a tail of `tail_s` seconds, so that no fault meets an
idle pipeline. It sends `records_max` at most. Each file of the ledger is written in full and then renamed. A generator
that is killed leaves no partial file and no end mark (`finished`), and the run is then `unknown`.

Between `records` and `stop`, the command `pace` slows it down to a tenth of its rate, and lets it go on again.

These figures are of the first source; the others keep pace with it. With `preload`, the process writes the sources
that are preloaded, and ends. With `closing`, it writes the last inputs of the first source again, as further inputs
with a later timestamp, and ends. Having the same keys and values, they reach every task that has an open window.

The command `change` changes the load of a source for a fault: `odd-records` (`odd_records`), and `hold-rows` until
`release-rows` (`late_rows`). `retire-keys` (`retirement`), the command `trickle` and a `hold` that `rests` keep later
inputs from overwriting what a fault has lost (`onceproof/run/loss_traces.py`).

    ledger/sent-00000.parquet    number, partition (index), offset (null: not reported), digest, grouping, acknowledged
    ledger/load-00000.parquet    number, key, value, timestamp_ms, header; only of an application's own inputs
"""

import gc
import sys
import time
from collections.abc import Mapping
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any

from confluent_kafka import Producer

from onceproof.harness.base.connection import Connection
from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.model.pipelines.numbering import ODD
from onceproof.harness.model.stores.input_store import CommitsLate, LateCommits, Stored
from onceproof.harness.record import payload
from onceproof.harness.record.tables import LEDGER, LOAD
from onceproof.workloads import load
from onceproof.workloads.processes.bait import Bait
from onceproof.workloads.processes.child import Child
from onceproof.workloads.processes.destinations import Topic, destination
from onceproof.workloads.processes.odd_records import OddRecords
from onceproof.workloads.processes.parts import Parts
from onceproof.workloads.processes.renewed_producer import RenewedProducer
from onceproof.workloads.processes.retirement import Retirement

_PART_BYTES = 8 << 20
_PRELOADED_AT_ONCE = 1_000
_CLOSING_MAX = 20_000
_PRELOADED_MS = 1  # the timestamp of a preloaded input without one: a join by event time sees it before any other
_PART_RECORDS = 50_000
_TICK_S, _SLOWED = 0.02, 0.1
_TRICKLE_S, _TRICKLE_MIN = 20, 5  # a trickle takes so long to send an input for each key; inputs a second at least
_KEYS_COUNTED_MAX = 100_000
_BEGIN_DEADLINE_S = 300
_OF_ANY_SIZE = {"queue.buffering.max.kbytes": 32_768, "queue.buffering.max.messages": 50_000}  # bound the memory
_FLUSH_DEADLINE_S = 150


class Ledger:
    """The inputs that were sent, in parts.

    - `acknowledged`: how many of the rows are acknowledged.
    """

    def __init__(self, folder: Path, prefix: str = "sent") -> None:
        self._parts = Parts(folder, prefix, LEDGER.arrow, most=_PART_RECORDS)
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


class _Stream:
    """The inputs of one source.

    - `sent`: how many were sent.
    - `ended`: whether its file has no more.
    """

    def __init__(
        self, source: Mapping[str, Any], producer: Producer | RenewedProducer, ledger: Ledger, contents: Parts | None
    ) -> None:
        self._source, self._ledger, self._contents = source, ledger, contents
        self._load, self._destination = load.load(source), destination(source, producer)
        self._bytes = 0
        self.rate: int = source["records_per_s"]
        self.bait = Bait(source, self._load, producer_config(source)) if source["aborted"] else None
        self.sent, self.ended = 0, False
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
            self._odd.append(OddRecords(command, self._source, self._load))
        elif command["change"] == "retire-keys":
            assert self._retirement is not None
            self._retirement.retire(command["count"], self._source["first_number"] + self.sent)
        elif command["change"] == "hold-rows":
            assert isinstance(to, CommitsLate)
            self._late[fault] = to.commit_late()
        elif fault in self._late:
            self._late[fault].release()

    def report(self, child: Child, *, last: bool = False) -> None:
        """Write the events of the changes that are complete; with `last`, of all. Raises as `LateCommits.offsets`."""
        for odd in [each for each in self._odd if last or each.complete]:
            self._odd.remove(odd)
            child.emit(
                "odd-records-sent", fault=odd.fault, topic=self._source["name"], form=odd.form, places=odd.places
            )
        for fault in [fault for fault, each in self._late.items() if last or each.complete]:
            child.emit("held-rows-committed", fault=fault, offsets=self._late.pop(fault).offsets())
        if last and self._keys and self._keys.retired:
            child.emit("keys-retired", topic=self._source["name"], keys=sorted(self._keys.retired.items()))

    def send_until(self, due: int, began_ms: int) -> None:
        """Send the inputs below a number. One without a timestamp gets the time at which it is due after `began_ms`."""
        spaced = not self._source["preloaded"]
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
                self._retirement.sent(self._source["first_number"] + number)
            if self._source.get("keeps_state") and len(self._seen) < _KEYS_COUNTED_MAX:
                self._seen.add(record.key)
        self._destination.flush()

    def send_again(self, sent: int, timestamp_ms: int) -> None:
        """Send the last of `sent` inputs again, with the next numbers; nothing if one has a timestamp of its own."""
        records = [self._load.record(number) for number in range(max(0, sent - _CLOSING_MAX), sent)]
        if any(hasattr(each, "timestamp_ms") for each in records):
            return
        for number, each in enumerate(records, sent):
            record = load.renumbered(each, self._source["first_number"] + number)
            self._destination.write(number, record, timestamp_ms, self._entered(number, record, timestamp_ms))
            self.sent += 1
            if not self.sent % _PRELOADED_AT_ONCE:
                self._destination.flush()

    def _send_odd(self, number: int, record: load.Record, timestamp_ms: int) -> bool:
        """Send an odd record before an input or in its place, if one is due, and return whether it took its place."""
        topic = self._destination
        assert isinstance(topic, Topic)
        partition = topic.partition(number, record)
        odd = next((each for each in self._odd if each.takes(partition)), None)
        if odd is None:
            return False
        if in_place := odd.form == "null-key":
            record = record._replace(key=None, headers=odd.headers(record, without="key"))
        else:
            number = next(self._odd_numbers)
            record = odd.record(number, record)
        stored = self._entered(number, record, timestamp_ms, kept=in_place or odd.own_keys)
        topic.write_to(partition, record, timestamp_ms, partial(odd.stored, stored))
        return in_place

    def _entered(self, number: int, record: load.Record, timestamp_ms: int, *, kept: bool = True) -> Stored:
        """Keep the content of an input, and return what enters it in the ledger when it is stored."""
        number += self._source["first_number"]
        if kept and self._contents is not None:
            self._keep(self._contents, number, record, timestamp_ms)
        return partial(self._stored, number, payload.digest(record.key, record.value), payload.key_hash(record.key))

    def _keep(self, contents: Parts, number: int, record: load.Record, timestamp_ms: int) -> None:
        contents.add(number, *load.contents(self._source, record), timestamp_ms, load.id_header(self._source, record))
        self._bytes += len(record.key or b"") + len(record.value or b"")
        if self._bytes > _PART_BYTES:
            contents.write()
            self._bytes = 0

    def _stored(self, number: int, digest: int, grouping: int, partition: int, offset: int | None, known: bool) -> None:
        self._ledger.add(number, self._source["first_index"] + partition, offset, digest, grouping, acknowledged=known)


class Generator:
    """The generator, with its producer and its ledger."""

    def __init__(self, child: Child) -> None:
        config = child.config
        self._child, self._config = child, config
        folder, suffix = Path(config["ledger"]), "-preloaded" if config["preload"] else ""
        suffix = "-closing" if "closing" in config else suffix
        self._ledger = Ledger(folder, f"sent{suffix}")
        sources = [{**config, **each, **({"aborted": 0} if "closing" in config else {})} for each in config["sources"]]
        self._contents = Parts(folder, f"load{suffix}", LOAD.arrow, most=_PART_RECORDS) if sources[0]["load"] else None
        kind = RenewedProducer if sources[0].get("renews") else Producer
        self._producer = kind(producer_config(sources[0]))
        self._sources = [each for each in sources if each["preloaded"] == config["preload"]]
        self._streams = [_Stream(each, self._producer, self._ledger, self._contents) for each in self._sources]

    @property
    def sent(self) -> int:
        """How many inputs were sent."""
        return sum(each.sent for each in self._streams)

    def run(self) -> None:
        """Wait for `begin`, send all inputs, and finish the ledger. Exits with an error after 300 s without `begin`."""
        if self._config["preload"]:
            self._preload()
        elif "closing" in self._config:
            self._streams[0].send_again(**self._config["closing"])
        elif self._child.begun.wait(_BEGIN_DEADLINE_S):
            self._send()
        else:
            sys.exit(f"the command `begin` did not come within {_BEGIN_DEADLINE_S} s")
        self._finish()

    def _preload(self) -> None:
        for source, stream in zip(self._sources, self._streams, strict=True):
            most = source["records"] or sys.maxsize
            while not stream.ended and stream.sent < most:
                stream.send_until(min(most, stream.sent + _PRELOADED_AT_ONCE), _PRELOADED_MS)

    def _send(self) -> None:
        config, first = self._config, self._streams[0]
        least, most = config["records"], config["records_max"]
        tail = round(first.rate * config["tail_s"])
        baits = [each.bait for each in self._streams if each.bait is not None]
        for each in baits:
            each.start()
        started, began_ms = time.monotonic(), self._child.began_ms
        reported, now = 0.0, started
        end = most
        while first.sent < min(end, most) and not first.ended:
            while self._child.holds:
                command = self._child.holds.pop(0)
                self._hold(command)
                if command.get("rests"):  # the load does not catch up with the time that it has rested
                    started, now = started + time.monotonic() - now, time.monotonic()
            self._change()
            before, now = now, time.monotonic()
            pace = _SLOWED if self._child.slowed and first.sent >= least and end == most else 1.0
            started += (now - before) * (1 - min(pace, first.trickle if self._child.trickles else 1.0))
            # More than a second behind (a stalled cluster): catch up in steps, so that commands are still processed.
            first.send_until(min(int((now - started) * first.rate) + 1, end, most, first.sent + first.rate), began_ms)
            for other in self._streams[1:]:
                other.send_until(-(-first.sent * other.rate // first.rate), began_ms)
            if end == most and self._child.stopping.is_set() and not any(each.pending for each in baits):
                end = max(least, first.sent + tail)
            if self._ledger.acknowledged and now - reported >= 1:
                self._child.emit("sent", records=self.sent, acknowledged=self._ledger.acknowledged)
                reported = now
            time.sleep(_TICK_S)  # poll(_TICK_S) would return at the first acknowledgement, and the loop would spin
        if not reported:  # all of a short file may be sent before the first acknowledgement
            self._producer.flush(_FLUSH_DEADLINE_S)
            self._child.emit("sent", records=self.sent, acknowledged=self._ledger.acknowledged)

    def _change(self) -> None:
        """Begin the changes that faults have asked for, and report those that are complete."""
        while self._child.changes:
            command = self._child.changes.pop(0)
            self._streams[[each["name"] for each in self._sources].index(command["source"])].change(command)
        for stream in self._streams:
            stream.report(self._child)

    def _hold(self, command: Mapping[str, Any]) -> None:
        """Wait while a fault changes a topic, or while the load rests. For a rest, the ledger has all that was sent."""
        self._flush()
        if rests := command.get("rests"):
            self._write_ledger()
        sent = zip(self._sources, self._streams, strict=True)
        numbers = {source["name"]: source["first_number"] + stream.sent for source, stream in sent}
        self._child.wait_for(command["fault"], "load-held", next=numbers)
        if rests:
            return
        for source in self._sources:
            source["partitions"] = command["partitions"].get(source["name"], source["partitions"])
        assert isinstance(self._producer, RenewedProducer)
        topics = (each for each in self._sources if each["traits"]["log"])
        self._producer.reconnect({each["input"]: each["partitions"] for each in topics})

    def _flush(self) -> None:
        left = self._producer.flush(_FLUSH_DEADLINE_S)
        if left:  # these inputs are missing from the ledger, so there must be no end mark
            self._child.emit(
                "error", call="flush", code="_TIMED_OUT", text=f"{left} inputs were not acknowledged in time"
            )
            sys.exit(1)

    def _write_ledger(self) -> None:
        self._ledger.write()
        if self._contents is not None:
            self._contents.write()

    def _finish(self) -> None:
        baits = [each.bait for each in self._streams if each.bait is not None]
        for each in baits:
            each.finish()
        self._flush()
        for stream in self._streams:
            stream.report(self._child, last=True)
        self._write_ledger()
        bait = {"bait": min(each.sent for each in baits)} if baits else {}
        self._child.emit("finished", records=self.sent, acknowledged=self._ledger.acknowledged, **bait)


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


def main() -> None:
    """Run the generator with the configuration that the harness sends."""
    child = Child.begin()
    if not child.config["sources"][0]["load"]:
        gc.disable()  # payloads have no reference cycles, and looking for them takes a fifth of the time
    try:
        Generator(child).run()
    except (BadInput, HarnessError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
