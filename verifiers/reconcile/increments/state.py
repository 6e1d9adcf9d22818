"""What one increment of a reconciliation hands to the next: positions, the open records, and the ids of the past.

An increment is judged as a whole pass is. Its tables get the new records, those that wait or are items of the ledger,
and of the history only those with the same ids. So an item is judged again and again, until it is closed.

The age of an input counts from the increment that first saw it, so a producer's wrong clock stalls nothing. Only the
first increment has to go by timestamps. It reads records from before `--since` only if it needs them.
"""

import shutil
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pyarrow as pa
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F

from onceproof.harness.base.errors import BadInput
from onceproof.harness.record.balance import CHANGES
from onceproof.harness.record.results import Results
from onceproof.verifiers.reconcile.compare import histories
from onceproof.verifiers.reconcile.compare.evidence import Evidence
from onceproof.verifiers.reconcile.explain import accounts, facts
from onceproof.verifiers.reconcile.explain.findings import totals
from onceproof.verifiers.reconcile.explain.tally import MAY_COME, WAITING
from onceproof.verifiers.reconcile.increments import (
    acknowledgements,
    carried_records,
    handed_on,
    rewrites,
    settled,
    state_file,
    table_rows,
)
from onceproof.verifiers.reconcile.increments.acknowledgements import Applied
from onceproof.verifiers.reconcile.increments.carried_records import OPEN
from onceproof.verifiers.reconcile.increments.last_positions import LastPositions
from onceproof.verifiers.reconcile.increments.packs import ROWS_AT_ONCE
from onceproof.verifiers.reconcile.increments.parts import LEVELS, Parts
from onceproof.verifiers.reconcile.increments.state_file import SIDES, Cut, Part, Stored, Unstable, by_topic, of_side
from onceproof.verifiers.reconcile.increments.table_rows import TableRows
from onceproof.verifiers.reconcile.read.leader_epochs import Marks
from onceproof.verifiers.reconcile.read.reading import Reading
from onceproof.verifiers.reconcile.read.topics import Offsets, Topics
from onceproof.verifiers.reconcile.snapshot import Comparison, Learnt, Side


class State:
    """A state that this process holds. A record stays in it for `horizon_s` after it was closed.

    Of the increment that is being made, it has what was `acknowledged` before, the new `cuts`, and `last_positions`.
    """

    def __init__(self, folder: Path, *, digest: str, subject: str, horizon_s: float, former: str = "") -> None:
        """Raises BadInput when the folder has a damaged state, or neither this `digest` nor its `former` one."""
        self.folder, self._horizon_ms = folder, round(horizon_s * 1000)
        self.stored = state_file.read(folder) or Stored(digest=digest, subject=subject)
        self.acknowledged, self.cuts = Applied(ledger=self.stored.ledger), list[Cut]()
        self.last_positions = LastPositions(self.stored)
        self._rows: TableRows | None = None
        if self.stored.digest not in (digest, former):
            says = f"this folder stores the progress (the ledger) of another description ({self.stored.subject:.200})"
            raise BadInput(f"--state {folder}: {says}; allowed: the same topics, ids and shapes, or another folder")
        self.stored = replace(self.stored, digest=digest)
        for part in self.stored.parts:
            self._parts.check(part)
        state_file.tidy(folder, self.stored)

    @property
    def _parts(self) -> Parts:
        return Parts(self.folder, self.stored.increments + 1, self.stored.era + bool(self.cuts))

    @property
    def files(self) -> set[int]:
        """The keys of the files of lakes whose rows it has."""
        return {each for each in self.stored.files if each >= 0}

    @property
    def waiting(self) -> int:
        """The number of records that wait or are kept for the ledger, and those that a rewrite may concern."""
        settled_ = sum(each.records for each in self.stored.history) if any(not it.input for it in self.cuts) else 0
        return settled_ + (self.stored.open.records if self.stored.open else 0)

    def begin(self, accept: Sequence[str]) -> None:
        """Let the next increment begin without the items that have been acknowledged, or are newly accepted."""
        new, self.cuts = acknowledgements.read(self.folder, but=self.stored.applied), []
        self.acknowledged = Applied(ledger=self.stored.ledger)
        expired = "expired" in accept and "expired" not in self.stored.accepted
        if new or expired:
            found = acknowledgements.without(acknowledgements.of(self.folder, self.stored), new)
            self.acknowledged = acknowledgements.without_removed(found) if expired else found

    def look_back(self, spark: SparkSession, topics: Sequence[Topics]) -> None:
        """Find out what was rewritten since the last increment. Raises HarnessError when the brokers do not answer."""
        self.cuts = list(rewrites.since(spark, self.stored, topics))
        self.last_positions = LastPositions(self.stored, self.cuts)

    def positions(self) -> tuple[Offsets, Offsets]:
        """Return the offsets of the inputs and of the outputs at which reading goes on."""
        inputs, outputs = (of_side(side, self.stored.positions) | self._cut(side) for side in SIDES)
        return inputs, outputs

    def marks(self) -> tuple[Marks, Marks]:
        """Return the leader epochs of what was read of both, and is still there."""

        def of(side: str) -> Marks:
            cut, marks = self._cut(side), of_side(side, self.stored.epochs)
            return {at: {n: end for n, end in its.items() if end <= cut.get(at, end)} for at, its in marks.items()}

        return of("inputs"), of("outputs")

    def _cut(self, side: str) -> dict[tuple[str, int], int]:
        return {(it.topic, it.partition): it.offset for it in self.cuts if it.input == (side == "inputs")}

    def known(self, comparison: Comparison, reading: Reading) -> Comparison:
        """Return a comparison with what earlier increments have seen of it, as far as no rewrite has undone that."""
        stored, number, cut = self.stored, comparison.number, reading.inputs.logs(self._cut("inputs"))
        learnt = stored.learnt.get(number, Learnt())
        learnt = replace(
            learnt,
            first_paired={log: min(at, cut.get(log, at)) for log, at in learnt.first_paired.items()},
            passed={log: [it for it in its if it[0] <= cut.get(log, it[0])] for log, its in learnt.passed.items()},
            paired={log: each for log, each in learnt.paired.items() if log not in cut},
        )
        processed = {log: min(at, cut.get(log, at)) for log, at in stored.processed.get(number, {}).items()}
        return replace(comparison, ran=number in stored.ran, forgot=stored.forgot, processed=processed, learnt=learnt)

    def watched(self, name: str, side: Side) -> Side:
        """Return the inputs or the outputs with what the last increment saw behind a transaction that is still open."""
        unstable, logs = self.stored.unstable.get(name, {}), []
        for log in side.logs:
            last = unstable.get(log.log)
            logs.append(
                replace(log, new_from=last.new_from, unstable_ms=last.ms) if last and last.end == log.end else log
            )
        return replace(side, logs=logs)

    def carry(self, spark: SparkSession, reading: Reading) -> int:
        """Add the records of the state that are open or concern the new ones to the tables; return how many."""
        self._migrate(spark)
        stored, parts, self._rows = self.stored, self._parts, None
        for each in (reading.inputs, reading.outputs):
            shutil.rmtree(each.folder / carried_records.PART, ignore_errors=True)
        if not all(each.traits.log for each in reading.outputs.endpoints):
            earlier = parts.read(spark, stored.tables, table_rows.STORED)
            self._rows = TableRows(spark, reading.outputs, earlier, stored.files, parts.number)
        if not (stored.history or stored.open or self._rows):
            return 0
        with_cuts = replace(stored, cuts=[*stored.cuts, *self.cuts])
        return carried_records.add(reading, parts, with_cuts, self._open(spark), self._rows)

    def _open(self, spark: SparkSession) -> DataFrame:
        if self.acknowledged.records is None:
            return self._parts.read(spark, [self.stored.open], OPEN)
        found = self._parts.frame(spark, "open", [self.acknowledged.records], OPEN)
        return found or self._parts.read(spark, [], OPEN)

    def _migrate(self, spark: SparkSession) -> None:
        """Make packs of the history and the rows of a state up to version 3, and let that count at once."""
        stored, parts = self.stored, self._parts
        if all(each.bytes for each in (*stored.history, *stored.tables)) and not stored.rows:
            return
        history = []
        for number, each in enumerate(stored.history):
            records = parts.read(spark, [each], OPEN).withColumn("hash", F.expr(settled.HASH))
            records = handed_on.as_settled(records, 0).repartition(each.records // ROWS_AT_ONCE + 1, "hash")
            history += parts.pack(
                f"settled{number}", records, settled.folded, closed_ms=each.closed_ms, level=each.level
            )
        rows = parts.read(spark, [*stored.tables, stored.rows], table_rows.STORED)
        tables = self._packed_rows("rows", rows, level=LEVELS)
        self.stored = replace(stored, history=history, tables=tables, rows=None)
        state_file.write(self.folder, self.stored, *map(parts.path, (*history, *tables)))

    def advanced(self, evidence: Evidence, reading: Reading, judged: Results) -> Stored:
        """Write the parts of the state after an increment, and return that state, which does not count yet."""
        assert evidence.examination is not None
        found, snapshot, parts = accounts.of(evidence), evidence.snapshot, self._parts
        stored, still = self.aged(snapshot.now_ms), handed_on.still_open(evidence, reading)
        closed = parts.pack("history", handed_on.newly_settled(evidence), settled.folded, closed_ms=stored.now_ms)
        changes = {f"{name}/{it.cls}": getattr(it, name) for it in evidence.examination.items for name in CHANGES}
        is_open = evidence.ledger.open or any(
            each.row in WAITING or each.why in MAY_COME for it in found for each in it.tallies
        )
        lost_changed = any(changes[f"{name}/lost"] for name in CHANGES)
        history = parts.merged("merged", [*stored.history, *closed])
        stored = replace(
            self._with_logs(stored, evidence, reading),
            history=history,
            open=parts.write("open", still) if is_open else None,
            lost=self._lost(evidence, still) if lost_changed else stored.lost,
            tables=self._tables(),
            files=self._rows.keys if self._rows else (),
            era=parts.era,
            cuts=[it for it in (*stored.cuts, *self.cuts) if any(part.era < it.era for part in history)],
            recorded=self.last_positions.recorded,
            query_id=self.last_positions.query_id,
            forgot=stored.forgot or any(facts.forgot(evidence, each.comparison) for each in found),
            unproven=snapshot.unproven and not judged.counts.get("inputs"),
            accepted=list(snapshot.accept),
            ran=[each.comparison.number for each in found if each.ran],
            processed={each.comparison.number: each.processed for each in found},
            learnt={each.comparison.number: each.learnt for each in found},
            totals=dict(Counter(stored.totals) + Counter(totals(judged.findings))),
            seen_in_histories=histories.seen(evidence),
            ledger=evidence.ledger,
            changes=dict(Counter(stored.changes) + Counter(changes)),
            applied=[*stored.applied, *self.acknowledged.names],
        )
        self._rows, self.cuts = None, []
        return stored

    @staticmethod
    def _with_logs(stored: Stored, evidence: Evidence, reading: Reading) -> Stored:
        """Return a state with what identifies the logs that were read, and with where these begin and end."""
        ids, positions, starts = dict.fromkeys(stored.topic_ids, ""), dict[str, Any](), dict[str, Any]()
        epochs, unstable = dict[str, Any](), {}
        for name, records, ends in zip(SIDES, (reading.inputs, reading.outputs), reading.positions(), strict=True):
            side, now_ms = evidence.snapshot.side(inputs=name == "inputs"), evidence.snapshot.now_ms
            ids |= {f"{name}/{topic}": id_ for topic, id_ in reading.topic_ids[records].items()}
            positions |= by_topic(name, ends)
            starts |= by_topic(name, {records.partition(it.log): it.start for it in side.logs if it.start})
            epochs |= by_topic(name, reading.marks[records])
            unstable[name] = {
                it.log: Unstable(end=it.end, new_from=it.new_from or 0, ms=it.unstable_ms or now_ms)
                for it in side.logs
                if it.high > it.end
            }
        return replace(stored, topic_ids=ids, positions=positions, starts=starts, epochs=epochs, unstable=unstable)

    def aged(self, now_ms: int) -> Stored:
        """Return the state after an increment at this time that has read nothing."""
        stored = self.stored
        history = [each for each in stored.history if each.closed_ms >= now_ms - self._horizon_ms]
        forgot = stored.forgot or len(history) < len(stored.history)
        return replace(stored, increments=stored.increments + 1, now_ms=now_ms, history=history, forgot=forgot)

    def _lost(self, evidence: Evidence, still_open: DataFrame) -> Part | None:
        """Write the open lost inputs, with the payloads that the increments which found them have exported."""
        exports = [*(self._parts.path(it) for it in [self.stored.lost] if it), *evidence.folder.glob("lost.parquet")]
        if not exports or not evidence.ledger.open.get("lost"):
            return None
        return self._parts.write("lost", handed_on.open_lost(still_open, exports))

    def _tables(self) -> list[Part]:
        if self._rows is None:
            return []
        if self._rows.replaces:
            return self._packed_rows("table", self._rows.kept.unionByName(self._rows.new), level=LEVELS)
        return self._parts.merged("tables", [*self.stored.tables, *self._packed_rows("table", self._rows.new)])

    def _packed_rows(self, kind: str, rows: DataFrame, level: int = 0) -> list[Part]:
        def in_order(table: pa.Table) -> pa.Table:
            return table.sort_by([("file", "ascending"), ("place", "ascending")])

        return self._parts.pack(kind, rows.withColumn("tag", F.expr(settled.TAG)), in_order, level=level, era=0)

    def commit(self, stored: Stored, *new: Path) -> None:
        """Make this the state, together with these folders. Raises OSError."""
        parts = (self._parts.path(each) for each in stored.parts if each not in self.stored.parts)
        state_file.write(self.folder, stored, *parts, *new)
        self.stored = stored
        state_file.tidy(self.folder, stored)
