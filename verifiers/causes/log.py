"""What became of the clients' requests: which batch wrote each output, and which offsets took effect."""

from array import array
from bisect import bisect_right
from collections.abc import Iterator, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.dataset as ds
from numpy.typing import NDArray

from onceproof.harness.record import provenance, row_notes
from onceproof.harness.record.share_requests import ACCEPT
from onceproof.harness.record.snapshot import OFFSETS
from onceproof.verifiers.causes import episode_outputs
from onceproof.verifiers.causes.clients import Batch, Clients, ClientTransaction, Commit
from onceproof.verifiers.evidence import share_ledger
from onceproof.verifiers.evidence.facts import Facts
from onceproof.verifiers.evidence.share_ledger import ShareLedger

UNKNOWN = -1  # in the place of a batch's number


class Span(NamedTuple):
    """The lowest and the highest offset of some inputs of one partition."""

    first: int
    last: int


class RequestEffects:
    """The logs of a run, beside its requests. It sets `appended` of their batches and `committed` of transactions.

    `commits` has the offsets that took effect in each input partition, in the order in which they were sent. They
    are those of the pipeline's groups: an instance may have further ones. `accepts` has those of a share group.
    """

    def __init__(self, facts: Facts, clients: Clients) -> None:
        self._facts, self._batches = facts, clients.batches
        self._ranges: dict[tuple[str, int], list[tuple[int, int, int]]] = {}  # first, last, number of the batch
        self._find_batches()
        groups = {consumer.group for consumer in facts.pipeline.consumers}
        self.commits = self._effective([each for each in clients.commits if each.group in groups] or clients.commits)
        self.accepts, self._accepted_by = dict[int, list[Commit]](), dict[int, NDArray[np.int64]]()
        for place, ledger in share_ledger.ledgers(facts).items():
            if (index := facts.input_index(*place)) is not None:
                self._take_accepts(index, ledger)
        self._advancing = {partition: list(_advancing(each)) for partition, each in self.commits.items()}

    def batch_at(self, topic: str, partition: int, offset: int) -> Batch | None:
        """Return the batch that wrote a record; None if no recorded request did."""
        return self.batch(self._number_at(topic, partition, offset))

    def batch(self, number: int | None) -> Batch | None:
        """Return a batch by its number in `outputs`."""
        return None if number is None or number == UNKNOWN else self._batches[number]

    def covering(self, partition: int, offset: int) -> tuple[Commit | None, Commit | None]:
        """Return the last commit below which an input was not, and the first one that went beyond the input."""
        if partition in self.accepts:
            nth = next(iter(self._accepted_by[partition][offset : offset + 1]), UNKNOWN)
            return None, None if nth == UNKNOWN else self.accepts[partition][nth]
        commits = self._advancing.get(partition, [])
        index = bisect_right(commits, offset, key=lambda each: each.offset)
        return commits[index - 1] if index else None, commits[index] if index < len(commits) else None

    @cached_property
    def outputs(self) -> pa.Table:
        """The visible outputs whose input is known: topic (the sink's name), input (`told_0`), batch (its number).

        `file` is that of a row of a store with a history, and otherwise empty.
        """
        schema = pa.schema(
            [("topic", pa.string()), ("input", pa.int64()), ("batch", pa.int64()), ("file", pa.string())]
        )
        parts = [schema.empty_table()]
        for name in self._facts.pipeline.compared:
            topic, filed = self._facts.topic(name), name in self._facts.histories
            columns = [
                "partition",
                "offset",
                "told_0",
                *["header"] * (filed and self._facts.pipeline.sink(name).encoded),
            ]
            for part in self._stored_outputs(name, columns):
                known = part.filter(pc.is_valid(part["told_0"]))
                places = zip(known["partition"].to_pylist(), known["offset"].to_pylist(), strict=True)
                numbers = array("q", (UNKNOWN if None in at else self._number_at(topic, *at) for at in places))
                files = (
                    row_notes.files(known["header"]) if "header" in known.column_names else pa.repeat("", len(numbers))
                )
                parts.append(pa.table([pa.repeat(name, len(numbers)), known["told_0"], numbers, files], schema=schema))
        return pa.concat_tables(parts)

    def _stored_outputs(self, name: str, columns: list[str]) -> Iterator[pa.Table]:
        if not self._facts.pipeline.expectation.episodes:
            yield from _parts(self._table("outputs") / f"topic={name}", columns)
        elif placed := episode_outputs.by_output(self._facts)[name].rows:
            yield pa.Table.from_pylist(placed)

    @cached_property
    def written(self) -> dict[tuple[ClientTransaction, int], Span]:
        """The inputs of each partition of which a transaction wrote visible outputs."""
        partition = pc.divide(self.outputs["input"], provenance.packed_place(1, 0))
        grouped = self.outputs.append_column("partition", partition).group_by(["batch", "partition"])
        spans: dict[tuple[ClientTransaction, int], Span] = {}
        for row in rows(grouped.aggregate([("input", "min"), ("input", "max")])):
            if (batch := self.batch(row["batch"])) and batch.transaction:
                first, last = (provenance.place(row[name])[1] for name in ("input_min", "input_max"))
                known = spans.get(key := (batch.transaction, row["partition"]), Span(first, last))
                spans[key] = Span(min(known.first, first), max(known.last, last))
        return spans

    def _take_accepts(self, index: int, ledger: ShareLedger) -> None:
        """An accepted input belongs to its first accept that was confirmed, or else to its last one."""
        sent = [each for each in ledger.answers if each.type == ACCEPT]
        self.accepts[index] = [
            Commit(process=it.process, transaction=None, sent_at=it.at, partition=index, offset=last + 1, first=first)
            for it, first, last, _, _ in sent
        ]
        numbers = np.full(len(ledger.ends), UNKNOWN)
        for nth in (*range(len(sent)), *(nth for nth in reversed(range(len(sent))) if sent[nth].confirmed)):
            numbers[sent[nth].first : sent[nth].last + 1] = nth
        self._accepted_by[index] = np.where(ledger.ends == share_ledger.ACCEPTED, numbers, UNKNOWN)

    def _number_at(self, topic: str, partition: int, offset: int) -> int:
        ranges = self._ranges.get((topic, partition), [])
        index = bisect_right(ranges, (offset + 1,)) - 1
        return ranges[index][2] if index >= 0 and offset <= ranges[index][1] else UNKNOWN

    def _find_batches(self) -> None:
        """Find the batches in the leaders' logs: at the acknowledged offset, or without one by their CRC.

        Neither is unique: an offset is used again after a truncation, and a retry has the same CRC.
        """
        acknowledged = {(each.topic, each.partition, each.offset): n for n, each in enumerate(self._batches)}
        by_crc: dict[tuple[str, int, int | None], dict[int | None, int]] = {}  # then by the acknowledged offset
        for n, each in enumerate(self._batches):
            by_crc.setdefault((each.topic, each.partition, each.crc), {})[each.offset] = n
        leaders = {(*each.place, each.leader) for each in self._facts.snapshot.partitions}
        appended = set()
        columns = ["topic", "partition", "broker", "first", "last", "crc", "control", "fate"]
        for row in (row for part in _parts(self._table("batches"), columns) for row in part.to_pylist()):
            place = row["topic"], row["partition"]
            if row["control"] or (*place, row["broker"]) not in leaders:
                continue
            number = acknowledged.get((*place, row["first"]))
            if attempts := by_crc.get((*place, row["crc"])):
                number = attempts.get(row["first"], attempts.get(None, max(attempts.values())))
            if number is not None:
                self._ranges.setdefault(place, []).append((row["first"], row["last"], number))
                batch = self._batches[number]
                appended.add((*place, batch.crc))
                if batch.transaction:
                    _note_fate(batch.transaction, visible=row["fate"] == "visible")
        for number, batch in enumerate(self._batches):
            if batch.appended and batch.offset is not None:  # a call of a service
                self._ranges.setdefault((batch.topic, 0), []).append((batch.offset, batch.offset, number))
            batch.appended |= (batch.topic, batch.partition, batch.crc) in appended
        for ranges in self._ranges.values():
            ranges.sort()

    def _effective(self, sent: Sequence[Commit]) -> dict[int, list[Commit]]:
        visible = {
            (self._facts.input_index(row["topic"], row["partition"]), row["position"], row["transactional"])
            for part in _parts(self._table("commits"), ["topic", "partition", "position", "transactional", "fate"])
            for row in part.to_pylist()
            if row["fate"] == "visible"
        }
        found, in_log = dict[int, list[Commit]](), self._facts.has_read(OFFSETS)
        for each in sent:
            within = each.transaction
            taken = (each.partition, each.offset, bool(within)) in visible if in_log else each.confirmed
            if taken and (within is None or within.committed):
                found.setdefault(each.partition, []).append(each)
        return found

    def _table(self, name: str) -> Path:
        return self._facts.folder / "tables" / f"{name}.parquet"


def _note_fate(transaction: ClientTransaction, *, visible: bool) -> None:
    transaction.committed, commits = visible, transaction.commits
    transaction.overruled |= not commits if visible else any(each.error == 0 for each in commits)


def rows(table: pa.Table) -> Iterator[dict[str, Any]]:
    """Yield the rows of a table, of which only some are Python objects at a time."""
    for part in table.to_batches(max_chunksize=8192):
        yield from part.to_pylist()


def _parts(path: Path, columns: list[str]) -> Iterator[pa.RecordBatch]:
    """Yield some columns of a Parquet file, or of a folder of them, in parts; nothing if there is none."""
    if path.exists():
        yield from ds.dataset(path).to_batches(columns=columns, batch_size=8192, use_threads=False)


def _advancing(commits: Sequence[Commit]) -> Iterator[Commit]:
    """Yield the commits that went beyond all earlier ones."""
    highest = 0
    for each in commits:
        if each.offset > highest:
            highest = each.offset
            yield each
