"""Give every check what a run's folder says without a query: plan, history, snapshot, and sizes of tables."""

from array import array
from pathlib import Path
from threading import RLock
from typing import Any

import pyarrow.parquet as pq

from onceproof.harness.migration import pipeline_file
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.model.plans.plan import Plan
from onceproof.harness.record import history_table, snapshot, undecodable
from onceproof.harness.record.events import DeletedTo, Event, OddRecordsSent, Quiesced, RecordsDeleted, TopicRecreated
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import Reason
from onceproof.harness.record.store_history import StoreHistory
from onceproof.harness.record.tables import AT_REST, BATCHES, COMMITS, LEDGER, OBSERVED, STATES, Table
from onceproof.verifiers.evidence.cached import cached
from onceproof.verifiers.evidence.recreated_topic import RecreatedTopic

_UNITS = {"commits": "committed offsets", "observed": "observed records"}


class Facts:
    """The plan, the history and the snapshot of a run's folder.

    Raises BadInput when a table is missing, or has another schema version or other columns.
    """

    def __init__(self, folder: Path, planned: Plan, events: Events) -> None:
        self.folder = folder.resolve()
        self.plan, self.events = planned, events
        self.snapshot = snapshot.read(folder)
        for table, name in ((BATCHES, "batches"), (COMMITS, "commits"), (STATES, "states"), (AT_REST, "at_rest")):
            table.check(folder.glob(f"tables/{name}.parquet"))
        self.results: dict[Any, Any] = {}
        self.locks: dict[Any, RLock] = {}
        self.pipeline: Pipeline = pipeline_file.read(folder)
        recreated = events.first(TopicRecreated)
        self.recreated = None if recreated is None else RecreatedTopic(recreated, self.pipeline)
        if self.recreated:
            self.snapshot = self.recreated.snapshot(self.snapshot)
        self.undecodable: list[Reason] = undecodable.reasons(folder / "tables" / "requests.parquet")

    @property
    def transactions_known(self) -> bool:
        """Return whether the history has the workers' transactions. Those of an application come from its requests."""
        return self.plan.scenario.app is None or not self.undecodable

    @property
    @cached
    def has_odd_records(self) -> bool:
        """Return whether the ledger may have tombstones or poison records of a fault."""
        return any(each.traits.odd_records for each in self.plan.faults) or bool(self.events.first(OddRecordsSent))

    @property
    @cached
    def histories(self) -> dict[str, StoreHistory]:
        """Return the histories of the stores that keep one, by the names of their sinks."""
        return history_table.read(self.folder)

    @property
    def unreadable(self) -> list[str]:
        """Return the sinks that have a damaged file, whose rows are not among the outputs, and their alternatives."""
        damaged = (name for name, history in self.histories.items() if history.damaged)
        return [each for name in damaged for each in self.pipeline.alternatives(name)]

    @property
    def version(self) -> int:
        """Return the schema version with which the tables were stored."""
        return self.snapshot.migrated_from or self.snapshot.schema_version

    @property
    def guarantee(self) -> str:
        """Return what the pipeline promises."""
        return self.pipeline.guarantee

    @property
    def full(self) -> bool:
        """Return whether the input topic was read."""
        return self.snapshot.mode == "full"

    @property
    def input_topic(self) -> str:
        """Return the name on the cluster of the first input topic."""
        return self.pipeline.sources[0].location

    @property
    @cached
    def input_partitions(self) -> dict[int, snapshot.PartitionSnapshot]:
        """Return the partitions of the sources, by partition index."""
        first = {each.location: each.first_index for each in self.pipeline.sources if each.traits.log}
        return {first[each.topic] + each.partition: each for each in self.snapshot.partitions if each.topic in first}

    def input_index(self, topic: str, partition: int) -> int | None:
        """Return the partition index of a partition by its location; None if it belongs to no source."""
        return next((each.first_index + partition for each in self.pipeline.sources if each.location == topic), None)

    def input_place(self, index: int, offset: int | None) -> dict[str, Any]:
        """Return the coordinates of an input by its partition index: topic (its location), partition, offset."""
        source, partition = self.pipeline.source_at(index)
        return {"topic": source.location, "partition": partition, "offset": offset}

    @property
    def from_the_first(self) -> bool:
        """Return whether every input partition has log start 0, so that no input was deleted."""
        return not any(each.start for each in self.input_partitions.values())  # speed

    @property
    def lane(self) -> str:
        """Return Spark SQL for the partition in which an output is compared; -1 if it may be in any."""
        return "partition" if self.pipeline.expectation.placed else "-1"  # as `Expectation.outputs` has it

    def topic(self, role: str) -> str:
        """Return the name on the cluster of a topic, from the pipeline's own name of it."""
        return self.pipeline.location(role)

    def role(self, topic: str) -> str:
        """Return the pipeline's own name of a topic."""
        return self.pipeline.name_of(topic)

    @property
    def input_ends(self) -> dict[int, int]:
        """Return the high watermark of each input partition, by partition index."""
        return {index: each.high_watermark for index, each in self.input_partitions.items()}

    @property
    @cached
    def ledger_files(self) -> dict[Path, Any]:
        """Return the files of the ledger, each with its Parquet footer. Raises BadInput when one of them is damaged."""
        return LEDGER.check(self.folder.glob("ledger/sent-*.parquet"))

    @property
    @cached
    def unplaced(self) -> int:
        """Return the number of inputs for which the ledger has no offset."""
        return sum(_without_offset(part, footer) for part, footer in self.ledger_files.items())

    @property
    def numbered(self) -> "dict[tuple[str, int | None], array[int]]":
        """Return the numbers of the events that a process (source, incarnation) reported, in the order of arrival."""
        return self.events.tally.numbers

    @property
    @cached
    def irregular(self) -> "dict[tuple[str, int | None], array[int]]":
        """Return `numbered` without the processes whose events have the numbers 1, 2, 3 and so on."""
        every = self.numbered.items()
        return {process: told for process, told in every if any(n != nth for nth, n in enumerate(told, 1))}  # speed

    @property
    @cached
    def untold(self) -> frozenset[tuple[int, int]]:
        """Return the workers' processes (worker, incarnation) of which events are missing, by the events' numbers.

        Nothing may be concluded from an event that such a process did not report.
        """
        return frozenset(
            (int(source.removeprefix("worker-")), incarnation)
            for (source, incarnation), told in (self.irregular if self.transactions_known else self.numbered).items()
            if incarnation is not None and (len(set(told)) < max(told) or not self.transactions_known)
        )

    def has_read(self, topic: str) -> bool:
        """Return whether an internal topic is evidence. Before version 11, an existing cluster gave both or neither."""
        neither = bool(self.plan.scenario.cluster.bootstrap) and not self.snapshot.internal
        return not neither and topic not in (self.snapshot.unread or ())

    @property
    def transactions_ended(self) -> bool:
        """Return whether an existing cluster has confirmed that no transaction of the workers is still to be ended."""
        return any(each.ended for each in self.events.of(Quiesced))

    def gone_from(self, topic: str) -> int:
        """Return how many records are gone from the partitions of an internal topic that were read."""
        return sum(each.removed for each in self.snapshot.of_internal(topic))

    @property
    @cached
    def _sizes(self) -> dict[str, int]:
        return {
            "inputs": sum(footer.num_rows for footer in self.ledger_files.values()),
            "outputs": self.snapshot.rows.outputs,
            "transactions": self.events.tally.outcomes.total(),
            "batches": self._rows(BATCHES, "tables/batches.parquet"),
            "commits": self._rows(COMMITS, "tables/commits.parquet"),
            "observed": self._rows(OBSERVED, "ledger/*/observed-*.parquet"),
            "partitions": len(self.snapshot.partitions),
            "offsets": sum(max(0, each.end - each.start) for each in self.snapshot.partitions),
            "replicas": sum(len(each.replicas) for each in self.snapshot.partitions),
        }

    def _rows(self, table: Table, files: str) -> int:
        return sum(footer.num_rows for footer in table.check(self.folder.glob(files)).values())

    def sizes(self, *units: str) -> dict[str, int]:
        """Return the number of things of each unit in the run, for checks that compare all of them.

        The units are inputs, outputs, transactions, batches (of all replicas), commits (committed offsets), observed
        (records), partitions, offsets and replicas. Raises KeyError for any other unit.
        """
        return {_UNITS.get(unit, unit): self._sizes[unit] for unit in units}

    @property
    def deletes(self) -> list[DeletedTo]:
        """Return input partitions (indexes) whose records a fault deleted, with committed offset and low watermark."""
        return [
            mark.model_copy(update={"partition": source.first_index + mark.partition})
            for source in self.pipeline.sources
            for mark in self.deletes_of(source.name)
        ]

    def reads_input(self, event: Event) -> bool:
        """Return whether the worker of an event reads a source, and not only what other stages write."""
        return self.pipeline.reads_input(event.worker)

    def deletes_of(self, role: str) -> list[DeletedTo]:
        """Return the partitions of a topic, by the workload's own name of it, whose records a fault deleted."""
        marks = [mark for each in self.events.of(RecordsDeleted, topic=role) for mark in each.partitions]
        return marks + (self.recreated.deletes_of(role) if self.recreated else [])


def _without_offset(part: Path, footer: Any) -> int:
    """Return the number of rows without an offset in a file of the ledger, from its footer if that has statistics."""
    column = footer.schema.names.index("offset")
    told = [footer.row_group(number).column(column).statistics for number in range(footer.num_row_groups)]
    if all(each is not None and each.has_null_count for each in told):  # speed
        return sum(each.null_count for each in told)
    return int(pq.read_table(part, columns=["offset"])["offset"].null_count)
