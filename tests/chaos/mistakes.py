"""A scenario for each mistake of the programs mistaken_*.py, with the fault that exposes it."""

import sys
from pathlib import Path

from onceproof.harness.model.scenarios import scenario
from tests.chaos import deployed
from tests.chaos.consumers import consumer, failing, held
from tests.drawn.descriptions import description
from tests.drawn.drawing import draw

APP = Path(__file__).with_name("mistaken_copier.py")


def killed(phase, lasts_s=0.5):
    when = {"worker": 0, "phase": phase, "count": 4}
    return {"name": "kill-worker", "target": "worker-0", "when": when, "lasts_s": lasts_s}


REFUSED = {"name": "refuse-writes", "topic": "output", "at_s": 2.0, "lasts_s": 1.5}
ANSWERS_DROPPED = {
    "name": "drop-response",
    "target": "worker-0",
    "api": "EndTxn",
    "requests": 0,
    "lasts_s": 2.5,
    "when": {"worker": 0, "phase": "before-commit", "count": 4},
}
CHECKPOINTS = {"ready": "log: ^copying", "position": "none", "assignment": "fixed"}
# mistake: instances, fault, keys of [app], and the findings or reasons that must have it as their cause
MISTAKES = {
    "offset-too-low": (1, killed("after-commit"), {}, {"duplicate", "offset-divergence", "stalled"}),
    "offset-too-high": (1, killed("after-commit"), {}, {"lost", "offset-divergence"}),
    "transaction-spans-revocation": (2, {"name": "rebalances", "at_s": 2.0, "lasts_s": 3.0}, {}, {"duplicate"}),
    "no-rewind-after-abort": (1, REFUSED, {}, {"lost"}),
    "buffer-kept-after-abort": (1, REFUSED, {}, {"duplicate"}),
    "commit-redone": (1, ANSWERS_DROPPED, {}, {"duplicate"}),
    "commit-after-failed-send": (1, REFUSED, {"transactional": False}, {"lost"}),
    "shared-transactional-id": (2, None, {}, {"workload-error"}),
    "offsets-outside-transaction": (1, killed("after-commit"), {}, {"duplicate", "unprotected"}),
    "transaction-expired": (1, killed("before-commit", lasts_s=5.0), CHECKPOINTS, {"lost"}),
    "outputs-without-transaction": (
        1,
        {"name": "kill-worker", "target": "worker-0", "at_s": 2.5, "lasts_s": 0.5},
        CHECKPOINTS | {"transactional": False},
        {"duplicate"},
    ),
    "offsets-of-some-partitions": (1, killed("before-commit"), {}, {"offset-divergence"}),
}
# The same for mistaken_consumer.py: its kind of output, its faults, further tables, and what must have the cause.
OF_CONSUMERS = {
    "commit-ahead-of-outputs": ("topic", [held()], {}, {"lost"}),
    "checkpoint-ahead-of-outputs": ("topic", [held()], {}, {"lost"}),
    "write-not-awaited": ("service", [held()], {}, {"lost"}),
    "commit-after-failed-write": ("sqlite", [failing("refused")], {}, {"lost"}),
    "retry-after-lost-answer": ("postgresql", [failing("answer-lost")], {}, {"duplicate"}),
    "read-uncommitted": ("topic", [], {"load": {"aborted": 0.05}}, {"aborted-read"}),
    "gaps-in-offsets": ("topic", [], {"load": {"aborted": 0.05}, "guarantee": "at-least-once"}, {"stalled"}),
    "reset-to-latest": ("topic", [{"name": "add-partitions"}], {}, {"lost"}),
    "stuck-at-record": ("topic", [{"name": "odd-records", "kind": "tombstone"}], {}, {"workload-error"}),
    "batch-dropped-at-record": ("topic", [{"name": "odd-records", "kind": "poison"}], {}, {"lost"}),
}
# The same for mistaken_committer.py: its instances, what it commits first, the action at a commit, and the class.
OF_COMMITTERS = {
    "commit-applied-twice": (1, "rows", "lose-answer", {"duplicate"}),
    "batch-replayed": (1, "rows", "kill-after", {"duplicate"}),
    "files-never-committed": (1, "offsets", "kill-before", {"lost"}),
    "zombie-commit": (2, "rows", "pause-before", {"duplicate"}),
    "zombie-overwrite": (1, "objects", "hold", {"lost"}),
    "object-name-reused": (1, "counted", "kill-before", {"lost"}),
    "batch-record-expired": (1, "snapshots", "kill-after", {"duplicate"}),
    "committed-file-changed": (1, "files", "kill-after", {"corrupted"}),
}
# The same for drawn applications with state: the number in the seed 0, and the class.
OF_STATE = {
    "state-ahead-of-outputs": (5, {"lost"}),
    "older-value-wins": (7, {"wrong-aggregate"}),
    "inputs-reapplied": (9, {"wrong-aggregate"}),
    "state-lost": (11, {"wrong-aggregate"}),
    "inputs-dropped": (23, {"wrong-aggregate"}),
}
LATE_ROWS = "cursor-skips-late-rows"
MISTAKES |= OF_CONSUMERS | OF_COMMITTERS | OF_STATE | deployed.CAUSES | {LATE_ROWS: ({"lost"},)}


def late_rows():
    env = {"BOOTSTRAP": "{bootstrap}", "DATABASE": "{database}", "TABLE": "{table:outbox}", "TARGET": "{topic:output}"}
    command = [sys.executable, str(APP.with_name("outbox_relay.py"))]
    app = {"command": command, "env": env | {"RELAY": "cursor"}, "ready": "log: ^relaying", "position": "none"}
    raw = {
        "name": LATE_ROWS,
        "about": "a relay whose cursor is the highest id",
        "app": app | {"transactional": False},
        "workload": {"workers": 1, "partitions": 2, "records": 300, "records_per_s": 60},
        "inputs": {"outbox": {"jdbc": "{database}"}},
        "outputs": {"output": {"input": "json: $.number"}},
        "done": {"by": "sentinel"},
        "faults": [{"name": "late-commits", "at_s": 1.0, "lasts_s": 2.5}],
    }
    return scenario.parse(raw, where="test")


def committer(name):
    instances, first, action, _ = OF_COMMITTERS[name]
    env = {"BOOTSTRAP": "{bootstrap}", "GROUP": "{group}", "SOURCE": "{topic:input}", "TARGET": "{store:lake}"}
    command = [sys.executable, str(APP.with_name("mistaken_committer.py"))]
    raw = {
        "name": name,
        "about": "a consumer that commits to a store",
        "app": {"command": command, "env": env | {"FIRST": first, "INSTANCE": "{instance}"}, "transactional": False},
        "workload": {"workers": instances, "partitions": 2, "records": 200, "records_per_s": 50},
        "outputs": {"lake": {"store": {"name": "delta", "path": "s3"}, "input": "json: $.number"}},
        "faults": [{"name": "store-commit", "action": action, "at_s": 1.0, "lasts_s": 1.0}],
    }
    if first in ("objects", "counted", "snapshots", "files"):
        raw["outputs"]["lake"]["store"], raw["workload"]["partitions"] = "s3", 1
    if first in ("snapshots", "files"):
        raw["outputs"]["lake"]["store"] = {"name": "iceberg", "catalog": "rest", "table": "shop.orders"}
        raw["app"]["env"]["CATALOG"] = "{iceberg_catalog}"
        raw["faults"][0] |= {"maintenance": "expiry"} if first == "snapshots" else {"commit": "first", "at_s": 0}
    if first == "objects":
        raw["faults"][0]["deliver"] = "after-successor"
    return scenario.parse(raw, where="test")


def with_mistake(name):
    if name in deployed.CAUSES:
        return deployed.CAUSES[name][0](name)
    if name in OF_COMMITTERS:
        return committer(name)
    if name in OF_STATE:
        return scenario.parse(description(draw(0, OF_STATE[name][0]), name), where="test")
    if name == LATE_ROWS:
        return late_rows()
    if name in OF_CONSUMERS:
        kind, faults, tables, _ = OF_CONSUMERS[name]
        return consumer(name, kind, *faults, **tables)
    instances, fault, app, _ = MISTAKES[name]
    env = {
        "MISTAKE": name,
        "INSTANCE": "{instance}",
        "INSTANCES": str(instances),
        "BOOTSTRAP": "{bootstrap}",
        "GROUP": "{group}",
        "TRANSACTIONAL_ID": "{prefix}-copier" if name == "shared-transactional-id" else "{transactional_id}",
        "STATE": "{state}",
        "SOURCE": "{topic:input}",
        "TARGET": "{topic:output}",
    }
    records = 2_500 if fault is None else 400  # the load lasts until an instance has failed three times
    raw = {
        "name": name,
        "about": "a copy with one mistake",
        "app": {"command": [sys.executable, str(APP)], "env": env, **app},
        "workload": {"workers": instances, "partitions": 2, "records": records, "records_per_s": 100},
        "outputs": {"output": {"input": "json: $.number", "partition": "input"}},
        "faults": [fault] if fault else [],
        **({"done": {"by": "sentinel"}} if "position" in app else {}),
    }
    return scenario.parse(raw, where="test")


def check(results, mistake):
    """The mistake is the only cause, and the counts of inputs and surplus outputs add up to those of the run."""
    assert set(named(results)) == {mistake}
    assert named(results)[mistake] >= MISTAKES[mistake][-1]
    by_class = {each.cls: each for each in results.findings if "commit" not in each.samples[0]}
    lost, duplicate = by_class.get("lost"), by_class.get("duplicate")
    assert lost is None or (lost.inputs, lost.surplus) == (lost.count, None)
    assert duplicate is None or duplicate.inputs + duplicate.surplus == duplicate.count
    if (lost or duplicate) and mistake not in deployed.CAUSES | OF_STATE:  # they allow duplicates, or remove repeats
        difference = (duplicate.surplus if duplicate else 0) - (lost.inputs if lost else 0)
        odd = 4 if mistake == "batch-dropped-at-record" else 0  # two in each partition, which need no output
        assert results.counts["outputs"] - (results.counts["inputs"] - odd) == difference


def named(results):
    """The names of the causes, each with the classes of the findings and the kinds of the reasons that have it."""
    found = {}
    for what, each in [*((f.cls, f) for f in results.findings), *((r.kind, r) for r in results.reasons)]:
        if each.cause:
            found.setdefault(each.cause.name, set()).add(what)
    return found
