"""The cells of an exploration: the cases that faults supply for what a run has sent, and pairs of them.

A cell hits the first instance of each stage. If that sends the request only when it starts or joins, it is restarted by
SIGTERM. Only outputs that the run without faults has written have cells. In a pair, the second fault is armed as soon
as the first has fired; if it fires only after the recovery, the pair is not reached.

If a group assigns the partitions and there are no stages, cells that inject an answer run with one instance. With
several, each restart would be a rebalance too, and the cell would be blamed for what goes wrong in it.
"""

import itertools
import random
from collections.abc import Container, Iterator, Sequence

from onceproof.harness.model import registry
from onceproof.harness.model.plans import sent
from onceproof.harness.model.plans.cases import Case, Observed, supplied
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.record import apis
from onceproof.harness.record.exploration import OTHER_FAULTS, Cell
from onceproof.harness.record.requests import Request
from onceproof.suite.campaigns.shared_runs.trials import needs_fresh_start


def observed(scenario: Scenario, requests: Sequence[Request], written: Sequence[str]) -> Observed:
    """Return what a run with these requests, and with records in these outputs, has shown."""
    pipeline = scenario.pipeline
    stages = [pipeline.stage_of(each).name for each in range(scenario.workload.workers)]
    of_workers = {stages.index(name): sent.learn(requests, stages.index(name)) for name in stages}
    members = {each.worker for each in requests if each.api == apis.SHARE_FETCH}
    return Observed(pipeline=pipeline, written=written, sent=of_workers, share_members=members)


def new(scenario: Scenario, seen: Observed, known: Container[str] = ()) -> Iterator[Cell]:
    """Yield the cells of one fault that fit a scenario, but for those with `known` ids."""
    for case in supplied(scenario, seen, "explore"):
        if case.id not in known and case.suits and not (case.skipped or case.alone or case.refusal(scenario)):
            request, _, answer = case.id.partition(":")
            if not answer or "battery" in case.tried_by:  # its id is no place in the map
                request, answer = OTHER_FAULTS, case.id
            faults = list(case.faults)
            yield Cell(id=case.id, request=request, answer=answer, faults=faults, one_instance=case.one_instance)


def case_of(cell: Cell) -> Case:
    """Return a cell as it is run."""
    return Case(id=cell.id, faults=cell.faults, one_instance=cell.one_instance)


def rank(cell: Cell) -> int:
    """Return how late a cell is tried when only the first finding is wanted: what reaches the application is early."""
    keys = cell.faults[0]
    if keys.get("until_given_up") or keys.get("answer") == "MESSAGE_TOO_LARGE" or "output" in keys:
        return 0
    if keys.get("phase") in ("fetched", "after-commit"):
        return 1
    return 3 if "provoke" in keys or keys.get("effect") == "late" or needs_fresh_start(case_of(cell)) else 2


def pairs(cells: Sequence[Cell], seed: int) -> Iterator[Cell]:
    """Yield the pairs of safe cells that are not among `cells`, in an order that the seed decides.

    The second fault is one whose request the recovery from the first is likely to send.
    """
    safe = [each for each in cells if each.status in ("safe", "crashed") and len(each.faults) == 1]
    safe = [each for each in safe if _can_be_paired(each)]
    slow = ("timed-out", "outage", "slow")
    quick = [each for each in safe if each.faults[0].get("effect") != "late" and each.answer not in slow]
    known = {each.id for each in cells}
    found = [both for both in itertools.product(quick, repeat=2) if _follows(*both)]
    random.Random(f"pairs {seed}").shuffle(found)
    for first, second in found:
        if (name := f"{first.id}+{second.id}") not in known:
            keys = {key: value for key, value in second.faults[0].items() if key != "provoke"}
            faults, single = [{**first.faults[0], "recover": False}, keys], first.one_instance and second.one_instance
            yield Cell(id=name, request=first.id, answer=second.id, faults=faults, one_instance=single)


def _can_be_paired(cell: Cell) -> bool:
    """Return whether the fault of a cell hits a worker at its next chance, and knows when that has recovered."""
    return registry.fault(cell.faults[0]["name"]).params.awaits_recovery and not needs_fresh_start(case_of(cell))


def _follows(first: Cell, second: Cell) -> bool:
    one, other = first.faults[0], second.faults[0]
    if one.get("target") != other.get("target") or other.get("api") in ("Fetch", "Heartbeat", "LeaveGroup"):
        return False
    restarts = first.status == "crashed" or one.get("action") in ("SIGKILL", "SIGTERM")
    rejoins = restarts or "action" in one or one.get("answer") in ("unknown-member", "rebalancing")
    if other.get("api") in ("InitProducerId", "FindCoordinator"):
        return restarts
    return rejoins or "provoke" not in other
