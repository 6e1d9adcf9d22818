"""What a run leaves that ends before its verdict: an event in its history, and results that are `unknown`."""

import time
from collections.abc import Callable, Mapping, Sequence

from onceproof.harness.base.errors import UndecodableRecord, WorkloadError, code_of
from onceproof.harness.context.dependencies.guard import UndeclaredServer
from onceproof.harness.model.plans.plan import Plan
from onceproof.harness.record.events import HarnessFailed, Interrupted, WorkloadFailed
from onceproof.harness.record.results import Mode, Reason, ReasonKind, Results
from onceproof.run.description_watch import Contradicted

Failed = Interrupted | WorkloadFailed | HarnessFailed


def reason(error: BaseException, crashes: Sequence[str], redact: Callable[[str], str]) -> Reason:
    """Return why a run has no verdict: `interrupted`, `workload-error`, `indeterminate` or `harness-error`.

    `crashes` are those of its processes, and `redact` hides secrets.
    """
    kind: ReasonKind
    if isinstance(error, KeyboardInterrupt):
        kind, code, says = "interrupted", "interrupted", "the run was interrupted before its verdict"
    elif isinstance(error, Contradicted | UndeclaredServer):
        kind, code, says = "workload-error", "wrong-description", redact(str(error))
    elif isinstance(error, WorkloadError):
        kind, code, says = "workload-error", "workload-failed", redact(str(error))
    elif isinstance(error, UndecodableRecord):
        kind, code, says = "indeterminate", "undecodable-record", str(error)
    else:
        kind, code = "harness-error", code_of(error)
        says = redact("; ".join([f"{type(error).__name__}: {error}", *crashes]))
    now, seen = time.monotonic(), HarnessFailed.of(error, says)
    return Reason(
        kind=kind, says=says, code=code, partitions=tuple(seen.partitions), first_at=seen.since or now, last_at=now
    )


def event(why: Reason) -> Failed:
    """Return the event that says so."""
    kinds: Mapping[str, type[Failed]] = {"interrupted": Interrupted, "workload-error": WorkloadFailed}
    kind = kinds.get(why.kind, HarnessFailed)
    return kind(reason=why.says, code=why.code, partitions=list(why.partitions), since=why.first_at)


def results(plan: Plan, why: Reason, *, command: str, versions: dict[str, str], mode: Mode) -> Results:
    """Return the results of such a run."""
    return Results(
        name=plan.scenario.name,
        seed=plan.seed,
        command=command,
        verdict="unknown",
        as_expected=False,
        expectation="the run ended early with an error",
        findings=[],
        reasons=[why],
        checks=[],
        counts={},
        versions=versions,
        mode=mode,
    )
