"""The check `audit`, and the folder of an audit as its `Subject`."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from pyspark.sql import SparkSession

from onceproof.harness.record import manifest
from onceproof.harness.record.examination import Examination, Window
from onceproof.harness.record.results import CheckResult, Reason, Results
from onceproof.verifiers import examining
from onceproof.verifiers.audit import audit, folder
from onceproof.verifiers.audit.copies import LogCopies
from onceproof.verifiers.evidence.check import Check, Judged
from onceproof.verifiers.spark.time_limit import limit_s
from onceproof.verifiers.subject import Request, RunChecks


@dataclass(kw_only=True)
class _Logs:
    """What the check reads, and where it leaves its outcome."""

    spark: SparkSession
    copies: LogCopies
    guarantee: str = "exactly-once"
    done: audit.Audit | None = None


def _judge(logs: _Logs) -> Judged:
    done = logs.done = audit.audit(logs.copies)
    return Judged(compared=done.compared, findings=done.findings, reasons=done.reasons, limits=done.limits)


CHECK = Check(name="audit", claim=audit.CLAIM, run=_judge, index=manifest.AUDIT)


class AuditVerdict:
    """The verdict of an audit's folder."""

    def __init__(self, request: Request) -> None:
        self._request, self._found = request, folder.snapshot(request.folder)
        self._done: audit.Audit | None = None

    def check(self, checks: Sequence[Check], run: RunChecks) -> list[CheckResult]:
        """Have the logs judged. Raises BadInput when a table is damaged."""
        copies = folder.read(self._request.folder, self._found, self._request.spark, at=self._request.uri)
        logs = _Logs(spark=copies.batches.sparkSession, copies=copies)
        checked = run(checks, logs, limit_s=limit_s(0, read_bytes=copies.size))
        self._done = logs.done
        return checked

    def conclude(self, checked: Sequence[CheckResult], damage: Sequence[Reason]) -> Results:
        """Write the examination, and return the results."""
        window, ids = (self._done.window, self._done.ids) if self._done else (Window(), [])
        Examination(kind="audit", subject=self._found.subject, window=window, ids=ids).write(self._request.folder)
        [check] = checked or [CheckResult(name=CHECK.name, claim=CHECK.claim, reasons=damage)]
        return examining.results(check, level=0, command=self._found.command)


def write_outcome(done: audit.Audit, target: Path, *, subject: str, command: str) -> Results:
    """Write the outcome of an audit into a folder that has no tables, and return its results."""
    outcome = {name: getattr(done, name) for name in ("findings", "reasons", "compared", "limits")}
    results = examining.results(CheckResult(name=CHECK.name, claim=CHECK.claim, **outcome), level=0, command=command)
    examining.write(target, Examination(kind="audit", subject=subject, window=done.window, ids=done.ids), results)
    return results
