"""The types that a workload file of release 1034e51 imports from `harness.protocols`, and its own workloads."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import asdict, dataclass, fields
from functools import cache

from onceproof.harness.migration import workloads_1034e51
from onceproof.harness.model import workload
from onceproof.harness.model.workload import CONTENT, Aggregate, Claim, Output, Source, State, one_on_each

__all__ = ["CONTENT", "Aggregate", "Output", "Source", "State", "Wiring", "Workload", "one_on_each"]


@dataclass(frozen=True, kw_only=True)
class Wiring:
    """`workload.Wiring`, with `names` for `transactional_id_scope`."""

    transactional: bool = True
    idempotent: bool = True
    position: str = "in-transaction"
    seek_back: bool = True
    names: str = "worker"
    generation: bool = True
    assignment: str = "group"
    each_topic: bool = False
    isolation: str = "read_committed"


@dataclass(frozen=True, kw_only=True)
class Workload:
    """`workload.Workload`, with `via` for `intermediate_topic`. It claims what its wiring does; `rows` is not used."""

    name: str
    about: str
    expected: str
    transform: Callable[[Source], Iterable[Output]] | None = None
    topics: tuple[str, ...] = ("output",)
    via: str = ""
    wiring: Wiring = Wiring()
    identity: str = CONTENT
    state: Callable[[], State] | None = None
    changelog: str = ""
    aggregate: Aggregate | None = None
    rows: tuple[str, ...] = ()

    def current(self) -> workload.Workload:
        """Return the same workload as today's type."""
        same = {each.name: getattr(self, each.name) for each in fields(self) if each.name not in _CHANGED}
        wiring = asdict(self.wiring)
        wiring["transactional_id_scope"] = wiring.pop("names")
        atomic = self.wiring.transactional and self.wiring.position == "in-transaction" and not self.wiring.each_topic
        claim = Claim(transactional=self.wiring.transactional, position="in-transaction" if atomic else "group")
        return workload.Workload(**same, intermediate_topic=self.via, wiring=workload.Wiring(**wiring), claim=claim)


_CHANGED = ("via", "wiring", "rows")


@cache
def built_in() -> Mapping[str, Workload]:
    """Return the workloads that came with the release, without their code, by name."""
    return {name: _as_released(each) for name, each in workloads_1034e51.built_in().items()}


def _as_released(declared: workload.Declaration) -> Workload:
    same = {each.name: getattr(declared, each.name) for each in fields(Workload) if each.name in vars(declared)}
    wiring = {each.name: getattr(declared.wiring, each.name) for each in fields(Wiring) if each.name != "names"}
    same["wiring"] = Wiring(**wiring, names=declared.wiring.transactional_id_scope)
    return Workload(**same, via=declared.intermediate_topic)
