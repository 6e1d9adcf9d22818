"""What a hunt can put into a run, and the scenario that it makes of its choices.

Each ingredient is something that clients, networks, machines or operators do. None is aimed at a transaction or knows
of a bug. Requests that change a transaction or a log are drawn more often than those that only read.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from onceproof.harness.artifacts import clients, versions
from onceproof.harness.cluster.described import INTERNAL_TOPICS
from onceproof.harness.model import scenario
from onceproof.harness.model.scenario import Scenario
from onceproof.suite.hunt.state import Hunt
from onceproof.suite.hunt.swarm import PROTOCOL, Swarm
from onceproof.suite.preflight import why_no_consumer_protocol

Keys = dict[str, Any]
_LASTS_S, _RECORDS_PER_S = 20, 300
_SHARED, _ROUND = 4, 6  # of six runs, four share a cluster; the others use theirs up
_OLD_JAVA = "java==3.9.2"  # the last one without transaction version 2
_SETTINGS = {
    "min.insync.replicas": 2,  # or else Kafka promises nothing of `__consumer_offsets`
    "replica.fetch.backoff.ms": 100,  # or else each disturbed Fetch stops all writes for a second
}
_WRITES, _READS = 10.0, 0.5
_MIX: Mapping[str, tuple[float, tuple[float, ...]]] = {  # the share of runs, and the shares of their transactions
    "aborts": (0.85, (0.3, 0.5)),
    "pauses": (0.7, (0.5, 0.9)),
    "timeouts": (0.35, (0.01, 0.04)),
    "empty": (0.3, (0.1, 0.3)),
    "splits": (0.4, (0.3, 0.9)),
    "seeks": (0.2, (0.1,)),
}


def draw(hunt: Hunt, number: int, unjudged: Iterable[list[str]] = ()) -> tuple[Scenario, list[str]]:
    """Return the scenario of a hunt's run of this number, from 0, and its ingredients."""
    swarm = Swarm(hunt, hunt.seed + number, unjudged)
    cluster = _cluster(swarm, hunt, number)
    work = _workload(swarm, hunt, cluster)
    if cluster["version"] != hunt.kafka:
        faults = [{"name": "upgrade", "to": hunt.kafka, "at_s": 1}]
    else:
        faults = [*_outages(swarm, cluster), *_operations(swarm, work)]
    faults += _of_workers(swarm, work)
    faults += _late_requests(swarm, work, faults)
    raw = {
        "name": "hunt",
        "about": f"Drawn by a hunt. {'; '.join(swarm.chosen)}.",
        "cluster": cluster | {"settings": _SETTINGS | cluster.get("settings", {})},
        "workload": work,
        "faults": faults,
        "expect": {"commit_under_fault": False},
    }
    return scenario.parse(raw, where="the drawn scenario"), swarm.chosen


def _cluster(swarm: Swarm, hunt: Hunt, number: int) -> Keys:
    rounds, place = divmod(number, _ROUND)
    if place < _SHARED:
        aged = ["epochs"] * ((hunt.seed + rounds) % 2)
        swarm.add("age", "".join(aged))
        return {"version": hunt.kafka, "aged": aged}
    others = {"upgrade": 3, "retention": 1, "expiry": 0.5} if place > _SHARED else {}
    kind = swarm.one("age", {"compaction": 3, **others})
    if kind == "upgrade":
        return {"version": hunt.previous}
    aged = [kind, *(each for each in ("compaction", "retention", "epochs") if swarm.maybe("age", each, 0.25))]
    markers_ms = swarm.dice.choice((1_000, 3_000))
    return {"version": hunt.kafka, "aged": aged, "settings": {"log.cleaner.delete.retention.ms": markers_ms}}


def _workload(swarm: Swarm, hunt: Hunt, cluster: Keys) -> Keys:
    dice, aged, modern = swarm.dice, cluster.get("aged", ()), versions.numbers(cluster["version"]) >= (4, 0, 0)
    java = f"java=={hunt.previous if versions.is_local(hunt.kafka) else hunt.kafka}"
    client = swarm.one("client", {_OLD_JAVA: modern, java: 6, "librdkafka": 3})
    in_force = clients.transaction_version(client, {"transaction.version": 2 if modern else 0})
    swarm.add(PROTOCOL, str(in_force))
    plain = {"scatter": 4, "copy": 2, "copy-per-partition": 1.5, "produce": 1.5 * ("epochs" not in aged)}
    name = swarm.one("workload", {"keyed": 1} if "compaction" in aged else plain)
    workers = dice.randint(2, 3) + ("epochs" in aged)  # each id passes its last epoch only once
    work: Keys = {
        "name": name,
        "client": client,
        "workers": workers,
        "partitions": dice.randint(workers, 2 * workers),
        "records": _LASTS_S * _RECORDS_PER_S // 3,
        "records_per_s": _RECORDS_PER_S,
        "record_bytes": dice.choice((64, 200, 2_000)),
        "keys": dice.choice((50, 200)),
        "transaction_records": dice.choice((200, 1_000)),
        "compression": swarm.one("compression", dict.fromkeys(("none", "gzip", "lz4", "snappy", "zstd"), 1)),
        "request_timeout_ms": 1_500,
        "session_timeout_ms": 6_000,
    }
    if name == "produce":  # it promises nothing of a record that it has given up
        return work | {"transaction_timeout_ms": 60_000, "message_timeout_ms": 60_000}
    consumer = not why_no_consumer_protocol(cluster["version"], client)
    work["group_protocol"] = swarm.one("group protocol", {"classic": 1, "consumer": consumer})
    work["mix"] = {key: dice.choice(of) for key, (share, of) in _MIX.items() if swarm.maybe("mix", key, share)}
    return work | {
        "transaction_timeout_ms": 4_000 if "timeouts" in work["mix"] else 10_000,
        "message_timeout_ms": 3_000,
    }


def _outages(swarm: Swarm, cluster: Keys) -> Iterator[Keys]:
    """Yield up to two faults of nodes. The second begins during the first, and a bad network is often a bad machine."""
    dice, shared = swarm.dice, "settings" not in cluster
    if shared:
        shape = swarm.one("outage", {"": 8, "network": 1, "machine": 1, "network, machine": 3, "machine, machine": 1})
    else:  # the rest of an aged cluster should work on, and age, while a node is away
        shape = swarm.one("long outage", {"network": 1, "machine": 4, "network, machine": 1, "machine, machine": 1})
    kinds = list(filter(None, shape.split(", ")))
    nodes = [f"broker-{each}" for each in dice.sample((1, 2, 3), 2)]
    if kinds == ["network", "machine"] and dice.random() < 0.8:
        nodes[1] = nodes[0]
    elif kinds and swarm.maybe("node", "controller", 0.2):
        nodes[0] = "controller-leader"
    at_s, lasts_s = dice.uniform(3, 6), dice.uniform(7, 14) if shared else dice.uniform(18, 30)
    for kind, node in zip(kinds, nodes, strict=False):
        keys = {"target": node, "at_s": round(at_s, 1), "lasts_s": round(lasts_s, 1)}
        if kind == "network":
            links = swarm.one("cut off from", {"brokers": 2, "controllers": 1, "all": 1})
            yield keys | {"name": "partition", "links": links, "mode": dice.choice(("cut", "blackhole", "stall"))}
        else:
            failures = {"power-failure": 4 * node.startswith("broker"), "kill": 1, "stop": 1, "pause": 1}
            yield keys | {"name": swarm.one("machine", failures)}
        at_s, lasts_s = at_s + lasts_s * dice.uniform(0.5, 0.95), dice.uniform(1, 5)


def _operations(swarm: Swarm, work: Keys) -> Iterator[Keys]:
    """Yield what an operator does to a topic."""
    dice, transactional = swarm.dice, "mix" in work
    name = swarm.one("operation", {"": 4, "move-leaders": 3, "reassign": 1, "add-partitions": transactional})
    if name == "add-partitions":
        yield {"name": name, "at_s": dice.randint(1, 8), "lasts_s": 1}
    elif name:
        topic = swarm.one("moved", {"input": 0.5, "output": 1, **dict.fromkeys(INTERNAL_TOPICS, transactional)})
        often = {"at_s": 0, "lasts_s": _LASTS_S, "every_s": dice.choice((0.5, 2))}
        yield {"name": name, "topic": topic, **(often if name == "move-leaders" else {"at_s": dice.randint(1, 8)})}


def _of_workers(swarm: Swarm, work: Keys) -> Iterator[Keys]:
    if "mix" not in work:
        return
    name, at_s = swarm.one("workers", {"": 6, "kill-worker": 1, "pause-worker": 1}), swarm.dice.randint(2, 10)
    if name:
        yield {"name": name, "target": "worker-0", "at_s": at_s, "lasts_s": swarm.dice.randint(1, 8)}


def _late_requests(swarm: Swarm, work: Keys, faults: list[Keys]) -> list[Keys]:
    """Return faults that reset some APIs, and at most one that holds an API past the time-outs."""
    sent, drawn = _requests(swarm, work, {each["name"] for each in faults}), []
    held = {"how": ["held", "held", "answer-held"], "delay_max_s": 6}
    # Each of these holds the pipeline up, and one that stands still shows nothing of the other ingredients.
    slow = any(each.startswith(("outage", "long outage", "mix: timeouts")) for each in swarm.chosen)
    slots: list[tuple[str, Keys]] = [("held", held)] * (swarm.dice.random() < (0.15 if slow else 0.7))
    for _ in range(swarm.dice.randint(0, 2) if "age: compaction" in swarm.chosen else swarm.dice.randint(3, 4)):
        how = ["reset", "reset", "answer-lost"]
        slots.append(("reset", {"how": how, "delay_max_s": swarm.dice.choice((0.6, 1.2))}))
    for slot, keys in slots:
        if request := swarm.one(slot, sent):
            del sent[request]
            api, path = request.split(" of ")
            whole = {"at_s": 0, "lasts_s": _LASTS_S, "optional": True}
            drawn.append({"name": "late-requests", "path": path, "api": api, **keys, **whole})
    return drawn


def request_ingredient(fault: Any) -> str:
    """Return the ingredient of a fault `late-requests`."""
    return f"{'held' if 'held' in fault.how else 'reset'}: {fault.api} of {fault.path}"


def _requests(swarm: Swarm, work: Keys, faults: set[str]) -> dict[str, float]:
    """Return the share of each request that a run with these faults sends."""
    transactional, protocol = "mix" in work, work.get("group_protocol")
    adds = transactional and "transaction version: 2" not in swarm.chosen
    restarts = bool(faults & {"kill", "stop", "power-failure", "upgrade"})
    elects = restarts or bool(faults & {"partition", "pause", "reassign", "move-leaders"})
    joins = bool(faults & {"kill-worker", "pause-worker", "add-partitions"})
    of_paths: dict[str, dict[str, float]] = {
        "clients": {
            "Produce": _WRITES,
            **dict.fromkeys(("EndTxn", "TxnOffsetCommit"), _WRITES * transactional),
            **dict.fromkeys(("AddPartitionsToTxn", "AddOffsetsToTxn"), _WRITES / 2 * adds),
            "InitProducerId": _WRITES / 2 * (joins or "timeouts" in work.get("mix", ())),
            "OffsetCommit": not transactional,
            **dict.fromkeys(("Fetch", "Metadata", "OffsetFetch", "FindCoordinator"), _READS),
            "OffsetForLeaderEpoch": _READS * elects,
            **dict.fromkeys(("JoinGroup", "SyncGroup"), protocol == "classic" and joins),
            "Heartbeat": _READS * (protocol == "classic"),
            "ConsumerGroupHeartbeat": 2 * (protocol == "consumer"),
        },
        "brokers": {
            **dict.fromkeys(("WriteTxnMarkers", "AddPartitionsToTxn"), _WRITES * transactional),
            "Fetch": _WRITES if elects else _READS,
        },
        "controllers": {
            "AlterPartition": _WRITES * elects,
            **dict.fromkeys(("Fetch", "BrokerHeartbeat"), 2 if elects else _READS),
            **dict.fromkeys(("BrokerRegistration", "AllocateProducerIds"), _READS * restarts),
            **dict.fromkeys(("Vote", "BeginQuorumEpoch"), _WRITES * ("node: controller" in swarm.chosen)),
        },
    }
    return {f"{api} of {path}": share for path, apis in of_paths.items() for api, share in apis.items()}
