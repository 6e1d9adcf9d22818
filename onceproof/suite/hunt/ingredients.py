"""The themes of a hunt, and the scenario that it makes of its choices.

A theme has slots, and the faults say which of them they can fill (`harness/model/plans/ingredients.py`). About every
other run also has one of the cases that faults supply for hunts, if there are any.

Each ingredient is something that clients, networks, machines or operators do. None knows of a bug, and only a long
outage is aimed at a transaction. Requests that change a transaction or a log are drawn more often than those that
only read.

A run has one theme, and seldom something of another one: a pipeline that waits for a node or for a time-out sends no
requests that could race. Each round has all themes.

    retries      connections are reset, so that requests race their own retries
    delays       requests are held past the clients' time-outs
    time-outs    transactions and workers are too slow
    outages      networks and machines fail
    operations   leaders, coordinators and replicas move
    ages         the cluster ages while a node is away
    starts       requests and nodes fail while the workers start, and again while a node recovers
    shares       the workers are members of a share group, from Kafka 4.2 on
    upgrade      the nodes are upgraded from the previous release

Some `ages` have tiered storage, and every run of a hunt that is `tiered`. Each cluster has a few drawn settings
(`broker_settings.py`), but for the one that the first round shares.
"""

import random
from collections.abc import Iterable, Iterator, Mapping

from onceproof.harness.artifacts import clients, versions
from onceproof.harness.model.plans import capabilities
from onceproof.harness.model.plans.cases import Keys, Observed, supplied
from onceproof.harness.model.plans.ingredients import LOAD_S, Slot
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.model.scenarios.ageing import RETENTION, TIERED_SINCE, changes_logs
from onceproof.harness.model.scenarios.scenario import Scenario
from onceproof.harness.model.spec import ClusterSpec
from onceproof.report.disturbed import DisturbedRequest
from onceproof.suite.execution.preflight import why_no_consumer_protocol
from onceproof.suite.hunt import broker_settings, existing_cluster
from onceproof.suite.hunt.state import Hunt
from onceproof.suite.hunt.swarm import PROTOCOL, THEME, Swarm

_HELD_S, _RECORDS_PER_S = 10, 300
_TRANSACTIONS_BEFORE_OUTAGE = 3
_SHARED = ("retries", "retries", "delays", "time-outs", "outages", "operations")  # one cluster serves all of these
_ALONE = ("ages", "upgrade", "ages")
_ANYWHERE = ("retries", "retries", "delays", "time-outs", "operations")  # on any existing cluster
_OF_COMMANDS = ("outages", "outages", "starts")
_BESIDE = 0.15  # after the first round, the share of runs that also have a given other theme
_TIERED = 0.5  # the share of the `ages` without compaction
SHARE_GROUPS, DEAD_LETTERS = (4, 2, 0), (4, 4, 0)
_OLD_JAVA = "java==3.9.2"  # the last one without transaction version 2
SETTINGS = {
    "min.insync.replicas": 2,  # or else Kafka promises nothing of `__consumer_offsets`
    "replica.fetch.backoff.ms": 100,  # or else each disturbed Fetch stops all writes for a second
}
_WRITES, _READS = 6.0, 1.0
_MIX: Mapping[str, tuple[float, tuple[float, ...]]] = {  # the share of runs, and the shares of their transactions
    "aborts": (0.9, (0.3, 0.5)),
    "pauses": (0.85, (0.5, 0.9)),
    "empty": (0.3, (0.1, 0.3)),
    "splits": (0.4, (0.3, 0.9)),
    "seeks": (0.2, (0.1,)),
}


def draw(hunt: Hunt, number: int, unjudged: Iterable[list[str]] = ()) -> tuple[Scenario, list[str]]:
    """Return the scenario of a hunt's run of this number, from 0, and its ingredients."""
    swarm = Swarm(hunt, hunt.seed + number, unjudged)
    shared = (*_SHARED, "starts", *["shares"] * (versions.numbers(hunt.kafka) >= SHARE_GROUPS))
    rounds, place = divmod(number, len(shared + _ALONE))
    theme = (*random.Random(f"round {hunt.seed} {rounds}").sample(shared, len(shared)), *_ALONE)[place]
    theme = swarm.one(THEME, {theme: 1}) or swarm.one(THEME, {"ages": 1})
    themes = {theme, *(each for each in dict.fromkeys(_SHARED) if rounds and swarm.dice.random() < _BESIDE)}
    themes |= {"retries", swarm.one("shares under", {"outages": 1, "operations": 1})} if theme == "shares" else set()
    cluster = _cluster(swarm, hunt, theme)
    work = _workload(swarm, hunt, cluster, themes)
    faults: list[Keys] = []
    if theme == "upgrade":
        faults += [_fault(swarm, "upgrade") | {"to": hunt.kafka, "at_s": 1}]
    elif theme == "starts":
        faults += _starts(swarm)
    else:
        if theme == "ages":
            faults += _long_outage(swarm, transactional="mix" in work)
        elif "outages" in themes:
            faults += _outages(swarm)
        faults += _operations(swarm, work) if "operations" in themes else ()
    faults += _of_workers(swarm, work) if themes & {"time-outs", "operations", "ages"} else ()
    faults += _late_requests(swarm, work, themes)
    cluster = _configured(swarm, hunt, cluster, number=number, rounds=rounds)
    return _scenario(swarm, cluster | {"settings": SETTINGS | cluster.get("settings", {})}, work, faults)


def draw_on(
    cluster: ClusterSpec, hunt: Hunt, number: int, unjudged: Iterable[list[str]] = ()
) -> tuple[Scenario, list[str]]:
    """Do as `draw` does for an existing cluster, with the themes and the faults that it allows."""
    swarm = Swarm(hunt, hunt.seed + number, unjudged, capabilities.system_of(cluster).capabilities)
    possible = (*_ANYWHERE, *(_OF_COMMANDS if cluster.commands else ()))
    rounds, place = divmod(number, len(possible))
    theme = random.Random(f"round {hunt.seed} {rounds}").sample(possible, len(possible))[place]
    swarm.add(THEME, theme)
    beside = (each for each in dict.fromkeys(possible) if each in _SHARED)
    themes = {theme, *(each for each in beside if rounds and swarm.dice.random() < _BESIDE)}
    work = _workload(swarm, hunt, table := existing_cluster.table(cluster), themes)
    faults = list(_starts(swarm) if theme == "starts" else _outages_in_turn(swarm) if "outages" in themes else ())
    faults += _operations(swarm, work) if "operations" in themes and theme != "starts" else ()
    faults += _of_workers(swarm, work) if themes & {"time-outs", "operations"} else ()
    return _scenario(swarm, table, work, faults + _late_requests(swarm, work, themes))


def _scenario(swarm: Swarm, cluster: Keys, work: Keys, faults: list[Keys]) -> tuple[Scenario, list[str]]:
    raw = {
        "name": "hunt",
        "about": "Drawn by a hunt.",
        "cluster": cluster,
        "workload": work,
        "faults": faults,
        "expect": {"commit_under_fault": False},
    }
    faults += _supplied(swarm, scenario.parse(raw, where="the drawn scenario"))
    raw["about"] = f"Drawn by a hunt. {'; '.join(swarm.chosen)}."
    return scenario.parse(raw, where="the drawn scenario"), swarm.chosen


def _supplied(swarm: Swarm, drawn: Scenario) -> list[Keys]:
    """Return the faults of a case that fits a scenario, or none. The load may end before they fire."""
    every = supplied(drawn, Observed(pipeline=drawn.pipeline), "hunt")
    cases = {e.id: e for e in every if e.suits and not (e.skipped or e.alone or e.refusal(drawn))}
    name = swarm.one("case", {"": len(cases) ** 0.5, **dict.fromkeys(cases, 1)})
    return [keys | {"optional": True} for keys in cases[name].started(len(drawn.faults))] if name else []


def _options(swarm: Swarm, slot: Slot, *, transactional: bool = True) -> dict[str, float]:
    """Return the share of each fault that can fill a slot."""
    options = swarm.options(slot).items()
    return {name: each.share for name, each in options if transactional or not each.needs_transactions}


def _fault(swarm: Swarm, slot: Slot, name: str = "", *, transactional: bool = True) -> Keys:
    """Return the keys that a fault draws in a slot. Without a `name`, it is any of the slot."""
    options = swarm.options(slot)
    name = name or (swarm.dice.choice(list(options)) if len(options) > 1 else next(iter(options)))
    swarm.provoked.update(options[name].provokes)
    return {"name": name, **options[name].keys(swarm, transactional)}


def _cluster(swarm: Swarm, hunt: Hunt, theme: str) -> Keys:
    if theme == "upgrade":
        return {"version": hunt.previous}
    if theme in ("starts", "shares"):
        return {"version": hunt.kafka}
    if theme in _SHARED:
        ends_go_wrong = theme in ("time-outs", "operations")  # an epoch matters when a transaction ends
        return {"version": hunt.kafka, "aged": ["epochs"] * swarm.maybe("age", "epochs", 0.8 if ends_go_wrong else 0.2)}
    cleans = not hunt.tiered  # Kafka tiers no compacted topic
    kind = swarm.one("age", {"compaction": 6 * cleans, "retention": 1.5, "expiry": 1, **dict.fromkeys(RETENTION, 2.5)})
    beside = ("compaction", "retention", "epochs") if cleans and kind not in RETENTION else ("retention", "epochs")
    aged = [kind, *(each for each in beside if swarm.maybe("age", each, 0.25))]
    markers_ms = swarm.dice.choice((1_000, 3_000))
    return {"version": hunt.kafka, "aged": aged, "settings": {"log.cleaner.delete.retention.ms": markers_ms}}


def _configured(swarm: Swarm, hunt: Hunt, cluster: Keys, *, number: int, rounds: int) -> Keys:
    """Return a cluster with its drawn settings, and perhaps tiered storage. They leave the other draws as they are.

    The runs of a round that share a cluster get the same settings.
    """
    dice, aged = random.Random(f"tiers {hunt.seed + number}"), cluster.get("aged", [])
    may = changes_logs(aged) and "compaction" not in aged and versions.numbers(cluster["version"]) >= TIERED_SINCE
    tiered = hunt.tiered or (may and dice.random() < _TIERED)
    settings = broker_settings.Settings()
    if tiered or changes_logs(aged) or cluster["version"] != hunt.kafka:
        settings = broker_settings.draw(f"of run {hunt.seed + number}")
    elif rounds:
        settings = broker_settings.draw(f"of round {hunt.seed} {rounds}")
    if tiered:
        swarm.add("age", "tiered")
        cluster = cluster | {"aged": [*aged, "tiered"]}
        settings |= broker_settings.of_tiers(dice, by_size="retention-size" in aged and "retention-time" not in aged)
    for name, value in sorted(settings.items()):
        swarm.add(broker_settings.SLOT, f"{name}={str(value).lower()}")
    return cluster | {"settings": cluster.get("settings", {}) | settings}


def _workload(swarm: Swarm, hunt: Hunt, cluster: Keys, themes: set[str]) -> Keys:
    dice, aged, modern = swarm.dice, cluster.get("aged", ()), versions.numbers(cluster["version"]) >= (4, 0, 0)
    java = f"java=={hunt.previous if versions.is_local(hunt.kafka) else hunt.kafka}"
    shares = "shares" in themes
    client = swarm.one("client", {java: 1} if shares else {_OLD_JAVA: 1.5 * modern, java: 6, "librdkafka": 3})
    features = hunt.existing.features if hunt.existing else {"transaction.version": 2 * modern, "group.version": 1}
    in_force = clients.transaction_version(client, features)
    swarm.add(PROTOCOL, str(in_force))
    idempotent = "epochs" not in aged and not themes & {"time-outs", "upgrade"}  # it sends the fewest kinds of requests
    plain = {"scatter": 4, "copy": 3, "copy-per-partition": 2, "produce": 2 * idempotent}
    of_shares = {"share": 1, "share-dead-letters": 2 * (versions.numbers(cluster["version"]) >= DEAD_LETTERS)}
    name = swarm.one("workload", of_shares if shares else {"keyed": 1} if "compaction" in aged else plain)
    # Each id passes its last epoch only once, and meets the beginning of a long outage only once.
    workers = 4 if "ages" in themes else dice.randint(2, 3) + ("epochs" in aged)
    work: Keys = {
        "name": name,
        "client": client,
        "workers": workers,
        "partitions": dice.randint(workers, 2 * workers),
        "records": LOAD_S * _RECORDS_PER_S // 3,
        "records_per_s": _RECORDS_PER_S,
        "record_bytes": dice.choice((64, 200, 2_000)),
        "keys": dice.choice((50, 200)),
        "transaction_records": dice.choice((200, 1_000)),
        "compression": swarm.one("compression", dict.fromkeys(("none", "gzip", "lz4", "snappy", "zstd"), 1)),
        "request_timeout_ms": 1_500,
        "session_timeout_ms": 6_000,
    }
    if shares:  # the time-out is that of a lock
        return work | {"transaction_timeout_ms": 5_000, "message_timeout_ms": 5_000}
    if name == "produce":  # it promises nothing of a record that it has given up
        return work | {"transaction_timeout_ms": 60_000, "message_timeout_ms": 60_000}
    consumer = bool(features.get("group.version")) and not why_no_consumer_protocol(cluster["version"], client)
    work["group_protocol"] = swarm.one("group protocol", {"classic": 1, "consumer": consumer})
    work["mix"] = {key: dice.choice(of) for key, (share, of) in _MIX.items() if swarm.maybe("mix", key, share)}
    if swarm.maybe("mix", "timeouts", "time-outs" in themes):
        work["mix"]["timeouts"] = dice.choice((0.04, 0.1))
    return work | {
        "transaction_timeout_ms": 4_000 if "timeouts" in work["mix"] else 10_000,
        "message_timeout_ms": 3_000,
    }


def _long_outage(swarm: Swarm, *, transactional: bool) -> list[Keys]:
    """Return an outage of a broker, during which the rest of the cluster ages.

    It begins amid a transaction that is then aborted, so the broker has its records and misses its end. That of a
    commit would change nothing that a consumer reads, and the other workers' commits are missed anyway.
    """
    dice = swarm.dice
    shape = swarm.one("long outage", {"network": 1, "machine": 4, "network, machine": 1, "machine, machine": 1})
    first, *others = _outage(swarm, shape, dice.uniform(3, 6), dice.uniform(18, 30), "broker for long")
    if not transactional:
        return [first, *others]
    del first["at_s"]
    amid = {"worker": 0, "phase": "produced", "count": _TRANSACTIONS_BEFORE_OUTAGE + 1}
    end = _fault(swarm, "missed end") | {"when": amid | {"phase": "offsets-sent"}}
    return [first | {"when": amid}, *others, end]


def _outages(swarm: Swarm) -> Iterator[Keys]:
    """Yield two outages, one after the other."""
    dice = swarm.dice
    for at_s in (dice.uniform(3, 6), dice.uniform(27, 30)):
        shape = swarm.one(
            "outage", {"network": 1, "machine": 1, "network, machine": 6, "machine, machine": 1}, again=True
        )
        yield from _outage(swarm, shape, at_s, dice.uniform(8, 13), "broker")


def _outages_in_turn(swarm: Swarm) -> Iterator[Keys]:
    """Yield the first faults of a run: outages of which each waits until the broker before it answers again.

    The brokers of an existing cluster may share a process, and nothing tells how many of them it can spare.
    """
    dice = swarm.dice
    for number in range(3):
        keys = {"target": f"broker-{dice.randint(1, 3)}", "at_s": round(dice.uniform(3, 6), 1)}
        keys |= {"lasts_s": round(dice.uniform(1, 8), 1), **({"after": number - 1} if number else {})}
        yield keys | _fault(swarm, "broker", swarm.one("machine", _options(swarm, "broker"), again=True))


def _outage(swarm: Swarm, shape: str, at_s: float, lasts_s: float, of_brokers: Slot) -> Iterator[Keys]:
    """Yield up to two faults of nodes. The second begins during the first, and a bad network is often a bad machine."""
    dice = swarm.dice
    kinds = list(filter(None, shape.split(", ")))
    nodes = [f"broker-{each}" for each in dice.sample((1, 2, 3), 2)]
    if kinds == ["network", "machine"] and dice.random() < 0.8:
        nodes[1] = nodes[0]
    elif kinds and of_brokers == "broker" and swarm.maybe("node", "controller", 0.2):
        nodes[0] = "controller-leader"
    for kind, node in zip(kinds, nodes, strict=False):
        keys = {"target": node, "at_s": round(at_s, 1), "lasts_s": round(lasts_s, 1)}
        if kind == "network":
            yield keys | _fault(swarm, "network")
        else:
            slot = of_brokers if node.startswith("broker") else "controller"
            yield keys | _fault(swarm, slot, swarm.one("machine", _options(swarm, slot), again=True))
        at_s, lasts_s = at_s + lasts_s * dice.uniform(0.5, 0.95), dice.uniform(1, 5)


def _starts(swarm: Swarm) -> Iterator[Keys]:
    """Yield the failure of a node while the workers start, and one of the same or another node while that recovers."""
    dice = swarm.dice
    first, other = (f"broker-{each}" for each in dice.sample((1, 2, 3), 2))
    keys = {"target": first, "from_start": True, "at_s": round(dice.uniform(0, 4), 1), "lasts_s": dice.randint(2, 8)}
    yield keys | _fault(swarm, "at the start", swarm.one("at the start", _options(swarm, "at the start")))
    targets = {"the same broker": first, "another broker": other}
    targets |= {"the controller": "controller-leader"} if swarm.offers("node-names") else {}
    target = targets[swarm.one("in recovery", dict.fromkeys(targets, 1))]
    keys = {"target": target, "after": 0, "at_s": round(dice.uniform(2, 12), 1), "lasts_s": dice.randint(1, 5)}
    yield keys | _fault(swarm, "in recovery")


def _operations(swarm: Swarm, work: Keys) -> Iterator[Keys]:
    """Yield what an operator does to a topic."""
    if name := swarm.one("operation", _options(swarm, "operation", transactional="mix" in work)):
        yield _fault(swarm, "operation", name, transactional="mix" in work)


def _of_workers(swarm: Swarm, work: Keys) -> Iterator[Keys]:
    if work["name"] == "produce":
        return
    name, at_s = swarm.one("workers", {"": 4, **_options(swarm, "workers")}), swarm.dice.randint(2, 10)
    if name:
        yield _fault(swarm, "workers", name) | {"target": "worker-0", "at_s": at_s, "lasts_s": swarm.dice.randint(1, 8)}


def _late_requests(swarm: Swarm, work: Keys, themes: set[str]) -> list[Keys]:
    """Return faults that reset some APIs all the time, and faults that hold others, one after the other."""
    dice, sent, drawn = swarm.dice, _requests(swarm, work), []
    held = {"how": ["held", "held", "held", "answer-held"], "delay_max_s": 6, "lasts_s": _HELD_S}
    reset = {"how": ["reset", "reset", "reset", "answer-lost"], "at_s": 0, "lasts_s": LOAD_S}
    slots: list[tuple[str, Keys]] = [
        ("held", held | {"at_s": each * _HELD_S}) for each in range(4 * ("delays" in themes))
    ]
    reset |= {"from_start": True} if "starts" in themes else {}
    for _ in range(dice.randint(4, 5) if themes & {"retries", "starts"} else dice.randint(0, 2)):
        slots.append(("reset", reset | {"delay_max_s": dice.choice((0.6, 1.2))}))
    for slot, keys in slots:
        if request := swarm.one(slot, sent):
            del sent[request]
            api, path = request.split(" of ")
            drawn.append(_fault(swarm, "requests") | {"path": path, "api": api, **keys, "optional": True})
    return drawn


def request_ingredient(request: DisturbedRequest) -> str:
    """Return the ingredient that leads to a late request."""
    return f"{'held' if 'held' in request.how else 'reset'}: {request.api} of {request.path}"


def _requests(swarm: Swarm, work: Keys) -> dict[str, float]:
    """Return the share of each request that a run with the faults that were drawn sends."""
    transactional, protocol = "mix" in work, work.get("group_protocol")
    adds = transactional and "transaction version: 2" not in swarm.chosen
    restarts, elects = "restarts" in swarm.provoked, "elections" in swarm.provoked
    joins = "joins" in swarm.provoked or f"{THEME}: starts" in swarm.chosen
    shares = work["name"].startswith("share")
    of_paths: dict[str, dict[str, float]] = {
        "clients": {
            "Produce": _WRITES,
            **dict.fromkeys(("EndTxn", "TxnOffsetCommit"), _WRITES * transactional),
            **dict.fromkeys(("AddPartitionsToTxn", "AddOffsetsToTxn"), _WRITES / 2 * adds),
            "InitProducerId": _WRITES / 2 * (joins or "timeouts" in work.get("mix", ())),
            "OffsetCommit": not (transactional or shares),
            **dict.fromkeys(("ShareFetch", "ShareAcknowledge"), _WRITES * shares),
            "ShareGroupHeartbeat": 2 * shares,
            **dict.fromkeys(("Metadata", "FindCoordinator"), _READS),
            **dict.fromkeys(("Fetch", "OffsetFetch"), _READS * (not shares)),
            "OffsetForLeaderEpoch": _READS * (elects and not shares),
            **dict.fromkeys(("JoinGroup", "SyncGroup"), protocol == "classic" and joins),
            "Heartbeat": _READS * (protocol == "classic"),
            "ConsumerGroupHeartbeat": 2 * (protocol == "consumer"),
        },
        "brokers": {
            **dict.fromkeys(("WriteTxnMarkers", "AddPartitionsToTxn"), _WRITES * transactional),
            "Fetch": _WRITES if elects else _READS,
            **dict.fromkeys(("Produce", "WriteShareGroupState"), _WRITES * (work["name"] == "share-dead-letters")),
        },
        "controllers": {
            "AlterPartition": _WRITES * elects,
            **dict.fromkeys(("Fetch", "BrokerHeartbeat"), 2 if elects else _READS),
            **dict.fromkeys(("BrokerRegistration", "AllocateProducerIds"), _READS * restarts),
            **dict.fromkeys(("Vote", "BeginQuorumEpoch"), _WRITES * ("node: controller" in swarm.chosen)),
        },
    }
    paths = of_paths if swarm.offers("node-links") else ("clients",)
    return {f"{api} of {path}": share for path in paths for api, share in of_paths[path].items()}
