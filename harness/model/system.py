r"""A system defines the images of a cluster's nodes and the capabilities that faults and checks may use.

    SYSTEM = System(
        name="kafka", about="Apache Kafka, from the jars of a release", versions=r"[34]\.\d+\.\d+",
        capabilities=frozenset({"nodes", "links", "log-access", "transaction-state", "features"}),
        image=images.kafka, compose=paths.compose_dir,
    )

Other systems are registered as entry points of the group `onceproof.systems`, or named in a scenario as
`system = "FILE.py:NAME"`. A system's Compose file must have the services, networks and ports of compose/cluster.yaml,
because every link and lane is a named Toxiproxy proxy (`harness/cluster/network/topology.py`).
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

Capability = Literal[
    "nodes",  # they can be killed, stopped and paused by their names (`protocols.Nodes`)
    "node-kills",  # a broker can be killed and started (`protocols.NodeControl`); part of `nodes`, as the next two
    "node-stops",  # a broker can be stopped cleanly and started
    "node-pauses",  # a broker can be frozen and resumed
    "links",  # every connection of a client passes a Toxiproxy proxy
    "log-access",  # the segments of every replica can be read as files in Kafka's format
    "transaction-state",  # DescribeTransactions and DescribeProducers are answered (KIP-664)
    "features",  # finalized features can be read and raised (KIP-584)
    "node-links",  # the connections between nodes pass Toxiproxy too
    "node-names",  # the nodes are those of `topology`, so a scenario can name one by its number
    "settings",  # it has the settings of the scenario, and a fault may change it as a whole
    "database",  # it can run PostgreSQL (`protocols.Database`)
    "shared",  # others use it, and what they have is protected from a run (`protocols.Shared`)
    "partial",  # it is some lanes of a cluster, and other runs have the others (`LaneShare`)
]
# The parts of `nodes` that an existing cluster can have, each with the key of `[cluster.commands]` that gives it.
BY_COMMAND: Mapping[Capability, str] = {"node-kills": "kill", "node-stops": "stop", "node-pauses": "pause"}
# Of a cluster that onceproof has started, in addition to those of its system.
OF_STARTED = frozenset[Capability]({"node-links", "node-names", "settings", "database"})
# Of a cluster that onceproof has not started. Its logs are fetched.
OF_EXISTING = frozenset[Capability]({"links", "log-access", "transaction-state", "shared"})
UNKNOWN_RELEASE = "unknown"  # that of an existing cluster, since no request tells it
OF_LANES = frozenset[Capability]({"links", "log-access", "transaction-state", "partial"})


@dataclass(frozen=True, kw_only=True)
class System:
    """A kind of cluster that a scenario can name.

    `name`          the name of the system in a scenario
    `about`         a description of one line
    `versions`      a regular expression that the whole version must match
    `image`         returns the tag of a version's image and builds a missing image; raises BadInput for a version that
                    does not exist
    `compose`       returns the folder with `cluster.yaml` and the files that it mounts
    `capabilities`  which of nodes, links, log-access, transaction-state and features it has

    A scenario is refused if one of its faults needs a missing capability. A check that needs one is `not judged`, and
    the verdict is then `unknown` at best.
    """

    name: str
    about: str
    versions: str
    capabilities: frozenset[Capability]
    image: Callable[[str], str]
    compose: Callable[[], Path]
