"""A run's folder, of which each part is read when it is first asked for, and once. It needs no Spark.

    run = StoredRun(Path("runs/latest"))
    [each.api for each in run.late if each.displaced]        ["EndTxn"]

Times are seconds since the run's start, as in its report. A part that is missing or damaged raises BadInput.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from math import inf
from pathlib import Path
from typing import Any, Self

import pyarrow as pa
import pyarrow.dataset as ds
import pyarrow.parquet as pq

from onceproof.harness.base.errors import BadInput
from onceproof.harness.judge.log_times import LogTimes, State
from onceproof.harness.judge.power_failures import PowerFailures
from onceproof.harness.judge.record_owners import Owners
from onceproof.harness.migration import old_sentences, pipeline_file
from onceproof.harness.migration.run_folder import Evidence
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.model.plans import plan as plans
from onceproof.harness.record import long_history, manifest
from onceproof.harness.record import snapshot as snapshots
from onceproof.harness.record.events import HistoryBegins, RunDescribed
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import SAMPLES_MAX, Finding, Results
from onceproof.harness.record.tables import BATCHES
from onceproof.report import commits as store_commits
from onceproof.report import disturbed as requests
from onceproof.report import node_errors, selection, timeline
from onceproof.report.timeline import Transaction

Row = Mapping[str, Any]
_BY_TOPIC = ds.partitioning(pa.schema([("topic", pa.string())]), flavor="hive")  # a name may look like a number
_COORDINATED = re.compile(r"\[TransactionCoordinator id=\d+\] .*?[Tt]ransactionalId:? ([\w.-]+)")
_OF_TRANSACTIONS = ("transactions", "committed", "aborted", "indeterminate")
_BETWEEN_S = 0.25  # a transaction stays open in a partition until its marker comes, after its worker has ended it


class StoredRun:
    """The folder of a run, which has no tables if the run ended early."""

    def __init__(self, path: Path) -> None:
        self.path = path

    @classmethod
    def of(cls, path: Path, results: Results) -> Self:
        """Open a run that was just judged. Its results.json gets all samples of its findings."""
        if any(len(each.samples) > SAMPLES_MAX for each in results.findings):
            replace(results.abridged(), findings=results.findings).write(path / "results.json")
            manifest.seal_results(path)
        return cls(path)

    @cached_property
    def plan(self) -> plans.Plan:
        """Its scenario, with the faults that were drawn."""
        return plans.read(self.path / "plan.json")

    @cached_property
    def results(self) -> Results:
        """Its verdict."""
        return old_sentences.read_results(self.path / "results.json")

    @property
    def findings(self) -> Sequence[Finding]:
        """The findings of the verdict; none if there is no verdict."""
        return self.results.findings if (self.path / "results.json").exists() else ()

    @cached_property
    def events(self) -> Events:
        """Its history."""
        return long_history.read(self.path / "history.jsonl")

    @cached_property
    def start(self) -> float:
        """When it began, on the clock of its history."""
        return self.events[0].at if self.events else 0.0

    @cached_property
    def described(self) -> Mapping[str, str]:
        """The versions that it recorded at its start."""
        return described.versions if (described := self.events.first(RunDescribed)) else {}

    @property
    def transaction_version(self) -> int:
        """The one in force: the lower of the client's and the brokers'."""
        return int(self.described.get("transaction.version", 0))

    @cached_property
    def faults(self) -> list[timeline.FaultSpan]:
        """The faults that were injected."""
        return timeline.faults(self.events)

    def transactions(self) -> Iterator[Transaction]:
        """Yield the workers' transactions, in no order. Those of a long history are read from its file each time."""
        return timeline.each_transaction(self.events)

    @cached_property
    def drawn(self) -> list[Transaction]:
        """The transactions in the order of their beginnings; of a long run, those that its report draws."""
        return selection.drawn(self.transactions(), self.faults, self.findings)

    @cached_property
    def last_transactions(self) -> dict[tuple[str, int | None], Transaction]:
        """The last transaction of each process of a worker."""
        found: dict[tuple[str, int | None], Transaction] = {}
        for each in self.transactions():
            if each.begin >= found.get((each.source, each.incarnation), each).begin:
                found[each.source, each.incarnation] = each
        return found

    @cached_property
    def owners(self) -> Owners:
        """The transactions by their records."""
        return Owners(self.pipeline, self.transactions())

    @cached_property
    def commits(self) -> list[store_commits.StoreCommit]:
        """The commits of its stores."""
        return store_commits.of(self.path, self.events)

    @cached_property
    def disturbed(self) -> list[requests.DisturbedRequest]:
        """The requests that faults have taken, in the order in which they were sent."""
        seen = list(requests.seen(self.events))
        if not any(each.delivered for each in seen):  # which spares most runs the reading of the brokers' logs
            return seen
        arrivals = requests.Arrivals(self.states, self.markers, self.transactions())
        return [arrivals.corrected(each) if each.delivered else each for each in seen]

    @cached_property
    def late(self) -> list[requests.DisturbedRequest]:
        """Those that were delivered, after a planned fault had delayed them or their answers."""
        planned = {each.id for each in self.plan.faults}
        return [each for each in self.disturbed if each.how and each.delivered and each.fault in planned]

    def has_reached(self, request: requests.DisturbedRequest, transaction: Transaction) -> bool:
        """Return whether a displaced request has arrived during a transaction, or has records of that one."""
        if not request.displaced or (request.api == "EndTxn" and transaction.begin < request.sent):  # a retry ended it
            return False
        own = self.producers_of(transaction.source, transaction)
        begin, end = transaction.begin - _BETWEEN_S, max(transaction.end + _BETWEEN_S, self._ended(transaction, own))
        during = begin < request.arrived < end or (request.api in requests.WRITES and begin < request.sent < end)
        return during and request.is_for(transaction.source, own)

    def _ended(self, transaction: Transaction, producers: Collection[int]) -> float:
        """Return when a coordinator completed a transaction that was still open at its worker's end, or that end."""
        own = [each for each in self.states if each.producer in producers]
        if not any(each.is_open for each in [each for each in own if each.at <= transaction.end][-1:]):
            return transaction.end
        return next((each.at for each in own if each.at > transaction.end and not each.is_open), transaction.end)

    @cached_property
    def logs(self) -> LogTimes:
        """When the brokers wrote their logs."""
        return LogTimes(self.path, self.events)

    @property
    def has_logs(self) -> bool:
        """Whether it has `logs` in today's format, and the time of day by which these are dated."""
        return self.has_tables and bool(self.events.the(HistoryBegins).wall) and not self.evidence.migrated

    @cached_property
    def states(self) -> list[State]:
        """The states of its transactional ids, in the order of the coordinators' logs; none before release 0.3.0."""
        return self.logs.states if self.has_logs else []

    @cached_property
    def markers(self) -> list[requests.Marker]:
        """The markers in its partitions, each of one replica; none if they cannot be dated."""
        file, ending = self.path / "tables" / "batches.parquet", ds.field("control").isin(["commit", "abort"])
        rows = (
            pq.read_table(file, schema=BATCHES.arrow, filters=ending).to_pylist()
            if (self.states or (self.plan.scenario.cluster.bootstrap and self.has_logs)) and file.exists()
            else ()
        )
        once = {(each["topic"], each["partition"], each["first"]): each for each in rows if each["timestamp_ms"]}
        return [
            requests.Marker(
                at=row["timestamp_ms"] / 1000 - self.logs.began,
                log=(topic, partition),
                offset=offset,
                producer=row["producer_id"],
                epoch=row["producer_epoch"],
                name=row["control"],
            )
            for (topic, partition, offset), row in sorted(once.items())
        ]

    def last_states(self, before: float = inf) -> list[State]:
        """Return the last state of each transactional id before a time."""
        return list({each.transactional_id: each for each in self.states if each.at < before}.values())

    def producers_of(self, worker: str, transaction: Transaction | None = None) -> set[int]:
        """Return the producer ids that a worker may have had. One that is bound to a partition needs `transaction`."""
        names = (worker, *(f"-partition-{each[0]}" for each in (transaction.sources if transaction else ())))
        own = {producer for name, producer in self._producers if name.endswith(names)}
        return own or {producer for _, producer in self._producers}

    @cached_property
    def _producers(self) -> set[tuple[str, int]]:
        return {(each.transactional_id, each.producer) for each in self.states}

    def coordinated_by(self, node: str) -> set[int]:
        """Return the producer ids whose transactional ids a node's log names as their coordinator."""
        log = self.path / "cluster" / f"{node}.log"
        names = set(_COORDINATED.findall(log.read_text(errors="replace"))) if log.exists() else ()
        return {producer for name, producer in self._producers if name in names}

    @cached_property
    def errors(self) -> list[node_errors.NodeError]:
        """What the nodes have logged, each with the producer ids of the transactional id that it names."""
        return [
            replace(it, producers=it.producers | {id for name, id in self._producers if name == it.transactional_id})
            for it in node_errors.read(self.path, self.logs.began)
        ]

    @cached_property
    def power_failures(self) -> PowerFailures:
        """What its power failures have reached."""
        return PowerFailures(self.path, self.plan, self.pipeline, self.events)

    @property
    def has_tables(self) -> bool:
        """Whether its topics were collected."""
        return (self.path / snapshots.FILE).exists()

    @cached_property
    def evidence(self) -> Evidence:
        """Its tables in today's format."""
        return Evidence(self.path)

    @cached_property
    def snapshot(self) -> snapshots.Snapshot:
        """The cluster at the end of the run."""
        return snapshots.parse(self.evidence.path)

    @cached_property
    def pipeline(self) -> Pipeline:
        """The pipeline, with its names on the cluster."""
        return pipeline_file.read(self.evidence.path if self.has_tables else self.path)

    @cached_property
    def lacks_transactions(self) -> bool:
        """Whether its pipeline has none. The history still calls the work between two commits of offsets one."""
        with suppress(BadInput):  # a run that did not start has no pipeline
            return not (self.pipeline.claim.transactional or self.pipeline.in_database)
        return False

    def shown(self, counts: Mapping[str, int]) -> dict[str, int]:
        """Return the counts of its verdict, without those of transactions if its pipeline has none."""
        hidden = _OF_TRANSACTIONS if self.lacks_transactions else ()
        return {name: count for name, count in counts.items() if name not in hidden}

    def whole(self) -> Self:
        """Return itself. Raises BadInput unless it has all of its tables, its history and its pipeline."""
        self.snapshot, _, _ = snapshots.read(self.evidence.path), self.events, self.pipeline
        return self

    @cached_property
    def unread(self) -> str:
        """Why it is not `whole`, without its path; empty if it is."""
        try:
            self.whole()
        except BadInput as error:
            return str(error).replace(f"{self.path}/", "").replace(f"{self.path}: ", "")
        return ""

    def rows(
        self, pattern: str, condition: Any = None, order: Sequence[str] = (), columns: Sequence[str] | None = None
    ) -> list[Row]:
        """Return the rows of a table's files for which a condition of PyArrow holds; all if it is None."""
        found = [row for table in self.tables(pattern, condition, columns) for row in table.to_pylist()]
        return sorted(found, key=lambda row: [row[name] for name in order]) if order else found

    def tables(self, pattern: str, condition: Any = None, columns: Sequence[str] | None = None) -> list[pa.Table]:
        """Return the same rows as columns, one table for each file or folder."""
        found = []
        for path in sorted(self.evidence.path.glob(pattern)):  # Spark writes a folder, with one for each topic in it
            by_folder = _BY_TOPIC if path.name == "outputs.parquet" else "hive"
            frame = ds.dataset(str(path), format="parquet", partitioning=by_folder)
            found.append(frame.to_table(filter=condition, columns=None if columns is None else list(columns)))
        return found

    def sorted(self, pattern: str, condition: Any, columns: Sequence[str]) -> pa.Table:
        """Return some columns as one table, in the order of these columns."""
        nothing = pa.table(dict.fromkeys(columns, pa.array([], pa.int64())))
        whole = pa.concat_tables(self.tables(pattern, condition, columns) or [nothing], promote_options="permissive")
        return whole.sort_by([(name, "ascending") for name in columns])

    def topic(self, role: str) -> str:
        """Return the name on the cluster of a topic, from the workload's own name of it."""
        return self.pipeline.location(role)

    def role(self, topic: str) -> str:
        """Return the workload's own name of a topic, which may be followed by a slash and a partition."""
        name, slash, partition = topic.partition("/")
        return self.pipeline.name_of(name) + slash + partition

    def input_at(self, index: int) -> tuple[str, int]:
        """Return the name of the source and its partition for a partition index."""
        source, partition = self.pipeline.source_at(index)
        return source.name, partition

    @cached_property
    def leaders(self) -> Mapping[tuple[str, int], str | None]:
        """The brokers whose logs are those of the leaders, by the workload's own name of a topic, and partition."""
        return {(self.role(each.topic), each.partition): each.leader for each in self.snapshot.partitions}
