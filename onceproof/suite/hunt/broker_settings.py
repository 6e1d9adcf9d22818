"""The settings of brokers that users commonly change, of which a hunt draws a few for each cluster.

Kafka promises the same under each of them. So `unclean.leader.election.enable` is not here, and neither is
`transaction.partition.verification.enable=false`, with which a late write may join the next transaction (KIP-890).
A release ignores a setting that it does not know.
"""

import random
from collections.abc import Mapping

Settings = dict[str, str | int | bool]
SLOT = "broker setting"
_DRAWN = (2, 4)  # at least and at most
_VALUES: Mapping[str, tuple[str | int | bool, ...]] = {
    "num.io.threads": (2, 8),
    "num.network.threads": (1, 3),
    "num.replica.fetchers": (2, 4),
    "num.recovery.threads.per.data.dir": (1, 4),
    "queued.max.requests": (20,),
    "log.segment.bytes": (2 << 20,),  # a segment must hold the largest batch
    "log.index.interval.bytes": (256, 65_536),
    "fetch.max.bytes": (1 << 20,),
    "replica.fetch.max.bytes": (65_536, 8 << 20),
    "replica.fetch.wait.max.ms": (100, 1_000),
    "replica.lag.time.max.ms": (6_000, 10_000),
    "max.incremental.fetch.session.cache.slots": (0,),
    "compression.type": ("uncompressed", "gzip", "lz4", "snappy", "zstd"),
    "offsets.topic.num.partitions": (1, 12),
    "transaction.state.log.num.partitions": (1, 12),
    "group.coordinator.append.linger.ms": (0, 25),
    "auto.leader.rebalance.enable": (True,),
}
_WITH: Mapping[str, Settings] = {"auto.leader.rebalance.enable": {"leader.imbalance.check.interval.seconds": 5}}


def draw(cluster: str) -> Settings:
    """Return the settings of the cluster with this name. The same name has the same settings."""
    dice, found = random.Random(f"settings {cluster}"), Settings()
    for name in dice.sample(list(_VALUES), dice.randint(*_DRAWN)):
        found |= {name: dice.choice(_VALUES[name]), **_WITH.get(name, {})}
    return found


def of_tiers(dice: random.Random, *, by_size: bool) -> Settings:
    """Return how much a tiered cluster keeps on its brokers, how often they upload, and what it keeps `by_size`."""
    found: Settings = {
        "log.local.retention.ms": dice.choice((1_000, 3_000, 10_000) if by_size else (1_000, 3_000)),
        "remote.log.manager.task.interval.ms": dice.choice((200, 500, 3_000)),
    }
    return found | ({"log.retention.bytes": dice.choice((32_768, 131_072))} if by_size else {})
