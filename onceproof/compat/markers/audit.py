"""The steps of an audit as `audit.lanes`, `audit.transactions`, `audit.open_spans` and `audit.copies` had them."""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from pyspark.sql import DataFrame

from onceproof.compat.markers.states import States, logs_of
from onceproof.harness.record.examination import Examination
from onceproof.harness.record.results import Finding, Limit, Reason, Results
from onceproof.harness.record.snapshot import COORDINATORS
from onceproof.harness.record.tables import STATES
from onceproof.report import report
from onceproof.suite.auditing import AuditFolder
from onceproof.verifiers import examining
from onceproof.verifiers.audit.audit import Audit
from onceproof.verifiers.audit.checkpoints import Place
from onceproof.verifiers.audit.copies import LogCopies
from onceproof.verifiers.audit.logs import Log
from onceproof.verifiers.markers import findings, matching, open_spans
from onceproof.verifiers.markers.logs import TransactionLogs
from onceproof.verifiers.markers.open_spans import Fate, OpenSpan, Sample
from onceproof.verifiers.spark.frames import each_row, rows


class Copies(LogCopies):
    """`LogCopies` with `states`, which `read_states` fills."""

    def __init__(
        self,
        *,
        batches: DataFrame,
        state_rows: DataFrame,
        size: int,
        damage: DataFrame | None = None,
        noted: Any = None,
        stopped: bool = False,
        unsettled: Collection[str] = (),
        done_below: Mapping[int, int] | None = None,
        own: bool = False,
        bootstrap: str = "",
        now_ms: int = 0,
        of_topics: Any = None,
        states: Sequence[dict[str, Any]] = (),
        reasons: Sequence[Reason] = (),
        limits: Sequence[Limit] = (),
    ) -> None:
        frames: dict[str, Any] = {"batches": batches, "state_rows": state_rows, "damage": damage, "noted": noted or {}}
        super().__init__(
            **frames,
            size=size,
            stopped=stopped,
            unsettled=unsettled,
            done_below=done_below,
            own=own,
            bootstrap=bootstrap,
            now_ms=now_ms,
            of_topics=of_topics,
            reasons=list(reasons),
            limits=list(limits),
        )
        self.states = list(states)


class OfCopies:
    """Members of `LogCopies`."""

    states: Sequence[dict[str, Any]] = ()


def read_states(found: Copies, preferred: Callable[[Place], Sequence[str]]) -> None:
    """Fill `found.states` from the first replica, in the order of `preferred`, that has records of a coordinator's log.

    It takes memory for each transaction.
    """
    held: dict[int, dict[str, list[dict[str, Any]]]] = {}
    for row in each_row(found.state_rows.orderBy("log", "offset")):
        state = {name: row[name] for name in STATES.columns if name not in STATES.added}
        held.setdefault(row["log"], {}).setdefault(row["broker"], []).append(state)
    found.states = []
    for log, of in held.items():
        brokers = of if found.own else preferred((COORDINATORS, log))
        found.states += next((of[broker] for broker in brokers if broker in of), [])


def judge_lanes(
    copies: LogCopies, states: States, batches: DataFrame, logs: Mapping[Place, Log], settled: Collection[Place]
) -> DataFrame:
    """Return the rows of `matching.match`, of which those with a tally have the kind `lane`."""
    matched = matching.match(logs_of(copies, states, batches, logs, settled))
    return matched.where("kind != 'producer'").replace("log", "lane", ["kind"])


@dataclass(frozen=True, kw_only=True)
class OpenSpans:
    """What open spans are judged by. `clocks` says whether the brokers' clocks can be relied on."""

    copies: LogCopies
    states: States
    batches: DataFrame
    settled: Collection[Place]
    logs: Mapping[Place, Log]
    clocks: bool

    @property
    def _logs(self) -> TransactionLogs:
        return logs_of(self.copies, self.states, self.batches, self.logs, self.settled)

    def facts(self, samples: Sequence[Sample]) -> list[Mapping[str, Any]]:
        """Return what is known of the producer of each span, and the times of the markers around it and at the end."""
        frame = self.states.producers
        mine = rows(frame.where(frame["producer_id"].isin([each["producer_id"] for each in samples])))
        producers = {row["producer_id"]: row.asDict() for row in mine}
        return [
            producers.get(span.sample["producer_id"], dict.fromkeys(frame.columns))
            | {name: span.sample[name] for name in ("topic", "partition", "producer_id", "offset")}
            | {
                "nth": nth,
                "after_ms": span.after_ms or None,
                "before_ms": span.before_ms or None,
                "end_ms": span.end_ms or None,
            }
            for nth, span in enumerate(open_spans.with_times(self._logs, samples))
        ]

    def fate(self, sample: Sample, facts: Mapping[str, Any]) -> Fate:
        """Call `open_spans.fate`."""
        return open_spans.fate(self._logs, _span(sample, facts), clocks_agree=self.clocks)

    def described(self, sample: Sample, facts: Mapping[str, Any]) -> Sample:
        """Call `open_spans.hung_sample`."""
        return open_spans.hung_sample(self._logs, _span(sample, facts))


def _span(sample: Sample, facts: Mapping[str, Any]) -> OpenSpan:
    producer = {**facts, "known_from": facts["known_from"] or facts["last_at"]}
    times = {name: facts[name] or 0 for name in ("after_ms", "before_ms", "end_ms")}
    return OpenSpan(sample={**sample, "producer": producer}, **times)


@dataclass(kw_only=True)
class Transactions:
    """What the markers show. `tally` has the fields of `matching.Tally`."""

    tally: dict[str, Any]
    findings: list[Finding] = field(default_factory=list)
    reasons: list[Reason] = field(default_factory=list)
    limits: list[Limit] = field(default_factory=list)

    @property
    def clocks(self) -> bool:
        """Whether the brokers' clocks agree, by all markers."""
        return matching.Tally(**self.tally).clocks_agree


def tally(lanes: DataFrame) -> Transactions:
    """Call `matching.tally`."""
    return Transactions(tally=asdict(matching.tally(lanes)))


def judge_transactions(lanes: DataFrame, done: Transactions, spans: OpenSpans) -> None:
    """Add what `findings.judge` returns to `done`."""
    found = findings.judge(spans._logs, lanes, matching.Tally(**done.tally))
    done.findings += found.findings
    done.reasons += found.reasons
    done.limits += found.limits


def save_audit(done: Audit, runs: Path, *, subject: str, command: str) -> Path:
    """Write an audit into a new folder below `runs`, and return the path of its report."""
    return AuditFolder(runs, subject=subject, command=command).report(done)


def save_examination(folder: Path, examination: Examination, judged: Results) -> Path:
    """Write an examination with its results and its report into a folder, and return the path of the report."""
    examining.write(folder, examination, judged)
    return report.write(folder)
