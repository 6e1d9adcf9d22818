"""The plans of a battery in shared runs: which of them share, with which others, and in what order.

Commits of stores come first, then the plans that spare the brokers, and then the rest. Among these, the likely ones
lead, and those that take long follow the others. Tombstones, null keys and poison records come last, since they may
crash the application for good. A plan with a first commit or a compaction can only begin a run.

Of the commits of a store, a quick battery tries only `before-successor`, `unanswered` and `kill-after`. It restarts a
killed instance after 0.3 s, and removes a paused one from its group without waiting for its session.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace
from math import inf

from onceproof.harness.model.plans import capabilities, plan
from onceproof.harness.model.plans.cases import Case
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.model.spec import FAULTS_MAX
from onceproof.harness.record.campaign import Outcome
from onceproof.suite.campaigns.shared_runs.trials import needs_fresh_start

_RECOVERY_S, _RUN_S = 2.5, 25.0  # estimates: after a fault, and all else of a run
_LONG_S = 20.0
_RATE_MAX = 300  # inputs a second; with more, each fault leaves a backlog that takes longer than the fault
_FAULTS_MAX_S = 400.0  # in one run, whose load ends after 900 s


def load(scenario: Scenario) -> dict[str, int]:
    """Return the keys of `[workload]` that slow the load of a shared run down. Inputs with own rates stay in step."""
    work = scenario.workload
    if work.records_per_s <= _RATE_MAX or any(each.records_per_s for each in scenario.loads.values()):
        return {}
    return {"records_per_s": _RATE_MAX, "records": max(1, work.records * _RATE_MAX // work.records_per_s)}


def load_to_repeat(scenario: Scenario, failed: Collection[Outcome]) -> dict[str, int]:
    """Return those keys for a run that repeats failed plans, with as many inputs as it took to damage episodes.

    A mistake may have needed so many of them, and not the fault.
    """
    if not all(outcome.inputs for outcome in failed):
        return load(scenario)
    return load(scenario) | {"records": max(outcome.inputs for outcome in failed)}


def drawn(case: Case, scenario: Scenario, seed: int) -> Case:
    """Return a plan with the faults that its scenario draws under a seed, if it draws any."""
    if scenario.random is None:
        return case
    faults = [each.spec.model_dump(mode="json", exclude_unset=True) for each in plan.make(scenario, seed).faults]
    return replace(case, faults=faults)


def quick(case: Case) -> Case | None:
    """Return a plan as a quick battery tries it; None if that leaves it out."""
    if case.quick is None or hits_brokers(case) or (needs_fresh_start(case) and not case.sweeps):
        return None
    faults = [keys | (case.quick if nth == 0 else {}) for nth, keys in enumerate(case.faults)]
    return replace(case, faults=faults, waits_s=0 if case.quick.get("skip_session") else case.waits_s)


def hits_brokers(case: Case) -> bool:
    """Return whether a plan hits a node of Kafka, or may draw a fault that does."""
    of_nodes = (each for each in case.specs if capabilities.of_nodes(capabilities.needed(each)))
    return "random" in case.tables or any(getattr(each, "target", "") != "database" for each in of_nodes)


def groups(waiting: Sequence[Case], jobs: int) -> list[list[Case]]:
    """Return the plans of up to `jobs` next runs, which take about equally long, and keep the order of the plans.

    Those whose turn is first come by themselves, and those whose turn is last in one run. Faults of brokers allow no
    neighbours: they wait until the others are decided, unless runs have no neighbours anyway.
    """
    waiting = [each for each in waiting if each.turn == "first"] or waiting
    chosen = sorted(waiting, key=_place)
    if jobs > 1 and (of_lanes := [each for each in chosen if not hits_brokers(each)]):
        chosen = of_lanes
        jobs = max(1, min(jobs, int(seconds(chosen) / _RUN_S)))
    else:
        jobs = 1
    runs: list[list[Case]] = [[] for _ in range(jobs)]
    longest_first = sorted(chosen, key=lambda each: (each.turn != "last", -seconds([each])))
    for each in longest_first if jobs > 1 else chosen:
        run = runs[-1] if each.turn == "last" else min(runs, key=seconds)
        if seconds(run) < _FAULTS_MAX_S and sum(len(one.faults) for one in (*run, each)) <= FAULTS_MAX:
            run.append(each)
    return [sorted(run, key=chosen.index) for run in runs if run]


def _place(case: Case) -> tuple[bool, bool, float, bool]:
    estimate_s = seconds([case])
    return case.turn == "last", hits_brokers(case), estimate_s if case.is_likely else inf, estimate_s > _LONG_S


def seconds(cases: Sequence[Case]) -> float:
    """Return an estimate of how long these plans take, one after the other."""
    lasts_s = (max((float(keys.get("lasts_s", 0)) for keys in case.faults), default=0.0) for case in cases)
    return sum(lasts_s) + sum(_RECOVERY_S + case.waits_s for case in cases)
