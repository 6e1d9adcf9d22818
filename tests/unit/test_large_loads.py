"""The loads of the faults `large-transactions` and `first-snapshot`, and what shows that these took effect."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from onceproof.faults.data import first_snapshot, large_transactions
from onceproof.harness.base import paths
from onceproof.harness.episodes.copies import Copy
from onceproof.harness.episodes.renaming import Renaming
from onceproof.harness.episodes.sql import reader, transactions
from onceproof.harness.model.plans.plan import make
from onceproof.harness.model.scenarios import scenario
from onceproof.harness.record.written import Written
from onceproof.run.episodes.backdrop import Backdrop
from onceproof.suite.campaigns.battery import plans as battery
from onceproof.workloads.episodes.bulk import Bulk
from tests.unit import test_dependency_kinds, test_sql_session
from tests.unit.test_dependency_kinds import rows
from tests.unit.test_faults import missing

start = test_dependency_kinds.start
server = test_sql_session.server
SAMPLES = (
    "INSERT INTO t (id, note) VALUES (1, 'new'); UPDATE t SET note = 'old' WHERE id = 1; DELETE FROM t WHERE id = 1"
)
FIRST_ID = 100_000_000


def notes(server):
    return sorted(row["note"] for row in rows(server)["t"])


@pytest.mark.long
def test_a_bulk_has_one_transaction_for_each_step_and_ends_at_a_refusal(server):
    renaming = Renaming(transactions.as_steps("changes", reader.parse(SAMPLES)), [("changes", "t.id")], FIRST_ID)
    source = {"url": server.login_url("db"), "first_number": 0}
    stream = SimpleNamespace(source=source, sent=0, enter=lambda _: lambda _: None)
    finished = []
    planned = [Copy(episode=length, length=length, mode="paced") for length in (1, 2, 3)]
    bulk = Bulk(renaming, stream, planned, finished.append)
    assert [bulk.send(0), bulk.send(1)] == [(3, ""), (2, "")]
    assert notes(server) == ["new", "old", "old"]
    server.execute("db", "ALTER TABLE t RENAME TO gone")
    assert bulk.send(2) == (1, 'the database refuses: relation "t" does not exist')
    bulk.close()
    assert [(copy.mode, copy.length, copy.ending) for copy in finished] == [
        ("bulk", 1, ""),
        ("bulk", 2, ""),
        ("bulk", 3, "rejected"),
    ]


@pytest.mark.long
def test_the_rows_of_a_snapshot_end_after_each_sample_and_have_no_id_of_the_load(server, tmp_path):
    (tmp_path / "changes.sql").write_text(SAMPLES)
    source = {"name": "changes", "samples": tmp_path / "changes.sql", "rename": ["t.id"], "url": server.login_url("db")}
    first_snapshot.fill_tables(source, FIRST_ID, 6)
    assert notes(server) == ["new", "new", "old", "old"]
    assert min(row["id"] for row in rows(server)["t"]) > 999_000_000


def test_the_kills_hit_one_step_of_each_kind_and_first_those_with_most_records():
    steps = [{"kind": kind} for kind in ("INSERT", "INSERT", "UPDATE (id)", "DELETE", "DELETE")]
    assert large_transactions.steps_to_kill(steps, [1, 1, 3, 0, 2]) == [2, 4, 0]


def test_a_backdrop_hides_only_what_large_outputs_had():
    def look(count, stock):
        items = [{"id": number} for number in range(count)]
        return [
            Written(name="rows", items=items, is_table=True),
            Written(name="topic", items=items, places=[(0, offset) for offset in range(count)]),
            Written(name="stock", items=[{"left": stock}], is_table=True),
        ]

    later = Backdrop(look(600, 9)).remove(look(601, 9))
    assert [output.items for output in later] == [[{"id": 600}], [{"id": 600}], [{"left": 9}]]
    assert later[1].places == [(0, 600)]


def test_a_large_transaction_and_a_kill_must_have_been_seen(tmp_path, monkeypatch):
    monkeypatch.chdir(paths.applications_dir() / "debezium")
    planned = battery.write(Path("table.toml"), tmp_path, ["large-transactions", "first-snapshot"])
    large, snapshot = (make(scenario.load(path), 1).faults[0] for _, path in planned)
    begins = {"event": "fault-begins", "open_transactions": []}
    killed = {"event": "exited", "code": -9}
    sent = {"event": "bulk-sent", "fault": f"{large.id}/1", "episodes": 5, "failure": ""}
    assert missing(large, begins, sent, killed) is None
    assert missing(large, begins, sent | {"failure": "refused"}, killed) == "no large transaction was executed"
    assert missing(large, killed, begins, sent) == "no instance was ended by SIGKILL"
    assert missing(snapshot, begins, killed) is None
    assert missing(snapshot, begins, killed | {"code": 1}) == "no instance was ended by SIGKILL"
