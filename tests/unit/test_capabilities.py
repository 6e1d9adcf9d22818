"""A fault asks for what it needs, and is refused or skipped by that alone."""

from types import SimpleNamespace

import pytest

from onceproof.harness.base.errors import BadInput, HarnessError
from onceproof.harness.cluster import protocols
from onceproof.harness.cluster.external.existing import ExistingCluster
from onceproof.harness.cluster.started_cluster import StartedCluster
from onceproof.harness.context import load_settings
from onceproof.harness.model.plans import capabilities
from onceproof.harness.model.scenarios.scenario import parse
from onceproof.harness.model.spec import ClusterSpec
from onceproof.suite.campaigns.battery import plans as battery_plans
from tests.plans import reasons

EXISTING = {"bootstrap": "127.0.0.1:1"}
KILL = {"kill": ["a", "{id}"], "start": ["b", "{id}"]}
OF_NODES = ["kill-coordinator@before-commit", "stop-group-coordinator", "kill-leader", "roll-brokers", "power-failure"]
AGED = {"aged": "only a Kafka cluster that onceproof starts can be aged"}
WHEN = {"worker": 0, "phase": "produced", "count": 3}
MINE = """
from dataclasses import replace
from onceproof.harness.cluster.kafka import SYSTEM as KAFKA
from onceproof.harness.model.spec import FaultSpec

SYSTEM = replace(KAFKA, name="mine", capabilities=KAFKA.capabilities - {"nodes"})

class Tune:
    name, about, params, needs = "tune", "", FaultSpec, frozenset({"settings"})
    def inject(self, context, fault): ...

FAULT = Tune()
"""


def scenario(cluster, *faults):
    raw = {"name": "x", "about": "x", "workload": {"name": "copy"}, "cluster": cluster, "faults": list(faults)}
    return parse(raw, where="test")


@pytest.fixture
def mine(tmp_path):
    (tmp_path / "mine.py").write_text(MINE)
    return tmp_path / "mine.py"


@pytest.mark.parametrize(
    ("fault", "why"),
    [
        ({"name": "kill", "target": "broker-1", "at_s": 1}, "it acts on a node of the cluster"),
        ({"name": "partition", "target": "ring", "mode": "cut", "at_s": 1}, "it acts on a node of the cluster"),
        ({"name": "partition", "target": "worker-0", "peer": "broker-2", "mode": "cut", "at_s": 1}, "broker-2 is a"),
        ({"name": "expire", "what": "transaction", "when": WHEN}, "it needs settings of the whole cluster"),
        ({"name": "raise-feature", "feature": "a", "at_s": 1}, "it needs settings of the whole cluster"),
        ({"name": "reassign", "topic": "input", "at_s": 1}, "it needs settings of the whole cluster"),
    ],
)
def test_a_fault_is_refused_on_an_existing_cluster_only(fault, why):
    assert len(scenario({}, fault).faults) == 1
    with pytest.raises(BadInput, match=f"{fault['name']}: cannot be combined with cluster.bootstrap: {why}"):
        scenario(EXISTING, fault)


@pytest.mark.parametrize(
    ("fault", "why"),
    [
        ({"name": "pause", "target": "broker-1"}, "there is no cluster.commands.pause"),
        ({"name": "stop", "target": "every-broker"}, "there is no cluster.commands.stop"),
        ({"name": "kill", "target": "controller-leader"}, "controller-leader is a node of a cluster that onceproof"),
        ({"name": "power-failure", "target": "broker-1"}, "it acts on a node of the cluster;"),
        ({"name": "unclean-election", "target": "follower-1:output/0"}, "it acts on a node of the cluster;"),
    ],
)
def test_commands_allow_their_own_faults_of_brokers_and_no_others(fault, why):
    commanded = EXISTING | {"commands": KILL}
    assert len(scenario(commanded, {"name": "kill", "target": "group-coordinator", "at_s": 1}).faults) == 1
    with pytest.raises(BadInput, match=why):
        scenario(commanded, fault | {"at_s": 1})


@pytest.mark.parametrize(("cluster", "renews"), [(EXISTING, False), (EXISTING | {"commands": KILL}, True)])
def test_the_load_goes_on_when_a_killed_broker_has_forgotten_its_producer(cluster, renews):
    made = scenario(cluster)
    assert load_settings.of_sources(made, made.pipeline, 1)[0]["renews"] is renews


def test_the_link_of_a_worker_to_a_role_can_be_cut_on_an_existing_cluster():
    fault = {"name": "partition", "target": "worker-0", "peer": "leader:output/0", "mode": "cut", "at_s": 1}
    assert len(scenario(EXISTING, fault).faults) == 1


def test_a_fault_of_a_user_asks_as_ours_do(mine):
    fault = {"name": f"{mine}:FAULT", "at_s": 1}
    assert len(scenario({"system": f"{mine}:SYSTEM"}, fault).faults) == 1
    with pytest.raises(BadInput, match="it needs settings of the whole cluster"):
        scenario(EXISTING, fault)


def test_a_battery_skips_the_plans_whose_faults_need_what_is_missing(mine):
    assert reasons(battery_plans.obstacle, scenario({})) == {}
    never = AGED | {"power-failure": "it acts on a broker or controller, and onceproof did not start this cluster"}
    why = "it acts on a node of the cluster, and there is no cluster.commands."
    kills = dict.fromkeys(("kill-coordinator@before-commit", "kill-leader"), why + "kill")
    stops = dict.fromkeys(("stop-group-coordinator", "roll-brokers"), why + "stop")
    assert reasons(battery_plans.obstacle, scenario(EXISTING)) == never | kills | stops
    assert reasons(battery_plans.obstacle, scenario(EXISTING | {"commands": KILL})) == never | stops
    assert reasons(battery_plans.obstacle, scenario(EXISTING | {"commands": KILL | {"stop": ["c"]}})) == never
    why = "it needs nodes, which the system mine does not have"
    assert (
        reasons(battery_plans.obstacle, scenario({"system": f"{mine}:SYSTEM"})) == dict.fromkeys(OF_NODES, why) | AGED
    )


@pytest.mark.parametrize(("kind", "table"), [(StartedCluster, {}), (ExistingCluster, EXISTING)])
def test_a_kind_of_cluster_has_the_protocols_of_its_capabilities(kind, table):
    offered = capabilities.system_of(ClusterSpec(**table)).capabilities
    by_name = {"nodes": protocols.Nodes, "database": protocols.Database, "shared": protocols.Shared}
    assert set(kind.__bases__) == {protocols.Cluster, *(each for name, each in by_name.items() if name in offered)}


def test_what_a_cluster_does_not_offer_is_named():
    cluster = SimpleNamespace(system=capabilities.system_of(ClusterSpec(**EXISTING)))
    assert protocols.shared(cluster) is cluster
    with pytest.raises(HarnessError, match="the system of an existing cluster does not have the capability nodes"):
        protocols.nodes(cluster)
