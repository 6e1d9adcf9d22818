"""What a fault takes long to get is got before the load begins, with a cluster and processes that only note calls."""

from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any, NoReturn, cast

import pytest

from onceproof.harness.artifacts import jars
from onceproof.harness.base.errors import HarnessError
from onceproof.harness.context.failures import Failures
from onceproof.harness.context.visible_rows import VisibleRows
from onceproof.harness.model.pipelines.names import Names
from onceproof.harness.model.plans import plan
from onceproof.harness.model.scenarios.scenario import parse
from onceproof.run import ready, wire
from onceproof.run.run import Run

_RAW = {
    "name": "x",
    "about": "a test",
    "workload": {"name": "copy"},
    "faults": [
        {"name": "kill", "target": "broker-1", "at_s": 1},
        {"name": "upgrade", "to": "4.1.2", "at_s": 2},
        {"name": "upgrade", "to": "4.3.1", "at_s": 3},
    ],
}


class Noted:
    """An object whose methods note their names."""

    def __init__(self, calls: list[str]) -> None:
        self._calls = calls

    def __getattr__(self, name: str) -> Callable[..., None]:
        return lambda *_, **_options: self._calls.append(name)


class Standing(Run):
    """A run whose steps before the load only note that they were made, apart from that of the faults."""

    def __init__(self, calls: list[str]) -> None:
        self.plan = plan.make(parse(_RAW, where="test"), 1)
        self.names = Names(prefix="op-1", pipeline=self.plan.scenario.pipeline)
        everything = cast(Any, Noted(calls))
        self.progress = self.cluster = self.history = self._nemesis = self._monitor = self._ageing = everything
        self._writes = everything
        self.dependencies = cast(Any, SimpleNamespace(start=lambda: None, count_requests=lambda: None))
        processes = SimpleNamespace(
            preload=everything.preload, finish_generator=everything.finish_generator, replay=None
        )
        workers = {"start": everything.start, "send_load": everything.send_load}
        self.workers = cast(Any, SimpleNamespace(**workers, failures=everything, processes=processes))
        self._faults, self._backlog, self.before_load = True, False, lambda: None
        self._project, self.on_request = None, everything.on_request
        self.on_load = everything.on_load
        self.episodes = None
        self._operations = None
        self.context = SimpleNamespace(plan=self.plan, names=self.names, created=None, visible=VisibleRows())
        self.context.workers = SimpleNamespace(failures=Failures())
        self.folder, self._command = Path("/nowhere"), ""


@pytest.fixture(autouse=True)
def _nothing_else(monkeypatch: pytest.MonkeyPatch) -> None:
    for module, names in (
        (ready, ("describe", "make_topics", "await_workers", "learn_groups", "await_share_groups")),
        (wire, ("start",)),
    ):
        for name in names:
            monkeypatch.setattr(module, name, lambda *_, **_options: None)
    monkeypatch.setattr(Run, "_versions", lambda _: {})


def test_faults_are_prepared_before_the_first_inputs_are_sent(monkeypatch: pytest.MonkeyPatch) -> None:
    calls: list[str] = []
    monkeypatch.setattr(jars, "kafka", lambda version: calls.append(f"release {version}"))
    Standing(calls).work()
    prepared = [calls.index(f"release {version}") for version in ("4.1.2", "4.3.1")]
    assert max(prepared) < calls.index("start") < calls.index("send_load"), calls
    assert calls.count("send_load") == 1


def test_no_input_is_sent_if_a_fault_cannot_be_prepared(monkeypatch: pytest.MonkeyPatch) -> None:
    def fails(_version: str) -> NoReturn:
        raise HarnessError("there is no such release")

    calls: list[str] = []
    monkeypatch.setattr(jars, "kafka", fails)
    with pytest.raises(HarnessError, match="there is no such release"):
        Standing(calls).work()
    assert "send_load" not in calls and "start" not in calls
