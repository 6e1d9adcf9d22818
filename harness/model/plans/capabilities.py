"""What the cluster of a scenario offers, and what a fault asks of it (`system.Capability`)."""

from collections.abc import Iterable
from dataclasses import replace

from onceproof.harness.model import registry
from onceproof.harness.model.plans import traits
from onceproof.harness.model.spec import ClusterSpec, FaultSpec
from onceproof.harness.model.system import BY_COMMAND, OF_EXISTING, OF_STARTED, Capability, System


def system_of(spec: ClusterSpec) -> System:
    """Return the system of a table `[cluster]`, with all that its cluster offers. Raises BadInput if there is none."""
    named = registry.system(spec.system)
    if spec.bootstrap:
        commanded = (each for each, key in BY_COMMAND.items() if getattr(spec.commands, key, None))
        return replace(named, name="of an existing cluster", capabilities=OF_EXISTING.union(commanded))
    parts = BY_COMMAND if "nodes" in named.capabilities else ()
    return replace(named, capabilities=OF_STARTED.union(named.capabilities, parts))


def of_nodes(some: Iterable[Capability]) -> bool:
    """Return whether `nodes` or a part of it is among some capabilities."""
    return any(each == "nodes" or each in BY_COMMAND for each in some)


def missing(system: System, fault: FaultSpec) -> list[Capability]:
    """Return what a fault needs and a system does not offer."""
    return sorted(needed(fault) - system.capabilities)


def needed(fault: FaultSpec) -> set[Capability]:
    """Return what a fault needs: by its `needs` and its traits, and by what it is aimed at."""
    needed: set[Capability] = {*getattr(registry.fault(fault.name), "needs", ()), *traits.of(fault).needs}
    target, peer = getattr(fault, "target", None) or "worker-", getattr(fault, "peer", None) or ""
    if "links" in needed and not target.startswith("worker-"):
        needed.add("node-links")
    if peer.startswith(("broker-", "controller-", "database")):
        needed.add("node-names")
    if not needed.isdisjoint(BY_COMMAND) and target.startswith(("controller-", "database")):
        needed.add("node-names")  # commands know only brokers
    return needed


def refusal(system: System, absent: list[Capability]) -> str:
    """Return in words that a system does not have these capabilities."""
    names = dict.fromkeys("nodes" if each in BY_COMMAND else each for each in absent)
    return f"needs {', '.join(names)}, which the system {system.name} does not have"


def lacking_command(absent: list[Capability]) -> str:
    """Return in words which command would give an existing cluster all these capabilities; empty if none would."""
    if absent and all(each in BY_COMMAND for each in absent):
        return f"it acts on a node of the cluster, and there is no cluster.commands.{BY_COMMAND[absent[0]]}"
    return ""
