"""Loads that break consumers: right programs are valid under them, and the mistakes of others are found."""

import sys
from pathlib import Path

import pyarrow.parquet as pq
import pytest

from onceproof.harness.base import paths
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record import history
from onceproof.harness.record.events import OddRecordsSent, RowsCommittedLate
from tests.recordings import all_but

pytestmark = [pytest.mark.chaos, pytest.mark.long]
HERE = Path(__file__).parent
WORK = {"workers": 1, "records": 1_000, "records_per_s": 200, "partitions": 3}
KAFKA = {"BOOTSTRAP": "{bootstrap}", "GROUP": "{group}", "SOURCE": "{topic:input}", "TARGET": "{topic:output}"}
BY_NUMBER, BAIT = {"input": "json: $.number"}, {"aborted": 0.05}
IN_TABLE = {"DATABASE": "{database}", "TARGET": "{table:output}"}
TABLE = {"output": {**BY_NUMBER, "jdbc": "{database}"}}


def odd(*kinds):
    return [{"name": "odd-records", "kind": kind, "at_s": 1.0} for kind in kinds]


EVERY_KIND = odd("tombstone", "poison", "null-key")


def described(program, env, app=(), **tables):
    weak = {"guarantee": "at-least-once", "transactional": False}
    command = {"command": [sys.executable, str(HERE / program)], "env": env, **weak, **dict(app)}
    raw = {"name": "loads", "about": "a load", "app": command, "workload": WORK, "outputs": {"output": BY_NUMBER}}
    return scenario.parse(raw | tables, where="test")


def copier(env, **tables):
    return described("picky_copier.py", KAFKA | {"ODD": "pass"} | env, **tables)


def judged(chaos, described):
    results = chaos.run(described)
    assert results.reasons == [], chaos.explain(results)
    return results, history.read(chaos.folder / "history.jsonl")


RIGHT = {
    "dead-letters": lambda: copier(
        {"ODD": "dead-letter", "DEAD": "{topic:dead}", "COMMIT": "position"},
        outputs={"output": BY_NUMBER, "dead": {**BY_NUMBER, "instead_of": "output"}},
        load=BAIT,
        faults=EVERY_KIND,
    ),
    "model": lambda: copier(
        {},
        outputs={"output": {**BY_NUMBER, "value_format": "json"}},
        model={"sql": "SELECT number, key, amount, text FROM inputs"},
        faults=EVERY_KIND,
    ),
    "table": lambda: copier(IN_TABLE, outputs=TABLE, load=BAIT, faults=EVERY_KIND),
    "ids-in-keys": lambda: copier(
        {},
        outputs={"output": {"input": "key"}},
        load={"value": f"{HERE / 'keyed_load.py'}:make", "id": "key"},
        faults=odd("tombstone", "poison"),
    ),
    "copy": lambda: scenario.parse(
        {
            "name": "loads",
            "about": "a copy in transactions",
            "app": {
                "command": [sys.executable, str(paths.applications_dir() / "confluent-kafka" / "copier.py")],
                "env": KAFKA | {"TRANSACTIONAL_ID": "{transactional_id}"},
            },
            "workload": WORK | {"name": "copy"},
            "load": BAIT,
            "faults": EVERY_KIND,
        },
        where="test",
    ),
}


@pytest.mark.parametrize("name", all_but(["dead-letters", "table"], RIGHT))
def test_a_right_program_is_valid(chaos, name):
    program = RIGHT[name]()
    results, events = judged(chaos, program)
    assert results.verdict == "valid", chaos.explain(results)
    assert not [limit.says for check in results.checks if check.name != "effects" for limit in check.limits]
    inputs = pq.read_table(chaos.folder / "tables" / "inputs.parquet").to_pylist()
    sent = events.of(OddRecordsSent)
    assert len(sent) == len(program.faults)
    for each in sent:
        assert sorted(partition for partition, _ in each.places) == [0, 0, 1, 1, 2, 2]
        assert all(any(row["partition"] == p and row["offset"] > at for row in inputs) for p, at in each.places)


WRONG = {
    "skips-the-batch": ("lost", lambda: copier({"ODD": "skip-batch"}, faults=odd("poison"))),
    "stops-at-a-gap": ("lost", lambda: copier({"GAPS": "stop"}, load=BAIT)),
    "reads-uncommitted": (
        "aborted-read",
        lambda: copier(IN_TABLE | {"ISOLATION": "read_uncommitted"}, outputs=TABLE, load=BAIT),
    ),
}


@pytest.mark.parametrize("name", all_but(["skips-the-batch"], WRONG))
def test_a_mistake_is_found(chaos, name):
    cls, make = WRONG[name]
    results, _ = judged(chaos, make())
    assert results.headline == f"invalid: {cls} (at-least-once)", chaos.explain(results)


@pytest.mark.parametrize(
    ("how", "database"),
    [("cursor", "postgresql"), ("deletes", "postgresql"), ("marks", "sqlite"), ("sweeps", "sqlite")],
)
def test_only_a_cursor_loses_rows_that_commit_late(chaos, how, database):
    env = {"BOOTSTRAP": "{bootstrap}", "DATABASE": "{database}", "TABLE": "{table:outbox}", "TARGET": "{topic:output}"}
    relay = described(
        "outbox_relay.py",
        env | {"RELAY": how},
        app={"position": "none", "ready": "log: ^relaying"},
        workload=WORK | {"database": database},
        inputs={"outbox": {"jdbc": "{database}"}},
        done={"by": "sentinel"},
        faults=[{"name": "late-commits", "at_s": 1.0, "lasts_s": 2.5}],
    )
    results, events = judged(chaos, relay)
    [late] = events.of(RowsCommittedLate, source="outbox")
    found = {each.cls: [sample["offset"] for sample in each.samples] for each in results.findings}
    assert late.offsets and found == ({"lost": late.offsets} if how == "cursor" else {}), chaos.explain(results)
