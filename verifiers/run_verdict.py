"""A run as a `Subject`: its plan, history and pipeline, and what they add to the results of the checks.

A folder may come from anyone, so no Python file that it names is loaded. What a verdict needs of the workload is data
in the folder (`pipeline.json`), a fault by file has left what it saw in the history (`fault-witnessed`), and a check by
file runs only if the caller names it.
"""

from collections.abc import Sequence
from contextlib import ExitStack, suppress
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path

from onceproof.harness.base.errors import BadInput
from onceproof.harness.episodes import promises
from onceproof.harness.judge import expectation, power_failures, vacuity
from onceproof.harness.judge.expectation import RunOutcome
from onceproof.harness.migration import pipeline_file
from onceproof.harness.migration.run_folder import Evidence
from onceproof.harness.model import registry
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.record import long_history, snapshot
from onceproof.harness.record.events import KillAimed, RunDescribed
from onceproof.harness.record.results import (
    EXAMINED_MAX,
    OBSERVABLE,
    Cause,
    CheckResult,
    Finding,
    Lint,
    Mode,
    Proof,
    Reason,
    Results,
    decide,
    read,
)
from onceproof.verifiers import description_hints, levels, lints, run_summary, service_view, unsplit_calls
from onceproof.verifiers.causes.attribution import Attribution
from onceproof.verifiers.causes.catalogue import ADVICE, installed
from onceproof.verifiers.collect import summaries
from onceproof.verifiers.evidence import bug_path, sql_guard
from onceproof.verifiers.evidence.check import Check, Judged, Need
from onceproof.verifiers.evidence.tables import Tables, work
from onceproof.verifiers.spark import master as masters
from onceproof.verifiers.spark.session import let_go
from onceproof.verifiers.spark.time_limit import limit_s
from onceproof.verifiers.subject import Request, RunChecks

_OF_ANY_WORKLOAD = ("inputs", "replicas", "transactions")  # checks that do not depend on what a workload declares
_COUNTS = Check(
    name="counts",
    claim="the inputs, outputs and transactions of the run can be counted",
    run=lambda tables: Judged(compared=run_summary.counts(tables)),
)


class RunVerdict:
    """The verdict of a run's folder."""

    def __init__(self, request: Request) -> None:
        self._request = request
        self._plan = plan.read(request.folder / "plan.json")
        self._events = long_history.read(request.folder / "history.jsonl")
        self._troubles = run_summary.recorded_reasons(self._events)
        self._reasons: list[Reason] = []  # of the tables, and of no single check
        self._counts: dict[str, int] = {}
        self._mode: Mode = "full"
        self._proof: Proof = "full"
        self._pipeline: Pipeline | None = None
        self._classes: list[dict[str, str]] = []
        self._lints: dict[str, list[Lint]] = {}
        self._unreached: list[str] | None = None
        self._retold: list[object] = []  # the samples of findings that stay in their checks: others tell their events

    def check(self, checks: Sequence[Check], run: RunChecks) -> list[CheckResult]:
        """Run the checks, count the inputs, outputs and transactions, and find the causes; for each service apart."""
        asked, folder, scenario = self._request, self._request.folder, self._plan.scenario
        parent = folder if masters.elsewhere(asked.master) else None
        with Evidence(folder, workload=asked.workload, parent=parent) as evidence, ExitStack() as views:
            pipeline = pipeline_file.read(evidence.path)  # damage is refused before Spark starts
            if pipeline.divided and asked.at is not None:
                raise BadInput(
                    f"{folder}: this run has several services, so it cannot be judged in remote storage; allowed: "
                    "`onceproof verify` on a local folder, without --storage"
                )
            uri = None if asked.at is None or evidence.migrated else asked.at.uri
            spark = asked.spark(
                records=work(asdict(snapshot.read(evidence.path).rows)), uri=uri or str(evidence.path.absolute())
            )
            made = None if evidence.migrated else summaries.taken(folder)
            listed = max(asked.samples_max, EXAMINED_MAX if power_failures.unprotected(self._events) else 0)
            open_ = partial(Tables, spark=spark, planned=self._plan, samples_max=listed)
            whole = open_(evidence.path, events=self._events, look=asked.look, at=uri, summaries=made)
            if pipeline.divided and asked.look and scenario.collect.read_uncommitted:
                asked.look()
            paths = [
                views.enter_context(service_view.view(folder, it, parent=parent))
                for it in pipeline.parts
                if it.service_name
            ]
            parts = [open_(each, events=long_history.read(each / "history.jsonl")) for each in paths] or [whole]
            self._reasons, self._mode, self._pipeline = [*whole.undecodable], whole.snapshot.mode, whole.pipeline
            self._proof = "client-protocol" if whole.snapshot.narrower else "full"
            if not evidence.workload_known:
                checks = [_without_workload(check) for check in checks]
                self._reasons.append(_workload_needed(scenario.workload.name))
            limit, checked = limit_s(sum(asdict(whole.snapshot.rows).values())), {}
            try:
                for tables in parts:
                    sql_guard.require_queries(spark, tables.pipeline, tables.folder)
                    # What is kept is known by the folder's files, which a migrated workload or a view is none of.
                    checked[tables] = run(checks, tables, limit_s=limit, resumable=tables.folder == folder.resolve())
                [counted] = run([_COUNTS], whole, limit_s=limit)
                if scenario.bug and scenario.bug.reached:
                    [reached] = run([bug_path.check_of(scenario.bug)], whole, limit_s=limit)
                    self._unreached = bug_path.unseen(reached)
                    self._reasons += reached.reasons
                explained = {it.pipeline.service_name: self._explained(it, checked[it]) for it in parts}
            finally:
                with suppress(Exception):  # the session may have died, and then the checks have reported it
                    let_go(spark)
            self._counts = dict(counted.compared)
            summaries.forget(made)
            results = service_view.joined(explained)
        for each in (it for it in results if OBSERVABLE in it.compared):
            self._counts["observable_inputs"] = each.compared[OBSERVABLE]
        return results + [counted] * bool(counted.reasons) + _left_out(scenario.checks, asked.checks)

    def _explained(self, tables: Tables, checked: list[CheckResult]) -> list[CheckResult]:
        """Return the results of a pipeline or of one service with their causes, and note its lints and its levels."""
        if tables.recreated:
            checked = list(map(tables.recreated.with_real_offsets, checked))
        checked, unsplit = unsplit_calls.weighed(tables.folder, checked, troubled=bool(self._troubles))
        self._reasons[:0] = unsplit
        causes, planned = Attribution(tables), self._plan
        checked = description_hints.added(tables, list(map(causes.of_check, checked)))
        every = [each for check in checked for each in check.findings]
        self._retold += [each.samples for each in every if causes.is_retold(each, every)]
        self._troubles = [each if each.cause else causes.of_reason(each) for each in self._troubles]
        self._classes.append(levels.by_class(tables.pipeline, checked, internals=not tables.snapshot.unread))
        found = lints.of_run(
            tables.folder if tables.pipeline.service_name else self._request.folder,
            tables.pipeline,
            faults=bool(planned.faults),
            events=tables.events,
            waived=planned.scenario.lints.waive,
            ahead={(each.process, each.sent_at) for each in causes.commits_ahead()},
        )
        self._lints |= {} if found is None else {tables.pipeline.service_name: found}
        return checked

    def conclude(self, checked: Sequence[CheckResult], damage: Sequence[Reason]) -> Results:
        """Return the results, with what the history shows and what the scenario expects."""
        planned, events, declared = self._plan, self._events, self._pipeline
        reasons = [*damage, *self._reasons, *(reason for check in checked for reason in check.reasons)]
        run = events.first(RunDescribed)
        versions = {**(run.versions if run else {}), **run_summary.libraries(events)}
        reasons += vacuity.vacuous(planned, events) + self._troubles + run_summary.other_client(versions)
        kept = _causes_of_absent_packages(self._request.folder)
        reasons = [replace(each, cause=each.cause or kept.get(each.line)) for each in reasons]
        reasons.sort(key=lambda each: not each.cause)
        if self._counts.get("outputs") == 0:
            reasons.append(
                Reason(kind="vacuous", code="no-output", says="no output was written, so no output could be checked")
            )
        told = (finding for check in checked for finding in check.findings if finding.samples not in self._retold)
        findings = [replace(each, cause=each.cause or kept.get(each.line)) for each in told]
        word = decide(findings, reasons)
        came = RunOutcome(
            word=word, findings=findings, reasons=reasons, events=events, versions=versions, unreached=self._unreached
        )
        met, bug = expectation.judge(planned.scenario, came), planned.scenario.bug
        return Results(
            name=planned.scenario.name,
            seed=planned.seed,
            command=run.command if run else "onceproof",
            verdict=word,
            as_expected=met.met,
            expectation=met.says,
            findings=findings,
            reasons=reasons,
            checks=list(checked),
            counts=self._counts,
            versions=versions,
            mode=self._mode,
            proof=self._proof,
            level=2 if declared is None else declared.level,
            classes=levels.of_all(self._classes),
            lints=service_view.named(self._lints) if self._lints else None,
            issue=bug.issue if bug else "",
            result=met.result,
            guarantee="exactly-once" if declared is None else declared.guarantee,
            guarantees={} if declared is None else differing_guarantees(planned.scenario, declared),
            reference=declared is not None and declared.expectation.reference,
            not_aimed={each.fault: each.missed for each in events.of(KillAimed) if each.missed},
        ).abridged(self._request.samples_max)


def differing_guarantees(scenario: Scenario, pipeline: Pipeline) -> dict[str, str]:
    """Return the guarantee of each output that is compared; nothing if all have that of the pipeline."""
    if scenario.app is None:
        return {}
    of_services = {sink: service.guarantee for service in pipeline.divided for sink in service.sinks}
    promised = promises.of_scenario(scenario, pipeline)
    compared = (name for name, output in scenario.outputs.items() if not output.internal)
    guarantees: dict[str, str] = {name: of_services.get(name) or promised.guarantee(name) for name in compared}
    return {} if set(guarantees.values()) == {pipeline.guarantee} else guarantees


def _causes_of_absent_packages(folder: Path) -> dict[str, Cause]:
    """Return the last verdict's causes that cannot be sought here, by the lines of their findings without them."""
    try:
        last = read(folder / "results.json")
    except BadInput:  # this is the first verdict, or the one that replaces a damaged file
        return {}
    known = {*ADVICE, *(each.name for each in installed())}
    told: list[Finding | Reason] = [*last.findings, *last.reasons]
    return {replace(it, cause=None).line: it.cause for it in told if it.cause and it.cause.name not in known}


def _without_workload(check: Check) -> Check:
    unknown = Need(says="the run's workload is not known, because its Python code was not loaded", met=lambda _: False)
    return check if check.name in _OF_ANY_WORKLOAD else replace(check, needs=(unknown,))


def _workload_needed(name: str) -> Reason:
    remedy = "`onceproof verify --workload FILE.py:NAME` loads it"
    return Reason(
        kind="indeterminate",
        code="workload-missing",
        says=f"the outputs were not judged: the folder lacks the workload {name}, the Python code that says which "
        f"outputs are expected; {remedy}",
    )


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
