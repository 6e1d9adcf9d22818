"""A case is what a campaign tries: a name and a few faults. Each fault supplies its own, and says when they fit.

    class RollSegments:
        def cases(self, scenario: Scenario, observed: Observed) -> Iterator[Case]:
            for topic in observed.pipeline.topics:
                yield Case(id="roll-segments", subject=topic, faults=[{"topic": topic, "lasts_s": 5}])

A battery then has the plan `roll-segments`, an exploration has a cell, and a hunt draws it.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from math import inf
from typing import Any, Literal

from onceproof.harness.base import foreign
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model import registry
from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.model.plans import traits
from onceproof.harness.model.plans.sent import Sent
from onceproof.harness.model.scenarios import agreement
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.model.spec import FaultSpec
from onceproof.harness.record.campaign import Habits

Keys = dict[str, Any]
Command = Literal["battery", "explore", "hunt"]
QUICK_WAIT_MAX_S = 15.0  # how long a quick battery waits for a time-out of the application's own
_AT_S = 3
_KEY = re.compile(r"^(?:mode|kind): [\w-]+[;:] ")  # of a fault, which the case has written and the user has not
_PLAN = r"[a-z0-9][a-z0-9@-]{0,39}"


@dataclass(frozen=True, kw_only=True)
class Observed(Habits):
    """What is known of a pipeline: its `Habits`, and these.

    - `pipeline`: its inputs, outputs and stages.
    - `sent`: in an exploration, what the first worker of each stage has sent, by worker and API.
    - `share_members`: in an exploration, the workers that have fetched in a share group.
    """

    pipeline: Pipeline
    sent: Mapping[int, Mapping[str, Sent]] = field(default_factory=dict)
    share_members: Collection[int] = ()


@dataclass(frozen=True, kw_only=True)
class Case:
    """Something that a campaign tries.

    - `id`: its name.
    - `faults`: the keys of its faults, as a scenario has them. `name` defaults to the fault that supplies the case.
      Without `at_s` or `when`, the first starts after 3 s, and each other one when the one before it is healed.
    - `does`: what it does, in one sentence for the page of a battery. The default is `about` of its fault.
    - `subject`: the input, output or service, if there is such a case for each. All but the first are `ID:SUBJECT`.
    - `skipped`: why it does not fit. A battery lists it with this reason.
    - `suits`: false if it is for another kind of pipeline. It is then not listed, but `battery --only` can name it.
    - `tried_by`: the commands that try it.
    - `quick`: the keys of its first fault that a quick battery changes; None if that leaves it out.
    - `beside_sweep`: which of its plans a quick battery keeps for the outputs that the sweep has tried: `each`, the
      first for `each-server`, the `first` of all, or `none`.
    - `alone`: whether it needs a run of its own.
    - `tables`: what it changes in other tables of the scenario, such as `{"cluster": {"aged": True}}`, in a battery.
      It then has a run of its own.
    - `one_instance`: whether an exploration tries it with a single instance of the application.
    - `order`: its place among the plans of a battery.
    - `turn`: whether a battery tries it before or after all others.
    - `is_likely`: whether it often finds a mistake, so that a shared run begins with it.
    - `waits_s`: an estimate of how much longer than `lasts_s` it takes.
    - `scenario`, `seed`: those of its own run, where a strategy chooses them.
    """

    id: str
    faults: Sequence[Keys] = ()
    does: str = ""
    subject: str = ""
    skipped: str = ""
    suits: bool = True
    tried_by: tuple[Command, ...] = ("battery", "explore", "hunt")
    quick: Keys | None = field(default_factory=dict)
    beside_sweep: Literal["each", "each-server", "first", "none"] = "each"
    alone: bool = False
    tables: Keys = field(default_factory=dict)
    one_instance: bool = False
    order: float = inf
    turn: Literal["first", "usual", "last"] = "usual"
    is_likely: bool = False
    waits_s: float = 0.0
    scenario: Scenario | None = None
    seed: int | None = None

    def started(self, first: int = 0) -> list[Keys]:
        """Return its faults, each with a start, for a scenario in which they have the numbers from `first` on."""
        starts = [{"at_s": _AT_S}, *({"after": first + nth} for nth in range(len(self.faults)))]
        pairs = zip(self.faults, starts, strict=False)
        return [keys if keys.keys() & {"at_s", "when"} else keys | start for keys, start in pairs]

    @property
    def specs(self) -> list[FaultSpec]:
        """Its faults. Raises BadInput when one has keys that it does not allow."""

        def spec(keys: Keys) -> FaultSpec:
            return registry.fault(keys["name"]).params.model_validate(keys)

        return [foreign.call(f"case {self.id!r}: faults", partial(spec, keys)) for keys in self.started()]

    @property
    def sweeps(self) -> bool:
        """Whether it puts a fault at each operation of the samples."""
        return any(traits.of(spec).sweeps for spec in self.specs)

    def refusal(self, scenario: Scenario) -> str:
        """Return why a scenario cannot have its faults; empty if it can."""
        refusals = (
            _KEY.sub("", agreement.wrong_fault(scenario, each).removeprefix("name: ").removeprefix(f"{each.name}: "))
            for each in self.specs
        )
        return next(filter(None, refusals), "")


def supplied(scenario: Scenario, observed: Observed, command: Command, own: Sequence[Case] = ()) -> list[Case]:
    """Return the cases of all registered faults for a command, and its `own`, in their order.

    Raises BadInput when a fault's method `cases` fails, or when two cases have one name.
    """
    found = [*own]
    for name in registry.names("fault"):
        found += foreign.call(f"fault {name!r}: cases", lambda: list(_of_fault(name, scenario, observed)))  # noqa: B023
    named: dict[str, Case] = {}
    for case in sorted((each for each in found if command in each.tried_by), key=lambda each: each.order):
        name = f"{case.id}:{case.subject}" if case.subject and case.id in named else case.id
        if name in named:
            raise BadInput(f"case {name!r}: it is defined twice; allowed: another id, or another subject")
        alone = case.alone or (command == "battery" and bool(case.faults and case.tables))  # a shared run lacks them
        named[name] = replace(case, id=name, alone=alone, one_instance=case.one_instance and command == "explore")
    return list(named.values())


def _of_fault(name: str, scenario: Scenario, observed: Observed) -> Iterator[Case]:
    for case in getattr(registry.fault(name), "cases", lambda *_: ())(scenario, observed):
        if not isinstance(case, Case):
            raise BadInput(f"fault {name!r}: cases: expected a Case; got {foreign.shown(case)}")
        if "battery" in case.tried_by and not re.fullmatch(_PLAN, case.id):
            raise BadInput(f"fault {name!r}: cases: id: {case.id!r:.60}; allowed: at most 40 of a-z, 0-9, @ and -")
        if not (case.faults or case.skipped):
            raise BadInput(
                f"fault {name!r}: cases: {case.id}: faults: none; allowed: at least one, or `skipped` with the reason "
                "why this case has no fault"
            )
        does = case.does or str(getattr(registry.fault(name), "about", ""))
        yield replace(case, does=does, faults=[{"name": name, **keys} for keys in case.faults])
