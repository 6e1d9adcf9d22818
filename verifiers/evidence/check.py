"""Define a check: its name, its claim about a run, its needs, and the function that judges the run's tables.

    CHECK = Check(name="replicas", claim="all replicas of a partition hold the same batches", run=compare)

If a need of a check is not met, the result is `not judged` with the reason; such a check neither holds nor fails. A
check that ran reports how many records, transactions, batches or replicas it compared. If it compared nothing, its
result is `not judged` as well.

A check imports from here what its function gets and returns.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from onceproof.harness.base.text import counted
from onceproof.harness.record import manifest
from onceproof.harness.record.results import NOT_RECORDED, CheckResult, Finding, Limit, Reason, ReasonKind
from onceproof.harness.record.snapshot import COORDINATORS, OFFSETS
from onceproof.verifiers.evidence.findings import Sample, explained, finding, place, position, source, span, told
from onceproof.verifiers.evidence.tables import Tables
from onceproof.verifiers.spark.frames import rows

__all__ = [
    "AGGREGATE",
    "ALLOWED",
    "COMMITTED",
    "COORDINATORS_TOPIC",
    "COORDINATOR_LOG",
    "DECODED_REQUESTS",
    "HIDDEN_RECORDS",
    "IDENTITY",
    "INPUT_TOPIC",
    "INTERNAL_TOPICS",
    "IN_ORDER",
    "KNOWN_TRANSACTIONS",
    "LOG",
    "MODEL",
    "NUMBERED_EVENTS",
    "OBSERVER",
    "OFFSETS_TOPIC",
    "REQUESTS",
    "SOURCE_TOPIC",
    "TRANSACTIONAL",
    "TRANSACTION_STATE",
    "Check",
    "Finding",
    "Judged",
    "Limit",
    "Need",
    "Reason",
    "ReasonKind",
    "Sample",
    "Tables",
    "counted",
    "explained",
    "finding",
    "place",
    "position",
    "rows",
    "source",
    "span",
    "told",
]


_OR_NARROWER = '; with proof = "client-protocol" in [cluster], the run does not need it'
# The classes that are no anomalies under a weaker guarantee.
ALLOWED: Mapping[str, tuple[str, ...]] = {
    "exactly-once": (),
    "at-least-once": ("duplicate", "reset-reprocess"),
    "at-most-once": ("lost", "reset-skip"),
}


@dataclass(frozen=True, kw_only=True)
class Judged:
    """The outcome of a check: its findings, reasons why the verdict is `unknown`, and the number of things it compared.

    `compared` maps a unit in the plural, such as "outputs", to a number. `limits` says what it could not have found.
    If the check `heeds_guarantees`, it has already left out what the guarantee of each output allows.
    """

    compared: Mapping[str, int]
    findings: Sequence[Finding] = ()
    reasons: Sequence[Reason] = ()
    limits: Sequence[Limit] = ()
    heeds_guarantees: bool = False


@dataclass(frozen=True, kw_only=True)
class Need:
    """Something that a run may lack. `says` is the reason that a result gives: "not judged: …".

    If an `essential` need is not met, the verdict cannot be valid, since the claim applies to the run and was not
    judged. If another need is not met, the claim does not apply to the run, or the scenario did not ask for the check.

    `since` is the first version of the tables with this evidence. In older ones, the check is not judged, and the
    verdict rests on the others, as it did when the run was recorded.

    An `internal` need is one of Kafka's internals. The proof by the client protocol alone does without it.
    """

    says: str
    met: Callable[[Tables], bool]
    essential: bool = False
    since: int = 0
    internal: bool = False


@dataclass(frozen=True, kw_only=True)
class Check:
    """A check. `claim` is the statement that a finding refutes.

    It runs in the folders whose tables the file `index` describes. By default these are runs, and `run` gets `Tables`.
    If only `internal` needs are not met, it is not judged, but `by_presence` returns what can be found without them.
    """

    name: str
    claim: str
    run: Callable[[Any], Judged]
    needs: Sequence[Need] = field(default=())
    index: str = manifest.RUN
    by_presence: Callable[[Any], Sequence[Finding]] = lambda _: ()

    def judge(self, tables: Any) -> CheckResult:
        """Return the result for these tables, `not judged` if a need is not met. Raises whatever `run` raises."""
        for need in sorted(self.needs, key=lambda it: (it.essential, it.internal)):  # what does not apply is no gap
            if need.since and tables.version < need.since:
                return CheckResult(name=self.name, claim=self.claim, not_judged=NOT_RECORDED, not_recorded=True)
            if not need.met(tables):
                return self._without(need, tables)
        judged = self.run(tables)
        nothing = "" if any(judged.compared.values()) or judged.findings or judged.reasons else "nothing to compare"
        return self._result(tables, judged, nothing)

    def _without(self, need: Need, tables: Any) -> CheckResult:
        says = f"the check {self.name} was not judged: {need.says}"
        reason = Reason(kind="indeterminate", code="check-not-judged", says=says)
        if not (need.internal and tables.plan.scenario.cluster.bootstrap):
            return CheckResult(
                name=self.name, claim=self.claim, reasons=[reason] * need.essential, not_judged=need.says
            )
        found = Judged(compared={}, findings=self.by_presence(tables))
        if tables.snapshot.narrower:
            return self._result(
                tables, found, "the proof uses only the client protocol, without Kafka's internal topics"
            )
        return self._result(tables, replace(found, reasons=[replace(reason, says=says + _OR_NARROWER)]), need.says)

    def _result(self, tables: Any, judged: Judged, not_judged: str) -> CheckResult:
        guarantee = "exactly-once" if judged.heeds_guarantees else tables.guarantee
        allowed = [each for each in judged.findings if each.cls in ALLOWED[guarantee]]
        return CheckResult(
            name=self.name,
            claim=self.claim,
            findings=[each for each in judged.findings if each not in allowed],
            limits=[*judged.limits, *(Limit(says=f"{guarantee} allows {each.line}") for each in allowed)],
            reasons=judged.reasons,
            compared=dict(judged.compared),
            not_judged=not_judged,
        )


LOG = Need(
    says="the segments of this system's replicas cannot be read",
    met=lambda tables: (tables.folder / "tables" / "batches.parquet").exists(),
    essential=True,
)


def _of_topics(*topics: str) -> Need:
    says = f"it needs {' and '.join(topics)}, with the ACL Read on {'these Topics' if topics[1:] else 'that Topic'}"
    return Need(says=says, met=lambda tables: all(map(tables.has_read, topics)), essential=True, internal=True)


OFFSETS_TOPIC, COORDINATORS_TOPIC = _of_topics(OFFSETS), _of_topics(COORDINATORS)
INTERNAL_TOPICS = _of_topics(OFFSETS, COORDINATORS)
COORDINATOR_LOG = Need(
    says="the log of this system's transaction coordinators cannot be read",
    met=lambda tables: (tables.folder / "tables" / "states.parquet").exists(),
    essential=True,
    since=7,
)
NUMBERED_EVENTS = Need(
    says="the run was recorded by an older release, whose processes did not number their events, so a missing event "
    "cannot be detected",
    met=lambda _: True,
    since=7,
)
TRANSACTION_STATE = Need(
    says="this system does not report which transactions are open",
    met=lambda tables: tables.snapshot.open_transactions is not None,
    essential=True,
    internal=True,
)
INPUT_TOPIC = Need(
    says="the run used ledger mode, which does not read the input topic and trusts what the brokers acknowledged to "
    "the producer of the inputs",
    met=lambda tables: tables.full,
)
SOURCE_TOPIC = Need(says="no input is a topic", met=lambda tables: bool(tables.pipeline.input_topics))
AGGREGATE = Need(
    says="this pipeline has no aggregate",
    met=lambda tables: tables.pipeline.expectation.aggregate is not None,
)
COMMITTED = Need(
    says="offsets are not committed to a group",
    met=lambda tables: tables.pipeline.claim.commits_offsets,
)
IDENTITY = Need(
    says="the scenario does not say which input an output comes from",
    met=lambda tables: tables.pipeline.identified,
)
IN_ORDER = Need(
    says="the scenario says that outputs may be in any order",
    met=lambda tables: any(each.ordered for each in tables.pipeline.sinks if each.compared),
)
MODEL = Need(
    says="the scenario has no model",
    met=lambda tables: tables.pipeline.expectation.modelled or any(each.encoded for each in tables.pipeline.sinks),
)
TRANSACTIONAL = Need(
    says="this pipeline does not claim to use transactions",
    met=lambda tables: tables.pipeline.claim.transactional,
)
HIDDEN_RECORDS = Need(
    says="the scenario did not ask for the records that a read_committed reader does not see",
    met=lambda tables: tables.plan.scenario.collect.read_uncommitted,
)
REQUESTS = Need(
    says="the workers' Kafka requests were not recorded; set `requests = true` in `[collect]`",
    met=lambda tables: (tables.folder / "tables" / "requests.parquet").exists(),
)
DECODED_REQUESTS = Need(says="requests could not be decoded", met=lambda tables: not tables.undecodable, essential=True)
KNOWN_TRANSACTIONS = Need(
    says="the application's transactions are not known, because requests could not be decoded",
    met=lambda tables: tables.transactions_known,
    essential=True,
)
OBSERVER = Need(
    says="no live observer (onceproof's own consumer) read the outputs during the run",
    met=lambda tables: (
        tables.observed is not None
        or (tables.plan.scenario.workload.observer and bool(tables.pipeline.judged))
        or bool(tables.snapshot.tiered)
    ),
)
