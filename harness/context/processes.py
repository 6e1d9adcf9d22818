"""The processes of a run: how each is started and ended, and those around its workers: generator and observers.

One thread starts all processes and lives as long as they do, because the kernel kills a child when the thread that
started it ends.
"""

import threading
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from onceproof.harness.artifacts import clients
from onceproof.harness.base.deadlines import until
from onceproof.harness.base.errors import HarnessError, WorkloadError
from onceproof.harness.cluster import pool, topology
from onceproof.harness.cluster.cluster import Cluster
from onceproof.harness.context import databases, load_settings
from onceproof.harness.context.created import Created
from onceproof.harness.context.failures import Failures
from onceproof.harness.context.load_settings import Replay
from onceproof.harness.context.process import Child
from onceproof.harness.model import app
from onceproof.harness.model.databases import OF_THE_RUN
from onceproof.harness.model.names import Names
from onceproof.harness.model.plan import TAIL_S, Plan
from onceproof.harness.record.events import Event, Finished, KilledAtStop, Started, parse
from onceproof.harness.record.history import History

_PRELOAD_DEADLINE_S = 120.0  # without a further part of the ledger
_OBSERVERS_DEADLINE_S = 75.0  # on a slow machine an observer may still wait for its first record


@dataclass(frozen=True, kw_only=True)
class Programs:
    """The names of the modules that run as processes, which are not part of the harness.

    `supervisor` runs an instance of an application in place of a worker.
    """

    worker: str
    supervisor: str
    generator: str
    observer: str


class Processes:
    """The processes of one run; the workers are those of a class that derives from this one.

    The methods are safe to use from several threads. `failures` has what went wrong with the processes. Before
    they start, `schema_registry` may be set to a URL, and `replay` to the load that is to be sent.
    """

    def __init__(
        self, plan: Plan, cluster: Cluster, names: Names, history: History, folder: Path, *, programs: Programs
    ) -> None:
        """Prepare the processes of a run without starting them. `folder` is the run folder."""
        self._programs = programs
        self._plan, self._cluster, self._names, self._history, self._folder = plan, cluster, names, history, folder
        self._pipeline = names.pipeline
        self.schema_registry = ""
        self.replay: Replay | None = None
        self.began_ms = 0
        self._starter = ThreadPoolExecutor(1, thread_name_prefix="process starter")
        self._lock = threading.RLock()
        self._children: dict[str, Child] = {}
        self._replaced: list[Child] = []
        self._stopping = False
        self.failures = Failures()
        history.when_lost(self.failures.end)

    def preload(self, created: Created) -> None:
        """Create the sources that are files or tables, and fill those that are preloaded.

        Raises WorkloadError when their load cannot be made, and DeadlineError when it is not taken.
        """
        for source in self._sources():
            if source["kind"] == "file":
                Path(source["path"]).parent.mkdir(parents=True, exist_ok=True)
                Path(source["path"]).touch()
            elif source["kind"] == "table":
                created.table(source["url"], source["input"], "number bigint PRIMARY KEY, key text, value text")
        if not any(each.preloaded for each in self._pipeline.sources):
            return
        self._starter.submit(self._start_generator, preload=True).result()
        child, ledger = self._children["preloader"], self._folder / "ledger"
        until(
            "the inputs to be preloaded",
            lambda: not child.running,
            deadline_s=_PRELOAD_DEADLINE_S,
            progress=lambda: len(list(ledger.glob("*.parquet"))),
        )
        child.wait(5)
        if self._history.events().first(Finished, source="preloader") is None:
            raise WorkloadError(f"the inputs were not preloaded: {tail(child.log)}")

    def start(self) -> None:
        """Start the observers and the generator, which sends no input before `send_load`."""
        if self._plan.scenario.workload.observer:
            self._starter.submit(self._start_observers).result()
        self._starter.submit(self._start_generator).result()

    def send_load(self) -> None:
        """Let the generator send inputs, whose timestamps count from `began_ms`."""
        self.began_ms = self.replay.began_ms if self.replay else time.time_ns() // 1_000_000
        self._children["generator"].send("begin", began_ms=self.began_ms)

    def finish_generator(self, deadline_s: float, *, despite_failures: bool = False) -> None:
        """Ask the generator to send its last inputs, and wait for it to end.

        Raises DeadlineError after `deadline_s` seconds, and HarnessError when it ended without completing the ledger.
        """
        generator = self._children["generator"]
        generator.send("stop")
        abort = (lambda: None) if despite_failures else self.failures.check
        until("the generator to finish", lambda: not generator.running, deadline_s=deadline_s, abort=abort)
        generator.wait(5)
        if self._history.events().first(Finished, source="generator") is None:
            raise HarnessError(f"the generator ended early: {tail(generator.log)}")

    def stop_observers(self) -> None:
        """Stop every observer; kill those that have not ended after 75 seconds."""
        self._stop([name for name in self._children if name.startswith("observer-")], _OBSERVERS_DEADLINE_S)

    def close(self) -> None:
        """Kill every process that still runs. This call is idempotent."""
        self._stopping = True
        for child in [*self._children.values(), *self._replaced]:
            child.kill()
        self._starter.shutdown()

    def _stop(self, names: list[str], deadline_s: float) -> None:
        for name in names:
            self._children[name].send("stop")
        deadline = time.monotonic() + deadline_s
        for name in names:
            if not self._children[name].wait(max(0.1, deadline - time.monotonic())):
                self._history.append("harness", KilledAtStop(process=name, after_s=deadline_s))
                self._children[name].kill()

    def _sources(self) -> list[dict[str, Any]]:
        """Return the configuration of each source for the generator."""
        sources = load_settings.of_sources(self._plan.scenario, self._pipeline, self._plan.seed)
        database, replay = databases.url(self._plan, self._cluster, self._folder), self.replay
        for source in sources:
            source["path"] = str(app.inputs_in(self._folder.resolve() / "state") / source["name"])
            source["url"] = database if source["url"] == OF_THE_RUN else source["url"]
            source["aborted"] = 0 if replay else source["aborted"]
        return sources

    def _start_generator(self, *, preload: bool = False) -> None:
        replay = self.replay
        config = {
            **self._common(),
            "preload": preload,
            "sources": self._sources(),
            "records": replay.records if replay else self._plan.scenario.workload.records,
            "records_max": replay.records if replay else self._plan.records_max,
            "tail_s": TAIL_S,
            "ledger": str(self._folder / "ledger"),
            "prefix": self._names.prefix,
            "schema_registry": self.schema_registry,
        }
        self._start_process("preloader" if preload else "generator", self._programs.generator, config, {})

    def _start_observers(self) -> None:
        other = "librdkafka" if clients.family(self._plan.scenario.workload.client) == "java" else "java"
        for role in self._pipeline.judged:
            topic = self._names.topic(role)
            config = {
                **self._common(),
                "topic": topic,
                "group": self._names.observer_group(role),
                "family": other,
                "ledger": str(self._folder / "ledger" / role),
            }
            Path(config["ledger"]).mkdir(parents=True, exist_ok=True)
            self._start_process(f"observer-{role}", self._programs.observer, config, {})

    def _common(self, lane: int = topology.OBSERVER_LANE) -> dict[str, Any]:
        return {
            **self._cluster.connection(lane).to_json(),
            "client_config": dict(self._plan.scenario.client_config),
        }

    def _start_process(
        self,
        name: str,
        module: str,
        config: dict[str, Any],
        extra: dict[str, Any],
        environment: Mapping[str, str] | None = None,
    ) -> None:
        def on_event(raw: dict[str, Any]) -> None:
            try:
                event = parse({**raw, **extra})
            except ValueError as error:
                self.failures.crashes.append(f"{name} reported an invalid event: {error}")
                return
            self._remember(name, event)
            self._history.append(name, event)

        def on_start(pid: int) -> None:
            pool.record_process(self._cluster.folder, pid, name)
            self._history.append(name, Started(pid=pid, **extra))

        child = Child(
            module,
            config,
            folder=self._folder / "processes",
            name=f"{name}.{extra.get('incarnation', 1)}",
            environment=environment,
            on_start=on_start,
            on_event=on_event,
            on_exit=self._on_exit(name, extra),
        )
        with self._lock:
            self._children[name] = child

    def _remember(self, name: str, event: Event) -> None:
        """Take note of an event before it is written to the history."""

    def _on_exit(self, name: str, _extra: dict[str, Any]) -> Callable[[Child, int], None]:
        """Return what is called when a process has ended, with its exit code."""
        raise NotImplementedError


def tail(path: Path) -> str:
    """Return the last line that a process printed, of 300 characters at most."""
    lines = path.read_text(errors="replace").strip().splitlines()
    return lines[-1][:300] if lines else "(it printed nothing)"
