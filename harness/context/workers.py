"""onceproof's own workers. Each is one process, which reports its transactions and stops at their phases itself."""

# ruff: noqa: D102  # the protocol describes the methods

import signal
from pathlib import Path

from onceproof.harness.artifacts import clients
from onceproof.harness.cluster.admin_api.described import Member, Partition
from onceproof.harness.cluster.network import topology
from onceproof.harness.cluster.protocols import Cluster
from onceproof.harness.context import databases
from onceproof.harness.context.incarnations import Incarnations
from onceproof.harness.context.processes import Processes, Programs, tail
from onceproof.harness.context.worker_set import WorkerSet
from onceproof.harness.model.pipelines.names import Names
from onceproof.harness.model.pipelines.pipeline import Stage
from onceproof.harness.model.plans.plan import Plan
from onceproof.harness.model.spec import When
from onceproof.harness.record.events import AtPhase, Began, Event, Stalled
from onceproof.harness.record.history import History

_STOP_DEADLINE_S = 25.0


class Workers(WorkerSet):
    """The workers of the run in `folder`. With `stops`, they stop at the phases at which the plan has faults."""

    tracker = None
    session_timeout_s = 0.0

    def __init__(
        self,
        plan: Plan,
        cluster: Cluster,
        names: Names,
        history: History,
        folder: Path,
        *,
        programs: Programs,
        stops: bool = True,
    ) -> None:
        self._plan, self._cluster, self._names, self._folder = plan, cluster, names, folder
        self._pipeline, self._programs = names.pipeline, programs
        faults = plan.faults if stops else ()
        self._stops_at = {each.id + moment: when for each in faults for moment, when in each.spec.first_stops.items()}
        self.processes = Processes(plan, cluster, names, history, folder, programs=programs)
        self.failures = self.processes.failures
        self.incarnations = Incarnations(
            self.processes,
            launch=self._launch,
            on_event=self._on_event,
            on_crash=lambda worker, code, log: self.failures.ended(worker, code, tail(log)),
            on_last_restart=lambda _, says: history.append("harness", Stalled(reason=says, code="crash-loop")),
        )
        self._transactions: dict[int, int] = {}  # the latest one of each worker
        self._fired: set[str] = set()  # the stops that have been reached

    @property
    def transaction_timeout_s(self) -> float:
        return self._plan.scenario.workload.transaction_timeout_ms / 1000

    @property
    def takeover_s(self) -> float:
        return self.transaction_timeout_s

    def transactional_id(self, worker: int) -> str:
        return self._names.transactional_id(worker)

    def owns(self, transactional_id: str) -> bool:
        return transactional_id.startswith(self._names.prefix)

    def is_member(self, worker: int, member: Member) -> bool:
        return member.client_id.startswith(f"worker-{worker}-")

    def assignments(self, stage: Stage) -> dict[int, set[Partition]]:
        members = (self._cluster.admin.share_members if stage.share else self._cluster.admin.members)(stage.group)
        read = self._pipeline.partitions(*stage.reads)

        def named(partition: Partition) -> list[Partition]:
            """A broker may describe an assignment by topic ids alone, as kfake does for the protocol `consumer`."""
            return [partition] if partition[0] else [each for each in read if each[1] == partition[1]]

        held = [(member, {each for it in member.partitions for each in named(it)}) for member in members]
        return {
            worker: {each for member, partitions in held if self.is_member(worker, member) for each in partitions}
            for worker in self.incarnations.of_stage(stage)
        }

    def whereabouts(self) -> str:
        logs = {worker: self.incarnations.process(worker).log for worker in self.incarnations.workers}
        printed = [f"worker-{worker} printed last: {tail(log)}" for worker, log in logs.items() if log.stat().st_size]
        return "; ".join(printed) or "the workers have printed nothing"

    def fixed(self, worker: int) -> list[int] | None:
        """Return the input partitions that a worker has by configuration, or None when its group assigns them."""
        if self._pipeline.wiring.assignment == "group":
            return None
        work, owners = self._plan.scenario.workload, self.incarnations.stands_for(worker)
        return [partition for partition in range(work.partitions) if partition % work.workers in owners]

    def start(self) -> None:
        self.incarnations.start()

    def send_load(self) -> None:
        self.processes.send_load()

    def pause(self, worker: int) -> None:
        self.incarnations.process(worker).signal(signal.SIGSTOP)

    def resume(self, worker: int) -> None:
        self.incarnations.process(worker).signal(signal.SIGCONT)

    def kill(self, worker: int) -> None:
        self.incarnations.keep_down(worker)
        self.incarnations.process(worker).kill()

    def add_stop(self, stop: str, when: When) -> None:
        count = self._transactions.get(when.worker, 0) + when.count
        self._stops_at[stop] = later = when.model_copy(update={"count": count})
        self.incarnations.process(when.worker).send("add-stop", stop=_stop(stop, later))

    def proceed(self, worker: int, stop: str) -> None:
        self._fired.add(stop)  # or else a later incarnation would wait at a stop that was never reached
        self.incarnations.process(worker).send("go", fault=stop, abort=False)

    def stop_workers(self) -> None:
        self.incarnations.stop(_STOP_DEADLINE_S)

    def close(self) -> None:
        self.incarnations.close()

    def _launch(self, worker: int, incarnation: int) -> None:
        work, pipeline = self._plan.scenario.workload, self._pipeline
        stage = pipeline.stages.index(pipeline.stage_of(worker))
        group, topic = self._names.read_by(worker)
        stops = [
            _stop(stop, when)
            for stop, when in self._stops_at.copy().items()
            if stop not in self._fired and when.worker == worker
        ]
        added = sum(each.traits.adds_partitions for each in self._plan.faults)
        config = {
            **self.processes.client_settings(topology.lane_of_worker(worker)),
            "name": f"worker-{worker}",
            "worker": worker,
            "incarnation": incarnation,
            "first_transaction": self._transactions.get(worker, 0) + 1,
            "stops": stops,
            "seed": self._plan.seed,
            "workload": work.name,
            "topics": dict(self._names.topics),
            "prefix": self._names.prefix,
            "input": topic,
            "group": group,
            "stage": stage,
            "share": pipeline.stage_of(worker).share,
            "rejects": pipeline.wiring.rejects,
            "fixed": self.fixed(worker),
            "transactional_id": self._names.transactional_id(worker),
            "isolation": pipeline.wiring.isolation if stage else "read_committed",
            "idempotent": pipeline.wiring.idempotent,
            "position": pipeline.wiring.position,
            "generation": pipeline.wiring.generation,
            "compression": work.compression,
            "partitions": work.partitions + added,
            "database": databases.url(self._plan, self._cluster, self._folder, topology.lane_of_worker(worker)),
            "tables": {role: self._names.table(role) for role in (*pipeline.outside_kafka, "positions", "seen")},
            **work.model_dump(
                include={
                    "client",
                    "transaction_records",
                    "transaction_timeout_ms",
                    "message_timeout_ms",
                    "request_timeout_ms",
                    "session_timeout_ms",
                    "group_protocol",
                    "auto_offset_reset",
                    "assignor",
                    "static_member",
                    "mix",
                }
            ),
        }
        extra = {"incarnation": incarnation}
        self.incarnations.spawn(worker, self._programs.worker, config, extra, clients.prepare(work.client))

    def _on_event(self, worker: int, event: Event) -> None:
        """Record what the next incarnation must know."""
        if isinstance(event, Began):
            self._transactions[worker] = event.transaction
        elif isinstance(event, AtPhase):
            self._fired.add(event.fault)


def _stop(name: str, when: When) -> dict[str, str | int]:
    return {"phase": when.phase, "count": when.count, "fault": name}
