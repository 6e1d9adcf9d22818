"""The schemas of the tables in a run folder, for PyArrow and for Spark.

    BATCHES.arrow         the schema for PyArrow, with the schema version in its metadata
    BATCHES.spark         the same columns as Spark DDL. Inferring them would cost one Spark job per table and accept a
                          table with wrong columns
    BATCHES.check(paths)  refuses files of another schema version or without one of the columns

In every table, `number` is the input's number as the payload contains it, `digest` is Spark's `xxhash64(key, value)`,
`grouping` is `xxhash64(key)`, `offset` is a Kafka offset, and times are seconds of CLOCK_MONOTONIC. The `partition` of
an input is its partition index (`harness/model/pipelines/pipeline.py`).
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from itertools import chain, islice
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.parquet as pq

from onceproof.harness.base import files
from onceproof.harness.base.errors import BadInput
from onceproof.harness.record import documents

SCHEMA_VERSION = 11
READ_AS_THEY_ARE = (7, 8, 9, 10, SCHEMA_VERSION)  # each version has further columns or keys, which older tables lack
REFERENCES = ("reference-1.parquet", "reference-2.parquet")  # the tables `outputs` of a run's reference runs
_ROWS_WRITTEN_AT_ONCE = 8_192
_KEY, _SPARK = b"schema_version", b"org.apache.spark.version"
_CONTENTS = "array<struct<offset:bigint,key:binary,digest:bigint>>"
_ARROW = {
    "string": pa.string(),
    "boolean": pa.bool_(),
    "smallint": pa.int16(),
    "int": pa.int32(),
    "bigint": pa.int64(),
    "double": pa.float64(),
    "array<string>": pa.list_(pa.string()),
    "array<bigint>": pa.list_(pa.int64()),
    "binary": pa.binary(),
    _CONTENTS: pa.list_(pa.struct([("offset", pa.int64()), ("key", pa.binary()), ("digest", pa.int64())])),
}


@dataclass(frozen=True)
class Table:
    """A table: its name, and its columns with the names of their Spark types. Older files lack those in `added`."""

    name: str
    columns: Mapping[str, str]
    added: tuple[str, ...] = ()

    @cached_property
    def arrow(self) -> pa.Schema:
        """The schema for PyArrow, with `schema_version` in its metadata."""
        fields = [(name, _ARROW[kind]) for name, kind in self.columns.items()]
        return pa.schema(fields, metadata={_KEY: str(SCHEMA_VERSION)})

    @property
    def spark(self) -> str:
        """The columns as Spark DDL."""
        return ", ".join(f"{name} {kind}" for name, kind in self.columns.items())

    def check(self, paths: Iterable[Path]) -> dict[Path, Any]:
        """Return the Parquet footers of the files of this table, by path. A path may be a folder that Spark wrote.

        Raises BadInput when a file is not a Parquet file, is of another schema version, or lacks a column, and when a
        folder has no file. Files that
        Spark has written have no schema version of their own; that of their run is in collect.json.
        """
        footers = {}
        for path in chain.from_iterable(map(_parts, paths)):
            try:
                files.regular(path)
                footer = pq.read_metadata(path)
            except (OSError, pa.ArrowInvalid) as error:
                raise BadInput(f"{path}: not a Parquet file: {error}") from None
            told = footer.metadata or {}
            version = told.get(_KEY, b"none").decode()
            if _SPARK not in told:
                documents.check_version(str(path), int(version) if version.isdecimal() else version, READ_AS_THEY_ARE)
            known = {*footer.schema.to_arrow_schema().names, *self.added}
            if missing := [name for name in self.columns if name not in known]:
                raise BadInput(f"{path}: the table {self.name} has no column {', '.join(missing)}")
            footers[path] = footer
        return footers


def _parts(path: Path) -> list[Path]:
    if not path.is_dir():
        return [path]
    if found := sorted(path.glob("*.parquet")):
        return found
    raise BadInput(f"{path}: no Parquet file in this folder")


def _table(name: str, columns: str, added: str = "") -> Table:
    first, later = (dict(column.split() for column in each.split(", ") if column) for each in (columns, added))
    return Table(name, first | later, tuple(later))


# The inputs that the generator sent. `offset` is null if the acknowledgement had no offset or, with `acknowledged`
# false, if there was none, so that the input may or may not be in the log.
LEDGER = _table(
    "ledger", "number bigint, partition int, offset bigint, digest bigint, grouping bigint, acknowledged boolean"
)
# The inputs of an application that `[outputs]` describes, as the generator sent them.
LOAD = _table("load", "number bigint, key binary, value binary, timestamp_ms bigint")
# The records of the input topic; read in mode `full` only. `grouping` is null if the pipeline has no aggregate.
INPUTS = _table("inputs", "partition int, offset bigint, number bigint, digest bigint, grouping bigint")
# The output records that a read_committed reader sees after the run. `told_0` to `told_2` are the provenance header as
# integers, `content` is the digest of the whole record if `digest` covers a part of it, and an aggregation has its
# `total` and `grouping`. `without_id` is true if an application's output has no value where its input's id should be.
OUTPUTS = _table(
    "outputs",
    "topic string, partition int, offset bigint, number bigint, digest bigint, told_0 bigint, told_1 bigint, "
    "told_2 bigint, content bigint, total bigint, grouping bigint, without_id boolean",
)
# The content of the same records; only if they have a model or a format. `header` is the one that is read.
CONTENTS = _table("contents", "topic string, partition int, offset bigint, key binary, value binary, header binary")
# The last output of each key, and the rows of tables, while the load was paused after a fault (the event
# `load-rested`).
RESTED = Table("rested", CONTENTS.columns)
# The output records that the live observer read during the run; `at` is the time of reading.
OBSERVED = _table("observed", "topic string, partition int, offset bigint, number bigint, digest bigint, at double")
# The reads under read_committed from chosen offsets of tiered partitions. Each went from `first` to before `reached`,
# with Fetches of `fetch_bytes` from the leader `broker`, and got the records at `offsets`. No broker had an offset
# below `local_start` on its disk when it began. If it was `refused`, the broker called `reached` out of range.
READS = _table(
    "reads",
    "topic string, partition int, first bigint, reached bigint, local_start bigint, broker string, fetch_bytes int, "
    "refused boolean, at double, offsets array<bigint>, digests array<bigint>",
)
# The headers of the record batches of every replica, with their first and last offsets. `producer_id` is -1 without an
# idempotent producer. `control` is "commit" or "abort" for a transaction marker, otherwise null. `fate` is "visible",
# "aborted", "control" or "open", and `marker` the offset of the marker that decided it. `intact` says whether the bytes
# have the header's CRC; it is null if they were not read. `timestamp_ms` is the highest timestamp of its records, and
# `rewritten` says whether the cleaner has given it a delete horizon (KIP-534). An audit has no `marker` and no `fate`.
BATCHES = _table(
    "batches",
    "topic string, partition int, broker string, first bigint, last bigint, records int, producer_id bigint, "
    "producer_epoch smallint, sequence int, transactional boolean, control string, crc bigint, coordinator_epoch int, "
    "marker bigint, intact boolean, fate string",
    added="timestamp_ms bigint, leader_epoch int, rewritten boolean",
)
# The offsets that the groups of the pipeline committed on the topics that they read, in the order of each group's
# partition of `__consumer_offsets`, which is `log`. `offset` is the offset of the commit in that partition, `position`
# the committed offset of the partition of `topic`, and `committed_ms` the broker's wall-clock time of the commit.
COMMITS = _table(
    "commits",
    "topic string, log int, offset bigint, partition int, position bigint, worker int, incarnation int, "
    "transaction bigint, committed_ms bigint, producer_id bigint, producer_epoch smallint, transactional boolean, "
    "marker bigint, fate string",
    added="group_id string",
)
# The records of `__share_group_state` about the share groups of the run (`share_states.py`), with a row for each of
# their batches, or one without `first`.
SHARE_STATES = _table(
    "share_states",
    "group_id string, topic string, partition int, log int, offset bigint, timestamp_ms bigint, state_epoch int, "
    "leader_epoch int, start_offset bigint, first bigint, last bigint, state int, deliveries int",
)
# The records of `__transaction_state` about the transactional ids of the run, in the order of their partition, which is
# `log`. `state` is as Kafka spells it (PrepareCommit, …) or "Tombstone"; `partitions` are the "topic/partition" of the
# transaction, `version` is the transaction version of the client (KIP-890), and `broker` has the replica that was read.
STATES = _table(
    "states",
    "log int, offset bigint, transactional_id string, producer_id bigint, producer_epoch smallint, state string, "
    "partitions array<string>, version smallint",
    added="timestamp_ms bigint, timeout_ms int, broker string",
)
# The batches that the replicas of the compacted partitions of an aged cluster have at rest, and those of the logs as
# they were written (`snapshot.AS_WRITTEN`). `contents` has a hash of each value, which is null for a tombstone.
AT_REST = _table(
    "at_rest",
    "topic string, partition int, broker string, first bigint, last bigint, records int, producer_id bigint, "
    "producer_epoch smallint, transactional boolean, control string, timestamp_ms bigint, intact boolean, "
    f"contents {_CONTENTS}",
)
# The keys and transactional batches (`kind`) on which the replicas of a compacted partition differ below the offset
# `high`, with a row for each replica. `offset` is that of the batch, or of the newest record of the key that a replica
# serves; `batch` is the first offset of its batch. From `transactional` to `incomplete`, the columns are null if the
# replica lacks that batch. `certain` says that no offset is missing between the batch and its marker, and `incomplete`
# that one is missing behind the batch. `served` is the offset of the replica's last committed record of the key.
DIFFERENCES = _table(
    "differences",
    "topic string, partition int, high bigint, kind string, offset bigint, batch bigint, producer_id bigint, "
    "producer_epoch smallint, timestamp_ms bigint, broker string, transactional boolean, records int, fate string, "
    "marker bigint, certain boolean, incomplete boolean, served bigint, tombstone boolean",
)
# The entries of the replicas' `.txnindex` files (`transaction_index.py`).
TRANSACTION_INDEX = _table(
    "transaction_index",
    "topic string, partition int, broker string, producer_id bigint, first bigint, marker bigint, found_from bigint",
)
# The batches that a read_committed consumer drops, by the Fetch responses of an existing cluster's leaders. The one
# from the offset `fetched_from` lists a transaction of their producer from `aborted_from` on as aborted.
DROPPED = _table(
    "dropped",
    "topic string, partition int, first bigint, last bigint, producer_id bigint, aborted_from bigint, "
    "fetched_from bigint",
)
# What an audit could not read of a segment: it ends in `rest` bytes that are no batch, or a record cannot be decoded.
# `rest` is -1 for a replica whose broker stopped answering.
DAMAGE = _table("damage", "topic string, partition int, broker string, segment string, rest bigint, damage string")
# The requests that the workers' clients sent, as the request proxy saw them. `at` and `answered` are the times of the
# request and of its response, which is null if none came. `request` and `response` are JSON, by the names of Kafka's
# message definitions; of a Produce, `batches` has the headers of the record batches in place of the records.
REQUESTS = _table(
    "requests",
    "at double, answered double, worker int, link string, connection int, correlation int, api int, version int, "
    "client string, request string, response string",
)
# The calls of the outputs that are services. `number` counts those of one output in the order of their arrival, and is
# the `offset` of the row in `outputs` if the call took `effect`. `answered` and `status` are null if the client got no
# answer. `disturbed` says what a fault did to the call, and `repeats` is the call that first had its idempotency key.
# Where bodies are split, each record is a call, and `item` is its place in the body. Where they are not, `records` is
# the number of inputs of which a body may have records.
CALLS = _table(
    "calls",
    "output string, number bigint, worker int, at double, answered double, status int, effect boolean, "
    "disturbed string, method string, path string, repeats bigint, item int, records int",
)
# The histories of stores (`store_history.py`), each in its order. The first `entry` of an output is "complete" or
# "expired", with the number of unread commits as `records`. Each "commit" is followed by the files that it has "added"
# and "removed"; "damaged", "uncommitted", "unconfirmed" and "aside" come last. `found_bytes` is the size that a damaged
# file has.
STORE_HISTORY = _table(
    "store_history",
    "output string, entry string, commit string, timestamp_ms bigint, operation string, writer string, batch string, "
    "rows_digest string, path string, size_bytes bigint, records bigint, found_bytes bigint",
)
# The rows of the data files that no commit names, by the numbers of their inputs.
UNCOMMITTED = _table("uncommitted", "output string, file string, number bigint")
# The transactions of history.jsonl as Spark reads them, one row for each event `begin`, `invoke` and `outcome`.
TRANSACTIONS = _table(
    "transactions",
    "event string, source string, incarnation int, transaction bigint, type string, t double, "
    "sources map<string,array<bigint>>, outputs map<string,array<bigint>>",
)


def parts(path: Path, columns: list[str] | None = None) -> Iterator[pa.Table]:
    """Yield the rows of a Parquet file, or of a folder that Spark has written, some thousand at a time."""
    for each in sorted(path.glob("[!_.]*")) if path.is_dir() else [path]:
        with pq.ParquetFile(each) as file:
            for batch in file.iter_batches(4096, columns=columns, use_threads=False):
                yield pa.Table.from_batches([batch])


def write_rows(rows: Iterable[Mapping[str, Any]], table: Table, target: Path) -> int:
    """Write rows as a Parquet file, some thousands at a time; return their number."""
    count, left = 0, iter(rows)
    with pq.ParquetWriter(target, table.arrow) as writer:
        while some := list(islice(left, _ROWS_WRITTEN_AT_ONCE)):
            writer.write_table(pa.Table.from_pylist(some, table.arrow))
            count += len(some)
    return count
