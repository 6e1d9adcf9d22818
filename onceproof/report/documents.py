"""The documents that commands write with `--json`: one dataclass for each, from which the reference is generated.

onceproof run … --json runs.json        a list of JudgedRun
onceproof verify RUN --json -           one JudgedRun, on standard output
onceproof soak … --json soak.json       SoakDocument
onceproof matrix … --json cells.json    a list of Cell (`onceproof/suite/campaigns/matrix/cell.py`)
onceproof audit … --json audit.json     AuditDocument
onceproof reconcile … --json found.json ReconciliationDocument
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from pydantic import ConfigDict

from onceproof.harness.record.balance import Balance, Incident, Items, Lag, PartitionTotal
from onceproof.harness.record.examination import Window
from onceproof.harness.record.results import Finding, Limit, Reason, Results, Verdict

SCHEMA_VERSION = 1
_CONFIG = ConfigDict(extra="forbid")


@dataclass(frozen=True, kw_only=True)
class JudgedRun:
    """A run with its verdict.

    - `folder`: the run's folder.
    - `report`: the path of the run's report. It is empty if no report was written.
    - `results`: the content of the run's results.json.
    - `seconds`: how many seconds each phase of the run took. It is empty if the run was only judged again.
    - `schema_version`: the version of this document.
    """

    __pydantic_config__ = _CONFIG
    folder: str
    report: str
    results: Results
    seconds: dict[str, float] = field(default_factory=dict)
    schema_version: int = SCHEMA_VERSION


@dataclass(frozen=True, kw_only=True)
class Recognition:
    """One problem of a run, classified as a hunt would do it. `verify --known-bugs` lists them under the key
    `recognised`.

    - `signature`: the name of a known bug or limit, or the signature of the first symptom.
    - `kind`: `known bug`, `documented limit`, `new` or `undecided`.
    - `says`: a sentence that describes the first symptom.
    - `symptoms`: the signature of each symptom, with the number of records or occurrences that belong to this result.
    """

    __pydantic_config__ = _CONFIG
    signature: str
    kind: str
    says: str
    symptoms: dict[str, int]


@dataclass(frozen=True, kw_only=True)
class SoakDocument:
    """A soak.

    - `valid`: the number of valid runs.
    - `unknown`: the number of unknown runs.
    - `invalid`: the number of invalid runs.
    - `bound`: an upper bound on the probability that a run violates the guarantee, with 95% confidence. It is null if a
      run was invalid, or if none was valid.
    - `held`: whether the soak passed: no run and no audit of a run's logs was invalid, and at most one run in ten was
      unknown.
    - `runs`: an entry for each run, as in soak.json.
    - `skipped`: the scenarios that could not be run on this machine, each with the reason.
    - `schema_version`: the version of this document.
    """

    __pydantic_config__ = _CONFIG
    valid: int
    unknown: int
    invalid: int
    bound: float | None
    held: bool
    runs: Sequence[dict[str, Any]]
    skipped: dict[str, str] = field(default_factory=dict)
    schema_version: int = 2


@dataclass(frozen=True, kw_only=True)
class AuditDocument:
    """The result of an audit.

    - `verdict`: valid, unknown or invalid.
    - `findings`: the findings, each with its topic, partition and offset.
    - `reasons`: why the audit is not valid although nothing was found.
    - `compared`: how many batches, transactions and so on were compared.
    - `ids`: an entry for each transactional id.
    - `limits`: what lies outside the audited range, or could not be decided.
    - `window`: the range of times and offsets that the verdict covers.
    - `schema_version`: the version of this document.
    """

    __pydantic_config__ = _CONFIG
    verdict: Verdict
    findings: Sequence[Finding]
    reasons: Sequence[Reason]
    compared: dict[str, int]
    ids: Sequence[dict[str, Any]]
    limits: Sequence[Limit] = ()
    window: Window = field(default_factory=Window)
    schema_version: int = 5


@dataclass(frozen=True, kw_only=True)
class ReconciliationDocument:
    """The result of a reconciliation.

    - `folder`: the folder of the reconciliation, which has a Parquet table for each class of finding.
    - `report`: the path of the report.
    - `results`: the content of results.json.
    - `window`: the range of inputs that the verdict covers.
    - `balances`: a balance for each output.
    - `incidents`: the findings, grouped by time.
    - `lags`: the inputs that are still waiting for their outputs, for each input partition.
    - `totals`: the offsets of each partition, against which the balances were checked.
    - `items`: with `--state`, the items of the ledger by class. Otherwise it is empty.
    - `schema_version`: the version of this document.
    """

    __pydantic_config__ = _CONFIG
    folder: str
    report: str
    results: Results
    window: Window
    balances: Sequence[Balance] = ()
    incidents: Sequence[Incident] = ()
    lags: Sequence[Lag] = ()
    totals: Sequence[PartitionTotal] = ()
    items: Sequence[Items] = ()
    schema_version: int = 4
