"""Records the small good runs that mutants are made from: real clusters, real faults, kept beside this file.

    python -m tests.mutants.record [--keep] [NAME …]        --keep leaves the cluster up

Needs a container engine, and the repository's root as the working folder. Only what verify reads is kept, without the
requests of an application but those to a share group: its history has the transactions that they show.
"""

import shutil
import sys
import tempfile
from pathlib import Path
from typing import Any

from onceproof.harness.cluster import pool
from onceproof.harness.model.scenarios import scenario
from onceproof.run.run import Run
from tests.mutants import episode_run, episode_scenarios, models
from tests.mutants.catalogue import (
    APP_BY_KEY,
    APP_EACH,
    APP_LEVEL_0,
    APP_LEVEL_1,
    EPISODE_RUNS,
    EPISODES,
    RUNS,
    SHARE,
    WHOLE_RUNS,
)
from tests.rundata import RunData

_SMALL = {
    "records": 900,
    "records_per_s": 150,
    "record_bytes": 64,
    "partitions": 3,
    "transaction_records": 20,
    "keys": 50,
}
_APPLICATION = {
    "about": "an application with running totals and bait in its load; an instance is killed with its transaction open",
    "app": {
        "command": ["{python}", "tests/mutants/application.py"],
        "env": {
            "BOOTSTRAP": "{bootstrap}",
            "GROUP": "{group}",
            "TRANSACTIONAL_ID": "{transactional_id}",
            "SOURCE": "{topic:input}",
            "TARGET": "{topic:output}",
        },
    },
    "workload": {"workers": 2, "records": 700, "records_per_s": 60, "record_bytes": 64, "partitions": 3, "keys": 20},
    "load": {"value": "json", "aborted": 0.05},
    "faults": [
        {
            "name": "kill-worker",
            "target": "worker-0",
            "lasts_s": 1,
            "when": {"worker": 0, "phase": "offsets-sent", "count": 8},
        }
    ],
}
_NUMBER = {"input": "json: $.number"}
SCENARIOS: list[dict[str, Any]] = [
    {
        "name": "zombie",
        "about": "copy; a worker is stopped past session and transaction time-out and comes back",
        "workload": {"name": "copy", **_SMALL},
        "faults": [
            {
                "name": "zombie",
                "when": {"worker": 0, "phase": "produced", "count": 12},
                "fenced": "epoch",
                "past": ["session", "transaction"],
            }
        ],
    },
    {
        "name": "aborts",
        "about": "fan-out; a worker is killed with its transaction open, another one aborts, then a broker is killed",
        "workload": {"name": "fan-out", **_SMALL},
        "faults": [
            {
                "name": "kill-worker",
                "target": "worker-1",
                "when": {"worker": 1, "phase": "produced", "count": 8},
                "lasts_s": 1,
            },
            {"name": "abort", "when": {"worker": 0, "phase": "produced", "count": 8}},
            {"name": "kill", "target": "broker-2", "at_s": 4, "lasts_s": 4},
        ],
    },
    {
        "name": "totals",
        "about": "running sums; a worker is killed with its transaction open, then writes to the changelog are refused",
        "workload": {"name": "sums", **_SMALL},
        "faults": [
            {
                "name": "kill-worker",
                "target": "worker-1",
                "when": {"worker": 1, "phase": "produced", "count": 8},
                "lasts_s": 1,
            },
            {"name": "refuse-writes", "topic": "changelog", "at_s": 4, "lasts_s": 2},
        ],
    },
    {
        "name": "deletes",
        "about": "copy; records are deleted behind the committed position",
        "workload": {"name": "copy", **_SMALL},
        "faults": [{"name": "delete-records", "to": "behind", "at_s": 3}],
    },
    {
        "name": "twice",
        "about": "two equal records for each input; a worker is killed with its transaction open",
        "workload": {"name": "tests/mutants/twice.py:TWICE", **_SMALL},
        "faults": [
            {
                "name": "kill-worker",
                "target": "worker-1",
                "lasts_s": 1,
                "when": {"worker": 1, "phase": "produced", "count": 8},
            }
        ],
    },
    {
        "name": "bank",
        "about": "transfers between accounts; a worker is killed with its transaction open",
        "workload": {"name": "bank", **_SMALL},
        "faults": [
            {
                "name": "kill-worker",
                "target": "worker-0",
                "lasts_s": 1,
                "when": {"worker": 0, "phase": "produced", "count": 8},
            }
        ],
    },
    {
        "name": "chain",
        "about": "two services with a topic between; the first is killed with its transaction open",
        "workload": {"name": "chain", **_SMALL},
        "faults": [
            {
                "name": "kill-worker",
                "target": "worker-0",
                "lasts_s": 1,
                "when": {"worker": 0, "phase": "produced", "count": 8},
            }
        ],
    },
    {**_APPLICATION, "name": APP_LEVEL_0, "outputs": {"output": {}}},
    {**_APPLICATION, "name": APP_LEVEL_1, "outputs": {"output": _NUMBER}},
    {**_APPLICATION, "name": APP_EACH, "outputs": {"output": {**_NUMBER, "partition": "input"}}, "model": models.EACH},
    {**_APPLICATION, "name": APP_BY_KEY, "outputs": {"output": {}}, "model": models.FINAL},
    {
        "name": SHARE,
        "about": "two members of a share group, with bait in their load; the answer to an acknowledgement is lost",
        "app": {
            "command": ["{python}", "tests/mutants/share_member.py"],
            "env": {key: each for key, each in _APPLICATION["app"]["env"].items() if key != "TRANSACTIONAL_ID"},
            "transactional": False,
            "position": "share-group",
            "group_config": {"share.isolation.level": "read_committed"},
        },
        "workload": {**_APPLICATION["workload"], "records": 400},
        "load": _APPLICATION["load"],
        "outputs": {"output": _NUMBER},
        "faults": [{"name": "drop-response", "target": "worker-0", "api": "ShareAcknowledge", "at_s": 2}],
    },
    {
        "name": EPISODES,
        "about": "totals, a shared total and an outbox, with samples and bait as the load; the instance is killed",
        "app": {
            "command": ["{python}", "tests/mutants/shop.py"],
            "env": {
                "BOOTSTRAP": "{bootstrap}",
                "GROUP": "{group}",
                "SOURCE": "{topic:input}",
                "TARGET": "{topic:output}",
                "DATABASE": "{database_file}",
            },
            "guarantee": "exactly-once",
            "transactional": False,
            "position": "group",
        },
        "workload": {"workers": 1, "records": 300, "records_per_s": 30, "partitions": 3},
        "inputs": {
            "input": {
                "samples": "tests/mutants/orders.jsonl",
                "rename": ["key", "value.id", "value.customer"],
                "aborted": 0.05,
            }
        },
        "outputs": {"output": {"guarantee": "at-least-once"}},
        "effects": {"complete": True},
        "faults": [{"name": "kill-worker", "target": "worker-0", "at_s": 3, "lasts_s": 1}],
    },
    *episode_scenarios.SCENARIOS,
]


def main(arguments: list[str]) -> int:
    names = [argument for argument in arguments if argument != "--keep"]
    chosen = [raw for raw in SCENARIOS if raw["name"] in names or not names]
    specs = [scenario.parse(raw, where="record.py") for raw in chosen]
    with pool.lease(specs[0].cluster, keep="--keep" in arguments) as cluster, tempfile.TemporaryDirectory() as work:
        for spec in specs:
            run = Run(spec, seed=1, cluster=cluster, runs=Path(work), command=f"tests.mutants.record {spec.name}")
            results = run.all()
            print(f"{spec.name}: {results.headline}, {results.counts}")  # noqa: T201
            if not results.as_expected:
                print([reason.says for reason in results.reasons])  # noqa: T201
                return 1
            if spec.name in EPISODE_RUNS:
                shutil.rmtree(WHOLE_RUNS / spec.name, ignore_errors=True)
                episode_run.keep(run.folder, WHOLE_RUNS / spec.name)
            else:
                shutil.rmtree(RUNS / spec.name, ignore_errors=True)
                RunData.read(run.folder).write(RUNS / spec.name)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
