"""Which fields of a trial's outputs are positions in a database's log."""

from types import SimpleNamespace

import pytest

from onceproof.harness.model.applications.effects import is_waived
from onceproof.harness.record.written import Written
from onceproof.suite.drafting import change_events
from tests.simulated import Service, drops, per_record, redelivers


def test_the_calls_of_an_endpoint_beside_change_events_have_no_positions():
    envelope = {"op": "c", "before": None, "after": {"id": 1}, "source": {"lsn": 24_023_128}}
    changes = Written(name="changes", items=[{"key": "1", "value": envelope}])
    calls = Written(name="merchant", items=[{"key": None, "path": "/hooks", "method": "POST", "body": b"{}"}])
    experiment = SimpleNamespace(original=SimpleNamespace(after=[calls, changes]))
    assert change_events.positions(experiment) == ["changes.value.source.lsn"]


BINLOG = {"file": "binlog.000003", "pos": 1_045, "row": 0, "gtid": "3e11fa47:23", "thread": 12}
MYSQL = {"connector": "mysql", "db": "shop", "table": "orders", "server_id": 1, "snapshot": "false", **BINLOG}


def experiment_with(source, *, has_schema=False):
    envelope = {"op": "c", "before": None, "after": {"id": 1, "pos": 2}, "source": source}
    value = {"schema": {}, "payload": envelope} if has_schema else envelope
    changes = Written(name="changes", items=[{"key": "1", "value": value}])
    return SimpleNamespace(original=SimpleNamespace(after=[changes]))


@pytest.mark.parametrize(("has_schema", "part"), [(False, "value"), (True, "value.payload")])
@pytest.mark.parametrize(
    ("source", "fields"),
    [
        (MYSQL, list(BINLOG)),
        (MYSQL | {"gtid": None}, ["file", "pos", "row", "thread"]),
        ({"collection": "orders", "ord": 1, "lsid": "{}", "txnNumber": 4}, ["ord", "lsid", "txnNumber"]),
        ({"file": "prices.csv", "row": 7}, []),
    ],
)
def test_each_connector_has_its_positions_and_no_other_field_is_one(source, fields, has_schema, part):
    paths = [f"{part}.source.{field}" for field in fields]
    experiment = experiment_with(source, has_schema=has_schema)
    assert change_events.positions(experiment) == [f"changes.{path}" for path in paths]
    assert all(is_waived(change_events.LIKELY_POSITIONS, "changes", path) for path in paths)


def test_one_question_names_the_fields_of_the_binary_log():
    [question] = change_events.questions(experiment_with(MYSQL), ())
    assert question.name == "log-positions"
    assert "file, pos, row" in question.text


def publish_as_mysql(world, order):
    written = len(world.topics.get("changes", ()))
    position = {"file": f"binlog.{written // 7:06}", "pos": 157 + 311 * written, "gtid": f"3e11fa47:{written}"}
    source = MYSQL | position | {"row": written % 3, "thread": 12 + written // 4}
    world.produce("changes", order["id"], {"op": "c", "before": None, "after": order, "source": source})


@pytest.mark.long
def test_one_yes_settles_a_binary_log_and_hides_no_loss_and_no_duplicate(tmp_path):
    service = Service(tmp_path, "", per_record(publish_as_mysql))
    effects = service.draft(yes=["log-positions"])["effects"]
    assert set(effects["waive"]) == {f"changes.value.source.{field}" for field in BINLOG}
    assert "questions" not in effects
    assert not service.run().differences
    assert {difference.cls for difference in service.run(drops).differences} == {"lost"}
    assert {difference.cls for difference in service.run(redelivers).differences} == {"duplicate"}
