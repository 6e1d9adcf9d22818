"""What a hunt reads of a judged run: its transactions, its late requests, and what the coordinators knew of them.

Times are seconds since the run's start, as in its report.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from functools import cached_property
from pathlib import Path

import pyarrow.compute as pc
import pyarrow.parquet as pq

from onceproof.faults.late_requests import ACTIONS, LateRequestsSpec
from onceproof.harness.migration import old_sentences, pipeline_file
from onceproof.harness.model import plan
from onceproof.harness.model.pipeline import Pipeline
from onceproof.harness.record import long_history
from onceproof.harness.record.events import (
    HistoryBegins,
    RequestAnswered,
    RequestDelivered,
    RequestDropped,
    RequestEvent,
    RequestMatched,
    RunDescribed,
)
from onceproof.harness.record.refusals import error_name
from onceproof.harness.record.results import SAMPLES_MAX
from onceproof.harness.record.tables import STATES
from onceproof.report import timeline
from onceproof.suite.finished_run import FinishedRun
from onceproof.suite.hunt import node_errors

FENCING_EPOCH = 32_767
_HOW: dict[str, str] = {action: how for how, action in ACTIONS.items()}
_ENDS = ("PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort")
_COORDINATED = re.compile(r"\[TransactionCoordinator id=\d+\] .*?[Tt]ransactionalId:? ([\w.-]+)")
_OWN_EFFECT_S = 0.005  # the proxy may report a delivery after the coordinator has recorded its effect


@dataclass(frozen=True, kw_only=True, slots=True)
class State:
    """A record of `__transaction_state`."""

    at: float
    transactional_id: str
    producer: int
    epoch: int
    name: str


@dataclass(frozen=True, kw_only=True)
class LateRequest:
    """A request that a fault has taken and delivered.

    `state` is that of its transactional id when it arrived, if it has one. It is `overtaken` if a transaction of its
    producer has ended while it was on its way, and `outdated` if that producer has got another epoch.
    `answer` is `ok`, the names of errors, or `no answer`.
    """

    fault: LateRequestsSpec
    how: str
    sender: str
    receiver: str
    producers: Sequence[int]
    sent: float
    arrived: float
    state: str
    overtaken: bool
    outdated: bool
    answer: str

    @property
    def combination(self) -> str:
        """What a hunt counts as covered."""
        state = self.state + " after a later end" * self.overtaken
        return " | ".join((self.fault.path, self.fault.api, self.how, state, self.answer))


class RunEvidence:
    """The folder of a run, which has no tables if the run ended early. Raises BadInput when it is damaged."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.plan, self.results = plan.read(folder / "plan.json"), old_sentences.read_results(folder / "results.json")
        self.events = long_history.read(folder / "history.jsonl")
        self.start = self.events[0].at
        described = self.events.first(RunDescribed)
        self.described = described.versions if described else {}
        self._began = datetime.fromisoformat(self.events.the(HistoryBegins).wall).timestamp()
        self.errors = node_errors.read(folder, self._began)

    @classmethod
    def of(cls, finished: FinishedRun) -> "RunEvidence":
        """Return the evidence of a run that has just ended. Its results.json gets all samples of its findings."""
        if any(len(each.samples) > SAMPLES_MAX for each in finished.results.findings):
            findings = finished.results.findings
            replace(finished.results.abridged(), findings=findings).write(finished.run.folder / "results.json")
        return cls(finished.run.folder)

    @cached_property
    def pipeline(self) -> Pipeline:
        """The pipeline, with its names on the cluster."""
        return pipeline_file.read(self.folder)

    def transactions(self) -> Iterator[timeline.Transaction]:
        """Yield the workers' transactions, in no order. Those of a long history are read from its file each time."""
        return timeline.each_transaction(self.events)

    @cached_property
    def last_transactions(self) -> dict[tuple[str, int | None], timeline.Transaction]:
        """The last transaction of each process of a worker."""
        found: dict[tuple[str, int | None], timeline.Transaction] = {}
        for each in self.transactions():
            if each.begin >= found.get((each.source, each.incarnation), each).begin:
                found[each.source, each.incarnation] = each
        return found

    @cached_property
    def states(self) -> list[State]:
        """The states of the run's transactional ids, in the order of the coordinators' logs."""
        if not (self.folder / "tables" / "collect.json").exists():
            return []
        STATES.check([path := self.folder / "tables" / "states.parquet"])
        table = pq.read_table(path)
        return [
            State(
                at=row["timestamp_ms"] / 1000 - self._began,
                transactional_id=row["transactional_id"],
                producer=row["producer_id"],
                epoch=row["producer_epoch"],
                name=row["state"],
            )
            for row in table.sort_by([("log", "ascending"), ("offset", "ascending")]).to_pylist()
            if row["state"] != "Tombstone" and row["timestamp_ms"] is not None
        ]

    @cached_property
    def repeated_in_new_epoch(self) -> set[tuple[str, int]]:
        """The partitions that have a batch of the same size and time in two epochs, outside of transactions."""
        if not (path := self.folder / "tables" / "batches.parquet").exists():
            return set()
        same = ["topic", "partition", "producer_id", "records", "timestamp_ms"]
        batches = pq.read_table(path, columns=[*same, "producer_epoch"], filters=~pc.field("transactional"))
        epochs = batches.group_by(same).aggregate([("producer_epoch", "count_distinct")])
        repeated = epochs.filter(pc.field("producer_epoch_count_distinct") > 1)
        return {(each["topic"], each["partition"]) for each in repeated.to_pylist()}

    @cached_property
    def late(self) -> list[LateRequest]:
        """The requests of the faults `late-requests`, in the order in which they were sent."""
        specs = {each.id: each.spec for each in self.plan.faults if isinstance(each.spec, LateRequestsSpec)}
        arrivals = {_key(each): each.at - self.start for each in self.events.of(RequestDelivered)}
        errors = {_key(each): each.errors for each in self.events.of(RequestAnswered)}
        errors |= {_key(each): each.errors for each in self.events.of(RequestDropped)}
        of_producers = defaultdict(list)
        for state in self.states:
            of_producers[state.producer].append(state)
        found = []
        for each in self.events.of(RequestMatched):
            if each.fault not in specs or (arrived := arrivals.get(_key(each))) is None:
                continue
            before = [one for name in each.producers for one in of_producers[name] if one.at < arrived - _OWN_EFFECT_S]
            last = {one.producer: one.name for one in before}.values()  # markers may be those of several producers
            epochs = {one.producer: one.epoch for one in before if one.at < each.at - self.start}
            (sender, receiver), codes = each.link.split("->"), errors.get(_key(each))
            found.append(
                LateRequest(
                    fault=specs[each.fault],
                    how=_HOW[each.action],
                    sender=each.client.rpartition("-")[0] if sender.startswith("lane") else sender,
                    receiver=receiver,
                    producers=each.producers,
                    sent=each.at - self.start,
                    arrived=arrived,
                    state="Ongoing" if "Ongoing" in last else next(iter(last), ""),
                    overtaken=any(one.name in _ENDS and one.at > each.at - self.start for one in before),
                    outdated=any(one.epoch != epochs.get(one.producer, one.epoch) for one in before[-1:]),
                    answer="no answer" if codes is None else ", ".join(sorted(map(error_name, codes))) or "ok",
                )
            )
        return found

    def producers_of(self, worker: str, transaction: timeline.Transaction | None = None) -> set[int]:
        """Return the producer ids that a worker may have had. One that is bound to a partition needs `transaction`."""
        names = (worker, *(f"-partition-{each[0]}" for each in (transaction.sources if transaction else ())))
        own = {producer for name, producer in self._producers if name.endswith(names)}
        return own or {producer for _, producer in self._producers}

    @cached_property
    def _producers(self) -> set[tuple[str, int]]:
        return {(each.transactional_id, each.producer) for each in self.states}

    def coordinated_by(self, node: str) -> set[int]:
        """Return the producer ids whose transactional ids a node's log names as their coordinator."""
        log = self.folder / "cluster" / f"{node}.log"
        names = set(_COORDINATED.findall(log.read_text(errors="replace"))) if log.exists() else ()
        return {each.producer for each in self.states if each.transactional_id in names}


def _key(event: RequestEvent) -> tuple[str, int, int]:
    return event.link, event.connection, event.correlation
