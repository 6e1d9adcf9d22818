"""Read all that a program has written: every table of its database and its dependencies, and every topic."""

from collections.abc import Callable, Collection, Iterator, Mapping
from pathlib import Path
from typing import Any

from onceproof.harness.base.grouping import grouped
from onceproof.harness.cluster.admin_api import short_reads
from onceproof.harness.cluster.admin_api.described import Partition
from onceproof.harness.cluster.network import topology
from onceproof.harness.codecs import schema_ids
from onceproof.harness.codecs.codec import Codec
from onceproof.harness.codecs.decoding import LenientDecoder
from onceproof.harness.context import database_scan
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.instances import Instances
from onceproof.harness.context.store import Scanned
from onceproof.harness.model.applications.effects import is_waived
from onceproof.harness.model.pipelines.numbering import NUMBER
from onceproof.harness.model.pipelines.pipeline import Sink
from onceproof.harness.model.stores.databases import POSTGRESQL, SQLITE, SQLITE_URL, is_sqlite, is_sqlite_file
from onceproof.harness.record.spool import Spool
from onceproof.harness.record.written import Written

_NOT_OF_THE_PROGRAM = (NUMBER, "__key_schema_id", "__value_schema_id")
_OFFSETS_AT_ONCE = 30_000


class TopicReader:
    """Reads the committed records of topics, each only once. `new_spool` returns where an output keeps them."""

    def __init__(self, context: FaultContext, new_spool: Callable[[str], Spool] = lambda _: Spool()) -> None:
        self._context = context
        self._new_spool = new_spool
        self._positions: dict[Partition, int] = {}
        self._spools: dict[str, Spool] = {}
        self._decoder = LenientDecoder(context.workers.processes.schema_registry)

    def read(self, name: str, topic: str, key: Codec, value: Codec) -> Written:
        """Return all records of a topic so far, as the output `name`. Raises HarnessError."""
        cluster = self._context.cluster
        places = [(topic, number) for number in sorted(cluster.patient_admin.partitions(topic))]
        ends = cluster.patient_admin.offsets(places, "latest", "read_committed")
        if topic not in self._spools:
            self._spools[topic] = self._new_spool(name)
        while ranges := self._next_ranges(ends):
            new = short_reads.records(cluster.connection(topology.OBSERVER_LANE), ranges, "read_committed")
            read = grouped((record.partition, record) for record in new)
            for place, (_, end) in ranges.items():
                records = read.get(place, ())
                contents = [self._decoded(record, key, value) for record in records]
                self._spools[topic].add(place[1], [record.offset for record in records], contents)
                self._positions[place] = end
        return self._spools[topic].written(name)

    def _next_ranges(self, ends: Mapping[Partition, int]) -> dict[Partition, tuple[int, int]]:
        """Return the next offsets of each partition, but only so many that memory does not grow with the topic."""
        unread = {place: end for place, end in ends.items() if self._positions.get(place, 0) < end}
        share = -(-_OFFSETS_AT_ONCE // max(1, len(unread)))
        firsts = {place: self._positions.get(place, 0) for place in unread}
        return {place: (firsts[place], min(end, firsts[place] + share)) for place, end in unread.items()}

    def _decoded(self, record: short_reads.Record, key: Codec, value: Codec) -> dict[str, Any]:
        content = {}
        for part, codec in (("key", key), ("value", value)):
            data = None if part in record.nulls else getattr(record, part)
            content[part] = self._decoder.decode(schema_ids.with_header_id(part, data, record.headers), codec)
        own = ((name, data) for name, data in record.headers if name not in _NOT_OF_THE_PROGRAM)
        if headers := {name: self._decoder.decode(data, Codec()) for name, data in own}:
            content["headers"] = headers
        return content


def general_name(context: FaultContext, name: str) -> str:
    """Return the name of a topic or table as it is in every run, with `*` for the run's prefix."""
    prefix = context.names.prefix
    return name.replace(prefix, "*").replace(prefix.replace("-", "_"), "*")


def scan(url: str) -> list[Written]:
    """Return the tables of a database; none if there is no database, or no SQLite file yet."""
    if not url or (is_sqlite(url) and not is_sqlite_file(Path(url.removeprefix(SQLITE_URL)))):
        return []
    return database_scan.tables(url)


def of_dependencies(context: FaultContext) -> Iterator[tuple[str, Written]]:
    """Yield each table of the dependencies that can be read, after the name that its server gives it."""
    assert isinstance(context.workers, Instances)
    scenario = context.plan.scenario
    for dependency in scenario.readable_dependencies:
        tables = context.workers.dependencies.scan(dependency)
        general = {table.name: general_name(context, table.name) for table in tables}
        taken = set(general.values())
        names = {own: name_in_dependency(dependency, name, taken) for own, name in general.items()}
        names |= {scenario.outputs[name].params["table"]: name for name in scenario.outputs_in(dependency)}
        yield from ((general[table.name], table.renamed(names)) for table in tables)


def name_in_dependency(dependency: str, table: str, tables: Collection[str]) -> str:
    """Return the name of one of a dependency's `tables` as an output, such as `db.billing.fees` for `billing/fees`.

    A description cannot list an output with a slash, and so could aim no fault at it.
    """
    dotted = table.replace("/", ".")
    return f"{dependency}.{table if dotted in tables else dotted}"


def spread_sequences(context: FaultContext, database: str) -> None:
    """Give each sequence in the run's own PostgreSQL servers a range of its own. `database` is a URL, or empty."""
    assert isinstance(context.workers, Instances)
    taken = database_scan.spread_sequences(database) if database else 0
    context.workers.dependencies.spread_sequences(taken)


def name_of_table(table: str, topics: Collection[str]) -> str:
    """Return the name of a table as an output, which must differ from those of the topics."""
    return f"{table}-table" if table in topics else table


class RunOutputs:
    """The outputs of a run, whether its description lists them or not. `master` is Spark's, for other stores."""

    def __init__(
        self,
        context: FaultContext,
        folder: Path,
        master: str,
        waivers: Collection[str],
        new_spool: Callable[[str], Spool],
    ) -> None:
        self._context = context
        self._folder = folder
        self._master = master
        self._waivers = waivers
        self._topics = TopicReader(context, new_spool)

    def look(self) -> list[Written]:
        """Return what they hold now. Raises HarnessError."""
        scenario = self._context.plan.scenario
        pipeline = self._context.names.pipeline
        found = list(self._of_topics())
        scanned = {}
        if scenario.workload.database in (SQLITE, POSTGRESQL):
            scanned = {
                sink.location: sink.name for sink in pipeline.sinks if scenario.outputs[sink.name].in_database_of_run
            }
            tables = scan(self._context.workers.processes.database)
            taken = {*pipeline.endpoints, *(topic.name for topic in found)}
            names = {table.name: name_of_table(general_name(self._context, table.name), taken) for table in tables}
            found += [table.renamed(names | scanned) for table in tables]
        found += [table for _, table in of_dependencies(self._context)]
        read = {
            *scanned.values(),
            *(name for held in scenario.readable_dependencies for name in scenario.outputs_in(held)),
        }
        others = (sink for sink in pipeline.sinks if not sink.traits.log and sink.name not in read)
        return found + [self._of_store(sink) for sink in others]

    def _of_topics(self) -> Iterator[Written]:
        pipeline = self._context.names.pipeline
        tracker = self._context.workers.tracker
        assert tracker is not None
        sinks = [sink for sink in pipeline.sinks if sink.traits.log]
        for topic in sorted(tracker.usage.written - set(pipeline.on_cluster)):
            sinks.append(Sink(name=general_name(self._context, topic), location=topic))
        for sink in sinks:
            if not is_waived(self._waivers, sink.name):
                yield self._topics.read(sink.name, sink.location, sink.key, sink.value)

    def _of_store(self, sink: Sink) -> Written:
        store = self._context.stores[sink.name]
        if isinstance(store, Scanned):
            return store.scan(self._waivers)
        from onceproof.verifiers.collect import store_rows
        from onceproof.verifiers.spark.frames import rows
        from onceproof.verifiers.spark.session import session

        items = []
        if store.size():
            staged = self._folder / "state" / "rows" / f"{sink.name}.parquet"
            decoder = LenientDecoder("")
            for row in rows(store_rows.read(session(self._master), sink.name, store, staged).select("key", "value")):
                key, value = (decoder.decode(data and bytes(data), Codec()) for data in row)
                columns = value if isinstance(value, dict) else {"value": value}
                items.append(columns if key is None else {"key": key, **columns})
        return Written(name=sink.name, items=items, is_table=True)
