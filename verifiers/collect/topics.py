"""Read topics as Spark frames through a Spark data source of our own: `spark/java/onceproof/TopicSource.java`.

    read(spark, bootstrap, "orders", pinned, "read_committed")     partition offset key value number digest …

Unlike Spark's Kafka source, it materialises only the requested columns and headers, and it does not ask a broker for
the partition's first and last offset after each poll. Of a large topic it reads the records where they lie in the
responses to Fetch (`FetchCursor.java`), since a consumer's objects take longer than all else that a verdict does.

A topic is large if it has more than `BY_CONSUMER` offsets. The cursor checks the CRCs, and skips the transactions that
the broker lists as aborted. After any error, Kafka's Java consumer reads the rest of the partition.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from pyspark.sql import DataFrame, SparkSession

from onceproof.harness.base.connection import Connection
from onceproof.harness.cluster.admin_api.described import Isolation
from onceproof.harness.record import provenance
from onceproof.harness.record.payload import NUMBER_DIGITS
from onceproof.harness.record.provenance import HEADER
from onceproof.verifiers.collect import segments
from onceproof.verifiers.collect.segments import Replica

HEADERS = (
    "transform(from_json(string(header), 'array<struct<key: binary, value: binary>>'), "
    "each -> struct(string(each.key) AS key, each.value AS value))"
)
BY_CONSUMER = 500_000  # offsets of a topic, up to which Kafka's own consumer reads it
# Fetches of several MiB for a partition are faster than those of 1 or 2 MiB.
# Larger fetches outlive the young generation and are copied by the garbage collector. A fetch at the end of a partition
# waits for new records, half a second by default, and closing the consumer waits for that fetch. The system sizes the
# receive buffer: a fixed buffer of 2 MiB took a tenth to a third longer for records of one kilobyte.
# `ConsumerCursor.java` raises the wait where remote storage needs that.
_SETTINGS = {
    "allow.auto.create.topics": "false",
    "max.partition.fetch.bytes": str(8 << 20),
    "fetch.max.bytes": str(32 << 20),
    "fetch.max.wait.ms": "10",
    "max.poll.records": "5000",
    "receive.buffer.bytes": "-1",
}


def read(
    spark: SparkSession,
    bootstrap: str | Connection,
    topic: str,
    pinned: Iterable[Mapping[str, Any]],
    isolation: Isolation,
    *,
    intermediate: bool = False,
    named: str = "",
    all_headers: bool = False,
    schema_ids: Sequence[str] = (),
    expiring: bool = False,
    deadline_s: int = 60,
    stored: Sequence[Replica] = (),
) -> DataFrame:
    """Return the records of a topic in each partition's range, from `start` up to but not including `end`.

    `pinned` has entries with the keys topic, partition, start and end. The columns are partition, offset, key, value,
    number (of the input, as the value gives it), digest (of key and value, see `payload`), and told_0 to told_2: the
    provenance header as integers, in its longer form with `intermediate`; they are null if there is no such header or
    more than one; timestamp_ms; and `header`, the value of the last header with the name `named`, or with
    `all_headers` all of them, as `HEADERS` reads them. Markers have no row; under read_committed, aborted records have
    none either.

    `schema_ids` has `key`, `value` or both. Where a record has Confluent's header `__key_schema_id` or
    `__value_schema_id`, that column begins with the header's bytes, as if the serializer had put the id there.

    A query over the frame fails if the log no longer holds the start of a range, unless it is `expiring`, or if no
    record arrives for `deadline_s` seconds before the end of the range is reached. If `stored` has a replica of each
    partition of the topic, its segments are read in the place of the brokers.
    """
    mine = [each for each in pinned if each["topic"] == topic]
    ranges = (f"{each['partition']}:{each['start']}:{each['end']}" for each in mine)
    options = {
        "topic": topic,
        "ranges": ",".join(ranges),
        "deadline_s": str(deadline_s),
        "number": str(NUMBER_DIGITS),
        "header": HEADER,
        "named": named,
        "schema_ids": ",".join(schema_ids),
        "all_headers": str(all_headers).lower(),
        "in_place": str(not all_headers and sum(each["end"] - each["start"] for each in mine) > BY_CONSUMER).lower(),
        "expiring": str(expiring).lower(),
        "widths": ",".join(map(str, provenance.widths(intermediate=intermediate))),
    }
    if replicas := [each for each in stored if each.topic == topic]:
        options["replicas"] = segments.options(replicas)["replicas"]
    settings = {**_SETTINGS, **Connection.of(bootstrap).java(), "isolation.level": isolation}
    options |= {f"kafka.{name}": value for name, value in settings.items()}
    return spark.read.format("onceproof.TopicSource").options(**options).load()
