"""The types that a workload file of release 1034e51 imports from `harness.protocols`, and that release's own workloads.

`workloads.json` has the declarations of its workloads. They cannot be today's, because the digests in a run's tables
were made with the SQL of their time.
"""

import json
from collections.abc import Callable, Iterable, Mapping
from dataclasses import asdict, dataclass, fields
from functools import cache
from pathlib import Path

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
    found = {}
    for name, keys in json.loads(Path(__file__).with_name("workloads.json").read_text(encoding="utf-8")).items():
        keys["topics"] = tuple(keys.get("topics", ["output"]))
        keys["wiring"] = Wiring(**keys.get("wiring", {}))
        keys["aggregate"] = Aggregate(**keys["aggregate"]) if "aggregate" in keys else None
        found[name] = Workload(name=name, **keys)
    return found
