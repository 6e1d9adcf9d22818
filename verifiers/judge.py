"""Judge the folder of a run, an audit or a reconciliation: from its sealed tables to its verdict.

The folders of the last two have only tables, and one check. A run's has a plan and a history too.

No cluster is needed, and judging the same folder again gives the same results. If the process is killed, the next one
takes the results of the checks that were done (`result_cache`). Every check runs, whatever the other checks find. A
check that raises an exception makes the verdict `unknown: harness-error`, never `valid`. A folder whose files differ
from its manifest has the same verdict, and no check runs on it.

A folder may come from anyone, so no Python file that it names is loaded. What a verdict needs of the workload is data
in the folder (`pipeline.json`), a fault by file has left what it saw in the history (`fault-witnessed`), and a check by
file runs only if the caller names it.
"""

import logging
import re
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import asdict, dataclass, field, replace
from functools import partial
from pathlib import Path

from onceproof.harness.base import files
from onceproof.harness.base.errors import BadInput, in_a_line
from onceproof.harness.base.memory import collector_paused
from onceproof.harness.judge import expectation, vacuity
from onceproof.harness.judge.expectation import RunOutcome
from onceproof.harness.migration import pipeline_file
from onceproof.harness.migration.run_folder import Evidence
from onceproof.harness.model import plan, registry
from onceproof.harness.model.pipeline import Pipeline
from onceproof.harness.record import long_history, manifest, snapshot
from onceproof.harness.record.events import RunDescribed
from onceproof.harness.record.examination import Examination, Window
from onceproof.harness.record.results import SAMPLES_MAX, CheckResult, Mode, Reason, Results, decide
from onceproof.verifiers import examining, levels, lints, run_summary
from onceproof.verifiers.audit import audit
from onceproof.verifiers.audit import folder as audit_folder
from onceproof.verifiers.causes.attribution import Attribution
from onceproof.verifiers.causes.clients import Commit
from onceproof.verifiers.collect import summaries
from onceproof.verifiers.evidence import sql_guard
from onceproof.verifiers.evidence.check import Check, Need
from onceproof.verifiers.evidence.tables import Tables, work
from onceproof.verifiers.reconcile import evidence as reconciliation_evidence
from onceproof.verifiers.reconcile import snapshot as reconciliation_snapshot
from onceproof.verifiers.reconcile import verdict as reconciliation
from onceproof.verifiers.result_cache import ResultCache
from onceproof.verifiers.spark import executors, reading
from onceproof.verifiers.spark import master as masters
from onceproof.verifiers.spark.session import killed_when_interrupted, let_go, session
from onceproof.verifiers.spark.storage import Storage
from onceproof.verifiers.spark.time_limit import Overdue, Watch, limit_s

_CHECKS_AT_ONCE = 3
_OF_ANY_WORKLOAD = ("inputs", "replicas", "transactions")  # checks that do not depend on what a workload declares
_PATTERN = re.compile(r"[*?\[\]{}\\]")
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
        raise BadInput(f"{where}: Spark takes a path with one of *?[]{{}}\\ for a pattern; allowed: one without")
    files.replaceable(folder / "results.json")
    if (of_audit := manifest.of_audit(folder)) or manifest.of_reconciliation(folder):
        if checks or workload:
            whose = "an audit's" if of_audit else "a reconciliation's"
            raise BadInput(f"{folder}: {whose} folder; --check and --workload are allowed with that of a run")
        return (_of_audit if of_audit else _of_reconciliation)(folder, master, say, at)
    planned, events = plan.read(folder / "plan.json"), long_history.read(folder / "history.jsonl")
    damage = _damage(folder)
    ahead: list[Commit] = []
    kept, checked, troubles = None, _Checked(reasons=damage), run_summary.recorded_reasons(events)
    if not damage:  # damaged tables prove nothing
        kept = ResultCache(folder)
        with Evidence(folder, workload=workload, parent=folder if masters.elsewhere(master) else None) as evidence:
            pipeline_file.read(evidence.path)  # damage is refused before Spark starts
            spark = session(master, records=work(asdict(snapshot.read(evidence.path).rows)))
            uri = None if at is None or evidence.migrated else at.uri
            made = None if evidence.migrated else summaries.taken(folder)
            tables = Tables(
                evidence.path, spark, planned, events, look=look, at=uri, samples_max=samples_max, summaries=made
            )
            if masters.elsewhere(master):
                executors.check_run(spark, tables.at("manifest.json"), folder / "manifest.json")
            if not evidence.workload_known:
                added = [_without_workload(check) for check in added]
            # What is kept is known by the folder's files, and the workload of a migrated one is in none of them.
            checked = _check(tables, added, None if evidence.migrated else kept, say)
            summaries.forget(made)
            if tables.recreated:
                checked.results = list(map(tables.recreated.with_real_offsets, checked.results))
            causes = Attribution(tables)
            checked.results = list(map(causes.of_check, checked.results))
            troubles = list(map(causes.of_reason, troubles))
            ahead = causes.commits_ahead()
            checked.results += _left_out(planned.scenario.checks, checks)
            if not evidence.workload_known:
                checked.reasons.append(_workload_needed(planned.scenario.workload.name))
        if at is not None:
            at.check_unchanged()
    judged, counts, declared = checked.results, checked.counts, checked.pipeline
    reasons = [*checked.reasons, *(reason for check in judged for reason in check.reasons)]
    run = events.first(RunDescribed)
    versions = {**(run.versions if run else {}), **run_summary.libraries(events)}
    reasons += vacuity.vacuous(planned, events) + troubles + run_summary.other_client(versions)
    reasons.sort(key=lambda each: not each.cause)
    if counts.get("outputs") == 0:
        reasons.append(Reason(kind="vacuous", code="no-output", says="no output was written"))
    findings = [finding for check in judged for finding in check.findings]
    word = decide(findings, reasons)
    came = RunOutcome(word=word, findings=findings, reasons=reasons, events=events, versions=versions)
    met, bug = expectation.judge(planned.scenario, came), planned.scenario.bug
    results = Results(
        name=planned.scenario.name,
        seed=planned.seed,
        command=run.command if run else "onceproof",
        verdict=word,
        as_expected=met.met,
        expectation=met.says,
        findings=findings,
        reasons=reasons,
        checks=judged,
        counts=counts,
        versions=versions,
        mode=checked.mode,
        level=2 if declared is None else declared.level,
        classes={} if declared is None else levels.by_class(declared, judged),
        lints=None
        if declared is None
        else lints.of_run(
            folder,
            declared,
            faults=bool(planned.faults),
            events=events,
            waived=planned.scenario.lints.waive,
            ahead={(each.process, each.sent_at) for each in ahead},
        ),
        issue=bug.issue if bug else "",
        result=met.result,
        guarantee="exactly-once" if declared is None else declared.guarantee,
        reference=declared is not None and declared.expectation.reference,
    )
    results.abridged().write(folder / "results.json")
    manifest.seal_results(folder)
    if kept is not None and not any(each.kind == "harness-error" for check in judged for each in check.reasons):
        kept.forget()  # otherwise Spark's process may have ended, and the next verdict need not judge all of it again
    return results


def _damage(folder: Path) -> list[Reason]:
    return [
        Reason(kind="harness-error", code="damaged-folder", says=f"damaged: {each}") for each in manifest.damage(folder)
    ]


def _of_audit(folder: Path, master: str, say: Callable[[str], None] | None, at: Storage | None) -> Results:
    found, done = audit_folder.snapshot(folder), audit.Audit(reasons=_damage(folder))
    if not done.reasons:
        where = str(folder.absolute()) if at is None else at.uri
        copies = audit_folder.read(folder, found, partial(session, master), at=where)
        spark, limit = copies.batches.sparkSession, limit_s(0, read_bytes=copies.size)
        if masters.elsewhere(master):
            executors.check_run(spark, f"{where}/manifest.json", folder / "manifest.json")
        done = examining.in_spark("audit", partial(audit.audit, copies), spark, limit_s=limit, say=say)
        if at is not None:
            at.check_unchanged()
    return write_audit(done, folder, subject=found.subject, command=found.command)


def _of_reconciliation(folder: Path, master: str, say: Callable[[str], None] | None, at: Storage | None) -> Results:
    found, offered = reconciliation_snapshot.read(folder), reconciliation_evidence.taken(folder)
    check = CheckResult(name="reconciliation", claim=reconciliation.CLAIM, reasons=_damage(folder))
    examined = Examination(kind="reconciliation", subject=found.subject, window=Window())
    if not check.reasons:
        records, where = found.records, str(folder.absolute()) if at is None else at.uri
        spark = offered.spark if offered else session(master, records=records)
        if not offered:
            reconciliation_evidence.adapt(spark, records)
        if masters.elsewhere(master):
            executors.check_run(spark, f"{where}/manifest.json", folder / "manifest.json")
        work = partial(reconciliation.judge, offered or reconciliation_evidence.Evidence(spark, found, folder, where))
        check, examined = examining.in_spark("reconciliation", work, spark, limit_s=limit_s(records), say=say)
        if at is not None:
            at.check_unchanged()
    results = examining.results(check, level=1 + bool(found.model), command=found.command, guarantee=found.guarantee)
    examining.write(folder, examined, results)
    return results


def write_audit(done: audit.Audit, folder: Path, *, subject: str, command: str) -> Results:
    """Write the outcome of an audit into a folder, and return its results."""
    outcome = {name: getattr(done, name) for name in ("findings", "reasons", "compared", "limits")}
    results = examining.results(CheckResult(name="audit", claim=audit.CLAIM, **outcome), level=0, command=command)
    examining.write(folder, Examination(kind="audit", subject=subject, window=done.window, ids=done.ids), results)
    return results


@dataclass(kw_only=True)
class _Checked:
    """What the tables show. `reasons` are those that belong to no single check."""

    reasons: list[Reason]
    results: list[CheckResult] = field(default_factory=list)
    counts: dict[str, int] = field(default_factory=dict)
    mode: Mode = "full"
    pipeline: Pipeline | None = None


def _check(
    tables: Tables, checks: Sequence[Check], kept: ResultCache | None, say: Callable[[str], None] | None
) -> _Checked:
    """Run the checks, and count the inputs, outputs and transactions."""
    checked = _Checked(reasons=[*tables.undecodable], mode=tables.snapshot.mode, pipeline=tables.pipeline)
    limit = limit_s(sum(asdict(tables.snapshot.rows).values()))
    try:
        sql_guard.require_queries(tables.spark, tables.pipeline, tables.folder)
        with Watch(tables.spark, limit_s=limit) as watch, reading.told(tables.spark, say):
            checked.results = in_threads(lambda check: _guarded(check, tables, watch, kept), checks)
            if kept is not None and kept.resumed:
                _log.info("took the results of %d checks from a verdict that was interrupted", kept.resumed)
            try:
                checked.counts = watch.run("the counts", lambda: run_summary.counts(tables))
            except Exception as error:
                claim = "the inputs, outputs and transactions of the run can be counted"
                checked.results.append(_failed("counts", claim, error))
    finally:
        with suppress(Exception):  # the session may have died, and then the checks have reported it
            let_go(tables.spark)
    return checked


def _without_workload(check: Check) -> Check:
    unknown = Need(says="the run's workload is not known", met=lambda _: False)
    return check if check.name in _OF_ANY_WORKLOAD else replace(check, needs=(unknown,))


def _workload_needed(name: str) -> Reason:
    remedy = "`onceproof verify --workload FILE.py:NAME` loads it"
    return Reason(
        kind="indeterminate",
        code="workload-missing",
        says=f"the outputs were not judged: the folder lacks the workload {name}; {remedy}",
    )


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


def _guarded(check: Check, tables: Tables, watch: Watch, kept: ResultCache | None) -> CheckResult:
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


def _left_out(wanted: Sequence[str], given: Sequence[str]) -> list[CheckResult]:
    """Return a result for each check that the scenario names and that did not run, because the caller did not name it.

    A folder that has moved names another path, so a check is known by its file's name and its attribute.
    """
    names = {*registry.names("check"), *(Path(name).name for name in given)}
    says = "its code is not part of the run folder; `onceproof verify --check FILE.py:NAME` loads and runs it"
    return [
        CheckResult(
            name=name,
            claim="a check of the scenario",
            reasons=[
                Reason(kind="indeterminate", code="check-not-judged", says=f"the check {name} was not judged: {says}")
            ],
            not_judged=says,
        )
        for name in wanted
        if name not in names and Path(name).name not in names
    ]


def _failed(name: str, claim: str, error: BaseException) -> CheckResult:
    reason = Reason(kind="harness-error", code="check-failed", says=f"check {name} failed: {in_a_line(error)}")
    return CheckResult(name=name, claim=claim, reasons=[reason])
