"""The scenario of a drawn application, as a user would write it first."""

import sys
from pathlib import Path

from tests.drawn.shapes import JOIN_MS, SHAPES, WINDOW_MS, shape_of
from tests.drawn.sinks import PARTITIONS

ROOT = Path(__file__).parents[2]
_LOADS = Path(__file__).with_name("loads.py")
_ID = "json: $.id"
_ORDERS = {"orders": {"value": f"{_LOADS}:order", "id": _ID}, "payments": {"value": f"{_LOADS}:payment"}}
_INPUTS = {
    "dedup": {"events": {"value": f"{_LOADS}:event", "id": _ID}},
    "last-value": {"changes": {"value": f"{_LOADS}:change"}},
    "inner-join": _ORDERS,
    "outer-join": _ORDERS,
}
_JOINED = (
    "SELECT o.number, cast(get_json_object(o.value, '$.amount') AS bigint) AS amount, "
    "cast(get_json_object(p.value, '$.paid') AS bigint) AS paid FROM orders o {} payments p ON o.key = p.key"
)
_LAST = "max_by(cast(get_json_object(value, '$.amount') AS bigint), number) AS amount"
_DELETED = "max_by(get_json_object(value, '$.op'), number) = 'delete'"
_WINDOW = f"concat(key, '@', unix_millis(timestamp) div {WINDOW_MS} * {WINDOW_MS})"
_AT_A_COMMIT = {"held": "kill-before", "refused": "refuse", "answer-lost": "lose-answer"}


def _model(drawn, key):
    last = {"sql": f"SELECT {key}, {_LAST} FROM changes GROUP BY key HAVING NOT {_DELETED}"}
    if drawn.wording // 2:
        last = {"sql": f"SELECT {key}, {_LAST}, {_DELETED} AS deleted FROM changes GROUP BY key", "deleted": "deleted"}
    return {
        "copy": {"sql": "SELECT number, amount FROM inputs"},
        "filter": {"sql": "SELECT number, amount FROM inputs WHERE amount >= 600"},
        "dedup": {},
        "last-value": last,
        "total": {"sql": f"SELECT {key}, sum(amount) AS total FROM inputs GROUP BY key"},
        "window": {
            "sql": f"SELECT {_WINDOW} AS {key.split()[-1]}, sum(amount) AS total FROM inputs GROUP BY 1",
            "window": {"size_s": WINDOW_MS // 1000},
        },
        "inner-join": {"sql": _JOINED.format("JOIN")},
        "outer-join": {"sql": _JOINED.format("LEFT JOIN"), "window": {"size_s": JOIN_MS // 1000, "grace_s": 0}},
    }[drawn.shape]


def _comparison(drawn):
    """Return the keys of the output that say how it is compared, and the model."""
    if not SHAPES[drawn.shape].by_key:
        return {"input": f"json: $.{SHAPES[drawn.shape].columns[0]}"}, _model(drawn, "key")
    by_key = {"compare": "final-per-key"}
    if drawn.sink != "topic" and drawn.wording % 2:
        return {}, _model(drawn, "key AS id") | by_key
    return {} if drawn.sink == "topic" else {"columns": {"key": _ID}}, _model(drawn, "key") | by_key


def _store(drawn):
    """Return the keys of the output that say where it is, and the variables by which the program finds it."""
    if drawn.sink == "topic":
        return {}, {"TARGET": "{topic:output}"}
    if drawn.sink == "postgresql":
        return {"jdbc": "{database}"}, {"TARGET": "{table:output}", "DATABASE": "{database}"}
    on_s3 = {} if drawn.fault == "kill" else {"path": "s3"}  # no write to a folder can be made to fail
    return {"store": {"name": "delta", **on_s3}}, {"TARGET": "{store:output}"}


def arguments_of(drawn):
    return [drawn.shape, drawn.sink, drawn.position, drawn.writes, *filter(None, [drawn.mistake])]


def keeps_files(drawn):
    return drawn.position == "checkpoint" or shape_of(drawn.shape, drawn.writes).stateful


def _app(drawn, env):
    sources = " ".join(f"{{topic:{each}}}" for each in _INPUTS.get(drawn.shape, ["input"]))
    env = env | {"BOOTSTRAP": "{bootstrap}", "GROUP": "{group}", "SOURCES": sources}
    if keeps_files(drawn):
        env["STATE"] = "{state}"
    app = {
        "command": [sys.executable, "-m", "tests.drawn.program", *arguments_of(drawn)],
        "folder": str(ROOT),
        "env": env,
    }
    if drawn.position == "transaction":
        env["TRANSACTIONAL_ID"] = "{transactional_id}"
        return app
    app |= {"transactional": False, "guarantee": drawn.guarantee}
    own = {"position": "none", "assignment": "fixed", "ready": 'log: ^drawn: ."began"'}
    return app if drawn.position == "group" else app | own


def fault_of(drawn):
    if drawn.sink == "delta" and drawn.fault != "kill":
        return {"name": "store-commit", "action": _AT_A_COMMIT[drawn.fault], "at_s": 1.5}
    if drawn.fault == "held":
        return {"name": "hold-outputs", "at_s": 1.5}
    if drawn.fault != "kill":
        return {"name": "fail-output", "mode": drawn.fault, "at_s": 1.5, "lasts_s": 1.0}
    in_transaction = {"when": {"worker": 0, "phase": "before-commit", "count": 7}}
    when = in_transaction if drawn.position == "transaction" else {"at_s": 1.5}
    return {"name": "kill-worker", "target": "worker-0", "lasts_s": 0.3, **when}


def description(drawn, name):
    (compared, model), (store, env) = _comparison(drawn), _store(drawn)
    keys = 10 if drawn.shape == "window" else 50
    workload = {"workers": 1, "partitions": PARTITIONS, "records": 400, "records_per_s": 100, "keys": keys}
    tables = {
        "name": name,
        "about": str(drawn),
        "app": _app(drawn, env),
        "workload": workload | ({"database": "postgresql"} if drawn.sink == "postgresql" else {}),
        "inputs": _INPUTS.get(drawn.shape),
        "outputs": {"output": store | compared},
        "model": model,
        "faults": [fault_of(drawn)],
    }
    return {key: each for key, each in tables.items() if each}
