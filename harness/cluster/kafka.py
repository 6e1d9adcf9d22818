"""The system `kafka`: Apache Kafka from the jars of a release. It is the only one that the runtime `local` runs."""

from onceproof.harness.artifacts import images, versions
from onceproof.harness.base import paths
from onceproof.harness.model.system import System

SYSTEM = System(
    name="kafka",
    about="Apache Kafka 3.x or later, started from the jars of a release",
    versions=versions.VERSION,
    capabilities=frozenset({"nodes", "links", "log-access", "transaction-state", "features"}),
    image=images.kafka,
    compose=paths.compose_dir,
)
