"""Measure `onceproof reconcile` on an application's records, beside the job that a user would write (`stock_job`).

    onceproof bench reconcile --records 5_000_000
    onceproof bench delta --records 5_000_000

For JSON and for Avro, this fills two topics with the same orders; for Delta, a topic and a table. Each turn is a whole
command, with the start of its JVM. Neither finds anything. The cluster is that of `bench verify`, and a kept one keeps
the topics.
"""

import json
import statistics
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from importlib.metadata import version
from pathlib import Path
from typing import cast

import pyarrow as pa
from confluent_kafka import Producer

from onceproof.bench import baselines
from onceproof.bench.verify import SPEC
from onceproof.harness.artifacts import jars
from onceproof.harness.base.errors import HarnessError, Unavailable
from onceproof.harness.base.progress import Progress
from onceproof.harness.cluster import pool
from onceproof.harness.cluster.network import topology
from onceproof.harness.cluster.protocols import Cluster
from onceproof.harness.codecs.codec import Codec
from onceproof.harness.codecs.embedded_registry import EmbeddedRegistry
from onceproof.harness.codecs.encoders import encoder
from onceproof.harness.context.store import Requiring
from onceproof.harness.model.registry import store
from onceproof.report.table import Bold, Table
from onceproof.run import ready
from onceproof.verifiers.spark import values

AT_MOST, _OF_DELTA_AT_MOST = 0.6, 0.7
_DELTA_SPARK = "io.delta:delta-spark_2.13:4.0.0"
_PARTITIONS, _AT_ONCE = 6, 100_000
_FLUSH_DEADLINE_S = 120.0
_ID = "order-%012d"
_ORDER = {"id": _ID % 0, "customer": "customer-004711", "sku": "sku-0815", "quantity": 3, "cents": 12_999, "paid": True}
FIRST_JSON = json.dumps(_ORDER).encode()
_TYPES = {str: "string", int: "long", bool: "boolean"}
_FIELDS = [{"name": name, "type": _TYPES[type(value)]} for name, value in _ORDER.items()]
_SCHEMA = json.dumps({"type": "record", "name": "Order", "fields": _FIELDS})


@dataclass(frozen=True, kw_only=True)
class Compared:
    """The median seconds of both commands on `records` inputs and as many outputs in a format."""

    format: str
    records: int
    ours: float
    stock: float
    at_most: float = AT_MOST

    @property
    def ratio(self) -> float:
        """The time of `reconcile` relative to that of the stock job."""
        return self.ours / self.stock

    @property
    def met(self) -> bool:
        """Whether that is within the target."""
        return self.ratio <= self.at_most


def reconcile(*, records: int, rounds: int, progress: Progress, keep: bool) -> list[Compared]:
    """Measure both formats. Raises HarnessError when a command fails, finds something, or compares too little."""
    needed = _stock_jars()
    with pool.lease(SPEC.cluster, keep=keep, say=progress.say) as cluster, closing(EmbeddedRegistry()) as registry:
        found, bootstrap = [], cluster.bootstrap(topology.OBSERVER_LANE)
        for codec in (Codec(format="json"), Codec(format="avro", schema=_SCHEMA, registry=True)):
            topics = [f"bench-{codec.format}-{records}-{name}" for name in ("orders", "invoices")]
            fill(
                cluster, topics, records, encoder(codec, registry_url=registry.url, subject="orders")(_ORDER), progress
            )
            progress.phase(f"measure {records:,} records of {codec.format}")
            options = ["--format", "avro", "--schema-registry", registry.url] if codec.registry else []
            stock = [needed, bootstrap, *topics, *([_SCHEMA] if codec.registry else [])]
            turns = [(timed(bootstrap, topics, options, records), _stock(stock, records)) for _ in range(rounds)]
            ours, theirs = map(statistics.median, zip(*turns, strict=True))
            found.append(Compared(format=codec.format, records=records, ours=ours, stock=theirs))
        return found


def delta(*, records: int, rounds: int, progress: Progress, keep: bool) -> list[Compared]:
    """Measure a topic of JSON against a Delta table. Raises as `reconcile` does, and Unavailable."""
    cast("Requiring", store("delta")).require()
    if not version("pyspark").startswith("4.0."):
        raise Unavailable("bench delta: the stock job has Delta's plug-in for Spark 4.0; allowed: pyspark 4.0")
    needed, topic = _stock_jars(_DELTA_SPARK), f"bench-json-{records}-orders"
    with pool.lease(SPEC.cluster, keep=keep, say=progress.say) as cluster, tempfile.TemporaryDirectory() as folder:
        fill(cluster, [topic], records, FIRST_JSON, progress)
        progress.phase("write the table")
        _write_table(folder, records)
        progress.phase(f"measure {records:,} records against the table")
        bootstrap = cluster.bootstrap(topology.OBSERVER_LANE)
        options, stock = (
            ["--output-store", "delta", "--output-key", f"path={folder}"],
            [needed, bootstrap, topic, folder],
        )
        turns = [(timed(bootstrap, [topic, "lake"], options, records), _stock(stock, records)) for _ in range(rounds)]
    ours, theirs = map(statistics.median, zip(*turns, strict=True))
    return [Compared(format="json, Delta table", records=records, ours=ours, stock=theirs, at_most=_OF_DELTA_AT_MOST)]


def _stock_jars(*plug_ins: str) -> str:
    named = f"org.apache.spark:spark-sql-kafka-0-10_2.13:{version('pyspark')}", *plug_ins
    found = [jar for each in named for jar in sorted(jars.artifacts([each]).glob("*.jar"))]
    return ",".join(map(str, {each.name: each for each in [*found, *values.module_jars()]}.values()))


def _write_table(folder: str, records: int) -> None:
    """Append the orders in commits of 100,000, as a stream would."""
    from deltalake import write_deltalake

    for numbers in _parts(range(records)):
        columns = {name: pa.repeat(value, len(numbers)) for name, value in _ORDER.items()}
        write_deltalake(folder, pa.table(columns | {"id": [_ID % each for each in numbers]}), mode="append")


def fill(
    cluster: Cluster, topics: Sequence[str], records: int, first: bytes | None, progress: Progress, *, without: int = -1
) -> None:
    """Write the orders into those of the topics that do not have them all, but for the one of the number `without`.

    `first` is the value of the first one.
    """
    assert first is not None
    admin, (before, _, after) = cluster.patient_admin, first.partition((_ID % 0).encode())
    producer = Producer({**cluster.connection(topology.OBSERVER_LANE).librdkafka(), "enable.idempotence": True})
    for topic in topics:
        if topic not in admin.topics():
            admin.create_topics([topic], partitions=_PARTITIONS, replicas=1, config={})
            ready.await_leaders(admin, [topic], partitions=_PARTITIONS, replicas=1)
        ends = admin.offsets([(topic, each) for each in range(_PARTITIONS)], "latest", "read_uncommitted")
        if sum(ends.values()) < records:
            progress.phase(f"fill {topic}")
        for (_, partition), end in ends.items():  # an interrupted filling goes on where it has ended
            for some in _parts([each for each in range(partition, records, _PARTITIONS) if each != without][end:]):
                for number in some:
                    key = (_ID % number).encode()
                    producer.produce(topic, before + key + after, key, partition)
                if producer.flush(_FLUSH_DEADLINE_S):
                    raise HarnessError(f"{topic}: records were not acknowledged within {_FLUSH_DEADLINE_S:g} s")


def _parts(numbers: Sequence[int]) -> Iterator[Sequence[int]]:
    return (numbers[first : first + _AT_ONCE] for first in range(0, len(numbers), _AT_ONCE))


def timed(bootstrap: str, topics: Sequence[str], options: Sequence[str], records: int, *, lost: int = 0) -> float:
    """Return the seconds of the command. Raises HarnessError unless so many of these inputs are `lost`."""
    command = [sys.executable, "-P", "-m", "onceproof.cli.main", "reconcile", "--bootstrap", bootstrap, *options]
    with tempfile.TemporaryDirectory() as runs:
        described = ["--input", topics[0], "--output", topics[1], "--id", "json: $.id", "--runs", runs]
        _, seconds, _ = baselines.run([*command, *described, "--json", f"{runs}/found.json"], status=int(lost > 0))
        [balance] = json.loads(Path(runs, "found.json").read_text())["balances"]
    found = {row: count for row, count in balance["inputs"].items() if count}
    if found != {"matched": records - lost} | ({"lost": lost} if lost else {}):
        raise HarnessError(
            f"the benchmark stopped, because its result is wrong: reconcile was to find {records:,} inputs, of which "
            f"{lost} are lost, and found {found}"
        )
    return seconds


def _stock(arguments: Sequence[str], records: int) -> float:
    said, seconds, _ = baselines.run([sys.executable, "-P", "-m", "onceproof.bench.stock_job", *arguments])
    if json.loads(said.splitlines()[-1]) != [records, 0, 0]:
        raise HarnessError(
            "the plain Spark job that serves as the baseline gave wrong counts of ids, losses and duplicates: "
            f"{said[-300:]}"
        )
    return seconds


def table(found: Sequence[Compared]) -> str:
    """Return the medians and the target as a table in Markdown."""
    heads = ("records", "format", "reconcile, seconds", "stock job, seconds", "ratio", "at most", "result")
    rows = []
    for each in found:
        figures = f"{each.ours:.1f}", f"{each.stock:.1f}", f"{each.ratio:.2f}", f"{each.at_most:g}"
        rows.append((f"{each.records:,}", each.format, *figures, "met" if each.met else Bold("missed")))
    return Table(heads, rows).markdown()
