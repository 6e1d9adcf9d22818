"""Members that `Workers` and `Instances` had in release 0.2.0, and that their parts have now."""

from operator import attrgetter
from pathlib import Path
from types import ModuleType
from typing import Any

from onceproof.harness.context.processes import tail

# An old member → the member of a part that it stands for. Some of them were assigned to.
_FORWARDED = {
    "narrator": "tracker",
    "incarnation": "incarnations.number",
    **{name: f"incarnations.{name}" for name in ("of_stage", "start_other", "leave", "release", "replace")},
    **{name: f"processes.{name}" for name in ("preload", "finish_generator", "stop_observers")},
    **{name: f"processes.{name}" for name in ("schema_registry", "replay", "began_ms")},
}


class Tracking:
    """An old member of `TrackerThread`."""

    narrator = property(attrgetter("tracker"))


def extend_workers(module: ModuleType) -> None:
    """Give `Workers` its old members."""

    def go(self: Any, worker: int, stop: str, *, abort: bool = False) -> None:
        self.incarnations.process(worker).send("go", fault=stop, abort=abort)

    _extend(module.Workers)
    module.Workers.go = go


def extend_instances(module: ModuleType) -> None:
    """Give `Instances` its old members."""

    def go(self: Any, worker: int, stop: str, *, abort: bool = False) -> None:
        assert not abort  # an instance cannot be asked to
        self.proceed(worker, stop)

    _extend(module.Instances)
    module.Instances.go = go


def _extend(kind: Any) -> None:
    def pid(self: Any, worker: int) -> int:
        return int(self.incarnations.process(worker).pid)

    def log(self: Any, worker: int) -> Path:
        return Path(self.incarnations.process(worker).log)

    def said(self: Any, worker: int) -> str:
        return tail(log(self, worker))

    kind.pid, kind.log, kind.said = pid, log, said
    for name, path in _FORWARDED.items():
        setattr(kind, name, _forwarded(path))


def _forwarded(path: str) -> property:
    part, _, name = path.partition(".")
    return property(attrgetter(path), lambda self, value: setattr(getattr(self, part), name, value))
