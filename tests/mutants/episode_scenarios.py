"""The scenarios of the recorded runs with requests, HTTP calls and a mirror. All programs are correct."""

from tests.mutants.catalogue import MEMBERS, OVERTAKING, REQUESTS

_PROGRAMS = "tests/mutants/programs"
_AT_LEAST_ONCE = {"guarantee": "at-least-once"}
_KILL = {"name": "kill-worker", "target": "worker-0", "at_s": 2, "lasts_s": 1}
SCENARIOS = [
    {
        "name": REQUESTS,
        "about": "an API with tables, a shared total and an outbox; the instance is killed",
        "app": {
            "command": ["{python}", f"{_PROGRAMS}/cashier.py"],
            "env": {"BOOTSTRAP": "{bootstrap}", "DATABASE": "{database_file}"},
            "names": "fixed",
            "guarantee": "exactly-once",
            "transactional": False,
        },
        "workload": {"workers": 1, "records": 160, "records_per_s": 20, "partitions": 1},
        "inputs": {
            "api": {
                "http": 8080,
                "samples": f"{_PROGRAMS}/cashier.http",
                "rename": ["path.orders_id", "value.id", "value.order", "value.visitor"],
            }
        },
        "outputs": {"events": _AT_LEAST_ONCE, "clicks": _AT_LEAST_ONCE},
        "faults": [_KILL],
    },
    {
        "name": OVERTAKING,
        "about": "an API publishes to two topics, from which a second program keeps a table; that one is killed",
        "app": {
            "env": {"BOOTSTRAP": "{bootstrap}"},
            "names": "fixed",
            "guarantee": "exactly-once",
            "transactional": False,
            "stages": {
                "gateway": {
                    "command": ["{python}", f"{_PROGRAMS}/dispatch.py", "gateway"],
                    "reads": ["api"],
                    "writes": ["placed", "cancelled"],
                },
                "shipper": {
                    "command": ["{python}", f"{_PROGRAMS}/dispatch.py", "shipper"],
                    "env": {"DATABASE": "{database_file}"},
                    "reads": ["placed", "cancelled"],
                    "writes": ["shipments"],
                    "group": "shipper",
                },
            },
        },
        "workload": {"records": 90, "records_per_s": 20, "partitions": 1},
        "inputs": {"api": {"http": 8080, "samples": f"{_PROGRAMS}/dispatch.http", "rename": ["value.id"]}},
        "outputs": {"placed": {}, "cancelled": {}, "shipments": {"jdbc": "{database}"}},
        "faults": [{**_KILL, "target": "worker-1"}],
    },
    {
        "name": MEMBERS,
        "about": "a table, a topic that mirrors it, and calls of two APIs; the instance is killed",
        "app": {
            "command": ["{python}", f"{_PROGRAMS}/members.py"],
            "env": {
                "BOOTSTRAP": "{bootstrap}",
                "GROUP": "{group}",
                "SOURCE": "{topic:input}",
                "TARGET": "{topic:output}",
                "DATABASE": "postgresql://postgres@127.0.0.1:{database_port}/postgres",
                "CRM": "{service:crm}",
                "BANK": "{service:bank}",
            },
            "guarantee": "exactly-once",
            "transactional": False,
            "position": "group",
        },
        "workload": {"workers": 1, "records": 90, "records_per_s": 15, "partitions": 2, "database": "postgresql"},
        "inputs": {"input": {"samples": f"{_PROGRAMS}/members.jsonl", "rename": ["key", "value.id"]}},
        "outputs": {
            "output": {**_AT_LEAST_ONCE, "mirrors": "members"},
            "crm": {**_AT_LEAST_ONCE, "service": {}},
            "bank": {"service": {"idempotency_key": "header: Idempotency-Key"}},
        },
        "faults": [_KILL],
    },
]
