"""The description that follows from a trial. A trial is simulated here by a function from inputs to outputs."""

import json
import sqlite3
import time
import tomllib
import uuid
import zlib
from collections import Counter
from contextlib import closing
from dataclasses import asdict, replace
from decimal import Decimal
from pathlib import Path

import pytest
from onceproof.suite.drafting.written import Item, Output, Sent

from onceproof import BadInput, SampleLoad
from onceproof.harness.codecs.encoders import json_text
from onceproof.suite.drafting import draft, samples, table_reads
from onceproof.suite.drafting.footprint import Footprint
from onceproof.suite.drafting.observation import Observation
from onceproof.suite.drafting.offers import Taken
from onceproof.suite.drafting.start import Start, with_placeholders
from onceproof.suite.drafting.traffic import Traffic
from onceproof.workloads.sample_load import Content

SAMPLES = [
    Content(
        key=f"c-{number % 7}",
        value={"id": f"A-{number}", "customer": f"c-{number % 7}", "cents": 100 + 7 * number, "kind": "ab"[number % 2]},
        headers={},
    )
    for number in range(10)
]


def item(key, value, **place):
    return Item(
        fields=samples.fields(Content(key=key, value=value, headers={})), data=json_text(value).encode(), **place
    )


class Trial:
    def __init__(self, folder, records=SAMPLES):
        self.folder, given = folder, samples.Samples(records=records, stem="orders")
        (file := folder / "orders.jsonl").write_text(given.jsonl())
        made, offsets = SampleLoad(file, **asdict(varied := samples.varied(given))), Counter()
        self.inputs, items = [made.content(number) for number in range(400)], []
        for number, each in enumerate(self.inputs):
            partition = zlib.crc32((each.key or str(number)).encode()) % 4
            place = {"partition": partition, "offset": offsets[partition], "number": number}
            items.append(item(each.key, each.value, sample=made.sample_of(number), **place))
            offsets[partition] += 1
        self.sent = Sent(topic="orders", samples=given, varied=varied, items=items)

    def topic(self, program, name="out"):
        """`program` returns the values of the outputs of an order."""
        items = [
            item(each.key, value, partition=sent.partition if name == "out" else 0)
            for each, sent in zip(self.inputs, self.sent.items, strict=True)
            for value in program(dict(each.value))
        ]
        return Output(name=name, items=items)

    def table(self, row, key):
        """`row` returns a row, given an order and the row with its key so far."""
        rows = {}
        for each in self.inputs:
            rows[each.value[key]] = row(each.value, rows.get(each.value[key], {}))
        return Output(
            name="rows", items=[item(None, each) for each in rows.values()], is_table=True, unique=[f"json: $.{key}"]
        )

    def drafted(self, *outputs, traffic=(), **seen):
        topics = [each.name for each in outputs if not each.is_table]
        ordinary = {
            "produced": Counter((each, 0) for each in topics),
            "in_transactions": set(topics),
            "commits": {"transaction"},
        }
        observed = {
            "start": Start(
                command=("sh", "{bootstrap}", *["{database}"] * (len(topics) < len(outputs))), folder=self.folder
            ),
            "taken": Taken(env={}, ports=(), servers=frozenset()),
            "traffic": Traffic(**ordinary | dict(traffic)),
            "footprint": Footprint(_began=time.time() + 60),
            "calls": [],
            "folder": Path("/nowhere/run"),
            "prefix": "op-1",
            "sent": [self.sent],
            "outputs": outputs,
            "dead_letters": {},
            "given_topics": ["orders", *topics],
            "partitions": dict.fromkeys(["orders", *topics], 4),
            "assigned": {"orders"},
            "groups": ["billing"],
            "protocols": {"consumer"},
            "has_database": len(topics) < len(outputs),
            "has_temporary_stores": False,
            "records_per_s": 250,
        }
        found = draft.write(Observation(**observed | seen), self.folder / "chaos")
        self.choices, self.text = found.choices, found.descriptions["app.toml"]
        return tomllib.loads(self.text)


@pytest.fixture
def trial(tmp_path):
    return Trial(tmp_path)


def copy(order):
    return [order]


def test_a_copy_has_an_id_and_a_model_of_its_values(trial):
    found = trial.drafted(trial.topic(copy))
    assert found["inputs"] == {"orders": {"value": "load.py:orders", "id": "json: $.id"}}
    assert found["outputs"] == {"out": {"input": "json: $.id", "each": "1", "partitions": 8}}
    assert found["model"] == {"sql": "SELECT number, value FROM inputs"}
    assert (found["app"]["position"], found["app"]["guarantee"], found["workload"]["workers"]) == (
        "in-transaction",
        "exactly-once",
        2,
    )
    assert not trial.choices


def test_times_drawn_ids_and_computed_fields_are_not_compared(trial):
    def invoice(order):
        drawn = {"at": time.time_ns() // 10**6, "trace": str(uuid.uuid4())}
        return [{"order": {"ref": order["id"]}, "net": order["cents"], "tax": order["cents"] // 5, **drawn}]

    found = trial.drafted(trial.topic(invoice))
    assert found["outputs"]["out"]["input"] == "json: $.order.ref"
    assert found["model"] == {
        "sql": "SELECT number, cast(get_json_object(value, '$.cents') AS bigint) AS net FROM inputs"
    }


def test_an_id_inside_a_text_is_found(trial):
    found = trial.drafted(trial.topic(lambda order: [{"text": f"Dear customer, {order['id']} is on its way."}]))
    assert found["outputs"]["out"]["input"] == found["inputs"]["orders"]["id"]
    assert found["outputs"]["out"]["input"].startswith("sql: nullif(regexp_extract(")


def test_a_filter_by_content_is_a_query(trial):
    found = trial.drafted(trial.topic(lambda order: [order] * (order["kind"] == "a")))
    assert found["model"]["sql"].endswith("WHERE get_json_object(value, '$.kind') IN ('a')")
    assert not trial.choices


@pytest.mark.parametrize(
    ("program", "fact"),
    [
        (lambda order: [order] * (not order["id"].endswith("77")), "4 had no output"),
        (lambda order: [order] * (1 + order["id"].endswith("77")), "4 had several"),
        (lambda order: [order, order], "400 had several"),
        (lambda order: [{**order, "at": time.time_ns()} for _ in range(2)], "400 had several"),
    ],
)
def test_a_loss_or_a_duplicate_without_faults_is_not_described_as_intended(trial, program, fact):
    found = trial.drafted(trial.topic(program))
    assert (found["outputs"]["out"]["each"], "model" in found) == ("1", False)
    [choice] = trial.choices
    assert fact in choice


def test_two_different_outputs_of_each_input_are_counted(trial):
    found = trial.drafted(
        trial.topic(lambda order: [{"id": order["id"], "side": each} for each in ("debit", "credit")])
    )
    assert (found["outputs"]["out"]["each"], trial.choices) == ("2", [])


def test_a_router_that_drops_some_inputs_still_owes_each_one_output(trial):
    right = trial.topic(lambda order: [order] * (order["id"][-1] > "2"))
    dead = trial.topic(lambda order: [order] * (order["id"][-1] < "3" and order["id"][-2:] != "11"), "dead")
    found = trial.drafted(dead, right)
    assert found["outputs"] == {
        "out": {"input": "json: $.id", "partitions": 8},
        "dead": {"input": "json: $.id", "instead_of": "out"},
    }


def test_a_topic_that_gets_a_poison_record_is_one_of_dead_letters(trial):
    found = trial.drafted(trial.topic(copy), dead_letters={"dlq": True}, given_topics=["orders", "out", "dlq", "audit"])
    assert (found["outputs"]["dlq"]["instead_of"], found["outputs"]["audit"], trial.choices) == (
        "out",
        {"internal": True},
        [],
    )


def test_totals_in_a_table_are_a_query_by_key(trial):
    def total(order, row):
        return {"customer": order["customer"], "total": row.get("total", 0) + order["cents"], "n": row.get("n", 0) + 1}

    found = trial.drafted(trial.table(total, "customer"), traffic={"commits": {"member"}})
    assert " ".join(found["model"]["sql"].split()) == (
        "SELECT key, sum(cast(get_json_object(value, '$.cents') AS bigint)) AS total, count(*) AS n "
        "FROM inputs GROUP BY 1"
    )
    assert found["outputs"]["rows"] == {"jdbc": "{database}", "columns": {"key": "json: $.customer"}}
    assert (found["app"]["transactional"], found["app"]["guarantee"], trial.choices) == (False, "exactly-once", [])


def test_a_last_value_by_another_field_than_the_key_needs_one_partition(trial):
    found = trial.drafted(trial.table(lambda order, _: {"kind": order["kind"], "id": order["id"]}, "kind"))
    assert "max_by(get_json_object(value, '$.id'), number)" in found["model"]["sql"]
    assert found["inputs"]["orders"]["partitions"] == 1


def test_the_first_row_of_each_key_is_a_deduplication(trial):
    found = trial.drafted(trial.table(lambda order, row: row or order, "customer"))
    assert (found["inputs"]["orders"]["id"], found["outputs"]["rows"]["input"]) == ("key", "json: $.customer")


def test_state_that_no_rule_explains_gets_reference_runs(trial):
    found = trial.drafted(
        trial.table(
            lambda it, row: {"customer": it["customer"], "mean": (row.get("mean", 0) + it["cents"]) // 2}, "customer"
        )
    )
    assert found["model"] == {"reference": "fault-free", "compare": "final-per-key"}


def test_a_field_that_depends_on_earlier_inputs_is_compared_and_the_program_runs_alone(trial):
    before = {}

    def change(order):
        delta, before[order["customer"]] = order["cents"] - before.get(order["customer"], 0), order["cents"]
        return [{"id": order["id"], "delta": delta, "at": time.time_ns()}]

    found = trial.drafted(trial.topic(change))
    assert found["model"] == {"reference": "fault-free", "ignore": ["value.at"]}
    assert (found["outputs"]["out"]["each"], found["workload"]["workers"]) == ("1", 1)


def test_outputs_without_an_id_are_compared_step_by_step_since_a_last_value_hides_a_duplicate(trial):
    found = trial.drafted(trial.topic(lambda order: [{"tax": order["cents"] // 5}]))
    assert found["model"] == {"reference": "fault-free", "compare": "steps"}


def test_offsets_outside_the_transaction_stay_a_mistake(trial):
    for commits in ("member", "outsider"):
        found = trial.drafted(trial.topic(copy), traffic={"commits": {commits}})
        assert "position" not in found["app"]
        assert "outside the transactions" in trial.choices[0]


def test_a_program_with_checkpoints_and_no_group_is_ready_when_it_reads(trial):
    start = Start(command=("sh", "{bootstrap}", "{state}"), folder=trial.folder)
    found = trial.drafted(
        trial.topic(copy), traffic={"commits": {"outsider"}}, start=start, protocols=set(), assigned=set()
    )
    assert [found["app"][each] for each in ("position", "assignment", "ready")] == ["none", "fixed", "reading"]
    assert (found["workload"]["workers"], trial.choices) == (1, [])


@pytest.mark.parametrize(
    ("used", "env", "workers"),
    [
        ("billing", {"GROUP": "billing", "TXN": "billing-{instance}"}, 2),
        ("billing-3", {"GROUP": "billing", "TXN": "billing"}, 1),  # one for each partition, perhaps
        (f"billing-{uuid.UUID(int=7)}-1", {"GROUP": "billing", "TXN": "billing"}, 2),
    ],
)
def test_two_instances_never_share_a_transactional_id(trial, used, env, workers):
    start = Start(command=("sh", "{bootstrap}"), env={"GROUP": "billing", "TXN": "billing"}, folder=trial.folder)
    found = trial.drafted(trial.topic(copy), traffic={"transactional_ids": {used}}, start=start)
    assert (found["app"]["env"], found["workload"]["workers"]) == (env, workers)


def test_a_folder_of_state_is_new_in_each_run_and_other_files_and_servers_are_named(trial):
    footprint = Footprint(_began=time.time() - 1)
    for name in ("data/counts.db", "seen/ids", "seen/app.log"):
        (trial.folder / name).parent.mkdir(exist_ok=True)
        (trial.folder / name).write_text("1")
    (trial.folder / "orders.jsonl").unlink()
    start = Start(command=("sh", "{bootstrap}", "--dir=data"), folder=trial.folder)
    with (trial.folder / "what-init-prints.txt").open("w"):
        found = trial.drafted(trial.topic(copy), start=start, footprint=footprint, calls=[("127.0.0.1", 6379)])
    assert (found["app"]["command"][-1], found["workload"]["workers"]) == ("--dir={state}", 1)
    assert f"It changed {trial.folder.resolve() / 'seen/ids'}. " in trial.choices[0]
    assert "127.0.0.1:6379" in trial.choices[1]


def test_a_program_without_outputs_gets_the_choices_as_comments(trial):
    found = trial.drafted()
    assert found["outputs"] == {"output": {}}
    assert "# service = true" in trial.text
    assert "no topic and to no table" in trial.choices[0]


def test_the_tables_of_sqlite_are_read_as_a_run_reads_them(tmp_path):
    with closing(sqlite3.connect(tmp_path / "shop.db")) as database:
        database.executescript("""
            CREATE TABLE "odd ""name" (n INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT UNIQUE, ok BOOL, doc JSON, b BLOB);
            INSERT INTO "odd ""name" VALUES (NULL, 'a', 1, '{"x": 2}', x'0001');
            CREATE TABLE totals (customer INTEGER PRIMARY KEY, euros REAL, a, b, UNIQUE (a, b));
            INSERT INTO totals (customer, euros) VALUES (17, 12.1);
            CREATE TABLE alembic_version (version TEXT);
        """)
    found = table_reads.tables(f"jdbc:sqlite:{tmp_path / 'shop.db'}")
    assert {name: (each.unique, each.numbered) for name, each in found.items()} == {
        'odd "name': (["json: $.n", "json: $.id"], ["json: $.n"]),
        "totals": (["json: $.customer"], []),
    }
    assert [*found['odd "name'].items[0].fields.values()] == [1, "a", True, 2, "AAE="]
    assert found["totals"].items[0].fields["json: $.euros"] == Decimal("12.1")


def test_a_users_text_stays_text(trial):
    odd = "a\"b'''\n# \\ {{word}} ${HOME}"
    trial.sent = replace(trial.sent, topic="orders.v2")
    found = trial.drafted(
        trial.topic(copy),
        start=Start(command=("sh", "{bootstrap}", odd), folder=trial.folder),
        given_topics=[],
        assigned={"orders.v2"},
    )
    assert (found["app"]["command"][-1], found["inputs"]["orders.v2"]["value"]) == (odd, "load.py:orders_v2")
    assert json.loads((trial.folder / "chaos/samples/orders.v2.jsonl").read_text().splitlines()[0])["key"] == "c-0"


@pytest.mark.parametrize(
    ("typed", "written"),
    [
        ("--brokers=kafka-1.prod:9092,kafka-2.prod:9092", "--brokers={bootstrap}"),
        ("PLAINTEXT://localhost:29092", "PLAINTEXT://{bootstrap}"),
        ("jdbc:postgresql://db:5432/shop?password=x", "{database}"),
        ("postgresql+psycopg://shop:x@db/shop", "postgresql+psycopg://postgres@127.0.0.1:{database_port}/postgres"),
        (
            "postgres://a:b@db/shop?sslmode=disable",
            "postgres://postgres@127.0.0.1:{database_port}/postgres?sslmode=disable",
        ),
        ("--schema-registry=http://localhost:8081", "--schema-registry={schema_registry}"),
        ("http://localhost:9093/alerts", "http://localhost:9093/alerts"),
        ('{name} in {state}, ${name} and {"a": {b}}', '{{name}} in {state}, ${name} and {"a": {{b}}}'),
    ],
)
def test_the_addresses_of_the_users_servers_are_replaced(typed, written):
    assert with_placeholders(Start(command=(typed,))).command == (written,)


def test_a_placeholder_of_a_description_is_refused():
    with pytest.raises(BadInput, match="finds out the names by watching your application; allowed: the name itself"):
        with_placeholders(Start(env={"SOURCE": "{topic:input}"}))


def test_a_table_of_seen_ids_does_not_take_the_place_of_the_totals(trial):
    totals = trial.table(lambda it, row: {"customer": it["customer"], "n": row.get("n", 0) + 1}, "customer")
    seen = replace(trial.table(lambda it, _: {"id": it["id"], "at": time.time_ns()}, "id"), name="processed")
    found = trial.drafted(seen, totals)
    assert (list(found["outputs"]), found["model"]["compare"], trial.choices) == (["rows"], "final-per-key", [])


def test_outputs_of_two_kinds_get_a_description_each(trial):
    totals = trial.table(lambda it, row: {"customer": it["customer"], "n": row.get("n", 0) + 1}, "customer")
    found = trial.drafted(trial.topic(copy), totals)
    other = tomllib.loads((trial.folder / "chaos" / "app-rows.toml").read_text())
    assert (list(found["outputs"]), found["model"]) == (["out"], {"sql": "SELECT number, value FROM inputs"})
    assert (other["outputs"]["out"], other["model"]["compare"]) == ({"internal": True}, "final-per-key")
    assert "app-rows.toml" in trial.text
    assert not trial.choices


def plain(value, key=lambda _: None):
    return [Content(key=key(number), value=value(number), headers={}) for number in range(6)]


def test_amounts_in_text_are_added_up_for_keys_that_are_uuids(tmp_path):
    def account(number):
        return str(uuid.UUID(int=number % 4))

    trial = Trial(tmp_path, plain(lambda n: {"id": n, "account": account(n), "amount": f"{n}.50"}, account))

    def balance(payment, row):
        return {"account": payment["account"], "balance": row.get("balance", 0) + Decimal(payment["amount"])}

    found = trial.drafted(trial.table(balance, "account"))
    assert "sum(cast(get_json_object(value, '$.amount') AS double)) AS balance" in found["model"]["sql"]
    assert (found["model"]["tolerance"], found["inputs"]["orders"]["rests"]) == (0.001, False)


@pytest.mark.parametrize(
    ("value", "field"),
    [
        (lambda n: {"user_id": n, "email": f"{'abcdef'[n]}@example.com"}, "email"),
        (lambda n: {"sensor_id": f"boiler-{n % 2}", "ts": 1_793_530_000_000 + n}, "ts"),
    ],
)
def test_an_address_or_a_time_names_an_input_if_nothing_else_is_passed_on(tmp_path, value, field):
    trial = Trial(tmp_path, plain(value))
    found = trial.drafted(trial.topic(lambda each: [{"of": each[field]}]))
    assert (found["inputs"]["orders"]["id"], found["outputs"]["out"]["input"]) == (f"json: $.{field}", "json: $.of")


def test_an_output_beside_the_transaction_stays_a_mistake(trial):
    found = trial.drafted(trial.topic(copy), trial.topic(copy, "audit"), traffic={"in_transactions": {"out"}})
    assert (found["app"]["position"], list(found["outputs"])) == ("in-transaction", ["out", "audit"])
    assert "It wrote to audit outside its transactions" in trial.choices[0]


def test_with_a_thousand_samples_a_loss_does_not_look_like_a_filter(tmp_path):
    (file := tmp_path / "many.jsonl").write_text("".join(f'{{"id": {n}, "cents": {7 * n}}}\n' for n in range(1_000)))
    trial = Trial(tmp_path, samples.of_file(file).records)
    found = trial.drafted(trial.topic(lambda order: [order] * (order["id"] % 100 != 77)))
    assert (found["outputs"]["out"]["each"], "model" in found) == ("1", False)


def test_a_filter_is_never_a_list_of_the_trials_ids(tmp_path):
    trial = Trial(tmp_path, plain(lambda n: {"id": n, "items": [{"gift": n % 2 == 0}]}))
    found = trial.drafted(trial.topic(lambda order: [order] * order["items"][0]["gift"]))
    assert found["model"] == {"reference": "fault-free"}


def test_a_filter_keeps_its_model_beside_a_topic_of_dead_letters(trial):
    passed = trial.topic(lambda order: [order] * (order["kind"] == "a"))
    found = trial.drafted(passed, dead_letters={"dlq": True}, given_topics=["orders", "out", "dlq"])
    assert ("WHERE" in found["model"]["sql"], found["outputs"]["dlq"]) == (True, {"internal": True})
