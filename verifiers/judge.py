"""Judge a sealed folder: run each check whose tables are there, and write the results.

No cluster is needed, and judging the same folder again gives the same results. Every check runs, whatever the other
checks find. A check that raises an exception makes the verdict `unknown: harness-error`, never `valid`. A folder whose
files differ from its manifest has the same verdict, and no check runs on it.
"""

import logging
import re
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from onceproof.harness.base import files
from onceproof.harness.base.errors import BadInput, HarnessError, in_a_line
from onceproof.harness.base.memory import collector_paused
from onceproof.harness.model import registry
from onceproof.harness.record import manifest
from onceproof.harness.record.results import SAMPLES_MAX, CheckResult, Reason, Results
from onceproof.verifiers.audit import check as audit
from onceproof.verifiers.evidence.check import Check
from onceproof.verifiers.reconcile import check as reconciliation
from onceproof.verifiers.result_cache import ResultCache
from onceproof.verifiers.run_verdict import RunVerdict
from onceproof.verifiers.spark import reading
from onceproof.verifiers.spark.session import killed_when_interrupted
from onceproof.verifiers.spark.storage import Storage
from onceproof.verifiers.spark.time_limit import Overdue, Watch
from onceproof.verifiers.subject import Request, Subject

_UNFINISHED = ("check-failed", "check-overdue")  # the codes of the reason of a check that has come to no result
_CHECKS_AT_ONCE = 3
_PATTERN = re.compile(r"[*?\[\]{}\\]")
# By the file that describes its tables.
_SUBJECTS: Mapping[str, Callable[[Request], Subject]] = {
    manifest.RUN: RunVerdict,
    manifest.AUDIT: audit.AuditVerdict,
    manifest.RECONCILIATION: reconciliation.ReconciliationVerdict,
}
_log = logging.getLogger(__name__)


@collector_paused()  # `let_go` collects what the verdict leaves
def judge(
    folder: Path,
    *,
    master: str = "local[*]",
    look: Callable[[], None] | None = None,
    checks: Sequence[str] = (),
    say: Callable[[str], None] | None = None,
    at: Storage | None = None,
    workload: str | None = None,
    samples_max: int = SAMPLES_MAX,
) -> Results:
    """Judge a folder and write its results.json.

    `say` is told how many records have been read, every two seconds; a check may read the same records again. `look`
    reads the records that a read_committed reader does not see. It is called at most once, when a finding asks for
    these records. `checks` names checks to run in addition to the registered ones, as FILE.py:NAME. `at` has a copy of
    the folder, if Spark's executors do not share its path. `workload` is the FILE.py:NAME of the workload of a run of
    release 1034e51, which did not record it. The findings that are returned have up to `samples_max` samples;
    results.json has the first ten.

    Raises BadInput when the folder is not a run's folder, is damaged in a way that the manifest does not show, or has
    no tables, HarnessError when executors cannot read the folder, or its copy changes meanwhile, and OSError when the
    results cannot be written; earlier results then stay whole.
    """
    added = all_checks(checks)
    if not (folder / "tables").is_dir():
        raise BadInput(
            f"{folder}: no tables/ in this folder; the run ended before its tables were collected, or this is not a "
            "run's folder"
        )
    if _PATTERN.search(where := str(folder) if at is None else at.uri):
        raise BadInput(
            f"{where}: Spark treats a path that contains one of *?[]{{}}\\ as a pattern; allowed: a path without "
            "these characters"
        )
    files.replaceable(folder / "results.json")
    index = manifest.index(folder)
    if index != manifest.RUN and (checks or workload):
        raise BadInput(
            f"{folder}: the folder has no plan.json; --check and --workload are allowed only with the folder of a run"
        )
    asked = Request(
        folder=folder,
        master=master,
        look=look,
        checks=checks,
        say=say,
        at=at,
        workload=workload,
        samples_max=samples_max,
    )
    subject, runner = _SUBJECTS[index](asked), _Runner(asked)
    damage = [
        Reason(kind="harness-error", code="damaged-folder", says=f"damaged: {each}") for each in manifest.damage(folder)
    ]
    checked: list[CheckResult] = []
    if not damage:  # damaged tables prove nothing
        checked = subject.check(
            [each for each in (*added, audit.CHECK, reconciliation.CHECK) if each.index == index], runner
        )
        if at is not None:
            at.check_unchanged()
    results = subject.conclude(checked, damage)
    results.abridged().write(folder / "results.json")
    manifest.seal_results(folder)
    if runner.kept and not any(each.kind == "harness-error" for check in checked for each in check.reasons):
        runner.kept.forget()  # otherwise Spark's process may have ended, and the next verdict need not judge all again
    return results


class _Runner:
    """`RunChecks` for a folder. `kept` has the results of the checks that are resumable."""

    def __init__(self, request: Request) -> None:
        self._request = request
        self.kept: ResultCache | None = None

    def __call__(
        self, checks: Sequence[Check], tables: Any, *, limit_s: float, resumable: bool = False
    ) -> list[CheckResult]:
        kept = ResultCache(self._request.folder) if resumable else None
        self.kept = kept or self.kept
        watch = Watch(tables.spark, limit_s=limit_s, again=len(checks) > 1)
        with watch, reading.told(tables.spark, self._request.say):
            results = in_threads(lambda check: _guarded(check, tables, watch, kept), checks)
        if kept is not None and kept.resumed:
            _log.info("reusing the results of %d checks from an interrupted verdict", kept.resumed)
        return results


def require_finished(results: Results) -> None:
    """Raise HarnessError if a check has failed, or has taken too long."""
    for each in results.reasons:
        if each.code in _UNFINISHED:
            raise HarnessError(each.says)


def all_checks(more: Sequence[str] = ()) -> list[Check]:
    """Return every registered check, and the checks in `more`, each named as FILE.py:NAME.

    Raises BadInput when one of them is not a Check.
    """
    names = [*registry.names("check"), *more]
    return list({name: registry.of_class("check", name, Check) for name in names}.values())


def in_threads(ask: Callable[[Check], CheckResult], checks: Sequence[Check]) -> list[CheckResult]:
    """Return the results of `ask` for each check, in the order of `checks`.

    A few checks run at the same time, since Spark plans each query on a single core.
    """
    with ThreadPoolExecutor(_CHECKS_AT_ONCE) as threads, killed_when_interrupted():
        return list(threads.map(ask, checks))


def _guarded(check: Check, tables: Any, watch: Watch, kept: ResultCache | None) -> CheckResult:
    if kept is not None and (before := kept.of(check)) is not None:
        return before
    try:
        result = watch.run(f"the check {check.name}", lambda: check.judge(tables))
        return result if kept is None else kept.keep(check, result)
    except Overdue as error:
        says = f"the check {check.name} was not judged: {error}"
        reason = Reason(kind="indeterminate", code="check-overdue", says=says)
        return CheckResult(name=check.name, claim=check.claim, reasons=[reason], not_judged=str(error))
    except (Exception, SystemExit) as error:  # the verdict must not be valid, whatever the error is
        return _failed(check.name, check.claim, error)


def _failed(name: str, claim: str, error: BaseException) -> CheckResult:
    reason = Reason(kind="harness-error", code="check-failed", says=f"check {name} failed: {in_a_line(error)}")
    return CheckResult(name=name, claim=claim, reasons=[reason])
