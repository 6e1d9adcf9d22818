"""A hunt on a cluster that onceproof has not started: what that cluster offers, and what the hunt must leave out."""

from contextlib import closing
from pathlib import Path
from typing import Any, get_args

from onceproof.harness.base.errors import BadInput
from onceproof.harness.cluster.admin_api.admin import Admin
from onceproof.harness.cluster.external import access, consent
from onceproof.harness.model import registry
from onceproof.harness.model.plans import capabilities, ingredients
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.model.spec import ClusterSpec
from onceproof.harness.model.system import BY_COMMAND
from onceproof.suite.hunt.state import ExistingTarget, Hunt

_ALWAYS_LEFT_OUT = (
    "ageing, upgrades, share groups and settings of brokers, which need a cluster that onceproof starts",
    "faults of controllers, of the links between nodes, and of the requests on these links",
    "the comparison with a previous release",
)


def load(file: Path) -> Scenario:
    """Return a scenario with the table `[cluster]` of a file, and nothing else of that file. Raises BadInput."""
    table = scenario.tables(file).get("cluster")
    if not isinstance(table, dict) or not table.get("bootstrap"):
        raise BadInput(
            f"--cluster: {file}: no cluster.bootstrap; allowed: a file whose [cluster] table names an existing cluster"
        )
    raw = {"name": "hunt", "about": "Drawn by a hunt.", "workload": {"name": "copy"}, "cluster": table}
    return scenario.parse(raw, where=str(file))


def table(cluster: ClusterSpec) -> dict[str, Any]:
    """Return the table `[cluster]` of each scenario that is drawn."""
    return cluster.model_dump(mode="json", exclude_defaults=True) | {"version": cluster.version}


def new_hunt(cluster: ClusterSpec, *, seed: int) -> Hunt:
    """Return a hunt without runs. Raises BadInput when runs are not allowed there, or the cluster is not reached."""
    consent.check(cluster.bootstrap, commands=cluster.commands is not None)
    secured = access.connection(cluster.bootstrap, Path(cluster.command_config) if cluster.command_config else None)
    brokers = access.brokers(secured)
    with closing(Admin(secured, name="onceproof", patient=True)) as admin:
        features = admin.features()
    left_out = [*_ALWAYS_LEFT_OUT, *_faults_left_out(cluster)]
    if features.get("transaction.version", 0) < 2:
        left_out.append("transaction version 2, which the cluster does not have among its features")
    if not features.get("group.version"):
        left_out.append("the group protocol `consumer`, which the cluster does not have among its features")
    target = ExistingTarget(bootstrap=cluster.bootstrap, brokers=len(brokers), features=features, left_out=left_out)
    return Hunt(kafka=cluster.version, previous=cluster.version, seed=seed, existing=target)


def _faults_left_out(cluster: ClusterSpec) -> list[str]:
    offered, alike = capabilities.system_of(cluster).capabilities, dict[str, list[str]]()
    for name in sorted({name for slot in get_args(ingredients.Slot) for name in ingredients.of(slot)}):
        if absent := sorted(set(getattr(registry.fault(name), "needs", ())) - offered):
            key = BY_COMMAND.get(absent[0])
            why = f"there is no cluster.commands.{key}" if key else "onceproof has not started the cluster"
            alike.setdefault(why, []).append(name)
    return [f"{', '.join(names)}: {why}" for why, names in alike.items()]
