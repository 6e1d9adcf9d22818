"""The sweep in a battery: its scenario, what its run has covered, and the plans under load that it makes needless."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from onceproof.harness.model.plans.cases import Case, Keys
from onceproof.harness.record.campaign import Coverage
from onceproof.harness.record.events import SweepEnded, TrialEnded
from onceproof.harness.record.history import Events
from onceproof.harness.record.results import Results


def with_keys(case: Case, keys: Keys) -> Case:
    """Return the plan of the sweep with further keys of its fault."""
    return replace(case, faults=[case.faults[0] | keys])


def coverage_of(plan: str, events: Events, earlier: Coverage | None) -> Coverage | None:
    """Return what the run of a plan has covered, together with the `earlier` ones of a battery that is resumed."""
    ended = events.first(SweepEnded)
    if ended is None:
        return earlier
    earlier = earlier or Coverage()
    tried = list(dict.fromkeys([*earlier.tried, *ended.tried]))
    missed = {name: reason for name, reason in earlier.untried.items() if name not in earlier.left_for_time}
    return Coverage(
        plan=plan,
        tried=tried,
        untried={name: reason for name, reason in (missed | ended.untried).items() if name not in tried},
        left_for_time=[name for name in ended.left_for_time if name not in tried],
        swept=earlier.swept if missed else ended.swept,
    )


def failed_trial(results: Results, events: Events) -> TrialEnded | None:
    """Return the trial behind the result of a run; None if there is none."""
    samples = (sample for finding in results.findings for sample in finding.samples)
    episode = next((sample["trial"]["episode"] for sample in samples if "trial" in sample), None)
    ended = events.of(TrialEnded) if results.verdict != "valid" else []
    of_findings = (event for event in ended if episode in event.episodes)
    return next(of_findings, None) or next((event for event in ended if event.differs), None)


def needless(cases: Sequence[Case], swept: Mapping[str, str]) -> Iterator[tuple[Case, str]]:
    """Yield the plans that can find little beside the sweep, each with the reason. `swept` is as in `Coverage`."""
    kept: dict[tuple[str, str], str] = {}
    for case in cases:
        server = swept.get(case.subject) or (case.subject if case.subject in swept.values() else "")
        if not server or case.skipped or case.beside_sweep == "each":
            continue
        if case.beside_sweep == "none":
            yield case, f"the sweep has already put this plan's fault at each write to {case.subject}"
            continue
        kind = case.id.partition(":")[0]
        first = kept.setdefault((kind, server if case.beside_sweep == "each-server" else ""), case.id)
        if first != case.id:
            why = f"the sweep has hit each write to {case.subject}, and the plan {first} tests the same under load"
            yield case, why
