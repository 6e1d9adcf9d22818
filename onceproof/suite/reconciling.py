"""Execute a reconciliation, or one increment of it: record its folder, have it judged, and export what was found."""

import shutil
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, TypeVar

from pyspark.sql import SparkSession

from onceproof.harness.base.connection import Connection
from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.base.progress import Progress
from onceproof.harness.cluster.admin_api.admin import Admin
from onceproof.harness.cluster.external import access, registry_access
from onceproof.harness.context import stores
from onceproof.harness.judge.id_fields import Match
from onceproof.harness.model.scenarios import reconciliation
from onceproof.harness.model.scenarios.reconciliation import Reconciliation
from onceproof.harness.record import examination, results
from onceproof.harness.record.balance import ACCEPTABLE, OF_HISTORIES
from onceproof.harness.record.results import Results
from onceproof.report import report
from onceproof.run.room import new_folder
from onceproof.suite.execution import preflight
from onceproof.verifiers import examining, judge
from onceproof.verifiers.collect import store_rows
from onceproof.verifiers.reconcile.compare import evidence
from onceproof.verifiers.reconcile.export import export
from onceproof.verifiers.reconcile.increments import rewrites, standstill, state_file
from onceproof.verifiers.reconcile.increments.last_positions import LastPositions
from onceproof.verifiers.reconcile.increments.state import State
from onceproof.verifiers.reconcile.increments.state_file import Stored
from onceproof.verifiers.reconcile.read import id_search, positions
from onceproof.verifiers.reconcile.read.reading import Options, Reading
from onceproof.verifiers.reconcile.read.recording import record
from onceproof.verifiers.reconcile.read.records import STAGED
from onceproof.verifiers.reconcile.read.topics import Offsets, Topics
from onceproof.verifiers.spark import executors
from onceproof.verifiers.spark import master as masters
from onceproof.verifiers.spark.session import collect_garbage, let_go, session
from onceproof.verifiers.spark.time_limit import limit_s

_RECORD_BYTES = 1_000  # for the time limit
_HORIZON_S, _FOR_GOOD_S = 7 * 86_400, 100 * 365 * 86_400
_WAITS = 10  # the limit has room for so many waits
T = TypeVar("T")


@dataclass(frozen=True, kw_only=True)
class Reconciler:
    """Compares the inputs on the cluster `source` with the outputs on `target`, and writes folders below `runs`.

    Its methods raise BadInput when a topic, table or group is missing or may not be read, and HarnessError when reading
    fails. No folder is left then, and a state stays as it was.
    """

    wanted: Reconciliation
    source: Connection
    target: Connection
    options: Options
    runs: Path
    master: str
    progress: Progress
    command: str

    @property
    def subject(self) -> str:
        """What is compared, in words."""
        wanted = self.wanted
        inputs, outputs = (", ".join(each.location for each in side) for side in (wanted.sources, wanted.sinks))
        there = f" at {self.target.bootstrap}" if self.target != self.source else ""
        group = f", by {wanted.positions}" if wanted.positions else ""
        return f"{inputs} at {self.source.bootstrap} against {outputs}{there}{group}"

    def whole(self) -> tuple[Path, Results]:
        """Compare the window; return the new folder and its results."""
        with self._topics(None) as (wanted, topics):
            folder = new_folder(self.runs, "reconciliation").absolute()
            return folder, self._compare(wanted, topics, folder, None)[0]

    def ids(self) -> list[Match]:
        """Return the selectors under which samples of the inputs and of the outputs have the same values."""
        with self._topics(None) as (wanted, topics), TemporaryDirectory(prefix=".sample-", dir=self.runs) as folder:
            spark = session(self.master)
            self._check_stores(spark)

            def sampled() -> list[Match]:
                return id_search.matches(
                    Reading(spark, wanted, *topics, Path(folder, "tables").absolute(), self.options)
                )

            return examining.in_spark("sample", sampled, spark, self.source, self.target, limit_s=limit_s(0), say=None)

    def prune(self, age_s: float, but: Path) -> None:
        """Remove the folders of this comparison below `runs` that are older than this."""
        for folder in self.runs.glob("reconciliation-*"):
            with suppress(BadInput, OSError):  # it is not finished, or somebody else removes it
                old = time.time() - (folder / examination.FILE).stat().st_mtime > age_s
                if old and not folder.samefile(but) and examination.read(folder).subject == self.subject:
                    shutil.rmtree(folder)

    @contextmanager
    def state(self, folder: Path, horizon_s: float | None) -> Iterator[State]:
        """Hold the state in a folder, which is made if it is not there. By default, deduplicated ids stay for good."""
        horizon_s = horizon_s or (_FOR_GOOD_S if "one-per-id" in self.wanted.shapes.values() else _HORIZON_S)
        if self.options.until_ms:
            raise BadInput(
                "reconcile: --state and --every: cannot be combined with --until; allowed: a range without an end"
            )
        if self.runs.resolve().is_relative_to(folder.resolve()):
            raise BadInput(f"--state {folder}: the --runs folder is inside it; allowed: a separate folder")
        with state_file.locked(preflight.writable(folder)):
            wanted, hashed = self.wanted.for_increments(), not self.options.payloads
            digest, former = wanted.digest(hashed=hashed), wanted.digest(hashed=hashed, logins=True)
            yield State(folder.absolute(), digest=digest, subject=self.subject, horizon_s=horizon_s, former=former)

    @contextmanager
    def increment(self, state: State) -> Iterator[tuple[Path, Results]]:
        """Compare what is new, and give the folder and its results to the block, which reports them.

        If a process ended before it had reported an increment that was not valid, the block gets that one.
        """
        if state.stored.unreported and self._published(state)[1].verdict == "valid":
            state.commit(replace(state.stored, unreported=""))
        if not state.stored.unreported:
            work = state.folder / state_file.WORK
            shutil.rmtree(work, ignore_errors=True)
            work.mkdir(mode=0o700)
            stored = self._advanced(state, work)
            state.commit(replace(stored, unreported=str(new_folder(self.runs, "reconciliation").absolute())), work)
        yield self._published(state)
        state.commit(replace(state.stored, unreported=""))

    def _advanced(self, state: State, work: Path) -> Stored:
        with self._topics(state) as (wanted, topics):
            state.begin(self.options.accept)
            try:
                before = standstill.fingerprint(wanted, topics, self.options, state)
            except HarnessError:  # reading the store says what is wrong with it
                before = ""
            if unchanged := standstill.increment(state, before, work, self.command):
                report.write(work)
                return unchanged[1]
            judged, stored = self._compare(wanted, topics, work, state, before)
        assert stored is not None
        if not judged.findings and not any(each.new for each in examination.read(work).items):  # hundreds a day
            shutil.rmtree(work / "tables")
        return replace(
            stored,
            matched=[each.location for each in wanted.sources[len(self.wanted.sources) - len(wanted.patterns) :]],
        )

    @staticmethod
    def _published(state: State) -> tuple[Path, Results]:
        work, folder = state.folder / state_file.WORK, Path(state.stored.unreported)
        shutil.copytree(work, folder, dirs_exist_ok=True)
        return folder, results.read(folder / "results.json")

    @contextmanager
    def _topics(self, state: State | None) -> Iterator[tuple[Reconciliation, tuple[Topics, Topics]]]:
        """Give the description with the topics that its patterns match now, or did, and the topics of both sides."""
        wanted, source, target = self.wanted.for_increments() if state else self.wanted, self.source, self.target
        with ExitStack() as admins:
            reached, deleted = {}, set[str]()
            for each in dict.fromkeys((source, target)):
                access.brokers(each)
                reached[each] = admins.enter_context(closing(Admin(each, name="onceproof", patient=True)))
            if wanted.patterns:
                existing, earlier = reached[source].topics(), state.stored.matched if state else ()
                deleted = set(earlier) - existing
                wanted = wanted.expanded(list(dict.fromkeys([*earlier, *wanted.matching(existing)])))
            names = dict.fromkeys(each.location for each in wanted.sources if each.location not in deleted)
            inputs = Topics.of(source, reached[source], names)
            outputs = Topics.of(target, reached[target], (each.location for each in wanted.sinks if each.traits.log))
            _refuse_itself(inputs, outputs)
            if state:
                inputs, outputs = map(_with_deleted, (inputs, outputs), state.stored.read_to())
            positions.of(wanted, inputs, None, LastPositions(state.stored) if state else None)
            yield wanted, (inputs, outputs)

    def _check_stores(self, spark: SparkSession) -> None:
        for each in (each for each in self.wanted.sinks if not each.traits.log):
            try:
                store_rows.check(spark, each.name, stores.opened(each))
            except HarnessError as error:
                raise BadInput(str(error)) from None

    def _compare(
        self, wanted: Reconciliation, topics: tuple[Topics, Topics], folder: Path, state: State | None, before: str = ""
    ) -> tuple[Results, Stored | None]:
        spark = None
        try:
            records = _records(topics, state)
            spark = session(self.master, records=records)
            if state:
                state.look_back(spark, topics)
                records = _records(topics, state) if state.cuts else records
            evidence.adapt(spark, records)
            if masters.elsewhere(self.master):
                executors.check_folder(spark, folder)
            self._check_stores(spark)
            limit = limit_s(records, read_bytes=records * _RECORD_BYTES) + _WAITS * self.options.wait_s
            running, secured, say = spark, (self.source, self.target), self.progress.far

            def in_spark(work: Callable[[], T]) -> T:
                return examining.in_spark("reconciliation", work, running, *secured, limit_s=limit, say=say)

            about = {"subject": self.subject, "command": self.command}
            found, reading = in_spark(lambda: record(running, wanted, topics, folder, self.options, about, state))
            evidence.offer(found)
            judged = judge.judge(folder, master=self.master, say=say)
            judge.require_finished(judged)
            in_spark(lambda: export(found, reading, payloads=self.options.payloads))
            report.write(folder)
            if state is None:
                return judged, None
            stands = standstill.after(found, judged, before, list(rewrites.notes(state.cuts)))
            return judged, replace(in_spark(lambda: state.advanced(found, reading, judged)), standstill=stands)
        except BaseException:
            shutil.rmtree(folder, ignore_errors=True)
            raise
        finally:
            shutil.rmtree(folder / STAGED, ignore_errors=True)
            if spark is not None:
                with suppress(Exception):  # the session may have died, which has been reported then
                    let_go(spark)
                    if state is not None:
                        collect_garbage(spark)


def _records(topics: tuple[Topics, Topics], state: State | None) -> int:
    """Return about how many records are going to be judged."""
    read = state.positions() if state else ({}, {})
    return sum(map(Topics.records_from, topics, read)) + (state.waiting if state else 0)


def _with_deleted(topics: Topics, read: Offsets) -> Topics:
    """Add the partitions that a state has read and that are gone. Those of a topic that was made anew are empty."""
    there, names = set(topics.partitions), {topic for topic, _ in topics.partitions}
    return replace(topics, deleted={at: 0 if at[0] in names else end for at, end in read.items() if at not in there})


def _refuse_itself(inputs: Topics, outputs: Topics) -> None:
    """Two addresses may be one cluster, so topics are told apart by their ids."""
    theirs, one_cluster = outputs.ids(), inputs.connection.bootstrap == outputs.connection.bootstrap
    for name, id_ in inputs.ids().items():
        if name in theirs and (one_cluster or (theirs[name] == id_ and id_.strip("A"))):  # an old broker has no ids
            allowed = "another topic, or --output-bootstrap with the other cluster of a mirror"
            raise BadInput(f"reconcile: the topic {name} would be compared with itself; allowed: {allowed}")


def prepared(
    tables: Mapping[str, Any],
    *,
    where: str,
    source: tuple[str, Path | None],
    target: tuple[str | None, Path | None],
    options: Options,
    runs: Path,
    master: str,
    progress: Progress,
    command: str,
) -> Reconciler:
    """Check a description, which `where` names, and the options. Clusters are their servers and their properties.

    Raises BadInput.
    """
    wanted, since_ms, until_ms = reconciliation.parse(tables, where=where), options.since_ms, options.until_ms
    if wanted.by_key and (since_ms or until_ms):
        raise BadInput(
            f"reconcile: {'--since' if since_ms else '--until'}: cannot be combined with model.compare = "
            f'"{wanted.expectation.compare}", which needs all inputs of a key; allowed: neither --since nor --until'
        )
    if until_ms and until_ms <= since_ms:
        raise BadInput(
            "reconcile: --until: this time is not later than --since; allowed: an end that is after the start"
        )
    if target[1] and not target[0]:
        raise BadInput("reconcile: --output-command-config: allowed only with --output-bootstrap")
    acceptable = *ACCEPTABLE, *OF_HISTORIES
    if unknown := [each for each in options.accept if each not in acceptable]:
        raise BadInput(
            f"reconcile: --accept: {unknown[0]!r:.60} is not one of the things that you can accept; allowed: "
            f"{', '.join(acceptable)}"
        )
    for sink in wanted.sinks:
        stores.require(sink)
    preflight.machine(master)
    inputs = access.connection(*source)
    registry = registry_access.registry(wanted.schema_registry, source[1]) if wanted.schema_registry else None
    return Reconciler(
        wanted=wanted,
        source=inputs,
        target=access.connection(target[0], target[1]) if target[0] else inputs,
        options=replace(options, say=progress.say, registry=registry),
        runs=preflight.writable(runs),
        master=master,
        progress=progress,
        command=command,
    )
