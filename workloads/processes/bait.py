"""Bait: inputs in transactions that are aborted on purpose, between the inputs that count.

No reader under read_committed sees them, so an output that was made from one shows that its application read what was
never committed. Their numbers begin at `BAIT`, and they are in no ledger.

A transaction writes to each of its partitions twice, and stays open while inputs are written between and behind them. A
reader gets those inputs at once when it is aborted, so there is a gap in the offsets within what it polls:

    bait  41  42  bait  44  45  abort
"""

import threading
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from confluent_kafka import KafkaException, Producer

from onceproof.harness.model.pipelines.numbering import BAIT
from onceproof.harness.record.tables import LOAD
from onceproof.workloads.load import Load, contents, id_header
from onceproof.workloads.processes import parts

_PAUSE_S, _OPEN_S = 0.1, 0.2  # before a transaction, and after each half of it
_STARTS_MAX = 6
_TIMEOUT_MS = 6_000
_CALL_S = 10.0


class Bait:
    """Sends bait in a thread of its own.

    - `sent`: how many inputs were sent and aborted. It stops at the first error, as when a broker is down for long.
    """

    def __init__(self, config: Mapping[str, Any], load: Load, producer: Mapping[str, Any]) -> None:
        """Prepare a share `aborted` of a generator's inputs. `producer` is the configuration of its own producer."""
        self._config, self._load = config, load
        self._partitions: int = config["partitions"]  # those that a fault adds get no bait
        self._first_number = config.get("first_number", 0)
        self._suffix = f"-{config['name']}" if self._first_number else ""
        self._half = max(1, round(config["aborted"] * config["records_per_s"] * (_PAUSE_S / 2 + _OPEN_S)))
        own = {"transactional.id": f"{config['prefix']}-bait{self._suffix}", "transaction.timeout.ms": _TIMEOUT_MS}
        self._producer = Producer({**producer, **own, "message.timeout.ms": _TIMEOUT_MS})
        self._rows: list[tuple[int, bytes | None, bytes | None, None, bytes | None]] = []
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._run, name="bait", daemon=True)
        self.sent = 0

    @property
    def pending(self) -> bool:
        """Whether its first transaction is still to be aborted, which takes seconds on a cluster that is new."""
        return self._thread.is_alive() and not self.sent

    def start(self) -> None:
        """Begin to send."""
        self._thread.start()

    def finish(self) -> None:
        """Stop sending, and write what was sent as a part of the load."""
        self._ended.set()
        self._thread.join(3 * _CALL_S)
        parts.write(self._rows, LOAD.arrow, Path(self._config["ledger"]) / f"load-bait{self._suffix}.parquet")

    def _run(self) -> None:
        try:
            self._initialise()
            while not self._ended.wait(_PAUSE_S):
                self._producer.begin_transaction()
                turns = range(self.sent // 2, self.sent // 2 + self._half)
                for _ in range(2):
                    for turn in turns:
                        self._send(BAIT + len(self._rows), turn % self._partitions)
                    self._producer.flush(_CALL_S)
                    self._ended.wait(_OPEN_S)
                self._producer.abort_transaction(_CALL_S)
                self.sent = len(self._rows)
        except (KafkaException, BufferError):
            return  # its coordinator aborts the last transaction

    def _initialise(self) -> None:
        """Get a producer id. A cluster that is new has to make the log of its coordinators first."""
        for left in reversed(range(_STARTS_MAX)):
            try:
                self._producer.init_transactions(_CALL_S)
                return
            except KafkaException as error:
                if not left or self._ended.is_set() or not error.args[0].retriable():
                    raise

    def _send(self, number: int, partition: int) -> None:
        record = self._load.record(number)
        header = id_header(self._config, record)
        self._rows.append((self._first_number + number, *contents(self._config, record), None, header))
        self._producer.produce(self._config["input"], record.value, record.key, partition, headers=list(record.headers))
