"""When a run could not have shown what it claims, from the plan and the history alone."""

from typing import Any

import pytest

from onceproof.harness.judge.vacuity import must_commit_under, vacuous
from onceproof.harness.model.plans.plan import make
from onceproof.harness.model.scenarios.scenario import parse
from onceproof.harness.record.events import (
    Began,
    Event,
    Exited,
    FaultBegins,
    FaultHealed,
    FaultInjected,
    FaultMissed,
    FaultTarget,
    LinksBroken,
    Outcome,
    PowerLost,
    Stalled,
    Started,
)
from onceproof.harness.record.history import Events

_SCENARIO: dict[str, Any] = {
    "name": "x",
    "about": "x",
    "workload": {"name": "copy"},
    "faults": [{"name": "partition", "target": "worker-0", "mode": "cut", "at_s": 5, "lasts_s": 2}],
}
_FAULT = "0-partition"


def _at(at: float, kind: type[Event], source: str = "nemesis", **keys: Any) -> Event:
    return kind.model_validate({"at": at, "source": source, **keys})


def _committed(at: float, worker: int) -> Event:
    told = {"type": "ok", "transaction": 1, "sources": {}, "records": 1, "incarnation": 1, "n": 1, "t": at}
    return _at(at, Outcome, f"worker-{worker}", **told)


def _says(*more: Event, **tables: Any) -> list[str]:
    """The reasons of a run in which a worker's links were cut, with these events besides."""
    whole = [
        _at(0, Started, "worker-0", incarnation=1, pid=1),
        _committed(1, 0),
        _at(5.0, FaultBegins, fault=_FAULT, name="partition", open_transactions=[]),
        _at(5.1, FaultTarget, fault=_FAULT, role="worker-0"),
        _at(5.2, LinksBroken, fault=_FAULT, already=0, broken=3, of=3),
        _at(5.3, FaultInjected, fault=_FAULT, name="partition"),
        _at(7.3, FaultHealed, fault=_FAULT, name="partition"),
        _committed(8, 1),
        *more,
    ]
    planned = make(parse(_SCENARIO | tables, where="test"), 1)
    return [each.says for each in vacuous(planned, Events(sorted(whole, key=lambda each: each.at)))]


def test_a_run_that_shows_what_it_claims() -> None:
    assert _says() == []


@pytest.mark.parametrize(
    ("event", "says"),
    [
        (_at(4, Exited, "worker-0", incarnation=1, code=-9), "worker-0 was not running when it was injected"),
        (_at(6, Exited, "worker-0", incarnation=1, code=-9), ""),
        (_at(7.4, FaultMissed, fault=_FAULT, reason="nobody came"), "it was cut short: nobody came"),
    ],
)
def test_a_fault_that_met_nobody_or_was_cut_short(event: Event, says: str) -> None:
    assert _says(event) == ([f"fault {_FAULT}: {says}"] if says else [])


def test_a_worker_that_was_started_again_runs() -> None:
    again = _at(4.5, Started, "worker-0", incarnation=2, pid=2)
    assert _says(_at(4, Exited, "worker-0", incarnation=1, code=-9), again) == []


def test_an_instance_that_was_started_again_works_once_it_has_begun_a_transaction() -> None:
    restart = _at(3, Exited, "worker-0", incarnation=1, code=0), _at(4, Started, "worker-0", incarnation=2, pid=2)
    began = _at(4.5, Began, "worker-0", incarnation=2, transaction=2, n=1, t=4.5)
    app = {"command": ["copy"]}
    assert _says(*restart, app=app) == [f"fault {_FAULT}: worker-0 had not committed any transaction before it"]
    assert _says(*restart, began, app=app) == []


def test_an_application_need_not_commit_while_a_fault_lasts() -> None:
    faults = [_SCENARIO["faults"][0] | {"lasts_s": 5}]
    assert _says(faults=faults) == [f"fault {_FAULT}: no transaction was committed while it lasted"]
    assert _says(faults=faults, app={"command": ["copy"]}) == []


@pytest.mark.parametrize(("brokers", "wanted"), [(1, True), (2, False), (3, False)])
def test_nothing_can_be_committed_while_most_brokers_have_no_power(brokers, wanted):
    fault = {"name": "power-failure", "target": "broker-1", "brokers": brokers, "at_s": 1}
    planned = make(parse(_SCENARIO | {"faults": [fault]}, where="test"), 1)
    assert must_commit_under(planned.faults[0], planned, Events()) == wanted


@pytest.mark.parametrize(
    ("unprotected", "stalls", "is_vacuous"),
    [(["__consumer_offsets/2"], True, False), ([], True, True), (["__consumer_offsets/2"], False, True)],
)
def test_a_group_that_a_power_failure_has_blocked_need_not_commit_again(unprotected, stalls, is_vacuous):
    fault, name = "0-power-failure", "power-failure"
    planned = make(parse(_SCENARIO | {"faults": [{"name": name, "target": "broker-1", "at_s": 1}]}, where="test"), 1)
    events = [
        _committed(1, 0),
        _at(2, PowerLost, fault=fault, brokers=[1], lost=[], unprotected=unprotected, eligible_leaders=True),
        _at(3, FaultInjected, fault=fault, name=name),
        _at(4, FaultHealed, fault=fault, name=name),
        *[_at(99, Stalled, reason="waited for lag 0")] * stalls,
    ]
    says = [each.says for each in vacuous(planned, Events(events))]
    assert any("no transaction was committed after" in each for each in says) == is_vacuous
