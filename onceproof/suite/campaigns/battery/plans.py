"""The plans of a battery: the cases that faults supply for it, and those that have no fault of their own."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from onceproof.harness.base.errors import BadInput, suggestion
from onceproof.harness.model.plans import capabilities, topic_changes, traits
from onceproof.harness.model.plans.cases import Case, Keys, Observed, supplied
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.suite.campaigns.description import Description

NO_FAULTS, ABORTED = "no-faults", "aborted-inputs"
_BAIT = 0.05  # the share of aborted records in an input


def every(loaded: Scenario, observed: Observed | None = None) -> list[Case]:
    """Return all plans, also those that do not suit a scenario. Raises BadInput as `supplied` does.

    Our own workers treat all their outputs alike, so only the plans of the first suit them.
    """
    found = supplied(loaded, observed or Observed(pipeline=loaded.pipeline), "battery", list(_own(loaded)))
    return [each if loaded.app or ":" not in each.id else replace(each, suits=False) for each in found]


def _own(loaded: Scenario) -> Iterator[Case]:
    yield Case(id=NO_FAULTS, order=0, alone=True, does="The load was sent, and nothing was disturbed.")
    topics = topic_changes.loaded_topics(loaded.pipeline)
    for name in topics:
        tables: Keys = {"inputs": {name: {"aborted": _BAIT}}} if loaded.inputs else {"load": {"aborted": _BAIT}}
        does = "An input also had records of aborted transactions."
        aborted = Case(id=ABORTED, subject=name, order=82, tables=tables, alone=True, quick=None, does=does)
        yield replace(aborted, suits=bool(loaded.app))
    if not topics:
        yield Case(id=ABORTED, order=82, suits=False, skipped="no input suits it")
    for name in ("drawn-1", "drawn-2"):
        tables = {"random": {"periods": 1, "period_s": 20, "idle": False}}
        yield Case(id=name, order=210, tables=tables, waits_s=10, does="Some faults were drawn from the seed.")


def named(loaded: Scenario, names: list[str]) -> list[Case]:
    """Return the plans with names such as `outage:rejected`, whether they suit or not. Raises BadInput."""
    plans = every(loaded)
    kinds = list(dict.fromkeys(map(_kind, plans)))
    return [_named(name, [each for each in plans if _kind(each) == name.partition(":")[0]], kinds) for name in names]


def _named(name: str, alike: list[Case], kinds: list[str]) -> Case:
    kind = name.partition(":")[0]
    if not alike:
        raise BadInput(f"{name}: no such plan{suggestion(kind, kinds)}; allowed: {', '.join(kinds)}")
    allowed = {kind: alike[0]} | {f"{kind}:{each.subject}": each for each in alike if each.subject}
    if name not in allowed:
        raise BadInput(f"{name}: no such plan; allowed: {', '.join(allowed)}")
    if allowed[name].skipped and not allowed[name].faults:
        raise BadInput(f"{name}: this plan cannot run here: {allowed[name].skipped}; allowed: the other plans")
    return replace(allowed[name], id=name, skipped="")


def _kind(case: Case) -> str:
    return case.id.partition(":")[0]


def wanted(loaded: Scenario, only: list[str]) -> list[Case]:
    """Return the plans in `only`, or else all that a description and its cluster allow."""
    if only:
        return named(loaded, list(dict.fromkeys(only)))
    return [each for each in every(loaded) if each.suits and not (exclusion(each, loaded) or obstacle(each, loaded))]


def suited(loaded: Scenario) -> list[str]:
    """Return the names of the plans that fit a scenario's description."""
    return [each.id for each in every(loaded) if each.suits and not exclusion(each, loaded)]


def write(file: Path, target: Path, wanted: list[str]) -> list[tuple[str, Path]]:
    """Write the scenario of each of these plans into a folder, and return the plans with their files.

    Raises BadInput when there is no such plan, when the file has faults or expectations of its own, or when it cannot
    be run under one of the plans.
    """
    description = Description(file)
    plans = named(description.loaded, wanted)
    for each in plans:
        description.under(each)
    return [(each.id, description.write(each, target)) for each in plans]


def exclusion(case: Case, loaded: Scenario) -> str:
    """Return why the description leaves a plan out; empty if it does not."""
    load = loaded.loads.get(case.subject, loaded.load)
    if (word := brings(case)) in load.never:
        return f'`never` of {case.subject} lists "{word}"'
    if _kind(case) == ABORTED:
        problem = load.model_copy(update={"aborted": _BAIT}).problem()
        return f"every plan has aborted records in {case.subject}" if load.aborted else problem
    told_as_obstacle = not (case.subject and loaded.app) and obstacle(case, loaded)
    return case.skipped or ("" if told_as_obstacle else case.refusal(loaded))


def obstacle(case: Case, loaded: Scenario) -> str:
    """Return why the cluster of a scenario does not allow a plan; empty if it does."""
    cluster, system = loaded.cluster, capabilities.system_of(loaded.cluster)
    absent = [each for spec in case.specs for each in capabilities.missing(system, spec)]
    if "aged" in case.tables.get("cluster", ()) and (cluster.bootstrap or cluster.system != "kafka"):
        return "only a Kafka cluster that onceproof starts can be aged"
    if cluster.bootstrap and capabilities.of_nodes(absent):
        return capabilities.lacking_command(absent) or (
            "it acts on a broker or controller, and onceproof did not start this cluster"
        )
    return f"it {capabilities.refusal(system, absent)}" if absent else ""


def brings(case: Case) -> str | None:
    """Return the word by which `never` in the table of an input excludes a plan; None if it leaves the load alone."""
    words = (traits.of(each).brings for each in case.specs)
    return "aborted" if _kind(case) == ABORTED else next(filter(None, words), None)
