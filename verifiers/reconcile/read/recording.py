"""Record what a reconciliation is judged by, while the pipeline runs.

The first look reads the window. If each record is matched, in flight or known to be open, that is all. Otherwise the
older records are read, outputs that may be in flight are waited for, and the offsets without a record are explained.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, replace
from pathlib import Path

from pyspark.sql import SparkSession

from onceproof.harness.model.pipelines.pipeline import Source
from onceproof.harness.model.scenarios.reconciliation import Reconciliation, selects_many
from onceproof.harness.record.results import Reason
from onceproof.verifiers.reconcile.compare import model_tables, overview, selection
from onceproof.verifiers.reconcile.compare.evidence import Evidence, adapt
from onceproof.verifiers.reconcile.explain import accounts, erasures
from onceproof.verifiers.reconcile.explain.reasons import UNREAD
from onceproof.verifiers.reconcile.increments import rewrites
from onceproof.verifiers.reconcile.increments.state import State
from onceproof.verifiers.reconcile.read import id_search
from onceproof.verifiers.reconcile.read.reading import Options, Reading
from onceproof.verifiers.reconcile.read.topics import Topics
from onceproof.verifiers.reconcile.snapshot import Comparison, Snapshot

_HINTS = 3
_WORTH_S = 5.0  # of the wait, which are worth using


def record(
    spark: SparkSession,
    wanted: Reconciliation,
    topics: tuple[Topics, Topics],
    folder: Path,
    options: Options,
    about: Mapping[str, str],
    state: State | None = None,
) -> tuple[Evidence, Reading]:
    """Write and seal the tables of the inputs and outputs; `about` has the subject and the command.

    Raises BadInput for a wrong model or selector, and errors of Spark and Kafka.
    """
    if state is not None and state.stored.increments:
        options = replace(options, since_ms=0)
    past = (state.positions(), state.files, state.last_positions, state.marks()) if state else ()
    erased, reading = erasures.ids(options.erased), Reading(spark, wanted, *topics, folder / "tables", options, *past)
    if options.erased:
        erasures.write(erased, folder / "tables", hashed=not options.payloads and wanted.id_is_payload)
    looks = _Looks(spark, wanted, reading, folder, options, about, state)
    evidence = looks.first()
    regular = not _in_doubt(evidence) if state else _is_regular(evidence)
    if not regular:
        evidence = looks.again(evidence)
    if wanted.expectation.model and state is None:
        looks.compare_with_model(evidence)
    evidence.snapshot = replace(
        evidence.snapshot,
        keys=looks.keys,
        reasons=[*evidence.snapshot.reasons, *looks.reasons],
        notes=[*evidence.snapshot.notes, *model_tables.uncompared(wanted, reading)],
        inputs=reading.counted(reading.inputs, evidence.snapshot.inputs),
        outputs=reading.counted(reading.outputs, evidence.snapshot.outputs),
        id_hint=_id_hint(evidence, reading) if state or not regular else "",
    )
    evidence.snapshot.write(folder)
    return evidence, reading


@dataclass
class _Looks:
    """The looks at a pipeline. A model has compared so many `keys`, and has left out what its `reasons` say."""

    spark: SparkSession
    wanted: Reconciliation
    reading: Reading
    folder: Path
    options: Options
    about: Mapping[str, str]
    state: State | None
    keys: int = 0
    reasons: Sequence[Reason] = ()
    carried: int = 0

    @property
    def _begins_with_gaps(self) -> bool:
        return self.wanted.by_key or self.state is not None

    def first(self) -> Evidence:
        """Read the window. The first increment reads older records only if one of the window needs them."""
        reading = self.reading
        if self.wanted.by_key:
            reading.settle()
        with reading.with_detours() if self.state else nullcontext():
            reading.window()
        if set(self.wanted.shapes.values()) - {"each"}:  # any older id may come again
            reading.older()
        if self._begins_with_gaps:
            reading.gaps()
        evidence = self._evidence()
        if self.state and reading.read_from_ms and not _is_regular(evidence):
            reading.older()
            reading.gaps()
            return self._evidence()
        return evidence

    def again(self, evidence: Evidence) -> Evidence:
        """Read the older records, wait, and read the later ones."""
        reading, compared = self.reading, _files(self.folder)
        if self.state is None:
            reading.older()
        if _files(self.folder) == compared and reading.wait_left_s > _WORTH_S:
            _meanwhile(evidence)
        reading.settle()
        with reading.with_detours():
            reading.later()
        if _files(self.folder) != compared:
            reading.gaps()
            return self._evidence()
        if not self._begins_with_gaps:  # the pass over the ids stands, since it leaves aborted inputs out
            reading.gaps()
        found = self._snapshot()
        if found == evidence.snapshot and _files(self.folder) == compared:
            return evidence
        if evidence.accounts:
            self.spark.catalog.clearCache()
        return replace(evidence, snapshot=found, accounts={})

    def compare_with_model(self, evidence: Evidence) -> None:
        """Write the outputs that differ from it."""
        found = model_tables.write_differences(self.wanted, self.reading, evidence, payloads=self.options.payloads)
        self.keys, self.reasons = found

    def _snapshot(self) -> Snapshot:
        found = _snapshot(self.wanted, self.reading, self.options, self.about)
        return _of_increment(found, self.reading, self.state, self.carried) if self.state else found

    def _evidence(self) -> Evidence:
        spark, wanted, reading = self.spark, self.wanted, self.reading
        spark.catalog.clearCache()  # Spark knows a cached table by its path alone
        self.carried = self.state.carry(spark, reading) if self.state else 0
        if self.carried or not all(it.traits.log for it in wanted.sinks):  # speed: only now is their number known
            adapt(spark, reading.records + self.carried)
        found = Evidence(spark, self._snapshot(), self.folder, str(self.folder))
        if wanted.expectation.model and not wanted.by_key:
            if self.carried:
                model_tables.recall(reading, found)
            model_tables.write_expected(wanted, reading, self.folder / "tables", by_row=bool(self.state))
            if self.state:  # its ledger needs to know the wrong outputs
                self.compare_with_model(found)
        return found


def _is_regular(evidence: Evidence) -> bool:
    return all(overview.account(evidence, each) for each in evidence.snapshot.comparisons)


def _in_doubt(evidence: Evidence) -> bool:
    """Return whether an increment has a record that a wait may decide, and for which no earlier one has waited."""
    tallies = (each for account in accounts.of(evidence) for each in account.tallies)
    doubted = "lost", "undecided", *["stalled"] * evidence.snapshot.first_look
    return any(
        each.fresh and (each.row in doubted or each.item == "undecided") if each.input else each.row == "stalled"
        for each in tallies
    )


def _id_hint(evidence: Evidence, reading: Reading) -> str:
    """Return which selectors would match, if those of the description never have."""
    tallies = (each for account in accounts.of(evidence) if not account.ran for each in account.tallies)
    if not any(each.row == "without-id" or each.why == "no-match" for each in tallies):
        return ""
    found = ", or ".join(each.options for each in id_search.matches(reading)[:_HINTS])
    return found and f"in a sample of the records, inputs and outputs match with {found}"


def _meanwhile(evidence: Evidence) -> None:
    """Examine the suspects during the wait. If records come, that is done again, and quicker, since Spark is warm."""
    if not evidence.snapshot.model and all(selection.applies(evidence, it) for it in evidence.snapshot.comparisons):
        accounts.of(evidence)


def _files(folder: Path) -> set[tuple[Path, int]]:
    return {(path, path.stat().st_mtime_ns) for path in (folder / "tables").rglob("*.parquet")}


def _snapshot(wanted: Reconciliation, reading: Reading, options: Options, about: Mapping[str, str]) -> Snapshot:
    comparisons = []
    for number, sinks in enumerate(wanted.alternatives):
        names = set(sinks[0].sources)
        sources = {n: each for n, each in enumerate(wanted.sources) if each.name in names}
        selectors = [*(each.id for each in sources.values()), *(each.input for each in sinks)]
        comparisons.append(
            Comparison(
                number=number,
                name=" or ".join(each.location for each in sinks),
                sources=list(sources),
                sinks=list(map(wanted.sinks.index, sinks)),
                least=min(each.least for each in sinks),
                most=max(each.most for each in sinks),
                shape=wanted.shapes.get(sinks[0].name, "each"),
                shape_given=sinks[0].name in wanted.shapes,
                by_content=f"outputs.{sinks[0].name}" in wanted.contents or bool(wanted.last_values),
                arrays=any(each is not None and selects_many(each) for each in selectors),
            )
        )
    return Snapshot(
        subject=about["subject"],
        command=about["command"],
        inputs=reading.side(reading.inputs),
        outputs=reading.side(reading.outputs),
        comparisons=comparisons,
        records=reading.records,
        now_ms=reading.now_ms,
        max_lag_ms=round(options.max_lag_s * 1000),
        since_ms=options.since_ms,
        until_ms=options.until_ms,
        began_ms=options.began_ms,
        read_from_ms=reading.read_from_ms,
        group=wanted.group,
        guarantee=wanted.guarantee,
        accept=list(options.accept),
        kept=reading.kept,
        damaged=bool(reading.outputs.damaged),
        model=wanted.expectation.compare if wanted.expectation.model else "",
        reasons=list(_not_compared(wanted)),
        wait_ms=round(options.wait_s * 1000),
        retention_only=options.retention_only,
        positions=wanted.positions,
        detours=reading.detours,
        erased=options.erased is not None,
        erased_after_ms=round(options.erased_after_s * 1000),
        notes=[*options.notes, *_notes(wanted)],
    )


def _of_increment(found: Snapshot, reading: Reading, state: State, carried: int) -> Snapshot:
    """Return a snapshot with what the state knows."""
    stored, acknowledged = state.stored, state.acknowledged
    found = replace(found, accepted_before=stored.accepted)
    unread = [*_deleted(reading, state), *rewrites.reasons(state.cuts, stored.era + 1)]
    return replace(
        found,
        inputs=state.watched("inputs", found.inputs),
        outputs=state.watched("outputs", found.outputs),
        comparisons=[state.known(each, reading) for each in found.comparisons],
        increment=stored.increments + 1,
        carried=carried,
        unproven=stored.unproven or not stored.increments,
        rewritten=any(not each.input for each in state.cuts),
        reasons=[*found.reasons, *(() if found.accepts("expired", event=True) else unread)],
        seen_in_histories=stored.seen_in_histories,
        ledger=acknowledged.ledger,
        acknowledged=acknowledged.counts,
        comments=acknowledged.notes,
        notes=[*found.notes, *rewrites.notes(state.cuts), *state.last_positions.notes],
    )


def _deleted(reading: Reading, state: State) -> Iterator[Reason]:
    """Yield a reason for each topic of a pattern that the last increment still saw. The ledger keeps it."""
    topics = reading.inputs.topics
    for name in sorted({topic for topic, _ in topics.deleted} - {topic for topic, _ in topics.partitions}):
        if state.stored.topic_ids.get(f"inputs/{name}"):
            says = f"the topic {name} was deleted, and may have had inputs that went unread"
            says += "; `onceproof acknowledge` closes this, which can hide a loss"
            yield Reason(kind="indeterminate", code=UNREAD, says=says, partitions=[(name, 0)])


def _uncompared(wanted: Reconciliation) -> list[Source]:
    names = {name for first, *_ in wanted.alternatives for name in first.sources}
    return [] if wanted.by_key else [each for each in wanted.sources if each.name not in names]


def _not_compared(wanted: Reconciliation) -> Iterator[Reason]:
    for each in (each for each in _uncompared(wanted) if each.tracked and not each.preloaded):
        says = (
            f"the inputs of {each.location} are not compared, since no output lists it in from_inputs; list it there, "
            "or set preload = true if its records need no output"
        )
        yield Reason(kind="indeterminate", code="input-not-compared", says=says)


def _notes(wanted: Reconciliation) -> Iterator[str]:
    for each in (each for each in _uncompared(wanted) if each.preloaded or not each.tracked):
        yield f"{each.location} is only used for look-ups, so its records are not compared"
    yield from (f"the output {each} is internal, so its records are not compared" for each in wanted.internal)
