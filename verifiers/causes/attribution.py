"""Attach a cause to each finding, stall and crash loop that the evidence of its run explains.

Each symptom of a finding goes to the first mistake that explains it, and the mistake with the most inputs is the cause.
Its sentence tells one episode, and then how much of the finding the mistake explains: of all its inputs where the
tables give exactly as many as the check has counted, and otherwise of its samples.

Most mistakes need outputs that name their inputs, or a range of inputs that a replay of the model has found. Those of
deploys, services and windows do not. With an intermediate topic, mistakes that compare offsets with outputs are not
named. Only a store's history shows who wrote a row, and when; other causes rest on the times of offset commits,
Fetches, faults and exits. `results.json` keeps each cause's advice, so it is shown without the package that added it.
"""

import logging
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cached_property, partial
from math import isfinite
from typing import TypeVar

from onceproof.harness.base.errors import in_a_line
from onceproof.harness.judge.power_failures import PowerFailures
from onceproof.harness.migration import old_sentences
from onceproof.harness.record.events import Stalled
from onceproof.harness.record.results import Cause, CheckResult, Finding, Reason
from onceproof.verifiers.causes import ahead, replay_words, symptoms
from onceproof.verifiers.causes.catalogue import MISTAKES, installed
from onceproof.verifiers.causes.clients import Batch, Commit
from onceproof.verifiers.causes.mistake import Episode, Mistake
from onceproof.verifiers.causes.run import Run, share
from onceproof.verifiers.causes.store_log import Repeat
from onceproof.verifiers.causes.symptoms import Gap, Misplaced, Surplus
from onceproof.verifiers.evidence.facts import Facts

RECORDS_MAX = 2_000_000  # inputs, and outputs
REQUESTS_MAX = 500_000
SYMPTOMS_MAX = 1_000  # of a finding with more, only the samples are examined
Symptom = Surplus | Gap | Misplaced | Repeat
T = TypeVar("T")
_log = logging.getLogger(__name__)


class Attribution:
    """The causes in one run. Nothing is read before there is something to explain.

    No method raises an exception: an error is logged, and what was to be explained is returned as it is.
    """

    def __init__(self, facts: Facts) -> None:
        self._facts = facts
        self._power_failures = PowerFailures(facts.folder, facts.plan, facts.pipeline, facts.events)

    def of_check(self, check: CheckResult) -> CheckResult:
        """Return the result of a check with the causes of its findings."""
        return replace(check, findings=list(map(self.of_finding, check.findings))) if check.findings else check

    def of_finding(self, finding: Finding) -> Finding:
        """Return a finding with its cause."""
        if finding.cause is None and (limited := self._power_failures.explained(finding)):
            return limited
        if finding.cause is not None or not any(finding.cls in each.explains for each in _mistakes()):
            return finding
        return replace(finding, cause=self._guarded(finding.cls, lambda run: _of_finding(run, finding)))

    def of_reason(self, reason: Reason) -> Reason:
        """Return a reason with its cause, if it is a `workload-error` or the first wait that ended as `stalled`."""
        stall = self._facts.events.first(Stalled)
        if reason.kind == "workload-error":
            return replace(reason, cause=self._guarded(reason.kind, lambda run: _first(run, lambda m: m.crash(run))))
        if reason.kind == "stalled" and stall and (reason.last_at == stall.at or old_sentences.repeats(reason, stall)):
            return replace(reason, cause=self._guarded(reason.kind, lambda run: _first(run, lambda m: m.stall(run))))
        return reason

    def is_retold(self, finding: Finding, others: Sequence[Finding]) -> bool:
        """Return whether a finding has only repeated commits whose rows are a `duplicate` among `others` as well."""
        of_commits = not finding.unlisted and all("first_commit" in each for each in finding.samples)
        if not of_commits or not any(each.cls == "duplicate" and each.surplus for each in others):
            return False
        return bool(self._guarded(finding.cls, lambda run: _rows_show(run, finding)))

    def commits_ahead(self) -> list[Commit]:
        """Return the commits of the lint `commit-ahead`."""
        found = self._guarded("commits", ahead.commits) if ahead.applies(self._facts) else None
        return found or []

    def _guarded(self, what: str, explain: Callable[[Run], T]) -> T | None:
        try:
            return None if self._run is None else explain(self._run)
        except Exception as error:  # no verdict depends on a cause
            _log.warning("the cause of %s was not determined: %s", what, in_a_line(error))
            return None

    @cached_property
    def _run(self) -> Run | None:
        facts, sizes = self._facts, self._facts.snapshot.rows
        recorded = (facts.folder / "tables" / f"{name}.parquet" for name in ("requests", "batches", "commits"))
        # The requests do not say to which of two topics of the same name an offset belongs.
        if facts.undecodable or facts.recreated or not all(each.exists() for each in recorded):
            return None
        if max(facts.sizes("inputs", "outputs").values()) > RECORDS_MAX or sizes.requests > REQUESTS_MAX:
            _log.warning("causes are not sought in more than %d records or %d requests", RECORDS_MAX, REQUESTS_MAX)
            return None
        return Run(facts)


def _rows_show(run: Run, finding: Finding) -> bool:
    """A commit may be repeated more than once, and the files of a surplus name only its first repetition."""
    return {each.first for each in run.repeats(finding.samples)} <= {first for first, _ in run.repeated}


def _mistakes() -> list[Mistake]:
    """Return all mistakes in the order in which they are asked."""
    return sorted([*MISTAKES, *installed()], key=lambda each: each.precedence)


def _first(run: Run, explain: Callable[[Mistake], Episode | None], cls: str = "") -> Cause | None:
    """Return the first mistake that has an episode, among those of a class. One that fails is not asked again."""
    for each in (it for it in _mistakes() if it.name not in run.failed_mistakes and (not cls or cls in it.explains)):
        try:
            if episode := explain(each):
                return _cause(each, episode)
        except (Exception, SystemExit) as error:  # it may be of another package
            _log.warning("whether %s is a cause was not determined: %s", each.name, in_a_line(error))
            run.failed_mistakes.add(each.name)
    return None


def _cause(mistake: Mistake, episode: Episode) -> Cause:
    """Convert every value, so that results.json can be written and read whatever another package has returned."""
    times = list(filter(isfinite, map(float, episode.times)))
    return Cause(
        name=mistake.name,
        says=str(episode.says),
        workers=sorted({int(each.worker) for each in episode.processes}),
        first_at=min(times, default=None),
        last_at=max(times, default=None),
        advice=str(episode.advice or mistake.advice),
    )


def _of_finding(run: Run, finding: Finding) -> Cause | None:
    as_a_whole = _first(run, lambda it: it.finding(run, finding), finding.cls)
    found = None if as_a_whole else _of_symptoms(run, finding, *_symptoms(run, finding)) or _of_ranges(run, finding)
    return found or _first(run, lambda it: it.finding(run, finding) or it.otherwise(run, finding), finding.cls)


def _of_ranges(run: Run, finding: Finding) -> Cause | None:
    """Return the mistake behind the inputs that a replay has found dropped or repeated."""
    if not finding.ranges or finding.cls != "wrong-aggregate":  # the outputs of other classes name their inputs
        return None
    if (name := run.facts.role(finding.samples[0]["topic"])) not in run.pipeline.compared:
        return None
    sink = run.pipeline.sink(name)
    found = list(symptoms.of_ranges(run.facts, run.log, replace(sink, least=1), finding.ranges))
    cause = _of_symptoms(run.with_symptoms(found), finding, [(each, each.inputs) for each in found], True)
    return cause and replace(cause, says=f"{cause.says} {replay_words.says(run, finding)}")


def _of_symptoms(run: Run, finding: Finding, weighted: Sequence[tuple[Symptom, int]], whole: bool) -> Cause | None:
    explained: dict[str, list[tuple[Cause, int]]] = {}
    for symptom, weight in weighted:
        if cause := _of_symptom(run, symptom):
            explained.setdefault(cause.name, []).append((cause, weight))
    if not explained:
        return None
    found = max(explained.values(), key=lambda each: sum(weight for _, weight in each))
    cause, count = found[0][0], sum(weight for _, weight in found)
    if whole:
        alone, extent = count == finding.inputs and len(found) == 1, f"{share(count, finding.inputs or 0)} inputs"
    else:
        alone, extent = count == finding.count == 1, f"{share(count, len(finding.samples))} samples"
    is_partial = count < ((finding.inputs or 0) if whole else len(finding.samples))
    return (
        cause if alone else replace(cause, says=f"{cause.says} This mistake explains {extent}.", is_partial=is_partial)
    )


def _symptoms(run: Run, finding: Finding) -> tuple[Sequence[tuple[Symptom, int]], bool]:
    """Return the symptoms of a finding, those of its samples first, and whether these are all of the finding.

    Each has its number of inputs if they are, and otherwise its number of samples.
    """
    if finding.cls not in ("duplicate", "lost", *symptoms.BY_SAMPLE):
        return [], False
    is_of_requests = any("request" in sample for sample in finding.samples)
    if finding.cls == "lost" and is_of_requests:  # a request has no offset to skip
        return [], False
    if any("commit" in each for each in finding.samples):
        return [(each, 1) for each in run.repeats(finding.samples)], False
    if finding.cls in symptoms.BY_SAMPLE:
        found = (symptoms.misplaced(run.facts, run.log, each) for each in finding.samples)
        return [(each, 1) for each in found if each], False
    candidates: Sequence[Surplus | Gap] = run.surpluses if finding.cls == "duplicate" else run.gaps
    sampled: dict[Surplus | Gap, int] = {}
    for place in filter(None, (symptoms.input_of(run.facts, each) for each in finding.samples)):
        if (symptom := next((each for each in candidates if each.has(*place)), None)) is not None:
            sampled[symptom] = sampled.get(symptom, 0) + 1
    same = sum(sampled.values()) == len(finding.samples) and sum(each.inputs for each in candidates) == finding.inputs
    if not same or len(candidates) > SYMPTOMS_MAX:
        return list(sampled.items()), False
    return [(each, each.inputs) for each in dict.fromkeys([*sampled, *candidates])], True


def _requests(symptom: Symptom) -> Sequence[Batch | Commit | None]:
    if isinstance(symptom, Surplus):
        return symptom.copies
    if isinstance(symptom, Repeat):
        return ()
    return [symptom.commit] if isinstance(symptom, Gap) else [symptom.batch, symptom.commit]


def _follows_a_late_request(run: Run, symptom: Symptom) -> bool:
    """Return whether a late EndTxn, marker or TxnOffsetCommit explains it, which is no mistake of the application."""
    return (
        any(each and each.transaction and each.transaction.overruled for each in _requests(symptom))
        or (isinstance(symptom, Gap) and run.is_overruled(symptom))
        or (isinstance(symptom, Surplus) and run.is_moved_back(symptom))
    )


def _of_symptom(run: Run, symptom: Symptom) -> Cause | None:
    if _follows_a_late_request(run, symptom):
        return None
    repeat = run.repeat_behind(symptom) if isinstance(symptom, Surplus) else None
    return _first(run, partial(_episode, run, repeat or symptom))


def _episode(run: Run, symptom: Symptom, mistake: Mistake) -> Episode | None:
    if isinstance(symptom, Repeat):
        return mistake.repeat(run, symptom)
    if run.pipeline.claim.acknowledges and not mistake.share_groups:
        return None
    if isinstance(symptom, Surplus):
        return (mistake.surplus if symptom.copies else mistake.rows)(run, symptom)
    return mistake.gap(run, symptom) if isinstance(symptom, Gap) else mistake.misplaced(run, symptom)
