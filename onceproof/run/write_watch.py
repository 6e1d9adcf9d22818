"""Record which tables, columns and topics an application writes, for the check `effects`.

The run's database is read when the instances are ready, and again when they have stopped. So what a migration writes at
the start does not count, and neither does a row that was inserted and deleted in between.
"""

from contextlib import suppress
from pathlib import Path

from onceproof.harness.base.errors import HarnessError
from onceproof.harness.cluster.network import topology
from onceproof.harness.context import database_scan, databases
from onceproof.harness.context.context import FaultContext
from onceproof.harness.context.database_scan import Digests
from onceproof.harness.model.pipelines.pipeline import Endpoint, Pipeline, Source
from onceproof.harness.record.events import WritesSeen, WrittenPlace


class WriteWatch:
    """What the database of the run in `folder` held before the load. It does nothing for episodes."""

    def __init__(self, context: FaultContext, folder: Path) -> None:
        self._context = context
        self._folder = folder
        self._is_wanted = bool(context.plan.scenario.outputs) and not context.names.pipeline.expectation.episodes
        self._before: Digests = {}

    def begin(self) -> None:
        """Read the database. If a fault prevents that, all that it holds at the end counts as written."""
        if self._is_wanted:
            with suppress(HarnessError):
                self._before = self._read()

    def record(self) -> None:
        """Append `writes-seen` to the history."""
        if not self._is_wanted:
            return
        pipeline = self._context.names.pipeline
        tracker = self._context.workers.tracker
        topics = written_topics(pipeline, tracker.usage.written if tracker else frozenset())
        try:
            seen = WritesSeen(topics=topics, tables=changed_tables(pipeline, self._before, self._read()))
        except HarnessError as error:
            seen = WritesSeen(topics=topics, unreadable=str(error))
        self._context.history.append("harness", seen)

    def _read(self) -> Digests:
        url = databases.own_url(self._context.plan, self._context.cluster, self._folder)
        return database_scan.column_digests(url) if url else {}


def written_topics(pipeline: Pipeline, topics: frozenset[str]) -> list[WrittenPlace]:
    """Return these topics without the inputs, whose records the check `inputs` accounts for."""
    places = []
    for topic in sorted(topics):
        endpoint = pipeline.on_cluster.get(topic)
        if not isinstance(endpoint, Source):
            places.append(WrittenPlace(name=without_prefix(pipeline, topic), output=endpoint.name if endpoint else ""))
    return places


def changed_tables(pipeline: Pipeline, before: Digests, after: Digests) -> list[WrittenPlace]:
    """Return the tables whose columns differ between two moments, without those that the load fills."""
    places = []
    for table in sorted({*before, *after}):
        differences = before.get(table, {}).items() ^ after.get(table, {}).items()
        columns = sorted({column for column, _ in differences})
        endpoint = endpoint_of_table(pipeline, table)
        if columns and not isinstance(endpoint, Source):
            output = endpoint.name if endpoint else ""
            places.append(WrittenPlace(name=without_prefix(pipeline, table), output=output, columns=columns))
    return places


def endpoint_of_table(pipeline: Pipeline, table: str) -> Endpoint | None:
    """Return the input or output that a table of the run's database is, if it is one."""
    for endpoint in pipeline.endpoints.values():
        location = endpoint.location.replace('"', "").lower().removeprefix("public.")
        if endpoint.traits.node == topology.DATABASE and location == table.lower():
            return endpoint
    return None


def without_prefix(pipeline: Pipeline, name: str) -> str:
    """Return the part of a name that is the same in all runs."""
    short = name
    for prefix in (pipeline.prefix, pipeline.prefix.replace("-", "_")):
        for separator in ("-", "_", ".", ""):
            short = short.replace(prefix + separator, "")
    return short or name
